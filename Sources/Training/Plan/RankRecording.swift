// Decides what the ranks of a run record. Any thread may use these plain values.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// What the ranks of a run record about their updates.
struct RankRecording: Sendable {
    /// Whether they record staleness.
    let isOn: Bool
    /// False on modelled clocks: there a rank waits in the middle of its computations, and other threads record its updates.
    let seesInterruptions: Bool
    /// Whether it also counts as an interruption if a thread went to sleep. A fair lock keeps a sleeper's turn, so a sleeper
    /// falls behind only if it gets its core back late. Under a mutex and across processes, sleep is a usual way to wait.
    let countsSleep: Bool
    /// N.
    let workers: Int
    /// Whether they time some waits for the lock of a window.
    let samplesLockWaits: Bool
    /// Whether the times of reads and updates come from the switch model.
    let hasModelledTimes: Bool
    /// Whether they log each update, and whether the run returns this log and the order that follows from it.
    let keepsLog: Bool
    let returnsLog: Bool
    let returnsOrder: Bool
    /// How many messages and computations are kept for a timeline.
    let keptEvents: Int
    /// How many computations of each worker are timed.
    let timedComputations: Int
    /// Whether steps are discarded if their modelled delay was cut short.
    let discardsSteps: Bool
    /// How many updates of a segment a worker can record at each window, to reconstruct the order of all updates; 0 if
    /// no update can be delayed, or if a delay has no single author.
    let traceCapacity: Int
    /// Whether no gradient can be stale, because there is one worker that holds none back.
    let isAlone: Bool
    /// Whether staleness depends on time alone. It does not with prescribed delays, and with gradients that a worker
    /// holds back itself.
    let hasCauses: Bool
    /// If a server waits for its clients, they record no staleness. They then share this empty recorder, because 10,000 of
    /// their own would take 160 MB.
    let unused: StalenessRecorder?

    init(
        _ run: RunPlan, _ exchange: ExchangeShape, _ steps: StepCounts, windows: Int, isFederated: Bool, hasMutex: Bool
    ) {
        unused = isFederated && windows == 0 ? StalenessRecorder() : nil
        let (options, clock) = (run.options, run.options.clock)
        let (facts, holdsBack) = (options.algorithm.facts, (exchange.servers?.pipelined ?? 1) > 1)
        isOn = options.staleness != .off
        seesInterruptions = run.workers > 1 && isOn && !clock.kind.isModel
        samplesLockWaits = seesInterruptions && !clock.sendsMessages
        countsSleep = samplesLockWaits && !hasMutex
        workers = run.workers
        hasModelledTimes = clock.kind.isModel
        (returnsLog, returnsOrder) = (options.keepsUpdateLog, options.recordsOrder)
        keepsLog = returnsLog || returnsOrder
        keptEvents = options.keptEvents
        // The reader refuses longer traces. A replay wraps around when it reaches the end of the trace.
        timedComputations = options.keepsComputeTrace ? ComputeTrace.mostPerRank(of: run.workers) : 0
        discardsSteps = clock.kind.isModel && !clock.kind.isVirtual && !steps.areUpdates
        isAlone = run.workers == 1 && !facts.isSerial && !holdsBack
        hasCauses = !facts.evaluates.isMean && !holdsBack && !facts.isSerial
        // Each gradient of an update is recorded.
        let gradients = (steps.segmentLength(perEpoch: max(1, options.evaluationsPerEpoch)) + 1).multiplied(
            by: steps.gradients)
        traceCapacity =
            windows > 0 && !isFederated && isOn && (run.workers > 1 || holdsBack)
            ? WindowObserver.capacity(steps: min(1 << 40, gradients), workers: run.workers, windows: windows) : 0
    }
}
