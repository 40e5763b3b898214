// Measures the sweeps of a benchmark of collectives, and formats the result. The workers' threads measure.

import Benchmarks
import Collectives
import Compression
import Messaging
import Platform
import Reporting
import SwitchModel
import Training

extension CollectivePlan: PlannedBenchmark {
    var inputPaths: [String] { gradient.paths }
    var isNoisy: Bool { request.clock == .native || (request.clock == .virtual && timesCodecs && !hasRandomDelays) }

    func measure(in harness: inout BenchHarness) throws -> (rows: [any BenchRow], result: BenchmarkResult) {
        let workers = placements[0].workers.count
        let timesOnePlacement = request.clock == .native && !request.comparesPlacements
        let pingPong = timesOnePlacement && workers > 1 ? try pingPongSeconds(stop: harness.stop) : nil
        var result = BenchmarkResult()
        let sweeps = try sweeps(in: &harness) { result.timeline = $0 }
        let rows = sweeps.flatMap(\.self)
        let fits = sweeps.filter { request.fitsNetwork && ![.library, .barrier].contains($0[0].algorithm) }.map {
            CollectiveFit(of: $0, ports: networks[0].ports, isOverMPI: request.clock == .mpi)
        }
        let contest = Contest(ofCollectives: rows)
        let choices =
            request.asksForChoice && harness.isComplete
            ? ExchangeChoices(rows) : nil
        result.answer = choices?.answer ?? contest.lines
        if choices == nil && harness.isComplete { result.extras = contest.extras }
        if let choices, !request.isDetailed {
            let latency = request.clock.isModel && networks[0].links == nil ? commonLatency : nil
            result.tables = choices.text(
                limit: ErrorLimit(request.maxError), latency: latency, isTimedHere: timesCodecs)
            result.extras = choices.extras(mayOmitCodecs: request.codecs.isEmpty)
        } else {
            result.tables = table(of: sweeps) + (choices?.nextSteps ?? "")
        }
        result.collectiveRows = rows
        if rows.contains(where: { $0.algorithm == .broadcast }) {
            result.tables += "broadcast sends the whole vector down a binomial tree\n"
        }
        if request.comparesPlacements { result.tables += DistanceOutline.legend(placements) }
        if timesOnePlacement { result.tables += placements[0].distanceLine(in: harness) }
        if let pingPong { result.tables += "ping-pong: a round trip of 8 bytes takes \(Quantity.seconds(pingPong))\n" }
        for fit in fits {
            let line = fit.line(namingWorkers: workerCounts.count > 1)
            result.tables += (request.isDetailed ? line : line.wrapped()) + "\n"
        }
        result.tables += CollectiveRow.againstLibrary(rows).wrapped()
        if request.fitsNetwork, request.processes?.group.isLeader == true { addNetwork(of: fits, to: &result) }
        result.notes += rows.filter(\.isLate).map {
            "\($0.algorithm.name) at \(Quantity.bytes($0.bytes)): measured times are too long, "
                + "because the machine is too slow for the modelled delays"
        }
        result.body = body(pingPong: pingPong, fits: fits, choices: choices)
        result.addDistances(of: harness.distanceLogs, rows: rows)
        result.seed = hasRandomDelays || collectives.contains { $0.codec != nil } ? request.seed ?? 1 : nil
        result.isReproducible = request.clock == .virtual && !timesCodecs
        return (contest.judging(rows), result)
    }

    private var commonLatency: Double? {
        Set(networks.map(\.latencySeconds)).count == 1 ? networks[0].latencySeconds : nil
    }

    /// The keys of the JSON record that describe the whole benchmark.
    private func body(pingPong: Double?, fits: [CollectiveFit], choices: ExchangeChoices?) -> JSONObject {
        let cost = networks[0]
        let isModel = request.clock.isModel
        let network: JSONObject = [
            "latencySeconds": commonLatency, "ports": cost.ports, "links": cost.links?.lines,
            "secondsPerMegabyte": networks.count > 1 ? nil : cost.secondsPerMegabyte,
        ]
        return [
            "clock": request.clock.rawValue, "workers": placements[0].workers.count,
            "placement": request.comparesPlacements ? nil : placements[0],
            "pingPongSeconds": pingPong,
            "fits": request.fitsNetwork ? fits : nil, "cost": isModel ? network : nil,
            "computeSeconds": isModel ? request.computeSeconds ?? 0 : nil, "straggler": request.straggler,
            "input": request.hasInput ? gradient.numbers.name : nil, "choices": choices?.all,
        ]
    }

