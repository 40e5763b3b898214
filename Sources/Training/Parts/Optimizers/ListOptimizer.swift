// Applies an optimizer to lists of nonzeros. The rank's thread uses this code.

internal import Kernels

/// Turns the list of a gradient into the list of a step's direction.
final class ListOptimizer {
    private let optimizer: CoordinateOptimizer
    private let sorter: SparseSorter
    private var merged = SparseVector(width: 1)
    private var runs: [ParameterRun] = []

    init(_ optimizer: CoordinateOptimizer, parameters: Int) {
        self.optimizer = optimizer
        sorter = SparseSorter(elements: parameters)
    }

    /// The direction for `share` times `gradient`, valid until the next call. Entries of one index are summed first.
    func direction(of gradient: SparseVector, share: Float) -> SparseVector {
        // A sum of lists may have another width than its terms.
        if merged.width != gradient.width { merged = SparseVector(width: gradient.width) }
        unsafe sorter.sort(gradient.entries, into: merged)
        merged.scale(by: share)
        let entries = unsafe merged.entries
        runs.removeAll(keepingCapacity: true)
        for entry in 0..<merged.count {
            unsafe runs.append(ParameterRun(first: Int(entries.index(entry)), count: entries.width))
        }
        unsafe runs.withUnsafeBufferPointer {
            unsafe optimizer.convert(GradientRuns(runs: $0, values: merged.firstValues, gap: 1))
        }
        return merged
    }
}
