// Runs the two sides of the comparison, our training and the C program. The main thread starts both; their own threads
// do the work.

import BenchSupport
import Datasets
import Foundation
import Measurement
import Objectives
import Platform
import Training

/// The result of one run of either side.
struct Outcome {
    /// Million samples per second in the median epoch.
    let rate: Double
    /// Mean logistic loss on the test rows after the last epoch.
    let loss: Double
}

/// Trains with one team of workers and the C program's settings: logistic loss, no intercept, no penalty, and a
/// constant step size of 1.
struct TrainingRuns {
    let train: SparseDataset
    let test: SparseDataset
    let team: WorkerTeam
    let epochs: Int

    func run(_ algorithm: Algorithm, _ order: RowOrder, staleness: StalenessRecording) throws -> Outcome {
        var options = TrainingOptions()
        options.algorithm = algorithm
        options.order = order
        options.epochs = epochs
        options.stepSize = StepSize(1)
        options.staleness = staleness
        let problem = LinearProblem(
            objective: LinearObjective(loss: .logistic, l2: 0, intercept: false), train: train, test: test)
        let record = try TrainingRun(problem: problem, workers: team.count, team: team, options: options).run().record
        // Subtract the time for ordering the rows, because the C program does not count it. It is about the same in
        // every epoch.
        let layout = record.orderSeconds / Double(epochs)
        let rates = zip(record.points.dropFirst(), record.points)
            .map { Double(train.rowCount) / ($0.seconds - $1.seconds - layout) / 1e6 }.sorted()
        return Outcome(rate: rates[rates.count / 2], loss: record.points.last!.loss)
    }
}

/// The C reference program for sparse SGD.
struct CSparseSGD {
    /// How the program's inner loops are written. The raw value is its argument.
    enum Layout: String, CaseIterable, CustomStringConvertible {
        case split
        case interleaved
        case gather
        case gatherHoisted = "gather-hoisted"

        var description: String {
            switch self {
            case .split: "split"
            case .interleaved: "interleaved"
            case .gather: "AVX-512 gather"
            case .gatherHoisted: "AVX-512 gather, 8 hoisted"
            }
        }
    }

    private let program: Yardstick

    init?(scratch: String) {
        let program = Yardstick(
            "sparse_sgd", compiler: Yardstick.compilerForWideVectors, sources: ["sparse_sgd.c"],
            options: ["-O3", "-march=native", "-ffast-math", "-pthread"], scratch: scratch)
        guard let program else { return nil }
        self.program = program
    }

    func run(_ layout: Layout, _ order: RowOrder, epochs: Int, threads: Int) throws -> Outcome {
        let orderName =
            switch order {
            case .sequential: "sequential"
            case .shuffled, .withReplacement: "shuffled"
            case .blocks, .shuffleOnce: "blocks"
            }
        return try outcome(of: [layout.rawValue, orderName, "lock-free", "\(threads)", "\(epochs)"])
    }

    /// The speed of two threads that lock a mutex for each row, in blocks of rows: million samples per second in the
    /// median epoch.
    func withMutex() throws -> Double { try outcome(of: ["split", "blocks", "mutex", "2", "6"]).rate }

    private func outcome(of arguments: [String]) throws -> Outcome {
        let text = try program.run(arguments)
        guard let rate = Self.lastNumber(after: "rows_per_second", in: text),
            let loss = Self.lastNumber(after: "test_loss", in: text)
        else { throw WrongResult("unexpected output of the C program: \"\(text)\"") }
        return Outcome(rate: rate / 1e6, loss: loss)
    }

    private static func lastNumber(after name: String, in text: String) -> Double? {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard let place = words.lastIndex(where: { $0 == name }), place + 1 < words.count else { return nil }
        return Double(words[place + 1])
    }
}

/// Compares the test losses of our training with those of the C program. They must be nearly equal if both programs
/// make the same updates in the same order, and similar otherwise.
final class LossCheck {
    private let tolerance: Double
    private var ours: [Double] = []
    private var theirs: [Double] = []

    init(isDeterministic: Bool) { tolerance = isDeterministic ? 0.000_5 : 0.02 }

    func check(_ outcome: Outcome) -> Double {
        ours.append(outcome.loss)
        return outcome.rate
    }

    func checkC(_ outcome: Outcome) -> Double {
        theirs.append(outcome.loss)
        return outcome.rate
    }

    var summary: String {
        func range(_ losses: [Double]) -> String { losses.isEmpty ? "-" : "\(losses.min()!) to \(losses.max()!)" }
        return "\(range(ours)), C \(range(theirs))"
    }

    func throwIfWrong() throws {
        let wrong = ours.contains { !$0.isFinite || $0 > 0.5 }
        let apart = zip(ours, theirs).contains { abs($0 - $1) > tolerance }
        if wrong || apart {
            throw WrongResult("test losses are above 0.5 or differ by more than \(tolerance): \(summary)")
        }
    }
}
