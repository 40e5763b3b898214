// Trains with hogwild, and chooses its layout: first by estimates, then by a trial of some milliseconds on the run's threads. The coordinator uses it.

internal import Datasets
internal import Kernels
internal import Measurement
internal import Platform

/// The workers of hogwild, on one model or on replicas.
final class HogwildTrainer: Engine, @unchecked Sendable {
    // Sendable: only the coordinator uses what this class adds.

    private let hogwild: Hogwild
    var choice: LayoutChoice
    /// The layout of the run; nil before the first epoch is prepared.
    private(set) var chosen: RunRecord.Layout?

    init(_ algorithm: Hogwild, _ run: SharedRun) throws(InputError) {
        hogwild = algorithm
        choice = LayoutChoice(
            algorithm.layout, run.plan, run.problem, workers: run.team.placement.workers,
            caches: try LayoutChoice.caches(for: algorithm.layout))
        // A trial needs all replicas at the same time.
        for (_, plan) in choice.candidates { try MemoryCount.add(plan.memoryBytes(parameters: run.model.count)) }
        try super.init(algorithm, run)
    }

    override func prepare(epoch: Int, stepSize: EpochStepSize) throws(InputError) -> Double {
        let seconds = try super.prepare(epoch: epoch, stepSize: stepSize)
        if chosen == nil { chosen = try chooseLayout(stepSize) }
        return seconds
    }

