// `bench-sparse-sgd` compares sparse logistic SGD on W1 with a C program, in turns and in each row
// order. The main thread starts both. The machine must be quiet: our workers are pinned and cannot move away from other
// programs, but the threads of the C program can.

import ArgumentParser
import BenchSupport
import Datasets
import Measurement
import Platform
import Reporting
import Training

@main struct SparseSGD: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-sparse-sgd",
        abstract:
            "Compare the speed of sgd and hogwild on W1 with a C program, and with a figure of DimmWitted.")

    @Option(help: "Number of measured rounds.") var rounds = 7
    @Option(help: "Number of epochs per round. The median epoch counts.") var epochs = 6
    @Option(help: .init("Scratch folder with data/w1.train.libsvm. Missing data are generated there.")) var data =
        W1.defaultScratch
    @Option(
        help: "Row order: sequential, blocks or shuffled. Can be repeated. Default: all three.",
        transform: { name in
            guard let order = RowOrder(rawValue: name) else {
                throw ValidationError("found \"\(name)\", expected sequential, blocks or shuffled")
            }
            return order
        })
    var order: [RowOrder] = []
    @Option(help: "Number of workers, 1 or 2. Can be repeated. Default: both.") var workers: [Int] = []

    /// The speed of DimmWitted with sequential rows and one thread, in million samples per second. It was measured on
    /// two cores of an EPYC with AVX-512.
    static let dimmWitted = 3.9

    func validate() throws {
        if let count = workers.first(where: { $0 != 1 && $0 != 2 }) {
            throw ValidationError("found \(count) workers, expected 1 or 2, as in the C program")
        }
    }

    func run() throws {
        try requirePositive(["--rounds": rounds, "--epochs": epochs])
        guard let w1 = W1(scratch: data) else { return }
        let yardstick = CSparseSGD(scratch: data)
        let topology = try Topology.ofThisMachine()
        let counts = workers.isEmpty ? [1, 2] : workers
        let orders = order.isEmpty ? [.sequential, .blocks, .shuffled] : order
        var verdicts: [Verdict] = []
        for count in counts {
            let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: count, on: topology))
            let reader = LIBSVMReader(team: team)
            let runs = TrainingRuns(
                train: try reader.read(w1.train).dataset.binary(), test: try reader.read(w1.test).dataset.binary(),
                team: team, epochs: epochs)
            for order in orders { verdicts += try contest(runs, order, yardstick) }
            verdicts += try lockedVerdicts(runs, yardstick)
        }
        for verdict in verdicts { print(verdict) }
    }

    /// Compares three contestants: our default run, the same run without staleness recording, and the C program in each
    /// layout.
    private func contest(_ runs: TrainingRuns, _ order: RowOrder, _ yardstick: CSparseSGD?) throws -> [Verdict] {
        let count = runs.team.count
        let losses = LossCheck(isDeterministic: order == .sequential && count == 1)
        let sgd = Algorithm(StochasticGradientDescent.self)
        // All workers share one model, as in the C program.
        let hogwild = Algorithm(Hogwild.self, settings: "layout=shared")
        let ours = count == 1 ? "sgd" : "hogwild"
        var contestants: [Contest.Contestant] = [
            .init("hogwild") { losses.check(try runs.run(hogwild, order, staleness: .sampled(every: nil))) },
            .init("hogwild, no staleness") { losses.check(try runs.run(hogwild, order, staleness: .off)) },
        ]
        if count == 1 {
            contestants.insert(.init("sgd") { losses.check(try runs.run(sgd, order, staleness: .off)) }, at: 0)
        }
        var yardstickNames: [String] = []
        if let yardstick {
            for layout in CSparseSGD.Layout.allCases {
                yardstickNames.append("C \(layout)")
                contestants.append(
                    .init("C \(layout)") {
                        losses.checkC(try yardstick.run(layout, order, epochs: epochs, threads: count))
                    })
            }
        }
        let before = try CacheLineProbe.seconds(across: runs.team.placement)
        let contest = try Contest(rounds: rounds, unit: "M samples/s", contestants)
        try losses.throwIfWrong()

        func median(_ name: String) -> Double { contest.figures.first { $0.name == name }!.quantile(0.5) }
        let title = "\(order.rawValue), \(count) worker\(count == 1 ? "" : "s")"
        let best = yardstickNames.max { median($0) < median($1) }
        print("\(title); test loss \(losses.summary)")
        let after = try CacheLineProbe.seconds(across: runs.team.placement)
        let nanoseconds = [before, after].compactMap { $0.map { $0 * 1e9 } }
        if nanoseconds.count == 2 {
            let texts = nanoseconds.map { Quantity.number($0, digits: 3) }
            print("a cache line took \(texts[0]) ns between the cores before the runs, \(texts[1]) ns after")
        }
        print(contest.rendered(reference: best ?? ours))
        var verdicts: [Verdict] = []
        if let best {
            verdicts.append(
                Verdict(
                    "\(title), \(ours) vs \(best)", figure: median(ours), reference: median(best), unit: "M samples/s",
                    ratio: contest.ratio(of: ours, to: best), .atLeast(0.9)))
        }
        if order == .sequential && count == 1 {
            verdicts.append(
                Verdict(
                    "\(title), \(ours) vs DimmWitted", figure: median(ours), reference: Self.dimmWitted,
                    unit: "M samples/s", .atLeast(2)))
        }
        return verdicts
    }

    /// Compares `asgd` with the C program that locks a mutex for each row. The two run in turns.
    private func lockedVerdicts(_ runs: TrainingRuns, _ yardstick: CSparseSGD?) throws -> [Verdict] {
        guard let yardstick, runs.team.count == 2 else { return [] }
        let contest = try Contest(
            rounds: 5, unit: "M samples/s",
            [
                .init("asgd") { try runs.run(Algorithm(ASGD.self), .blocks, staleness: .sampled(every: nil)).rate },
                .init("C, a mutex") { try yardstick.withMutex() },
            ])
        let medians = contest.figures.map { $0.quantile(0.5) }
        return [
            Verdict(
                "blocks, 2 workers, asgd vs C with a mutex around each row", figure: medians[0], reference: medians[1],
                unit: "M samples/s", ratio: contest.ratio(of: "asgd", to: "C, a mutex"), .atLeast(1))
        ]
    }
}
