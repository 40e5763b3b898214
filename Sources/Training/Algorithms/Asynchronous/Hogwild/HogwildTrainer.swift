// Trains with hogwild, and chooses its layout: first by estimates, then by a trial of some milliseconds on the run's threads. The coordinator uses it.

internal import Datasets
internal import Kernels
internal import Measurement
internal import Platform

/// The workers of hogwild, on one model or on replicas.
final class HogwildTrainer: InPlaceWorkers, @unchecked Sendable {
    // Sendable: only the coordinator uses what this class adds.

    private typealias Candidate = (
        layout: HogwildLayout, plan: ReplicaPlan, period: MergePeriod, step: ResolvedStepSize
    )

    private let hogwild: Hogwild
    var choice: LayoutChoice
    /// The layout of the run; nil before the first epoch is prepared.
    private(set) var chosen: RunRecord.Layout?

    init(_ algorithm: Hogwild, _ run: InPlaceSetup) throws(InputError) {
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
        let perRow = LayoutChoice.rowSeconds(problem)
        var candidates: [Candidate] = []
        for (layout, plan) in choice.candidates {
            let members = plan.copies.map(\.members.count).filter { $0 > 0 }
            let period = try problem.mergePeriod(replicas: plan.replicas, rows: fewestRows * (members.min() ?? 1))
            // Only the workers of one replica make each other's gradients stale.
            let step = try run.plan.resolvedStepSize(staleness: hogwild.expectedStaleness(workers: members.max() ?? 1))
            let rowStep = Double(step.size.during(epoch: 0).value(0)) / Double(workers[0].fullBatch)
            let rows = period.rows(stepSize: rowStep, costlyRows: .infinity)
            let merging = LayoutChoice.mergeSeconds(problem, rows: rows) / (Double(rows) * perRow)
            if !isOpen || merging < LayoutChoice.mostMerging { candidates.append((layout, plan, period, step)) }
        }
        var best = candidates.isEmpty ? nil : 0
        if isOpen && !candidates.isEmpty {
            let start = monotonicNanoseconds()
            let rates = try trial(candidates, stepSize: stepSize)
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
            let (layout, plan, period, step) = candidates[best]
            ownStep = step
            use(
                try Replicas(
                    plan, of: run.model, period: period, epochs: run.plan.options.epochs,
                    recordsStaleness: recording != .off),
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
    private func trial(_ candidates: [Candidate], stepSize: EpochStepSize) throws(InputError) -> [Double] {
        let team = run.team
        let start = monotonicNanoseconds()
        var contestants = [try newWorkers()]
        for candidate in candidates {
            let replicas = try Replicas(
                candidate.plan, of: run.model, period: candidate.period, epochs: run.plan.options.epochs,
                recordsStaleness: false)
            let own = try newWorkers()
            replicas.join(own, rows: nil, team: team)
            contestants.append(own)
        }
        let stepSizes = [stepSize] + candidates.map { $0.step.size.during(epoch: 0) }
        let (length, mostBlocks) = (workers[0].schedule.blockLength, workers.map(\.schedule.blockCount).min()!)
        var rates = contestants.map { _ in [Double]() }
        // On many cores, one layout can be a hundred times slower than another. So each has passes of its own length.
        var blocks = contestants.map { _ in min(mostBlocks, max(1, RowOrder.blockRows / length)) }
        var offset = 0
        // Rounds before 1 are not counted: they warm up the caches, and measure how long passes and merges take.
        for round in -1...Self.rounds {
            if round > 2 && Self.isClear(rates) { break }
            if round > 1 && Double(monotonicNanoseconds() - start) > 1e9 * Self.mostSeconds { break }
            for place in contestants.indices {
                let index = round.isMultiple(of: 2) ? place : contestants.count - 1 - place
                let (own, count) = (contestants[index], blocks[index])
                let segment = Segment(index: 0, count: 1, stepSize: stepSizes[index], deadline: nil, stop: run.stop)
                let whole = team.run { [offset] rank in
                    guard rank < own.count else { return }
                    // Each pass uses other rows, as in an epoch.
                    let first = offset % (own[rank].schedule.blockCount - count + 1)
                    self.work(own[rank], segment, first..<first + count, nil) { _ in }
                }
                let seconds = startLine?.seconds ?? whole
                offset += count
                guard seconds > 0 else { continue }
                if round > 0 { rates[index].append(Double(count * length * own.count) / seconds) }
                let wanted = min(Double(mostBlocks), Double(count) * Self.secondsPerPass / seconds)
                if round <= 0 { blocks[index] = min(mostBlocks, max(1, Int(wanted))) }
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
