// Makes the runs of an experiment: one after the other on real clocks, and side by side in virtual time. It prints
// nothing. The main thread uses it, and starts a thread for each run that is made side by side.

import Collectives
import CommandOptions
import Measurement
import Messaging
import Platform
import Reporting
import Theory
import Training

/// Makes the runs that have no record yet. All closures are called on the calling thread.
final class RunScheduler {
    private(set) var runs: [PlannedRun]
    /// The record of each run; nil until it has ended.
    private(set) var records: [RunRecord?]
    private let team: WorkerTeam
    private let stop: StopRequest
    private let mostAtOnce: Int
    /// The time of a minibatch as the first run has measured it. Later runs use it, so that the comparison is fair.
    private var computeSeconds: [String: Double] = [:]

    /// Called from time to time, with the progress of the run if it is the only one that is being made.
    var progress: (_ alone: (run: PlannedRun, progress: TrainingProgress)?) -> Void = { _ in }
    /// Called after each run. Only runs that were made alone have a model.
    var finished: (_ index: Int, _ model: TrainedModel?) -> Void = { _, _ in }
    /// Called before `finished`, with the parameters of the kept model.
    var kept: (_ index: Int, _ parameters: [Float]) -> Void = { _, _ in }
    /// Returns the function that saves the record of a run across processes while it is made.
    var checkpoint: (PlannedRun) -> ((RunRecord) -> Void)? = { _ in nil }

    /// The seeds of one algorithm and point must be next to each other in `runs`. `team` is reused by the runs that
    /// have its placement.
    init(_ runs: [PlannedRun], records: [RunRecord?], team: WorkerTeam, mostAtOnce: Int, stop: StopRequest) {
        (self.runs, self.records, self.team, self.mostAtOnce, self.stop) = (runs, records, team, mostAtOnce, stop)
        for case (let index, let record?) in records.enumerated() { learn(from: record, of: index) }
    }

    func run() throws {
        let missing = runs.indices.filter { records[$0] == nil }
        // One run of each group searches for the step size. It ends before the other seeds start.
        var groups: Set<Int> = []
        let searching = missing.filter { runs[$0].job.needsTuning && groups.insert(seeds(of: $0).lowerBound).inserted }
        try make(searching)
        try make(missing.filter { records[$0] == nil })
    }

    /// The first run starts even after a stop request, so that there is always a record and a model.
    private var mayStart: Bool { !stop.isRequested || records.allSatisfy { $0 == nil } }

    private func seeds(of index: Int) -> Range<Int> {
        let first = index - runs[index].seedIndex
        return first..<first + runs[index].session.plan.seeds.count
    }

    private func make(_ indices: [Int]) throws {
        let width = width(for: indices)
        var together: [Int] = []
        for index in indices where mayStart {
            if width > 1 && job(index).isIndependentOfLoad { together.append(index) } else { try makeAlone(index) }
        }
        if together.count > 1 { try makeTogether(together, width: min(width, together.count)) }
        for index in together where records[index] == nil && mayStart { try makeAlone(index) }
    }

    /// How many of these runs fit side by side.
    private func width(for indices: [Int]) -> Int {
        let jobs = indices.map { runs[$0].job }
        guard jobs.count > 1, let bytes = jobs.map(\.memoryBytes).max(), let workers = jobs.map(\.workers).max() else {
            return 1
        }
        return Self.width(
            mostAtOnce, bytes: bytes, workers: workers, freeBytes: availableMemoryBytes(),
            freeAddresses: availableAddressBytes())
    }

    /// How many runs of N `workers` that take `bytes` each fit side by side: 1 to `most`.
    static func width(_ most: Int, bytes: Int, workers: Int, freeBytes: Int?, freeAddresses: Int?) -> Int {
        // The stack of each rank takes two of the 65,530 mappings that Linux allows by default. Each of a run's two
        // threads reserves addresses for its stack and for an arena of malloc.
        let addresses = bytes + (workers << 19) + (160 << 20)
        let fitting = [most, (freeBytes ?? .max) / 2 / max(1, bytes), (freeAddresses ?? .max) / addresses]
        return max(1, fitting.reduce(16_384 / workers, min))
    }

