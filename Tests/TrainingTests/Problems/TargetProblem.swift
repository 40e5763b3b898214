import Kernels
import Measurement
import Objectives
import Platform

@testable import Training

/// f(x) = (1/M) sum_m (1/2) sum_i a_i (x_i - c_(m,i))^2. Each row m has its own random target c_m.
final class TargetProblem: MinibatchProblem {
    let start: [Float]
    private let curvatures: [Float]
    private let targets: [[Float]]
    /// Called on the worker's thread before each gradient.
    private let meanwhile: (@Sendable () -> Void)?

    init(rows: Int, width: Int, seed: UInt64 = 5, meanwhile: (@Sendable () -> Void)? = nil) {
        var stream = RandomStream(seed: seed)
        curvatures = (0..<width).map { _ in 0.5 + stream.nextUnitFloat() }
        start = (0..<width).map { _ in stream.nextUnitFloat() * 2 - 1 }
        targets = (0..<rows).map { _ in (0..<width).map { _ in stream.nextUnitFloat() * 4 - 2 } }
        self.meanwhile = meanwhile
    }

    var parameterCount: Int { start.count }
    var rowCount: Int { targets.count }
    var hasSparseGradients: Bool { false }
    var automaticStepSize: Double { 0.5 }
    func initialParameters(seed: UInt64) -> [Float] { start }
    func place(_ ranges: NodeRanges) {}
    var summary: ProblemSummary {
        let size = ProblemSummary.Rows(
            name: "targets", rows: rowCount, features: parameterCount, nonzeros: rowCount * parameterCount)
        return ProblemSummary(objective: "targets", l2: 0, intercept: false, train: size)
    }

    /// Element i of the gradient of row m: a_i (x_i - c_(m,i)).
    func gradient(of row: Int, at x: [Double], _ i: Int) -> Double {
        Double(curvatures[i]) * (x[i] - Double(targets[row][i]))
    }

    func makeGradients(batchSize: Int) -> any MinibatchGradients { Gradients(problem: self) }
    func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { Figures(problem: self) }

    private final class Gradients: MinibatchGradients {
        private let problem: TargetProblem

        init(problem: TargetProblem) { self.problem = problem }

        func gradient(at x: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
            problem.meanwhile?()
            for i in x.indices {
                var sum: Float = 0
                for k in chosen.indices { sum += problem.curvatures[i] * (x[i] - problem.targets[chosen[k]][i]) }
                gradient[i] = sum / Float(chosen.count)
            }
            return true
        }
    }

    private final class Figures: ProblemEvaluator {
        private let problem: TargetProblem
        /// The moments of the targets. With them an evaluation need not visit the rows, which is slow in a debug build.
        private let columns: [(mean: Double, variance: Double)]

        init(problem: TargetProblem) {
            self.problem = problem
            var (sums, squares) = (problem.start.map { _ in 0.0 }, problem.start.map { _ in 0.0 })
            for target in problem.targets {
                for i in target.indices {
                    sums[i] += Double(target[i])
                    squares[i] += Double(target[i]) * Double(target[i])
                }
            }
            let rows = Double(problem.rowCount)
            columns = zip(sums, squares).map { ($0 / rows, $1 / rows - $0 * $0 / (rows * rows)) }
        }

        func evaluate(
            _ x: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
        ) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
            var loss = 0.0
            for (i, column) in columns.enumerated() {
                let (curvature, difference) = (Double(problem.curvatures[i]), Double(x[i]) - column.mean)
                if figures.contains(.gradient) { gradient[i] = curvature * difference }
                loss += 0.5 * curvature * (difference * difference + column.variance)
            }
            return (Evaluation(loss: loss), nil, 0)
        }
    }
}