    /// Measures each of `parts`, and returns its sweep: a row for each size. Only process 0 gets rows.
    private func sweeps(in harness: inout BenchHarness, timeline: (Timeline) -> Void) throws
        -> [[CollectiveRow]]
    {
        var parts = parts
        if request.clock == .native || request.clock == .wall {
            // A distance log records how long a cache line takes between the first and the last worker. With one
            // placement, the log of the largest worker count serves all parts.
            let common = request.comparesPlacements ? nil : try harness.distanceLog(of: placements[0])
            for index in parts.indices where parts[index].sweep.workers > 1 {
                let comparedPlacement = request.comparesPlacements ? parts[index].placement : nil
                parts[index].distanceLog = try comparedPlacement.flatMap { try harness.distanceLog(of: $0) } ?? common
            }
        }
        do {
            let sweeps = try harness.rows(
                of: parts, on: watchedPlacement(), isChecked: request.checksResults,
                timeline: timeline)
            if let group = request.processes?.group { try harness.gatherLoad(from: group) }
            return sweeps.filter { !$0.isEmpty }
        } catch CodecError.tooLarge where gradient.numbers.recordedCount != nil {
            throw InputError(
                at: gradient.numbers.name, found: "numbers whose sum overflows",
                expected: "numbers that all codecs can encode")
        } catch let error as CodecError where gradient.numbers.recordedCount != nil {
            throw InputError(
                at: gradient.numbers.name, found: "\(error)", expected: "numbers that all codecs can encode")
        }
    }

    /// The cores on which other programs would disturb the times; nil if there are none.
    private func watchedPlacement() throws -> Placement? {
        guard let layout = request.processes else {
            if request.clock != .virtual { return placements.last }
            // Load disturbs only a codec that another thread runs. Built-in codecs are charged their processor time.
            return timesCodecs && request.codecs.contains(where: \.delegatesCoding) ? .unpinned(workers: 1) : nil
        }
        // Processes that share cores would count each other as load.
        let workers = workerCounts[workerCounts.count - 1]
        if try layout.workersPerCPU(among: workers, on: Topology.ofThisMachine().usableCPUs) > 1 { return nil }
        return try place(ranks: workers, by: request.placementRules()[0])
    }

    private func table(of sweeps: [[CollectiveRow]]) -> String {
        let rows = sweeps.flatMap(\.self)
        let namesWorkers = workerCounts.count > 1
        if rows.isEmpty { return "" }
        guard request.isDetailed else {
            let entries = rows.compactMap { $0.entry(namingWorkers: namesWorkers) }
            return request.comparesPlacements ? DistanceOutline(entries: entries).text : CollectiveOutline(sweeps).text
        }
        var fields = CollectiveRow.details(
            rows.map(\.algorithm), isModel: request.clock.isModel, namesWorkers: namesWorkers)
        if networks.count > 1 { fields.insert(CollectiveRow.networkField, at: 1) }
        if request.comparesPlacements { fields.insert(CollectiveRow.distanceField, at: 1) }
        if rows.contains(where: { $0.mixing?.rho != nil }) { fields += CollectiveRow.mixingFields }
        return RowTable(fields).rendered(rows)
    }

    /// Adds the first fitted network that has a bandwidth, or a note that there is none.
    private func addNetwork(of fits: [CollectiveFit], to result: inout BenchmarkResult) {
        guard let network = fits.compactMap(\.fit).first(where: { $0.secondsPerMegabyte > 0 })?.texts else {
            return result.notes.append("these times give no bandwidth, so --network measured is unchanged")
        }
        result.measuredNetwork = network
        result.tables +=
            "this network: --latency \(network.latency) --bandwidth \(network.bandwidth), or --network measured\n"
        if sizes[sizes.count - 1] < 1 << 20 {
            result.notes.append("buffers can make the bandwidth look too high; -e 4M measures it better")
        }
    }

    /// The median time of a round trip of 8 bytes between two workers, as the benchmark of mailboxes measures it. Nil
    /// after a stop.
    private func pingPongSeconds(stop: StopRequest) throws -> Double? {
        let team = try WorkerTeam(placement: request.place(workers: 2).placements[0])
        do {
            // Limit the total time, because on a busy machine each message can wait for a whole time slice.
            let mostSeconds = min(0.2, (request.maxSeconds ?? .infinity) / 10)
            let round = try MailboxContest.roundTrip.measure(
                bytes: 8, batches: 5, warmUps: 0, team: team, stop: stop,
                deadline: monotonicNanoseconds(in: mostSeconds))
            return Samples(round.seconds).p50Seconds
        } catch is CancellationError { return nil }
    }
}
