// cyclades: parallel SGD with the result of serial SGD, in batches without conflicts between workers (Pan et al. 2016).
// Every worker runs its loop.

internal import DataRows
internal import Kernels
internal import Losses
public import Measurement
package import Platform
internal import Synchronization

/// SGD on single rows without races. Rows of a batch that share a feature belong to one worker, and workers wait for
/// each other after each batch.
///
/// The result is bit-identical for any number of workers. The order of the rows is drawn only once, because assigning
/// rows to workers takes about as long as an epoch.
package struct Cyclades: SharedAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "cyclades", summary: "parallel SGD with the same result for any N",
        section: "Pan et al. 2016", theorem: .stochasticGradient, automaticStep: .forRows, batchSize: 1,
        order: .shuffleOnce,
        stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x -= gamma g(x), one row per step; concurrent rows share no feature")
        .with(safeguards: Safeguard.implicitPenalty)

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try run.requireSharedMemory(for: Self.facts, isLinear: true)
        if let variant = run.options.orderVariant {
            throw InputError(
                at: .order, found: "\(variant.rawValue) for cyclades",
                expected: "another order, because cyclades repeats the order of its first epoch")
        }
    }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer { try CycladesTrainer(run) }
}

/// The state of a run between segments (the training between two possible evaluations). Only the coordinator uses it.
private final class CycladesTrainer: SharedTrainer {
    private let run: InPlaceSetup
    private let problem: LinearProblem
    /// The assignment of rows to workers. `fill` creates it.
    private var schedule: ConflictFreeSchedule!
    private let penalty: SparsePenalty?
    /// One word of random bits per worker, for rounding the penalty. They are 128 bytes apart, on separate cache lines.
    private let dithers: PageBuffer<UInt64>
    private static let ditherStride = 16
    /// The number of updates before the current epoch. Each update uses one row.
    private var updatesBefore: UInt64 = 0
    /// The barrier of the latest segment, which counts the epoch's finished batches; nil before the first segment.
    private var rendezvous: Rendezvous?
    /// The time that assigning rows to workers took, which counts as part of the first epoch.
    private var searchSeconds = 0.0

    init(_ run: InPlaceSetup) throws(InputError) {
        guard let problem = run.plan.capabilities.linear else { preconditionFailure("\(run.problem) is not linear") }
        self.run = run
        self.problem = problem
        // Counts the memory for the row order, the row visits, and each worker's `ConflictGraph`.
        try MemoryCount.add(16, times: problem.rowCount)
        try MemoryCount.add(4 * problem.parameterCount, times: run.team.count)
        penalty = try problem.rowPenalty()
        dithers = try PageBuffer(count: Self.ditherStride * run.team.count)
    }

    /// Draws the order of the rows, and assigns them to workers.
    func fill() throws(InputError) {
        let options = run.plan.options
        let start = monotonicNanoseconds()
        let order = try RowSchedule(options.order, rowCount: problem.rowCount, rank: 0, workers: 1, seed: options.seed)
        run.plan.vary(order)
        order.prepare(epoch: 0)
        schedule = try ConflictFreeSchedule(
            problem.train, in: order, haveAllInCommon: problem.objective.intercept, team: run.team)
        searchSeconds = Double(monotonicNanoseconds() - start) / 1e9
    }

    var mostSegments: Int { max(1, schedule.batches) }
    var updates: UInt64 {
        guard let rendezvous else { return updatesBefore }
        return updatesBefore + UInt64(schedule.rows(before: rendezvous.batches))
    }
    var rowsDone: UInt64 { updates }

    func train(
        _ segment: Segment, whileWaiting: () -> Void
    ) throws(InputError) -> (seconds: Double, isFinite: Bool) {
        let first = schedule.batches * segment.index / segment.count
        let end = schedule.batches * (segment.index + 1) / segment.count
        guard first < end else { return (0, true) }
        let schedule = schedule!
        let problem = problem
        let penalty = penalty
        let steps = unsafe (0..<schedule.workers).map { worker in
            unsafe problem.step(on: run.model, penalty, dither: dithers.pointer + worker * Self.ditherStride)
        }
        if first == 0 { updatesBefore = updates }
        let epochStart = updatesBefore
        let setUpSeconds = epochStart == 0 && first == 0 ? searchSeconds : 0
        let segment = segment.counting(setUpSeconds, since: monotonicNanoseconds())
        let rendezvous = Rendezvous(workers: schedule.workers, from: first, end: end)
        self.rendezvous = rendezvous
        let seconds = run.team.run(
            { rank in
                guard rank < schedule.workers else { return }
                unsafe Self.run(rank, of: schedule, from: first, rendezvous, segment, epochStart, steps[rank])
            }, whileWaiting: whileWaiting, every: 0.1)
        return (seconds + setUpSeconds, !segment.halt.isRequested)
    }

