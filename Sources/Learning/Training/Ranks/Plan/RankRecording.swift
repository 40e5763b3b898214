// Decides what the ranks of a run record.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// What the ranks of a run record about their updates.
struct RankRecording: Sendable {
    /// Whether the ranks record staleness.
    let isOn: Bool
    /// Whether the ranks detect that the kernel interrupted them. Detection is impossible on a modelled clock: there, a
    /// rank waits in the middle of a computation, and other threads record its updates.
    let detectsInterruptions: Bool
    /// Whether a thread that went to sleep counts as interrupted. A fair lock keeps a sleeping thread's turn, so the
    /// thread only falls behind if it wakes late. With a mutex and across processes, sleeping is a normal way to wait.
    let countsSleep: Bool
    /// N, the number of workers.
    let workers: Int
    /// The updates of the start-up: at the beginning of the run, and after a pause of its threads. The staleness of an
    /// update is not recorded if it has read the model during that time.
    let startUp: (first: UInt64, afterPause: UInt64)
    /// Whether the ranks time a sample of their waits for a window's lock.
    let samplesLockWaits: Bool
    /// Whether the times of reads and updates come from the switch model.
    let hasModelledTimes: Bool
    /// `keepsLog` says whether the ranks log each update. `returnsLog` and `returnsOrder` say whether the run returns
    /// that log and the order of the updates.
    let keepsLog: Bool
    let returnsLog: Bool
    let returnsOrder: Bool
    /// The file that gets the versions of the updates in each pause; nil if there is none.
    let logPath: String?
    /// Whether the ranks list their dropped minibatches, so that a twin can skip them. A twin repeats the run on one
    /// thread, without staleness.
    let listsDropped: Bool
    /// How many messages and computations are kept for a timeline.
    let keptEvents: Int
    /// How many computations of each worker are timed.
    let timedComputations: Int
    /// Whether steps are discarded if their modelled delay was cut short.
    let discardsSteps: Bool
    /// How many updates of each window a worker can record between two pauses, to reconstruct the order of all updates.
    /// It is 0 if no update can be stale, or if staleness cannot be attributed to single workers.
    let traceCapacity: Int
    /// For workers with their own models on threads: how many updates each can stamp between two pauses. Otherwise 0.
    let stampCapacity: Int
    /// Whether such workers read the run's count of updates instead. All ranks then share one thread.
    let readsCounter: Bool
    /// Whether no gradient can be stale, because there is only one worker and it does not delay its gradients.
    let isAlone: Bool
    /// Whether staleness comes from timing alone, so that its causes can be analysed. This is false with prescribed
    /// delays, and if a worker delays its own gradients.
    let hasCauses: Bool
    /// The clients of a synchronous server record no staleness, so they share this empty recorder. With one recorder
    /// each, 10,000 clients would take 160 MB.
    let unused: StalenessRecorder?

    init(
        _ run: RunPlan, _ exchange: ExchangeShape, _ steps: StepCounts, windows: Int, isFederated: Bool, hasMutex: Bool
    ) {
        unused = isFederated && windows == 0 ? StalenessRecorder() : nil
        let options = run.options
        let clock = run.options.clock
        let facts = options.algorithm.facts
        let gradientsInFlight = exchange.servers?.pipelined ?? 1
        let delaysOwnGradients = gradientsInFlight > 1
        isOn = options.staleness != .off
        readsCounter = facts.hasTauOfGossip && clock.kind.isVirtual
        let hasStamps =
            facts.hasTauOfGossip && !readsCounter && clock.processes == nil && (isOn || options.keepsUpdateLog)
        let stampsInMemory = max(1_024, UpdateOrder.mostBytes / MemoryLayout<UpdateTimes>.stride / run.workers)
        stampCapacity = hasStamps ? (options.keepsUpdateLog ? .max : stampsInMemory) : 0
        detectsInterruptions = run.workers > 1 && isOn && !clock.kind.isModel && !hasStamps
        samplesLockWaits = detectsInterruptions && !clock.sendsMessages
        countsSleep = samplesLockWaits && !hasMutex
        workers = run.workers
        hasModelledTimes = clock.kind.isModel
        logPath = options.updateLogPath
        returnsLog = options.keepsUpdateLog && logPath == nil
        returnsOrder = options.recordsOrder
        keepsLog = returnsLog || returnsOrder
        let hasTwin = options.attached.appliedOrder != nil
        listsDropped = hasTwin
        keptEvents = options.keptEvents
        // The limit keeps the trace short enough to be read back. A replay wraps around when it reaches the end of the
        // trace.
        timedComputations = options.keepsComputeTrace ? ComputeTrace.mostPerRank(of: run.workers) : 0
        discardsSteps = clock.kind.isModel && !clock.kind.isVirtual && !steps.areUpdates
        // Among the serial algorithms, `delayed-sgd` makes gradients stale on purpose.
        isAlone = run.workers == 1 && !facts.isSerial && !delaysOwnGradients
        hasCauses = (!facts.evaluates.isMean || steps.areUpdates) && !delaysOwnGradients && !facts.isSerial
        // Each gradient of an update is recorded. `segmentLength` rounds down, so a segment can have one step more.
        let stepsBetweenPauses = steps.segmentLength(perEpoch: max(1, options.evaluationsPerEpoch)) + 1
        // All workers begin with the same version, and threads wake one after the other. So a start-up has up to four
        // updates of each worker. It needs one of each, and may take at most an eighth of the updates.
        let hasStartUp = options.attached.leavesOutStartUp && run.workers > 1 && steps.gradients == 1
        func startUpUpdates(of updates: Int) -> UInt64 {
            hasStartUp && updates / 8 >= run.workers ? UInt64(min(4 * run.workers, updates / 8)) : 0
        }
        let ofSegment = clock.kind.isVirtual ? 0 : min(steps.total, stepsBetweenPauses)
        startUp = (startUpUpdates(of: steps.total), startUpUpdates(of: ofSegment))
        let overflowCap = 1 << 40
        let gradients = min(overflowCap, stepsBetweenPauses.multiplied(by: steps.gradients))
        let hasTraces = windows > 0 && !isFederated && isOn && (run.workers > 1 || delaysOwnGradients)
        traceCapacity =
            hasTraces
            ? WindowObserver.capacity(
                steps: gradients, workers: run.workers, windows: windows, needsAll: hasTwin) : 0
    }
}
