// Tells a lazy optimizer which coordinates of a dense gradient its sparse rows have touched.

internal import Platform

/// Replaces each 0 at a parameter of the rows by a tiny value, because a lazy optimizer skips zeros. It then steps the
/// same coordinates as with a sparse gradient, including those of an inactive unit, whose gradient is 0.
final class MarkedGradients: MinibatchGradients, @unchecked Sendable {
    // Sendable: only one thread at a time uses a worker's gradients.

    /// Optimizers flush so small a value to 0, but a mean over many workers is still a normal float.
    private static var mark: Float { 0x1p-104 }

    private let source: any MinibatchGradients
    private let problem: any SparseRowProblem
    private let runs: PageBuffer<ParameterRun>

    init(_ source: any MinibatchGradients, of problem: any SparseRowProblem) throws(InputError) {
        self.source = source
        self.problem = problem
        runs = try PageBuffer(count: problem.mostRunsPerRow)
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        guard source.gradient(at: parameters, chosen: chosen, into: &gradient) else { return false }
        for i in chosen.indices {
            for k in unsafe 0..<problem.findParameters(of: chosen[i], runs.pointer) {
                let run = unsafe runs.pointer[k]
                for j in run.first..<run.first + run.count where gradient[j] == 0 { gradient[j] = Self.mark }
            }
        }
        return true
    }
}