    /// Processes a worker's rows in the batches from `first` on, until `rendezvous` ends the segment. `epochStart`
    /// counts the updates before the epoch.
    private static func run(
        _ worker: Int, of schedule: ConflictFreeSchedule, from first: Int, _ rendezvous: Rendezvous,
        _ segment: Segment, _ epochStart: UInt64, _ step: LinearStep
    ) {
        var batch = first
        repeat {
            var isFinite = true
            let visits = unsafe schedule.visits(of: worker, in: batch)
            for k in visits.indices {
                let visit = unsafe visits[k]
                let row = Int(visit.row)
                let t = epochStart &+ UInt64(visit.place)
                // Derive the random bits for rounding the penalty from the update's number, so that they do not depend
                // on which worker makes it. The factor, 2^64 over the golden ratio, spreads consecutive numbers evenly.
                if let dither = unsafe step.dither { unsafe dither.pointee = t &* 0x9E37_79B9_7F4A_7C15 }
                let derivative = unsafe step.loss.derivative(step.prediction(row), step.target(row))
                unsafe step.apply(row, derivative: derivative, stepSize: segment.stepSize.value(t))
                isFinite = isFinite && derivative.isFinite
            }
            if !isFinite { segment.halt.request() }
            batch += 1
        } while rendezvous.continues(worker, with: batch, segment)
    }

    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) {
        let batches = RunRecord.Batches(
            rows: schedule.length.rows, heaviestComponent: schedule.length.heaviestShare,
            workers: schedule.workers, searchSeconds: searchSeconds)
        result.figures = [batches.figure(team: run.team.count, intercept: problem.objective.intercept)]
    }

    /// The barrier after each batch, where workers also agree whether to continue.
    final class Rendezvous: Sendable {
        private let barrier: Barrier
        /// The batch before which all workers stop.
        private let end: Atomic<Int>
        /// The number of completed batches. Relaxed: it is only read to show progress.
        private let done: Atomic<Int>

        init(workers: Int, from first: Int, end: Int) {
            barrier = Barrier(count: workers)
            self.end = Atomic(end)
            done = Atomic(first)
        }

        var batches: Int { done.load(ordering: .relaxed) }

        /// Waits for all workers. Returns whether to continue with batch `next`; all workers get the same answer.
        func continues(_ worker: Int, with next: Int, _ segment: Segment) -> Bool {
            // Relaxed ordering suffices, because the barrier orders the store and the load. A slow worker may read
            // `end` only after worker 0 has set it at a later barrier. That value is above `next`, so the slow worker
            // still continues, as worker 0 did.
            if worker == 0 && segment.isOver { end.store(next, ordering: .relaxed) }
            if barrier.count > 1 { barrier.wait() }
            if worker == 0 { done.store(next, ordering: .relaxed) }
            return end.load(ordering: .relaxed) > next
        }
    }
}

extension RunRecord {
    /// The batches of `cyclades`, in which no two workers touch the same parameter.
    public struct Batches: Codable, Sendable, Equatable {
        /// Rows per batch.
        public var rows: Int
        /// The share of a batch's work in its largest component. A component is a set of rows that share features,
        /// directly or through other rows.
        public var heaviestComponent: Double
        /// The number of workers that train: 1 if several would not be faster.
        public var workers: Int
        /// The seconds that it took to find the components. The time of the first epoch includes them.
        public var searchSeconds: Double
    }
}

extension RunRecord.Batches {
    /// Describes the batches for the record of a run on `team` threads. Rows that share features, directly or through
    /// other rows, must be processed by one worker.
    func figure(team: Int, intercept: Bool) -> AlgorithmFigure {
        var text: FigureText = """
            batches of \(.count(rows)) rows; the largest group of rows that share features has \
            \(.share(heaviestComponent)) of the work; finding the groups took \(.seconds(searchSeconds))
            """
        if workers == 1 && team > 1 {
            text =
                intercept
                ? "one worker processed all rows, because all rows share the intercept (\(Setting.noIntercept.description) removes it)"
                : """
                one worker processed all rows, because one group of rows that share features has \
                \(.share(heaviestComponent)) of the work in a batch
                """
        }
        return AlgorithmFigure("batches", self, text: text)
    }
}
