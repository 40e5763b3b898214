// `relaxed bench collectives` measures AllReduce and other collectives over a sweep of sizes, as nccl-tests does. The
// main thread runs the command, and the workers' threads measure.

import ArgumentParser
import Benchmarks
import Collectives
import CommandOptions
import Compression
import Messaging
import Planning
import Platform
import Reporting
import SwitchModel
import Training

struct BenchCollectivesCommand: VerbCommand {
    static let verb = Verb.benchCollectives
    static let configuration = described(
        "Time AllReduce and other collectives between real threads or on the modelled network.",
        more: """
            algbw is size / median time. busbw is the bus bandwidth of nccl-tests, the least that each worker must move \
            per second: algbw * 2 (N - 1) / N for AllReduce. --algorithm takes \(SweptCollective.names). Default: the \
            first eight; with --clock mpi, ring-allreduce and mpi-allreduce; with --codec, multi-server. \
            gossip alone compares all graphs, and takes the settings of dsgd, as in gossip:topology=torus. \
            With density, as in ring-allreduce:density=0.001, an AllReduce sums lists of nonzeros. \
            With --input and several values of --bandwidth, it names the best codec for your gradient on each network.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    /// Whether `--placement distances` is given.
    private var comparesDistances: Bool { (try? arguments.grid())?.compared != nil }

    func run() throws {
        let grid = try arguments.grid()
        let gradient = try ExchangedGradient(given)
        let output = try OutputPlan(given, inputs: gradient.paths)
        let plan = try CollectivePlan(grid.variants.map(\.given), gradient: gradient, keptEvents: output.keptEvents)
        let isNoisy =
            given.clockKind == .native || given.clockKind == .virtual && plan.timesCodecs && !plan.hasRandomDelays
        var harness = try given.harness(usual: plan.usualRounds, isNoisy: isNoisy)
        if given.fit != nil, plan.networks.count > 1 {
            throw InputError(at: "\(Options.sweep.fit)", "needs one \(Options.clock.bandwidth)")
        }
        if let option = [Options.files.svg, Options.files.trace].first(where: { given.has($0.facts) }),
            plan.parts.count > 1
        {
            throw InputError(
                at: "\(option)",
                "needs one \(Options.run.algorithm) at one worker count and placement, not \(plan.parts.count)")
        }
        output.note((grid.compared?.notes ?? []) + plan.notes)

        let workers = plan.placements[0].workers.count
        let pingPong =
            given.clockKind != .native || workers < 2 || comparesDistances
            ? nil : try pingPongSeconds(stop: harness.stop)
        let running = output.running()
        let sweeps = try measure(plan, of: gradient, &harness, output)
        if Processes.isFollower { return }
        let rows = sweeps.flatMap(\.self)
        let cost = plan.networks[0]
        let fits = sweeps.filter { given.fit != nil && ![.library, .barrier].contains($0[0].algorithm) }.map {
            CollectiveFit(of: $0, ports: cost.ports, isOverMPI: given.processes != nil)
        }
        let contest = Contest(ofCollectives: rows)
        // After an interruption, some contestants are missing.
        let isWhole = !harness.stop.isRequested
        let choices = given.asksForChoice && isWhole ? ExchangeChoices(rows, contest) : nil
        let answer = choices?.answer ?? (isWhole ? contest.lines : [])
        running?.show(lines: answer)
        if let choices, !output.isDetailed {
            let latency = given.clockKind.isModel && cost.links == nil ? cost.latencySeconds : nil
            running?.show(
                choices.text(limit: ErrorLimit(given.maxError), isFile: !gradient.paths.isEmpty, latency: latency))
        } else {
            running?.show(table(of: sweeps, plan, isDetailed: output.isDetailed))
        }
        if rows.contains(where: { $0.algorithm == .broadcast }) {
            running?.show("broadcast sends the whole vector down a binomial tree\n")
        }
        if comparesDistances { running?.show(DistanceOutline.legend(plan.placements)) }
        if let pingPong { running?.show("ping-pong: a round trip of 8 bytes takes \(Quantity.seconds(pingPong))\n") }
        for fit in fits {
            let line = fit.line(namingWorkers: plan.workerCounts.count > 1)
            running?.show((output.isDetailed ? line : line.wrapped()) + "\n")
        }
        running?.show(CollectiveRow.againstLibrary(rows).wrapped())
        let measured = measuredNetwork(fits, plan, output, running)
        for row in rows where row.isLate {
            output.note(
                "\(row.algorithm.name) at \(Quantity.bytes(row.bytes)): measured times are too long, "
                    + "because the machine is too slow for the modelled delays")
        }
        let isModel = given.clockKind.isModel
        let network: JSONObject = [
            "latencySeconds": cost.latencySeconds, "ports": cost.ports, "links": cost.links?.lines,
            "secondsPerMegabyte": plan.networks.count > 1 ? nil : cost.secondsPerMegabyte,
        ]
        try output.finish(
            contest.judging(rows),
            [
                "clock": given.clockKind.rawValue, "workers": workers,
                "placement": comparesDistances ? nil : plan.placements[0],
                "pingPongSeconds": pingPong, "cacheLineSeconds": harness.cacheLineSeconds,
                "fits": given.fit == nil ? nil : fits, "cost": isModel ? network : nil,
                "computeSeconds": isModel ? given.compute ?? 0 : nil, "straggler": given.straggler,
                "input": given.input, "choices": choices?.all,
            ],
            console.environment(
                seed: plan.hasRandomDelays || plan.collectives.contains { $0.codec != nil } ? given.seed ?? 1 : nil,
                isReproducible: given.clockKind == .virtual && !plan.timesCodecs), running, answer: answer,
            warnings: CollectiveRow.warnings(rows), harness)
        if let measured { try MeasuredNetwork.save(measured) }
    }

    /// Measures the rows of each part of the plan. Only process 0 gets rows.
    private func measure(
        _ plan: CollectivePlan, of gradient: ExchangedGradient, _ harness: inout BenchHarness, _ output: OutputPlan
    ) throws -> [[CollectiveRow]] {
        let isReal = given.clockKind == .native || given.clockKind == .wall
        var parts = plan.parts
        for index in parts.indices { parts[index].comparesPlacements = comparesDistances }
        do {
            return try harness.showingProgress(isQuiet: output.isQuiet) { harness in
                try harness.rows(
                    of: parts, on: isReal ? plan.placements.last : nil,
                    timesCacheLine: given.clockKind == .native && !comparesDistances, isChecked: given.checksResults
                ) { try output.write($0, title: $1.collective.name, workers: $1.workers) }
            }.filter { !$0.isEmpty }
        } catch let error as CodecError where !gradient.paths.isEmpty {
            throw InputError(
                at: gradient.numbers.name, found: "\(error)", expected: "numbers that all codecs can encode")
        }
    }

    private func table(of sweeps: [[CollectiveRow]], _ plan: CollectivePlan, isDetailed: Bool) -> String {
        let rows = sweeps.flatMap(\.self)
        let namesWorkers = plan.workerCounts.count > 1
        if rows.isEmpty { return "" }
        guard isDetailed else {
            let entries = rows.compactMap { $0.entry(namingWorkers: namesWorkers) }
            return comparesDistances ? DistanceOutline(entries: entries).text : CollectiveOutline(sweeps).text
        }
        var fields = CollectiveRow.details(
            rows.map(\.algorithm), isModel: given.clockKind.isModel, namesWorkers: namesWorkers)
        if plan.networks.count > 1 { fields.insert(CollectiveRow.bandwidthField, at: 1) }
        if comparesDistances { fields.insert(CollectiveRow.distanceField, at: 1) }
        if rows.contains(where: { $0.mixing?.rho != nil }) { fields += CollectiveRow.mixingFields }
        return RowTable(fields).rendered(rows)
    }

    /// With `--clock mpi --fit`, returns and prints the first fitted network that has a bandwidth. If there is none, it
    /// prints why.
    private func measuredNetwork(
        _ fits: [CollectiveFit], _ plan: CollectivePlan, _ output: OutputPlan, _ running: RunningOutput?
    ) -> NetworkFit? {
        guard given.fit != nil, given.processes != nil else { return nil }
        guard let measured = fits.compactMap(\.fit).first(where: { $0.secondsPerMegabyte > 0 }) else {
            output.note(
                "these times give no bandwidth, so \(Options.clock.network) \(MeasuredNetwork.name) is unchanged")
            return nil
        }
        let (latency, bandwidth) = MeasuredNetwork.texts(of: measured)
        running?.show("this network: \(Options.clock.latency) \(latency) \(Options.clock.bandwidth) \(bandwidth), ")
        running?.show("or \(Options.clock.network) \(MeasuredNetwork.name)\n")
        if plan.sizes[plan.sizes.count - 1] < 1 << 20 {
            output.note("buffers can make the bandwidth look too high; \(Options.sweep.e) 4M measures it better")
        }
        return measured
    }

    /// The median time of a round trip of 8 bytes between two workers, as `bench mailboxes` measures it. Nil after a
    /// stop.
    private func pingPongSeconds(stop: StopRequest) throws -> Double? {
        let team = try WorkerTeam(placement: given.place(workers: 2).placement)
        do {
            // Limit the total time, because on a busy machine each message can wait for a whole time slice.
            let round = try MailboxContest.roundTrip.measure(
                bytes: 8, capacity: 1, batches: 5, warmUps: 0, team: team, stop: stop,
                deadline: monotonicNanoseconds(in: 0.2))
            return Samples(round.seconds).p50Seconds
        } catch is CancellationError { return nil }
    }
}

extension SweptCollective {
    /// All names as text: `a, b or c`.
    fileprivate static var names: String { allCases.map(\.name).listed("or") }
}
