// `relaxed bench collectives` measures AllReduce and other collectives over a sweep of sizes, as nccl-tests does. The
// main thread runs the command, and the workers' threads measure.

import ArgumentParser
import Benchmarks
import Collectives
import CommandOptions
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
            first eight; with --clock mpi, ring-allreduce and mpi-allreduce; with --codec, multi-server.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    /// Whether `--placement distances` is given.
    private var comparesDistances: Bool { (try? arguments.grid())?.compared != nil }

    func run() throws {
        let grid = try arguments.grid()
        let output = try OutputPlan(given)
        var rounds = try BenchRounds(given)
        let plan = try CollectivePlan(grid.variants.map(\.given), rounds: rounds.count, keptEvents: output.keptEvents)
        if let option = [Options.files.svg, Options.files.trace].first(where: { given.has($0.facts) }),
            plan.parts.count > 1
        {
            throw InputError(
                at: "\(option)",
                "needs one \(Options.run.algorithm) at one worker count and placement, not \(plan.parts.count)")
        }
        output.note((grid.compared?.notes ?? []) + plan.notes)

        let workers = plan.placements[0].workers.count
        let pingPong = given.clockKind != .native || workers < 2 || comparesDistances ? nil : try pingPongSeconds()
        let running = output.running()
        let sweeps = try measure(plan, &rounds, output, running)
        if Processes.isFollower { return }
        let rows = sweeps.flatMap(\.self)
        let fits = sweeps.filter { given.fit != nil && ![.library, .barrier].contains($0[0].algorithm) }.map {
            CollectiveFit(of: $0, ports: plan.cost.ports, isOverMPI: given.processes != nil)
        }
        if !output.isDetailed {
            let entries = rows.compactMap { $0.entry(namingWorkers: plan.workerCounts.count > 1) }
            running?.show(comparesDistances ? DistanceOutline(entries: entries).text : CollectiveOutline(sweeps).text)
        }
        if comparesDistances { running?.show(DistanceOutline.legend(plan.placements)) }
        let warnings = CollectiveRow.warnings(rows, isSteady: given.clockKind != .virtual && !plan.hasRandomDelays)
        running?.show(warnings.map { $0.wrapped() + "\n" }.joined())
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
        let (cost, isModel) = (plan.cost, given.clockKind.isModel)
        let network: JSONObject = [
            "latencySeconds": cost.latencySeconds, "secondsPerMegabyte": cost.secondsPerMegabyte, "ports": cost.ports,
        ]
        let timesCodecs = try given.codec != nil && given.codingTime() ?? .measured == .measured
        try output.finish(
            rows,
            [
                "clock": given.clockKind.rawValue, "workers": workers,
                "placement": comparesDistances ? nil : plan.placements[0],
                "pingPongSeconds": pingPong, "cacheLineSeconds": rounds.cacheLineSeconds,
                "fits": given.fit == nil ? nil : fits, "cost": isModel ? network : nil,
                "computeSeconds": isModel ? given.compute ?? 0 : nil, "straggler": given.straggler,
            ],
            console.environment(
                seed: plan.hasRandomDelays || given.codec != nil ? given.seed ?? 1 : nil,
                isReproducible: given.clockKind == .virtual && !timesCodecs), running, warnings: warnings,
            stop: rounds.stop)
        if let measured { try MeasuredNetwork.save(measured) }
    }

    /// Measures the rows of each part of the plan. With `--details`, they are printed during the last round. Only
    /// process 0 gets rows.
    private func measure(
        _ plan: CollectivePlan, _ rounds: inout BenchRounds, _ output: OutputPlan, _ running: RunningOutput?
    ) throws -> [[CollectiveRow]] {
        var fields = CollectiveRow.details(
            plan.collectives, isModel: given.clockKind.isModel, namesWorkers: plan.workerCounts.count > 1)
        if comparesDistances { fields.insert(CollectiveRow.distanceField, at: 1) }
        var table = RowTable(fields)
        let details = output.isDetailed ? running : nil
        details?.show(table.header)
        var line = ProgressLine(isQuiet: output.isQuiet)
        let steps = Double(rounds.count * plan.parts.count)
        // The measurements, indexed by part, round and size.
        var found = plan.parts.map { _ in [[CollectiveRound]]() }
        var sweeps: [[CollectiveRow]] = []
        /// Turns the rounds of the next part into rows.
        func finishNext() {
            let (part, times) = (plan.parts[sweeps.count], found[sweeps.count])
            let rows = times[0].indices.map { i in
                var row = CollectiveRow(
                    times.map { $0[i] }, of: part.sweep, bytes: part.sweep.sizes[i],
                    predictedSeconds: part.predictedSeconds?[i])
                row.compared = comparesDistances ? part.placement : nil
                return row
            }
            sweeps.append(rows)
            if details != nil { line.clear() }
            for row in rows { details?.show(table.line(row)) }
        }
        let stop = rounds.stop
        try rounds.run(across: given.clockKind == .native && !comparesDistances ? plan.placements[0] : nil) {
            round, isLast in
            for (index, part) in plan.parts.enumerated() where !stop.isRequested || found[0].isEmpty {
                let (sweep, done) = (part.sweep, Double(round * plan.parts.count + index))
                line.update(.init(label: "\(sweep.collective.label), N = \(sweep.workers)", fraction: done / steps))
                let (times, timeline) = try sweep.run(
                    placement: part.placement, isChecked: given.checksResults && round == 0)
                if let timeline { try output.write(timeline, title: sweep.collective.name, workers: sweep.workers) }
                found[index].append(times)
                if isLast { finishNext() }
            }
        }
        while found.dropFirst(sweeps.count).first?.isEmpty == false { finishNext() }
        line.clear()
        details?.show(table.rest)
        return sweeps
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

    /// The median round-trip time of an 8-byte message between two workers, in seconds.
    private func pingPongSeconds() throws -> Double {
        let (team, count) = (try WorkerTeam(placement: given.place(workers: 2).placement), 500)
        // Limit the total time, because on a busy machine each message can wait for a whole time slice.
        let deadline = monotonicNanoseconds(in: 0.2)
        var times: [Double] = []
        while times.count < 2 || times.count < 40 && monotonicNanoseconds() < deadline {
            times.append(try MailboxContest.roundTrip.exchange(bytes: 8, count: count, capacity: 1, team: team).seconds)
        }
        // The first batch warms up.
        return Samples(times.dropFirst().map { $0 / Double(count) }).p50Seconds
    }
}

extension SweptCollective {
    /// All names as text: `a, b or c`.
    fileprivate static var names: String { allCases.map(\.name).listed("or") }
}
