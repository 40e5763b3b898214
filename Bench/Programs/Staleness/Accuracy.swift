// Checks the accuracy of the default staleness measurement. In these runs every update gets a time stamp, so the true
// mean staleness is known. It is compared with the default method's estimate for the same updates. The main thread
// starts the runs.

import BenchSupport
import Datasets
import Measurement
import Objectives
import Platform
import Reporting
import Training

struct Accuracy {
    let loops: [Int]
    let runs: Int
    let epochs: Int

    /// The true staleness of one run, and what the default method reports.
    private struct Pair {
        let truth: StalenessParts
        let estimate: StalenessParts
        /// The mean staleness to expect if workers are always busy: f (N - 1), times the share of the time in which the
        /// workers trained together. f is the share of their time between the start of a read and the write.
        let expected: Double

        /// Whether a part of the estimate is within two standard errors of the truth.
        func holds(_ part: KeyPath<StalenessParts, StalenessParts.Mean>) -> Bool {
            let mean = estimate[keyPath: part]
            return abs(mean.meanUpdates - truth[keyPath: part].meanUpdates) <= 2 * mean.standardErrorUpdates
        }
    }

    private static var parts: [(name: String, path: KeyPath<StalenessParts, StalenessParts.Mean>)] {
        [("concurrency", \.concurrency), ("interruption", \.interruption), ("total", \.total)]
    }

    func run(_ sets: [SparseDataset], workers: [Int], _ topology: Topology) throws {
        for count in workers {
            let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: count, on: topology))
            var all: [Pair] = []
            for set in sets {
                print("\(set.name), \(count) workers, \(runs) runs for each number of busy loops")
                var table = TextTable([
                    .number("busy loops"), .text("part"), .number("true mean"), .number("error: mean"),
                    .number("sd"), .number("standard error"), .number("within 2"),
                ])
                var medians: [Double] = []
                for busy in loops {
                    let others = try BusyLoops(busy)
                    defer { others.stop() }
                    let pairs = try (0..<runs).map { try measure(set, team, seed: UInt64($0 + 1)) }
                    for (name, path) in Self.parts { table.append(row(busy, name, path, pairs)) }
                    medians.append(median(pairs.map(\.truth.total.meanUpdates)))
                    let share = median(pairs.map { $0.truth.total.meanUpdates / $0.expected })
                    table.append(["\(busy)", "total / f (N - 1)", Quantity.fixed(share, decimals: 3), "", "", "", ""])
                    all += pairs
                }
                print(table.rendered())
                if loops.first == 0, medians.count > 1 {
                    let ratios = medians.dropFirst().map { Quantity.fixed($0 / medians[0], decimals: 2) }
                    print("median total with busy loops, divided by that without: \(ratios.joined(separator: ", "))\n")
                }
            }
            for (name, path) in Self.parts {
                let held = all.filter { $0.holds(path) }.count
                print(
                    Verdict(
                        "\(count) workers, \(name) within two standard errors of the truth", figure: Double(held),
                        reference: Double(all.count), unit: "runs", .atLeast(0.85)))
            }
        }
    }

    private func row(
        _ loops: Int, _ name: String, _ path: KeyPath<StalenessParts, StalenessParts.Mean>, _ pairs: [Pair]
    ) -> [String] {
        func text(_ value: Double) -> String { Quantity.fixed(value, decimals: 4) }
        let errors = pairs.map { $0.estimate[keyPath: path].meanUpdates - $0.truth[keyPath: path].meanUpdates }
        let mean = Double.mean(of: errors)
        let variance = errors.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(max(1, errors.count - 1))
        return [
            "\(loops)", name, text(Double.mean(of: pairs.map { $0.truth[keyPath: path].meanUpdates })), text(mean),
            text(variance.squareRoot()),
            text(Double.mean(of: pairs.map { $0.estimate[keyPath: path].standardErrorUpdates })),
            "\(pairs.filter { $0.holds(path) }.count) of \(pairs.count)",
        ]
    }

    private func median(_ values: [Double]) -> Double { values.sorted()[values.count / 2] }

    private func measure(_ train: SparseDataset, _ team: WorkerTeam, seed: UInt64) throws -> Pair {
        var options = TrainingOptions()
        options.algorithm = Algorithm(Hogwild.self, settings: "layout=shared")
        options.epochs = epochs
        options.evaluationsPerEpoch = 0
        options.trainLoss = .never
        options.stepSize = StepSize(0.01)
        options.staleness = .exact
        options.comparesStalenessMethods = true
        options.seed = seed
        let problem = LinearProblem(objective: LinearObjective(), train: train)
        let staleness = try TrainingRun(problem: problem, workers: team.count, team: team, options: options).run()
            .record.staleness
        guard let truth = staleness.parts, let estimate = staleness.estimatedParts,
            let share = staleness.shareReadToWrite, let together = staleness.shareTogether
        else { throw WrongResult("no staleness was recorded") }
        return Pair(truth: truth, estimate: estimate, expected: share * Double(team.count - 1) * together)
    }
}