    private func computeKey(_ index: Int) -> String {
        let run = runs[index]
        return "\(run.job.options.batchSize) \(run.session.rows.problem.parameterCount) \(run.job.given.clockKind)"
    }

    private func job(_ index: Int) -> TrainingJob {
        var job = runs[index].job
        if job.options.clock.computeSeconds == nil, let seconds = computeSeconds[computeKey(index)] {
            (job.options.clock.computeSeconds, job.options.clock.computeWasMeasured) = (seconds, true)
        }
        return job
    }

    /// Passes on what later runs take from an earlier one.
    private func learn(from record: RunRecord, of index: Int) {
        if let exchange = record.exchange, exchange.computeWasMeasured, computeSeconds[computeKey(index)] == nil {
            computeSeconds[computeKey(index)] = exchange.computeSeconds
        }
        guard runs[index].job.needsTuning, record.status != .interrupted,
            let tuning: StepSizeTuning = record.figures[StepSizeTuning.key]
        else { return }
        for other in seeds(of: index) { runs[other].job.use(tuning) }
    }

    private func end(_ index: Int, _ record: RunRecord, _ model: TrainedModel? = nil) {
        records[index] = runs[index].completed(record)
        learn(from: record, of: index)
        finished(index, model)
    }

    private func makeAlone(_ index: Int) throws {
        let run = runs[index]
        let own = run.placement == team.placement ? team : try WorkerTeam(placement: run.placement)
        let result = try job(index).run(
            on: run.session.rows.problem, team: own, stop: stop, checkpoint: checkpoint(run),
            searching: { progress(nil) }, progress: { progress((run, $0)) })
        kept(index, result.parameters)
        end(index, result.record, TrainedModel(result, rows: run.session.rows, team: own))
    }

    private func makeTogether(_ indices: [Int], width: Int) throws {
        let tasks = indices.map { (index: $0, job: job($0), problem: runs[$0].session.rows.problem) }
        let queue = Locked((next: 0, ended: [(index: Int, result: TrainingResult)](), failure: (any Error)?.none))
        func collect() {
            var ended: [(index: Int, result: TrainingResult)] = []
            queue.withLock { swap(&ended, &$0.ended) }
            for (index, result) in ended {
                kept(index, result.parameters)
                var record = result.record
                // The record names the placement that was asked for, as that of a single run does.
                record.settings.placement = runs[index].placement.policy.description
                end(index, record)
            }
            progress(nil)
        }
        // The threads are not pinned, so that they share the machine with other programs.
        try WorkerTeam(placement: .unpinned(workers: width)).run(
            { [stop] _ in
                do {
                    let evaluator = try WorkerTeam(placement: .unpinned(workers: 1))
                    while !stop.isRequested {
                        let next = queue.withLock { queue in
                            defer { queue.next += 1 }
                            return queue.failure == nil ? queue.next : tasks.count
                        }
                        guard next < tasks.count else { return }
                        let (index, job, problem) = tasks[next]
                        let result = try job.run(on: problem, team: evaluator, stop: stop)
                        queue.withLock { $0.ended.append((index, result)) }
                    }
                } catch { queue.withLock { $0.failure = $0.failure ?? error } }
            }, whileWaiting: collect, every: 0.02)
        collect()
        if let failure = queue.withLock({ $0.failure }) { throw failure }
    }
}

extension TrainingJob {
    /// Whether other runs on the machine change nothing in the results: the clock is virtual, and measures no times.
    fileprivate var isIndependentOfLoad: Bool {
        let clock = options.clock
        return given.clockKind == .virtual && (clock.computeSeconds != nil || clock.straggler.isTrace)
            && clock.codecTime != .measured
    }
}
