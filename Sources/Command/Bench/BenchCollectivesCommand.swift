// `relaxed bench collectives` measures AllReduce and other collectives over a sweep of sizes, as nccl-tests does. The
// main thread runs it, and the workers' threads measure.

import ArgumentParser
import Benchmarks
import Collectives
import CommandOptions
import Messaging
import Platform
import Reporting
import SwitchModel

struct BenchCollectivesCommand: VerbCommand {
    static let verb = Verb.benchCollectives
    static let configuration = described(
        "Time AllReduce and other collectives between real threads or on the modelled network.",
        more: """
            algbw is size / median time. busbw is the bus bandwidth of nccl-tests, the least that each worker must move \
            per second: algbw * 2 (N - 1) / N for AllReduce. --algorithm takes \(SweptCollective.names). Default: every \
            AllReduce algorithm; with --clock mpi, ring-allreduce and mpi-allreduce.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let cost = try given.networkCost()
        let isModel = given.clockKind.isModel
        let sizes = try given.sizes(unit: 4, largest: given.clockKind == .mpi ? "4M" : "64M")
        let collectives = try named()
        let output = try OutputPlan(given)
        if let option = [Options.files.svg, Options.files.trace].first(where: { given.has($0.facts) }),
            collectives.count > 1
        {
            throw InputError(at: "\(option)", "needs one \(Options.run.algorithm), not \(collectives.count)")
        }
        let (placement, notices) = try given.place(workers: workersOfProcesses(collectives) ?? given.workerCount())
        let workers = placement.workers.count
        let straggler = try straggler(workers: workers)
        let plan = try planned(
            collectives, workers: workers, sizes: sizes, over: cost, straggler: straggler,
            keptEvents: output.keptEvents)
        // On the virtual clock all workers share one thread, so their placement does not matter.
        if given.clockKind == .native || given.clockKind == .wall { output.note(notices) }
        if let note = given.processes?.bindingNote { output.note(note) }

        let pingPong = given.clockKind != .native || workers < 2 ? nil : try pingPongSeconds()
        var rows: [CollectiveRow] = []
        var fits: [CollectiveFit] = []
        let running = output.running()
        var table = RowTable(CollectiveRow.details(collectives, isModel: isModel))
        if output.isDetailed { running?.show(table.header) }
        var line = ProgressLine(isQuiet: output.isQuiet || output.isDetailed)
        for (index, (swept, predicted)) in plan.enumerated() {
            let collective = swept.collective
            line.update(.init(label: collective.name, fraction: Double(index) / Double(plan.count)))
            let place = try given.place(ranks: collective.ranks(workers: workers))
            let (found, timeline) = try swept.run(placement: place, predicted: predicted)
            if let timeline { try output.write(timeline, title: collective.name, workers: workers) }
            rows += found
            if output.isDetailed { for row in found { running?.show(table.line(row)) } }
            if given.fit != nil && !found.isEmpty && collective != .library {
                fits.append(CollectiveFit(of: found, ports: cost.ports, isOverMPI: given.processes != nil))
            }
        }
        if Processes.isFollower { return }
        line.clear()
        running?.show(output.isDetailed ? table.rest : CollectiveRow.outline(rows))
        running?.show(CollectiveRow.warnings(rows, isSteady: given.clockKind != .virtual && !straggler.isDrawn))
        if let pingPong { running?.show("ping-pong: a round trip of 8 bytes takes \(Quantity.seconds(pingPong))\n") }
        for fit in fits { running?.show((output.isDetailed ? fit.line : fit.line.wrapped()) + "\n") }
        running?.show(CollectiveRow.againstLibrary(rows).wrapped())
        let measured = given.processes == nil ? nil : fits.compactMap(\.fit).first { $0.secondsPerMegabyte > 0 }
        if let measured {
            let (latency, bandwidth) = MeasuredNetwork.texts(of: measured)
            running?.show("this network: \(Options.clock.latency) \(latency) \(Options.clock.bandwidth) \(bandwidth), ")
            running?.show("or \(Options.clock.network) \(MeasuredNetwork.name)\n")
            if sizes[sizes.count - 1] < 1 << 20 {
                output.note("buffers can make the bandwidth look too high; \(Options.sweep.e) 4M measures it better")
            }
        }
        if measured == nil && given.fit != nil && given.processes != nil {
            output.note(
                "these times give no bandwidth, so \(Options.clock.network) \(MeasuredNetwork.name) is unchanged")
        }
        for row in rows where row.isLate {
            output.note(
                "\(row.algorithm.name) at \(Quantity.bytes(row.bytes)): measured times are too long, "
                    + "because the machine is too slow for the modelled delays")
        }
        let network: JSONObject = [
            "latencySeconds": cost.latencySeconds, "secondsPerMegabyte": cost.secondsPerMegabyte, "ports": cost.ports,
        ]
        try output.finish(
            rows,
            [
                "clock": given.clockKind.rawValue, "workers": workers, "placement": placement,
                "pingPongSeconds": pingPong, "fits": given.fit == nil ? nil : fits, "cost": isModel ? network : nil,
                "computeSeconds": isModel ? given.compute ?? 0 : nil, "straggler": given.straggler,
            ],
            console.environment(
                seed: straggler.isDrawn ? given.seed ?? 1 : nil, isReproducible: given.clockKind == .virtual), running)
        if let measured { try MeasuredNetwork.save(measured) }
    }

    /// The number of workers with `--clock mpi`, by default as many as fit; nil on other clocks.
    private func workersOfProcesses(_ collectives: [SweptCollective]) throws(InputError) -> Int? {
        guard let layout = given.processes else { return nil }
        let servers = collectives.map { $0.ranks(workers: 2) - 2 }.max() ?? 0
        let workers = try given.workerCount() ?? max(1, layout.capacity - servers)
        if workers + servers > layout.capacity {
            throw InputError(
                at: "\(Options.run.workers)", found: "\(workers)" + (servers > 0 ? " and a server" : ""),
                expected: "at most \(Quantity.plural(layout.capacity, "rank")): start more processes, or raise "
                    + "\(Options.clock.ranksPerProcess)")
        }
        if collectives.contains(.library) && (layout.ranksPerProcess > 1 || workers != layout.capacity) {
            throw InputError(at: SweptCollective.library.name, "needs exactly one worker in each process")
        }
        return workers
    }

    /// The median time of a message of eight bytes between two workers and its answer, in seconds.
    private func pingPongSeconds() throws -> Double {
        let (team, count) = (try WorkerTeam(placement: given.place(workers: 2).placement), 500)
        let times = try (0..<40).map { _ in
            try MailboxContest.roundTrip.exchange(bytes: 8, count: count, capacity: 1, team: team)
                .seconds
        }
        // The first batch warms up.
        return Samples(times.dropFirst().map { $0 / Double(count) }).p50Seconds
    }

    /// The straggler model. Throws if it has no computation to slow down, or if `--seed` is given without random
    /// delays.
    private func straggler(workers: Int) throws(InputError) -> Straggler {
        let place = "\(Options.clock.straggler)"
        let model = try given.stragglers(workers: workers, seed: given.seed ?? 1)
        if model.isTrace {
            throw InputError(at: "\(place) \(model.text)", "cannot be used with `relaxed bench collectives`")
        }
        if model != .none, given.compute ?? 0 == 0 { throw InputError(at: place, "needs \(Options.clock.compute)") }
        if given.seed != nil, !model.isDrawn {
            throw InputError(at: "\(Options.run.seed)", "needs \(place) lognormal or exponential")
        }
        return model
    }

    private func named() throws(InputError) -> [SweptCollective] {
        let option = Options.run.algorithm
        guard let algorithm = given.algorithm else {
            if let layout = given.processes {
                let workers = try given.workerCount() ?? layout.capacity
                let isOneEach = layout.ranksPerProcess == 1 && workers == layout.capacity
                return [.allReduce(.ring)] + (isOneEach ? [.library] : [])
            }
            return AllReduceAlgorithm.allCases.filter { given.clockKind == .native || $0 != .direct }
                .map(SweptCollective.allReduce)
        }
        let found = try GivenOptions.list(
            algorithm, of: SweptCollective.allCases, at: option, "algorithm", name: \.name)
        if given.clockKind != .mpi && found.contains(.library) {
            throw InputError(at: "\(option) \(SweptCollective.library.name)", "needs \(Options.clock.clock) mpi")
        }
        if given.clockKind.isModel, let silent = found.first(where: { $0.pattern == nil }) {
            throw InputError(
                at: "\(option) \(silent.name)", "needs \(Options.clock.clock) native, because it sends no messages")
        }
        return found
    }

    /// The number of timed iterations, `-n` or by default:
    /// - native clock: about a tenth of a second for each size,
    /// - wall clock: about a second, from 5 to 200 iterations,
    /// - virtual clock: 1, because all take the same time; with random stragglers 2 to 20, for about 300,000 messages.
    func iterations(
        _ collective: SweptCollective, bytes: Int, predicted: Double?, workers: Int, _ straggler: Straggler
    ) -> Int {
        if let n = given.n { return n }
        if given.clockKind == .virtual {
            guard straggler.isDrawn, let pattern = collective.pattern else { return 1 }
            return min(max(300_000 / max(1, pattern.messageCount(workers: workers, updates: 0)), 2), 20)
        }
        if given.clockKind == .wall { return min(max(Int(1 / max(predicted ?? 0.05, 1e-4)), 5), 200) }
        return min(max((256 << 20) / (workers * bytes + (16 << 10)), 20), 5_000)
    }
}

extension SweptCollective {
    /// All names as text: `a, b or c`.
    fileprivate static var names: String { allCases.map(\.name).listed("or") }
}

extension BenchCollectivesCommand {
    /// The longest sweep that the wall clock accepts, in seconds.
    private static let longestWait = 3600.0

    /// One sweep per collective, with the predicted median time for each size; nil on the native clock.
    ///
    /// Throws if a sweep needs more memory than is free, if a modelled clock would have to carry more than
    /// `SimulateCommand.mostMessages` messages, or if the wall clock would run for more than an hour.
    func planned(
        _ collectives: [SweptCollective], workers: Int, sizes: [Int], over cost: NetworkCost, straggler: Straggler,
        keptEvents: Int
    ) throws(InputError) -> [(sweep: CollectiveSweep, predicted: [Double]?)] {
        let (clock, cost) = (try given.fabricClock(workers: workers), cost.placingServers(after: workers))
        var plan: [(sweep: CollectiveSweep, predicted: [Double]?)] = []
        var messages = 0.0
        /// The modelled duration of all sweeps together, in seconds.
        var total = 0.0
        for collective in collectives {
            let modelled = clock.isModel ? collective.pattern : nil
            let perIteration = modelled?.messageCount(workers: workers, updates: 0) ?? 0
            try requireEnd(messages: Double(perIteration * sizes.count))
            var swept = CollectiveSweep(
                collective: collective, workers: workers, clock: clock, computeSeconds: given.compute ?? 0,
                straggler: straggler, sizes: sizes, warmups: clock.isModel ? min(given.warmUps, 1) : given.warmUps,
                isChecked: given.checksResults, keptEvents: keptEvents)
            swept.processes = given.processes
            // On a busy machine an iteration can take a thousand times as long as planned.
            if given.n == nil && !clock.isModel { swept.secondsPerSize = 0.2 }
            let first = modelled.map { pattern in
                sizes.map { swept.predictedSeconds(pattern, over: cost, bytes: $0, steps: 0..<1)[0] }
            }
            try requireFinite(first ?? [])
            swept.iterations = sizes.indices.map { i in
                iterations(collective, bytes: sizes[i], predicted: first?[i], workers: workers, straggler)
            }
            try given.requireMemory(swept.memoryBytes, at: sizes.max() ?? 0)
            guard let modelled, let first else {
                plan.append((swept, nil))
                continue
            }
            messages += swept.iterations.reduce(0) { $0 + Double($1 + 2) * Double(perIteration) }
            try requireEnd(messages: messages)
            var predicted: [Double] = []
            for i in sizes.indices {
                let timed = swept.steps(size: i)
                // The run that checks the results takes less time than this, because its workers do not compute.
                if swept.isChecked { total += first[i] }
                let start = timed.lowerBound - UInt64(swept.warmups)
                let seconds = swept.predictedSeconds(
                    modelled, over: cost, bytes: sizes[i], steps: start..<timed.upperBound)
                total += seconds.reduce(0, +)
                predicted.append(Samples(Array(seconds.dropFirst(swept.warmups))).p50Seconds)
            }
            try requireFinite([total])
            plan.append((swept, predicted))
        }
        if case .wall = clock, total > Self.longestWait {
            throw InputError(
                at: "\(Options.clock.clock) wall", found: "a sweep that takes \(Quantity.seconds(total))",
                expected: "at most \(Quantity.seconds(Self.longestWait)): "
                    + "reduce the iterations (\(Options.sweep.n)), sizes or delays")
        }
        return plan
    }

    private func requireEnd(messages: Double) throws(InputError) {
        guard messages > Double(SimulateCommand.mostMessages) else { return }
        throw InputError(
            at: "\(Options.clock.clock) \(given.clockKind.rawValue)",
            found: "about \(Quantity.count(messages)) messages",
            expected: "at most \(Quantity.grouped(SimulateCommand.mostMessages)): "
                + "reduce the workers, sizes or iterations")
    }

    /// Throws if a time exceeds 1e300 seconds. Below this limit, sums of times and times in microseconds stay finite.
    private func requireFinite(_ seconds: [Double]) throws(InputError) {
        guard let last = seconds.max(), !(last <= 1e300) else { return }
        throw InputError(
            at: "\(Options.clock.latency)", found: "times beyond 1e300 seconds", expected: "smaller messages or times")
    }
}
