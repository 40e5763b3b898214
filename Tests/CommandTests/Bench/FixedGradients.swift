import CommandOptions
import DataRows
import Kernels
import Measurement
import Platform
import TestSupport
import Theory
import Training

@testable import Command

/// A problem in which each worker has the same gradient in every step. The workers take three gradients in turn.
struct FixedGradients: MinibatchProblem {
    enum Kind: CaseIterable {
        case even
        /// A sparse table and a dense head. Each gradient has another share of the table.
        case uneven
        case layers
        case tiny
    }

    let parameterCount: Int
    let hasSparseGradients: Bool
    let parameterShapes: [[Int]]
    private(set) var rowCount = 1
    private var steps = 1
    private let gradients: [[Float]]

    init(_ kind: Kind) {
        let count = kind == .tiny ? 128 : 3_072
        parameterCount = count
        hasSparseGradients = kind == .uneven
        parameterShapes = kind == .layers ? [[48, 40], [48], [23, 48]] : [[count]]
        var stream = RandomStream(seed: 3)
        gradients = [7, 50, 200].map { (gap: Int) in
            (0..<count).map { i in
                kind != .uneven || i >= 2_700 || i.isMultiple(of: gap) ? Float(stream.nextNormal()) : 0
            }
        }
    }

    /// Writes the files `g0`, `g1` and `g2`.
    func write(to workspace: Workspace) throws {
        for (number, gradient) in gradients.enumerated() {
            var rest = gradient[...]
            let tensors = parameterShapes.enumerated().map { index, shape in
                let values = rest.prefix(shape.reduce(1, *))
                rest = rest.dropFirst(values.count)
                return ("t\(index)", "F32", shape, rawBytes(Array(values)))
            }
            try workspace.write("g\(number)", safetensors(tensors))
        }
    }

    /// Trains with these options of `relaxed train`, and returns the mean time of a step in the second half. The first
    /// steps can be faster, because no messages queue between racks yet.
    func secondsPerStep(_ arguments: String, workers: Int, steps: Int) throws -> Double {
        let words = ["train", "--clock", "virtual"] + arguments.split(separator: " ").map(String.init)
        guard let given = (try Relaxed.command(words) as? TrainCommand)?.given else { return .nan }
        var options = TrainingOptions(try Algorithm(parsing: given.algorithm ?? ""))
        options.exchange = try given.exchangeOptions()
        options.clock = try given.clockOptions(workers: workers, computing: nil, seed: 1)
        options.epochs = 1
        options.batchSize = 1
        options.evaluationsPerEpoch = 2
        options.order = .sequential
        options.partitioning = .consecutive
        options.stepSize = StepSize(1e-3)
        var problem = self
        problem.steps = steps
        problem.rowCount = workers * steps
        let team = try WorkerTeam(placement: .unpinned(workers: 1))
        let run = try TrainingRun(problem: problem, workers: workers, team: team, options: options).run()
        let middle = run.record.points[1]
        let end = run.record.points[2]
        return (end.seconds - middle.seconds) / Double(end.updates - middle.updates)
    }

    private var size: ModelSize { ModelSize(parameters: parameterCount, rows: rowCount) }
    var automaticStepSize: Double { 1 }
    var summary: ProblemSummary { size.summary }
    func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { size.makeEvaluator(team: team) }
    func makeGradients(batchSize: Int) -> any MinibatchGradients { Copies(of: self) }

    private final class Copies: MinibatchGradients {
        private let problem: FixedGradients

        init(of problem: FixedGradients) { self.problem = problem }

        func gradient(at x: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
            let own = problem.gradients[chosen[0] / problem.steps % problem.gradients.count]
            gradient.withUnsafeMutableBufferPointer { _ = $0.update(fromContentsOf: own) }
            return true
        }
    }
}
