// Copies the parameters that a minibatch of sparse rows reads. The worker's thread uses this code.

internal import Kernels
internal import Platform
internal import Synchronization

/// A vector that is laid out like the model, but is up to date only at the parameters of some rows.
@safe final class PartialCopy {
    private let problem: any SparseRowProblem
    private let mostRunsPerRow: Int
    private let memory: PageBuffer<Float>
    /// The parameters of the chosen rows.
    private var runs = ScratchList<ParameterRun>()

    init(_ problem: any SparseRowProblem) throws(InputError) {
        self.problem = problem
        mostRunsPerRow = problem.mostRunsPerRow
        memory = try PageBuffer(count: problem.parameterCount, hugePages: true)
    }

    var floats: UnsafeMutablePointer<Float> { unsafe memory.pointer }

    /// Chooses the rows whose parameters are copied from now on.
    func choose(_ rows: UnsafeBufferPointer<Int>) {
        runs.count = 0
        var lastStart: Int?
        for i in 0..<rows.count {
            let first = runs.count
            let ofRow = unsafe runs.extend(by: mostRunsPerRow)
            let count = unsafe problem.findParameters(of: rows[i], ofRow)
            // Every row ends with the dense part, which is copied once.
            let start = count > 0 ? unsafe ofRow[count &- 1].first : nil
            let isRepeated = start != nil && start == lastStart
            runs.count = first &+ count &- (isRepeated ? 1 : 0)
            lastStart = start
        }
    }

    /// The number of floats that `copy` takes from this range.
    func count(in range: Range<Int>) -> Int { unsafe runs.elements.reduce(0) { $0 &+ $1.clamped(to: range).count } }

    /// Copies the chosen parameters that lie in `range`. Parameter j is at `x[j]`, and other threads may change it.
    func copy(from x: ParameterPointer, in range: Range<Int>) {
        let target = unsafe floats
        for i in 0..<runs.count {
            let run = unsafe runs.pointer[i].clamped(to: range)
            if run.count == 1 {
                // Relaxed, like every access to a shared model.
                unsafe target[run.first] = x[run.first].load(ordering: .relaxed)
            } else if run.count > 1 {
                unsafe copyParameters(x + run.first, isShared: true, into: target + run.first, count: run.count)
            }
        }
    }

    /// Chooses some rows, and copies all their parameters.
    func copy(_ rows: UnsafeBufferPointer<Int>, from x: ParameterPointer) {
        unsafe choose(rows)
        unsafe copy(from: x, in: 0..<memory.count)
    }
}
