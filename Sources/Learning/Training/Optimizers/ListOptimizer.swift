// Applies an optimizer to lists of nonzeros. The rank's thread uses this code.

internal import Kernels

/// Turns a sparse gradient into the sparse direction of a step. Both are lists of entries, and an entry is an index
/// followed by `width` floats.
final class ListOptimizer {
    private let optimizer: CoordinateOptimizer
    private let sorter: SparseSorter
    /// The gradient with one entry per index. The direction then overwrites its floats.
    private var merged = SparseVector(width: 1)
    /// The entries of `merged`, in the form of `GradientRuns`. Both only grow.
    private var runs: [ParameterRun] = []
    private var values: [Float] = []

    init(_ optimizer: CoordinateOptimizer, parameters: Int) {
        self.optimizer = optimizer
        sorter = SparseSorter(elements: parameters)
    }

    /// The direction for `share` times `gradient`, valid until the next call. Entries of one index are summed first.
    func direction(of gradient: SparseVector, share: Float) -> SparseVector {
        // A sum of lists may have another width than its terms.
        if merged.width != gradient.width { merged = SparseVector(width: gradient.width) }
        unsafe sorter.sort(gradient.entries, into: merged)
        if merged.count == 0 { return merged }
        while runs.count < merged.count { runs.append(ParameterRun(first: 0, count: 0)) }
        while values.count < merged.count * merged.width { values.append(0) }
        unsafe runs.withUnsafeMutableBufferPointer { runs in
            unsafe values.withUnsafeMutableBufferPointer { unsafe convert(runs.baseAddress!, $0.baseAddress!, share) }
        }
        return merged
    }

    /// Copies `merged` to `runs` and `values`, lets the optimizer convert the values, and copies them back.
    private func convert(
        _ runs: UnsafeMutablePointer<ParameterRun>, _ values: UnsafeMutablePointer<Float>, _ share: Float
    ) {
        let width = merged.width
        let count = merged.count
        let listFloats = unsafe merged.firstValues
        for entry in 0..<count {
            // An entry takes `width` + 1 words, and its index is the word before its floats.
            let index = unsafe listFloats[entry &* (width &+ 1) &- 1].bitPattern
            unsafe runs[entry] = ParameterRun(first: Int(index), count: width)
        }
        @inline(__always) func forEachFloat(_ body: (_ inValues: Int, _ inList: Int) -> Void) {
            if width == 1 {
                for entry in 0..<count { body(entry, 2 &* entry) }
                return
            }
            for entry in 0..<count {
                for k in 0..<width { body(entry &* width &+ k, entry &* (width &+ 1) &+ k) }
            }
        }
        forEachFloat { unsafe values[$0] = share * listFloats[$1] }
        var gradient = unsafe GradientRuns(
            runs: UnsafeBufferPointer(start: runs, count: count), values: values, hasSingleParameters: width == 1)
        unsafe gradient.lookAhead()
        unsafe optimizer.convert(gradient)
        forEachFloat { unsafe listFloats[$1] = values[$0] }
    }
}