    override func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) throws(InputError) {
        try super.complete(&result, seconds: seconds, status: status)
        let parts = workers.compactMap(\.replica)
        if !parts.isEmpty {
            chosen?.note(
                rowsBetweenMerges: parts.map(\.rowsBetween), merges: parts.map(\.merges),
                ticks: parts.map { (merging: $0.ticksMerging, training: $0.ticksTraining) })
        }
        if let chosen { result.figures = [chosen.figure] }
    }

    /// Decides how many copies of the model to use, with a trial if the layout is `auto`. The trial leaves the initial model unchanged, and does not
    /// count as training time.
    private func chooseLayout(_ stepSize: EpochStepSize) throws(InputError) -> RunRecord.Layout {
        let (problem, isOpen) = (run.problem, hogwild.layout == .auto)
        var found = RunRecord.Layout(name: "shared", reason: choice.reason)
        let fewestRows = workers.map(\.schedule.partition.rowCount).min()!
        let rowStep = Double(stepSize.value(0)) / Double(workers[0].fullBatch)
        let perRow = LayoutChoice.rowSeconds(problem)
        var candidates: [(layout: HogwildLayout, plan: ReplicaPlan, period: MergePeriod)] = []
        for (layout, plan) in choice.candidates {
            let members = plan.copies.map(\.members.count).filter { $0 > 0 }.min() ?? 1
            let period = try problem.mergePeriod(replicas: plan.replicas, rows: fewestRows * members)
            let rows = period.rows(stepSize: rowStep, costlyRows: .infinity)
            let merging = LayoutChoice.mergeSeconds(problem, rows: rows) / (Double(rows) * perRow)
            if !isOpen || merging < LayoutChoice.mostMerging { candidates.append((layout, plan, period)) }
        }
        var best = candidates.isEmpty ? nil : 0
        if isOpen && !candidates.isEmpty {
            let start = monotonicNanoseconds()
            let rates = try trial(candidates.map { ($0.plan, $0.period) }, stepSize: stepSize)
            // The first model that was kept is the initial one.
            run.model.copy(from: run.kept)
            let fastest = rates.indices.dropFirst().max { rates[$0] < rates[$1] }!
            best = rates[fastest] >= Self.worthwhile * rates[0] ? fastest - 1 : nil
            found.trialSeconds = Double(monotonicNanoseconds() - start) / 1e9
            let names = ["shared"] + candidates.map(\.layout.rawValue)
            found.trial = zip(names, rates).map { .init(layout: $0, rowsPerSecond: $1) }
        } else if isOpen && !choice.candidates.isEmpty {
            found.reason =
                (found.reason ?? "") + "; merging replicas often enough would take most of the time"
        }
        if let best {
            let (layout, plan, period) = candidates[best]
            use(
                try Replicas(plan, of: run.model, period: period, recordsStaleness: recording != .off),
                rows: hogwild.mergeRows)
            found.name = layout.rawValue
            found.replicas = plan.replicas
        }
        return found
    }

    // MARK: The trial

    /// The speedup over the shared model that replicas must reach. They cost memory, and their gradients miss thousands
    /// of updates.
    private static let worthwhile = 1.5
    private static let secondsPerPass = 0.001_5
    /// The maximum number of rounds; a clear result takes fewer.
    private static let rounds = 5
    /// No round begins after this many seconds.
    private static let mostSeconds = 0.1

    /// Measures the speed of each layout, in alternating passes over some rows of the prepared epoch. Returns the median rows per second of `shared`,
    /// then of each candidate.
    ///
    /// Overwrites the model. The trial has workers of its own, so those of the run do not change.
    private func trial(
        _ candidates: [(plan: ReplicaPlan, period: MergePeriod)], stepSize: EpochStepSize
    ) throws(InputError) -> [Double] {
        let team = run.team
        let start = monotonicNanoseconds()
        var contestants = [try newWorkers()]
        for (plan, period) in candidates {
            let replicas = try Replicas(plan, of: run.model, period: period, recordsStaleness: false)
            let own = try newWorkers()
            replicas.join(own, rows: nil, team: team)
            contestants.append(own)
        }
        let perRow = LayoutChoice.rowSeconds(run.problem)
        let running = Double(min(team.count, Affinity.processCPUCount))
        let wanted = Int(Self.secondsPerPass / perRow * running / Double(team.count))
        let length = workers[0].schedule.blockLength
        let blocks = min(workers.map(\.schedule.blockCount).min()!, max(1, wanted / length))
        let segment = Segment(index: 0, count: 1, stepSize: stepSize, deadline: nil, stop: run.stop)
        var rates = contestants.map { _ in [Double]() }
        var pass = 0
        // Round 0 is not counted: it warms up the caches, and measures how long merges take.
        for round in 0...Self.rounds {
            if round > 2 && Self.isClear(rates) { break }
            if round > 1 && Double(monotonicNanoseconds() - start) > 1e9 * Self.mostSeconds { break }
            for place in contestants.indices {
                let index = round.isMultiple(of: 2) ? place : contestants.count - 1 - place
                let own = contestants[index]
                let offset = pass * blocks
                let seconds = team.run { rank in
                    guard rank < own.count else { return }
                    let schedule = own[rank].schedule
                    // Each pass uses other rows, as in an epoch.
                    let first = offset % (schedule.blockCount - blocks + 1)
                    self.work(own[rank], segment, first..<first + blocks, nil) { _ in }
                }
                pass += 1
                if round > 0 && seconds > 0 { rates[index].append(Double(blocks * length * own.count) / seconds) }
            }
        }
        return rates.map { rates in rates.isEmpty ? 0 : rates.sorted()[rates.count / 2] }
    }

    /// Whether all passes agree on the layout to choose.
    private static func isClear(_ rates: [[Double]]) -> Bool {
        let (shared, candidates) = (rates[0], rates.dropFirst())
        if candidates.allSatisfy({ $0.max()! < worthwhile * shared.min()! }) { return true }
        return candidates.indices.contains { index in
            rates[index].min()! >= worthwhile * shared.max()!
                && candidates.indices.allSatisfy { $0 == index || rates[index].min()! > rates[$0].max()! }
        }
    }

    /// New workers, in the initial state of the run's workers.
    private func newWorkers() throws(InputError) -> [SharedWorker] {
        try workers.map { worker throws(InputError) in
            try SharedWorker(
                rank: worker.rank, workers: worker.workers, seed: worker.seed, schedule: worker.schedule,
                batchSize: worker.batchSize, outputs: worker.outputs)
        }
    }
}

/// The layouts that are worth trying in a run.
struct LayoutChoice {
    /// The candidates besides `shared`; empty if there is nothing to choose.
    let candidates: [(layout: HogwildLayout, plan: ReplicaPlan)]
    /// Why these are the candidates.
    let reason: String?
}

extension LayoutChoice {
    /// `auto` only tries replicas that take at most this much memory, or as much as the rows.
    private static let mostBytes = 256 << 20
    /// Runs with an estimated duration below this many seconds would end before a trial does.
    private static let shortestSeconds = 0.004
    /// `auto` tries no replicas if the estimated merge time exceeds this multiple of the training time.
    static let mostMerging = 3.0
    /// If two rows have fewer cache lines in common on average, workers rarely conflict, and replicas gain nothing.
    private static let fewestMeetings = 0.05

