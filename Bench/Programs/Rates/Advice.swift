// `bench-rates advice` compares the choice of `relaxed advise` with an exhaustive search, on random networks. It runs
// on the main thread.

import ArgumentParser
import BenchSupport
import Datasets
import Foundation
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import RateFixtures
import Reporting
import SwitchModel
import Theory
import Training

struct Advice: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Compare the first choice of `relaxed advise` with the best way to train, on random networks.",
        discussion: """
            Networks have a latency of 1 us to 10 ms, a bandwidth of 100 Mbit/s to 100 Gbit/s and 4 to 256 workers, \
            all distributed evenly on a logarithmic scale. Every way to train runs on each network, in virtual time, \
            until it reaches the final loss of synchronous SGD. The advice runs only the three ways that it predicts \
            to be the fastest. The data alternate between the flights that ship with the project and Fashion-MNIST, if \
            that is installed. There are as many rows as an epoch of 16 iterations needs.
            """)

    @Option(help: "Number of networks.") var networks = 20
    @Option(help: "Seed for the networks and the runs.") var seed: UInt64 = 1
    @Option(help: "Epochs of synchronous SGD. Its final loss is the target of all others.") var epochs = 2
    @Option(help: "Rows in one worker's gradient.") var batchSize = 16
    @Option(help: "Microseconds that a worker takes for one gradient.") var compute = 200.0
    @Flag(help: "Do a small part of the work, to see whether it runs. The figures then mean nothing.") var brief = false

    func validate() throws {
        if networks < 1 || epochs < 1 || batchSize < 1 || !(compute > 0) {
            throw ValidationError("expected positive numbers")
        }
    }

    func run() throws {
        let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: nil, on: .ofThisMachine()))
        let flights = try [BundledData.flightsLateTrain(), BundledData.flightsLateTest()].map {
            try LIBSVMReader(team: team).read($0).dataset.binary(positive: .conventional)
        }
        let fashion = try fashion(team)
        var stream = RandomStream(seed: seed, for: .theory, rank: 6)
        func between(_ low: Double, _ high: Double) -> Double { low * pow(high / low, stream.nextUnitDouble()) }
        var table = TextTable([
            .text("data"), .number("N"), .number("latency"), .number("bandwidth"), .text("chosen"), .number("seconds"),
            .text("best"), .number("seconds"), .number("ratio"), .number("off"),
        ])
        var (near, furthest) = (0, 0.0)
        for i in 0..<networks {
            let cost = try NetworkCost(
                latencySeconds: between(1e-6, 1e-2), secondsPerMegabyte: 8 / between(100, 100_000))
            let workers = Int(between(4, brief ? 4 : 256).rounded())
            let isFashion = fashion != nil && i % 2 == 1
            let rowCount = 16 * workers * batchSize
            let problem = try isFashion ? softmax(fashion!, rows: rowCount) : logistic(flights, rows: rowCount)
            let runs = try TargetRuns(
                problem, team: team, workers: workers, batchSize: batchSize, epochs: epochs, seed: seed)
            // Use a fixed encoding time, so that the results are the same on every machine.
            var advisor = Advisor(
                NetworkAdvice(
                    parameters: problem.parameterCount, computeSeconds: compute / 1e6, codecSecondsPerMegabyte: 5e-4),
                runs: runs, seed: seed)
            let rows = try advisor.rows(workers: workers, over: cost, running: 3)
            guard
                let chosen = rows.filter({ $0.measured != nil }).min(by: { $0.measured!.seconds < $1.measured!.seconds }
                )
            else { throw ValidationError("network \(i + 1): no way to train reaches the target") }
            var best = (name: chosen.candidate.description, seconds: chosen.measured!.seconds)
            var off = (name: "", share: 0.0)
            let exact = rows.filter { $0.candidate.relaxation == .none }.min { $0.price.seconds < $1.price.seconds }!
            let needed = (exact.free?.progress?.updates ?? 0) * Double(exact.price.gradients)
            for row in rows {
                let clock = try advisor.clock(for: row.candidate, over: cost)
                // Skips candidates that cannot win. All exact exchanges take the same steps, so only the fastest of
                // them needs a run. A candidate is also skipped if it is too slow: within the best time so far, it
                // computes less than an eighth of the gradients that an exact exchange needs. All other runs stop at
                // the best time so far.
                let isSlower = best.seconds / row.price.secondsPerGradient < needed / 8
                let isSame = row.candidate.relaxation == .none && row.price.seconds > exact.price.seconds
                if !isSlower && !isSame,
                    let found = try runs.fastest(row.candidate, workers: workers, clock: clock, limit: best.seconds)
                {
                    best = (row.candidate.description, found.seconds)
                }
                let steady = try steadySeconds(
                    row.candidate, parameters: problem.parameterCount, workers: workers, clock, team)
                let share = abs(row.price.seconds / steady - 1)
                if share > off.share { off = (row.candidate.description, share) }
            }
            let ratio = chosen.measured!.seconds / best.seconds
            if ratio <= 1.1 { near += 1 }
            furthest = max(furthest, off.share)
            table.append([
                isFashion ? "fashion" : "flights", "\(workers)", Quantity.seconds(cost.latencySeconds),
                Quantity.count(8e6 / cost.secondsPerMegabyte) + "bps", chosen.candidate.description,
                Quantity.seconds(chosen.measured!.seconds), best.name, Quantity.seconds(best.seconds),
                Quantity.fixed(ratio, decimals: 3),
                Quantity.percent(off.share) + (off.share > 0.01 ? " \(off.name)" : ""),
            ])
            FileHandle.standardError.write(Data("\(i + 1) of \(networks)\n".utf8))
        }
        print(table.rendered())
        print(
            Verdict(
                "networks on which the first choice takes at most 10% longer than the best", figure: Double(near),
                reference: Double(networks), unit: "", .atLeast(0.9)))
        print(
            Verdict(
                "largest error of the predicted seconds per iteration", figure: 100 * furthest,
                reference: 1,
                unit: "%", .atMost(1)))
    }

    /// The seconds per iteration in the middle half of a run. The start is excluded because all workers start at once,
    /// and the end because the last model goes to all workers. Gradients are 0, because a modelled clock does not
    /// depend on them.
    private func steadySeconds(
        _ candidate: Candidate, parameters: Int, workers: Int, _ clock: ClockOptions, _ team: WorkerTeam
    ) throws -> Double {
        let rounds =
            switch (candidate.algorithm.name, candidate.collective) {
            // ad-psgd pairs workers at random, so its mean needs this many rounds to be stable.
            case ("ad-psgd", _): max(512, 131_072 / workers)
            // Rounding occasionally changes which message goes first, and other ranks then wait. Many rounds average
            // this out.
            case (_, "recursive-doubling"): max(128, 8_192 / workers)
            case ("csgd", _), ("ec-sgd", _): 4
            // Every algorithm averages its models at least once in 16 iterations. With 32 iterations, the measured
            // middle half covers 16.
            default: 32
            }
        var options = TrainingOptions(candidate.algorithm)
        options.clock = clock
        options.seed = seed
        options.stepSize = StepSize(1)
        options.batchSize = 1
        options.epochs = 1
        options.evaluationsPerEpoch = 4
        options.exchange = candidate.exchangeOptions
        (options.trainLoss, options.staleness) = (.never, .off)
        let points = try TrainingRun(
            problem: ModelSize(parameters: parameters, rows: min(rounds, brief ? 32 : .max) * workers),
            workers: workers, team: team,
            options: options
        ).run().record.points
        return (points[3].seconds - points[1].seconds) / Double(points[3].updates - points[1].updates)
    }

    private func logistic(_ sets: [SparseDataset], rows: Int) throws -> any MinibatchProblem {
        let sets = try zip(sets, [rows, brief ? 64 : 8_000]).map { set, count in
            try set.sample(every: max(1, set.rowCount / count))
        }
        return LinearProblem(
            objective: LinearObjective(loss: .logistic, l2: 0, intercept: true), train: sets[0], test: sets[1])
    }

    private func fashion(_ team: WorkerTeam) throws -> [DenseDataset]? {
        let paths = ["train", "t10k"].map { "/usr/share/datasets/fashion-mnist/\($0)-images-idx3-ubyte.gz" }
        guard paths.allSatisfy({ FileManager.default.fileExists(atPath: $0) }) else { return nil }
        let sets = try paths.map { try DenseReader(team: team).read(DataInput($0)).dataset.classified() }
        let scale = Standardisation(fitting: sets[0])
        return try sets.map { try scale.applied(to: $0) }
    }

    private func softmax(_ sets: [DenseDataset], rows: Int) throws -> any MinibatchProblem {
        let sets = try zip(sets, [rows, 2_000]).map { set, count in
            let step = set.rowCount / count
            return step < 2 ? set : try set.split(holdingOutEvery: step).test
        }
        return try DenseProblem(
            network: MultilayerPerceptron(inputs: sets[0].columnCount, hidden: [], outputs: 10, loss: .softmax),
            train: sets[0], test: sets[1])
    }
}
