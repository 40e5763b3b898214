import Kernels
import Measurement
import Objectives
import Platform
import TestSupport

@testable import Training

/// f(x) = (1/M) sum_m (1/2) sum_i a_i (x_i - c_(m,i))^2. Each row m has its own random target c_m.
final class TargetProblem: MinibatchProblem {
    let start: [Float]
    private let curvatures: [Float]
    let rowCount: Int
    /// The targets, row after row.
    private let targets: [Float]
    /// Called on the worker's thread before each gradient.
    private let meanwhile: (@Sendable () -> Void)?

    init(rows: Int, width: Int, seed: UInt64 = 5, meanwhile: (@Sendable () -> Void)? = nil) {
        var stream = RandomStream(seed: seed)
        curvatures = stream.floats(count: width, in: 0.5..<1.5)
        start = stream.floats(count: width, in: -1..<1)
        targets = stream.floats(count: rows * width, in: -2..<2)
        rowCount = rows
        self.meanwhile = meanwhile
    }

    var parameterCount: Int { start.count }
    var hasSparseGradients: Bool { false }
    var automaticStepSize: Double { 0.5 }
    func initialParameters(seed: UInt64) -> [Float] { start }
    func place(_ ranges: NodeRanges) {}
    var summary: ProblemSummary {
        let size = ProblemSummary.Rows(
            name: "targets", rows: rowCount, features: parameterCount, nonzeros: rowCount * parameterCount)
        return ProblemSummary(objective: "targets", l2: 0, intercept: false, train: size)
    }

    private func target(_ row: Int, _ i: Int) -> Float { targets[row * start.count + i] }

    /// Element i of the gradient of row m: a_i (x_i - c_(m,i)).
    func gradient(of row: Int, at x: [Double], _ i: Int) -> Double {
        Double(curvatures[i]) * (x[i] - Double(target(row, i)))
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
                for k in chosen.indices { sum += problem.curvatures[i] * (x[i] - problem.target(chosen[k], i)) }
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
            columns = columnMoments(of: problem.targets, width: problem.parameterCount)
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