    init(
        _ layout: HogwildLayout, _ run: RunPlan, _ problem: any InPlaceProblem, workers: [Placement.Worker],
        caches: [[Int]]
    ) {
        func none(_ reason: String?) -> ([(layout: HogwildLayout, plan: ReplicaPlan)], String?) { ([], reason) }
        guard layout == .auto else {
            let plan = ReplicaPlan(layout, workers: workers, caches: caches)
            candidates = plan.replicas > 1 ? [(layout, plan)] : []
            reason = plan.replicas > 1 || layout == .shared ? nil : "all workers would share one replica"
            return
        }
        let meetings = problem.linesInCommon
        let shown = "\((meetings * 100).rounded() / 100)"
        let work = Double(run.options.epochs * problem.rowCount) * Self.rowSeconds(problem)
        let looksAtUpdates =
            switch run.options.staleness {
            case .exact, .sampled(every: _?): true
            case .off, .sampled: false
            }
        if workers.count == 1 {
            (candidates, reason) = none("there is one worker")
        } else if looksAtUpdates || run.options.needsStaleness {
            (candidates, reason) = none("staleness is measured on one model")
        } else if work < Self.shortestSeconds {
            (candidates, reason) = none("the run is shorter than a trial")
        } else if meetings < Self.fewestMeetings {
            (candidates, reason) = none("two rows share \(shown) cache lines on average, so workers rarely conflict")
        } else if case let rows = max(1, problem.rowCount / workers.count / MergePeriod.fewestMergesPerEpoch),
            Self.mergeSeconds(problem, rows: rows) > Self.mostMerging * Double(rows) * Self.rowSeconds(problem)
        {
            (candidates, reason) = none(
                "merging replicas of \(problem.parameterCount) parameters would take most of the time")
        } else {
            var found: [(layout: HogwildLayout, plan: ReplicaPlan)] = []
            let most = max(Self.mostBytes, 8 * problem.summary.train.nonzeros)
            for layout in [HogwildLayout.perNode, .perCache, .perCore] {
                let plan = ReplicaPlan(layout, workers: workers, caches: caches)
                let isNew = !found.contains { $0.plan == plan }
                if plan.replicas > 1 && isNew && plan.memoryBytes(parameters: problem.parameterCount) <= most {
                    found.append((layout, plan))
                }
            }
            candidates = found
            reason =
                found.isEmpty
                ? "replicas would take more memory than the rows"
                : "two rows share \(shown) cache lines on average"
        }
    }

    /// The estimated time per row, in seconds.
    static func rowSeconds(_ problem: any InPlaceProblem) -> Double { 2e-8 + 1.5e-9 * problem.parametersPerRow }

    /// The estimated time of a merge after `rows` rows, in seconds.
    static func mergeSeconds(_ problem: any InPlaceProblem, rows: Int) -> Double {
        let parameters = Double(problem.parameterCount)
        if problem.parameterCount < ReplicaCopy.longestWhole { return 2.5e-10 * parameters }
        let lines = parameters / Double(lineFloats)
        return 3e-10 * lines + 3e-8 * min(lines, Double(rows) * problem.parametersPerRow)
    }

    /// The last-level caches of this machine, if the layout depends on them.
    static func caches(for layout: HogwildLayout) throws(InputError) -> [[Int]] {
        switch layout {
        case .auto, .perCache: try Topology.ofThisMachine().lastCaches
        case .shared, .perCore, .perNode: []
        }
    }
}

extension SparseDataset {
    /// The size of the sample in which all pairs of rows are compared.
    private static var comparedRows: Int { 256 }

    /// The mean number of cache lines of the model that two rows have in common, over all pairs in a sample of rows spread over the data.
    var linesInCommon: Double {
        let count = min(rowCount, Self.comparedRows)
        guard count > 1 else { return 0 }
        var lines: [UInt32] = []
        for i in 0..<count {
            let row = i * rowCount / count
            var last = UInt32.max
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                let line = unsafe rows.indices[k] / UInt32(lineFloats)
                if line != last { lines.append(line) }
                last = line
            }
        }
        lines.sort()
        var pairs = 0.0
        var run = 0
        for (place, line) in lines.enumerated() {
            run = place > 0 && lines[place - 1] == line ? run + 1 : 0
            pairs += Double(run)
        }
        return 2 * pairs / Double(count * (count - 1))
    }
}
