// Defines a quadratic that differs from worker to worker, in its curvatures too. Decentralized training is slower on
// such a problem. The threads of all workers share it.

internal import Losses
internal import Measurement
package import Platform
package import Training

/// f = (1/N) sum_n f_n with f_n(x) = (1/2) sum_i a_(n,i) (x_i - c_(n,i))^2, in 4 rows for each of N workers.
///
/// With equal curvatures, the mean of the workers' models would behave like a single model, however far apart they are.
/// Here, in each coordinate, half of the workers have the curvature 1 and the others `smallest`, with centres on both
/// sides of 0. The sum of a c over the workers is 0 in every coordinate, so the minimum is at 0.
package struct UnlikeWorkers: MinibatchProblem {
    package let workers: Int
    /// The initial error, f(x_1) - f*.
    package let gap: Double
    /// varsigma^2 at the minimum.
    package let spreadVariance: Double
    private let curvatures: [[Float]]
    private let centres: [[Float]]
    private let start: [Float]
    private static let rowsPerWorker = 4

    /// - Precondition: N is even.
    package init(workers: Int, elements: Int = 8, spread: Double, gap: Double, smallest: Double = 0.25) {
        precondition(workers.isMultiple(of: 2), "\(workers) workers")
        self.workers = workers
        self.gap = gap
        spreadVariance = spread * spread
        // norm(a c)^2 is varsigma^2 for each worker.
        let pull = spread / Double(elements).squareRoot()
        // The two halves of the ring oppose each other: gossip takes longest to even out that difference.
        func isSteep(_ worker: Int, _ i: Int) -> Bool { (worker < workers / 2) == i.isMultiple(of: 2) }
        curvatures = (0..<workers).map { n in (0..<elements).map { isSteep(n, $0) ? 1 : Float(smallest) } }
        centres = (0..<workers).map { n in
            (0..<elements).map { Float(isSteep(n, $0) ? pull : -pull / smallest) }
        }
        let mean = (1 + smallest) / 2
        start = [Float](repeating: Float((2 * gap / mean / Double(elements)).squareRoot()), count: elements)
    }

    /// L of every f_n.
    package var lipschitz: Double { 1 }
    package var parameterCount: Int { start.count }
    package var rowCount: Int { Self.rowsPerWorker * workers }
    package var automaticStepSize: Double { 1 }
    package func initialParameters(seed: UInt64) -> [Float] { start }
    package func makeGradients(batchSize: Int) -> any MinibatchGradients { Gradients(problem: self) }
    package func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { Figures(problem: self) }

    package var summary: ProblemSummary {
        ProblemSummary(
            objective: "quadratics", l2: 0, intercept: false,
            train: ProblemSummary.Rows(
                name: "unlike workers", rows: rowCount, features: start.count, nonzeros: rowCount * start.count))
    }

    fileprivate func derivative(of worker: Int, _ i: Int, at x: Float) -> Float {
        curvatures[worker][i] * (x - centres[worker][i])
    }

    private final class Gradients: MinibatchGradients {
        private let problem: UnlikeWorkers

        init(problem: UnlikeWorkers) { self.problem = problem }

        func gradient(at x: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
            for i in x.indices {
                var sum: Float = 0
                for k in chosen.indices {
                    sum += problem.derivative(of: chosen[k] / UnlikeWorkers.rowsPerWorker, i, at: x[i])
                }
                gradient[i] = sum / Float(chosen.count)
            }
            return true
        }
    }

    private final class Figures: ProblemEvaluator {
        private let problem: UnlikeWorkers

        init(problem: UnlikeWorkers) { self.problem = problem }

        func evaluate(
            _ x: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
        ) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
            let n = problem.workers
            var loss = 0.0
            for i in x.indices {
                var sum = 0.0
                for worker in 0..<n { sum += Double(problem.derivative(of: worker, i, at: x[i])) }
                if figures.contains(.gradient) { gradient[i] = sum / Double(n) }
                // The gradient is the mean curvature times x.
                loss += sum / Double(n) * Double(x[i]) / 2
            }
            return (Evaluation(loss: loss), nil, 0)
        }
    }
}
