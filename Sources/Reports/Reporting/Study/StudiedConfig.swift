// Pools the runs of a staleness study that differ only in their seeds.

import Measurement
import Platform

/// A configuration: one algorithm with N workers, as the records of a study show it.
///
/// The names in a study's code use these terms:
/// - single: a run with one worker.
/// - long run: the run that makes a configuration's record. Its tau may come from a `TauRun`.
/// - repeat: a long run with another seed, together with its twins and its own run of one worker (`baseline`).
/// - twin: a copy of a run with fresh gradients.
/// - excess loss: the loss over that of one worker on equally many rows. Records call it `price`.
/// - race: the comparison of the times to a common target loss.
/// - alternative: another algorithm that the study has tried on the same cores. Records call it `rival`.
struct StudiedConfig {
    /// Two ways to sum the same loss differ by less than this share.
    private static let roundingOfLoss = 1e-5
    /// A run is longer than another if it has over this many times its rows. Rounding to whole minibatches never gives
    /// this factor, but equally many steps of two workers do.
    private static let muchLonger = 1.5

    /// The long runs, one for each seed. An alternative has none.
    let runs: [RunRecord]
    /// The record that holds the configuration's results. It describes the data, the clock, N and the swept values.
    let record: RunRecord
    let algorithm: String
    /// The repeats of all seeds.
    let repeats: [RunRecord.Repeat]
    /// The runs of the same algorithm with one worker.
    private var singles: [RunRecord] = []
    /// The rows per second that the table shows for `singles`.
    private var speedOfSingles: MeanRatio?
    /// The repeats of the same algorithm with the most workers. Their baselines repeat the run of one worker.
    private var repeatsOfMostWorkers: [RunRecord.Repeat] = []

    /// What the search for the rows to the target has found.
    let race: RaceResult?
    /// How the configuration compares with the baseline of the whole study. Only `all` sets it.
    private(set) var timeToTarget: TimeToTarget?
    /// The rows per second, over those of that baseline. Only `all` sets it.
    private(set) var speedOverBaseline: MeasuredRatio?

    /// The name that tells this configuration from the others of a report on several records.
    var nameInReport: String?

    init(_ runs: [RunRecord]) {
        self.runs = runs
        record = runs[0]
        algorithm = record.settings.algorithm
        race = runs.lazy.compactMap(\.race).first
        // An algorithm that is listed twice gives the same repeats twice, which are no further evidence.
        let bySeed = runs.grouped(by: \.settings.seed).map { sameSeed -> [[RunRecord.Repeat]] in
            var distinct: [[RunRecord.Repeat]] = []
            for run in sameSeed where !distinct.contains(run.repeats) { distinct.append(run.repeats) }
            return distinct
        }
        repeats = Array(bySeed.joined().joined())
    }

    /// The configurations in order of their names' first appearance, and then of N.
    static func all(of records: [RunRecord]) -> [StudiedConfig] {
        withTimesToTarget(records.grouped(by: \.variantName).flatMap(byWorkers))
    }

    /// The alternative of `other`; nil unless the study has tried one.
    private init?(alternativeTo other: StudiedConfig) {
        guard let holder = other.runs.first(where: { $0.rival != nil }), let rival = holder.rival else { return nil }
        runs = []
        repeats = []
        record = holder
        algorithm = rival.algorithm
        race = rival.race
    }

    /// The configurations followed by their alternatives, each with its time to the target.
    static func withTimesToTarget(_ studied: [StudiedConfig]) -> [StudiedConfig] {
        let configs = studied + studied.compactMap(StudiedConfig.init(alternativeTo:)).grouped(by: \.name).joined()
        return zip(configs, TimeToTarget.baselines(of: configs)).map { config, baseline in
            guard let baseline else { return config }
            var config = config
            config.timeToTarget = TimeToTarget(config, baseline: baseline)
            config.speedOverBaseline = TimeToTarget.speed(of: config, over: baseline)
            return config
        }
    }

    /// The configurations of one algorithm, in order of N.
    static func byWorkers(_ runs: [RunRecord]) -> [StudiedConfig] {
        var all = runs.grouped(by: \.settings.workers).map(StudiedConfig.init).sorted { $0.workers < $1.workers }
        for index in all.indices {
            all[index].singles = all[0].workers == 1 ? all[0].runs : []
            all[index].repeatsOfMostWorkers = all[all.count - 1].repeats
            all[index].speedOfSingles = all[0].workers == 1 ? all[0].rowsPerSecondAlone : nil
        }
        return all
    }

    /// Whether the study has added this configuration on its own, as another use of the same cores.
    var isAlternative: Bool { runs.isEmpty }
    var name: String { record.variantName(of: algorithm) }
    var workers: Int { record.settings.workers }
    /// The name in tables and sentences.
    var label: String { (isAlternative ? nil : nameInReport) ?? name }
    /// Whether this alternative is Hogwild with replicas. The other kind is synchronous SGD.
    var hasReplicas: Bool { isAlternative && algorithm.contains("layout=") }
    /// Whether the study only wanted its speed: it is gossip that nobody has named, or an alternative that was faster
    /// at other N.
    var wasOnlyTimed: Bool { isAlternative ? race?.omission == RaceResult.notFastest : record.isOnlyTimed }
    /// Whether the study wanted this configuration's time to the target, and has none.
    var lacksTimeToTarget: Bool { workers > 1 && timeToTarget?.speedUp == nil && !wasOnlyTimed }
    /// Whether each worker keeps its own state of the optimizer, while the run of one worker has a single state.
    var hasSeparateStates: Bool { runs.contains { $0.optimizerState == "own" } }
    static let meaningOfReplicas =
        "With a layout, each worker of hogwild updates a replica of the weights, and merges it often."
    /// Whether the rows needed of workers without a lock come from a replay on one thread.
    var hasReplayedRaces: Bool { timeToTarget?.own.isReplayed == true && writesInPlace }
    static let meaningOfReplayed =
        "~: one thread replayed tau, without lost or unfinished writes. Real threads may need more rows."
    /// Configurations with equal keys race to the same target.
    var raceKey: [AnyHashable] { [race?.target, record.identity?.ofRace] }
    /// The name for sentences, such as `asgd at N = 8`.
    var title: String { workers > 1 ? "\(name) at N = \(workers)" : name }
    var lossName: String { record.test == nil ? "training loss" : "test loss" }

    /// The runs that were not interrupted, or else all.
    private var wholeRuns: [RunRecord] { runs.isEmpty ? [] : RunSummary(ofAll: runs, columns: []).runs }

    /// Whether workers often had to wait for a core, so that they overlapped less than on N free cores.
    var lackedCores: Bool { tookTurns || MachineLoad(during: runsOnSameCores).isBusy }
    /// Whether there were more workers than cores.
    var tookTurns: Bool { runsOnSameCores.contains(where: \.workersTookTurns) }
    private var runsOnSameCores: [RunRecord] { runs.isEmpty ? [record] : runs }

    /// Whether the workers write to one model in shared memory, without messages.
    var writesInPlace: Bool { runs.contains { $0.staleness.countsTau && $0.exchange == nil } }

    /// Whether all workers update one model, in shared memory or on a server.
    var sharesOneModel: Bool {
        writesInPlace || runs.contains { $0.staleness.countsTau && $0.has(.hasServer) }
    }

    // MARK: The loss

    /// The number of independent runs behind the excess loss.
    var repeatCount: Int { repeats.isEmpty ? runs.count : repeats.count }

    var divergedRuns: Int {
        repeats.isEmpty ? runs.count { $0.status == .diverged } : repeats.count(where: \.stale.hasDiverged)
    }

    /// Whether a stop rule has ended a run, so that it is not as long as its repeats.
    var hasStopped: Bool { runs.contains { [.targetReached, .stoppedEarly, .timeLimit].contains($0.status) } }

    /// The final losses of the repeats; empty if there are none, or if they are not as long as the runs.
    var repeatedLosses: [Double] {
        if hasStopped { return [] }
        if !repeats.isEmpty { return repeats.compactMap(\.stale.loss) }
        // A single worker without repeats borrows the one-worker runs from the repeats of the most workers. One of them
        // must have its loss, because faults or prescribed delays would make it a different run.
        let baselines = repeatsOfMostWorkers.compactMap(\.baseline?.loss)
        let isBaseline = workers == 1 && baselines.contains { abs($0 - record.kept.loss) <= Self.roundingOfLoss * $0 }
        return isBaseline ? baselines : []
    }

    /// The mean final loss; nil if a run has diverged. It is a geometric mean, so that the ratio of two such losses is
    /// an excess loss.
    var loss: Double? {
        if divergedRuns > 0 || runs.contains(where: { $0.status == .diverged }) { return nil }
        let losses = repeatedLosses.isEmpty ? wholeRuns.map(\.kept.loss) : repeatedLosses
        return MeanRatio(losses)?.value ?? SampleMean(losses)?.value
    }

    /// Released versions made repeats without a baseline. A repeat also has none if one worker cannot use as many rows.
    var hasBaselines: Bool { repeats.contains { $0.baseline != nil } }

    /// Whether only some runs of a repeat have reached a loss of exactly 0, so that their ratio means nothing.
    var hasZeroLoss: Bool {
        repeats.contains { repetition in
            let losses = [repetition.stale, repetition.twin, repetition.baseline].compactMap { $0?.loss }
            return losses.contains(0) && losses.contains { $0 > 0 }
        }
    }

    /// The cost of staleness: the loss over that of the twins.
    var cost: LossChange? { hasZeroLoss ? nil : repeats.cost }

    /// Whether the study's run of one worker has used fewer rows than this configuration, as with a length in steps.
    var outlastsSingles: Bool {
        guard let epochs = record.points.last?.epoch, let single = singles.first, single.status == .completed else {
            return false
        }
        return hasBaselines && record.status == .completed
            && epochs > Self.muchLonger * (single.points.last?.epoch ?? epochs)
    }

    /// The loss over that of one worker. Without repeats that have a baseline, it compares the runs themselves.
    var excessLoss: LossChange? {
        if wasOnlyTimed || runs.contains(where: \.lacksTuning) { return nil }
        if hasBaselines { return hasZeroLoss ? nil : repeats.price }
        guard workers > 1 else { return nil }
        return LossChange(
            runs.map { run in
                let single = singles.first { $0.settings.seed == run.settings.seed }
                let isComparable =
                    run.status == .completed && single?.status == .completed && run.isTuned == single?.isTuned
                    && RunRecord.areEquallyLong(run.points.last?.epoch ?? 0, single?.points.last?.epoch ?? 0)
                return (run.points.last?.loss, isComparable ? single?.points.last?.loss : nil)
            })
    }

    /// The mean number of updates with which the runs reached their target; nil unless all did.
    var updatesToTarget: Double? {
        let counts = runs.compactMap(\.updatesToTarget).map { Double($0) }
        return counts.isEmpty || counts.count < runs.count ? nil : .mean(of: counts)
    }

    // MARK: The speed

    /// The rows per second, divided by those of one undisturbed worker of the same algorithm.
    var speedUp: MeanRatio? { MeanRatio(speedUps) }

    /// The fewest rounds whose speeds have a useful error.
    private static let fewestRounds = 3

    /// The timed rounds, grouped by the cache-line latency ("distance") between the cores; nil unless each round has
    /// one. In a round, each configuration is timed once. The host of a virtual machine can move the cores.
    var distances: DistanceStates? {
        race?.lineSpans.flatMap { $0.count == race?.ownSpeeds?.count ? DistanceStates($0) : nil }
    }

    /// The rounds at the usual distance; nil if they are unknown, or too few to stand alone.
    var usualRounds: DistanceStates.State? {
        distances.flatMap { $0.usual.rounds.count >= Self.fewestRounds ? $0.usual : nil }
    }

    /// The rows per second of these workers and of one worker, in `usualRounds` or else in all. Too few rounds for an
    /// error, as on a modelled clock, count only if no complete run gives a speed-up; otherwise this is nil.
    var timings: (own: [Double], single: [Double])? {
        guard let speeds = speeds(inRounds: usualRounds?.rounds) else { return nil }
        let rounds = min(speeds.own.count, speeds.single.count)
        if rounds >= Self.fewestRounds { return speeds }
        return rounds > 0 && (speedUpsOfRuns.isEmpty || hasStopped) ? speeds : nil
    }

    /// The speeds of these workers and of one worker. Default: in all rounds.
    func speeds(inRounds rounds: [Int]?) -> (own: [Double], single: [Double])? {
        guard let own = race?.ownSpeeds, let single = race?.singleSpeeds else { return nil }
        guard let rounds else { return (own, single) }
        return (rounds.map { own[$0] }, rounds.filter(single.indices.contains).map { single[$0] })
    }

    /// The speed-up in rows per second of each timed round, or else of each repeat.
    var speedUps: [Double] { timings.map { zip($0.own, $0.single).map(/) } ?? speedUpsOfRuns }

    /// The speed-up of each repeat. If the first has not timed one worker, the study's run of one worker stands in.
    private var speedUpsOfRuns: [Double] {
        runs.flatMap { run -> [Double] in
            let ofRepeats = run.repeats.map { repetition -> Double? in
                guard let own = repetition.stale.rowsPerSecond else { return nil }
                return repetition.oneWorker?.rowsPerSecond.map { own / $0 }
            }
            let first = ofRepeats.first.flatMap(\.self) ?? run.speedUp?.inRowsPerSecond
            return ([first] + ofRepeats.dropFirst()).compactMap(\.self)
        }
    }

    /// The mean rows per second of one undisturbed worker of the same algorithm.
    var rowsPerSecondAlone: MeanRatio? {
        if let timings { return MeanRatio(timings.single) }
        return MeanRatio((repeats.isEmpty ? repeatsOfMostWorkers : repeats).compactMap(\.oneWorker?.rowsPerSecond))
            ?? MeanRatio(singles.map { $0.undisturbedRowsPerSecond ?? $0.appliedRowsPerSecond })
    }

    /// The speed of all workers together. It is derived from `speedUp` where possible, so that the two agree.
    var rowsPerSecond: Double? {
        if let speedUp, let alone = speedOfSingles ?? rowsPerSecondAlone { return speedUp.value * alone.value }
        return MeanRatio(runs.map(\.appliedRowsPerSecond))?.value
    }

    /// The same speed in updates.
    var updatesPerSecond: Double? {
        guard let run = runs.first else { return nil }
        guard let speedUp, let alone = rowsPerSecondAlone, run.samplesPerSecond > 0 else {
            return MeanRatio(runs.map(\.updatesPerSecond))?.value
        }
        return speedUp.value * alone.value * run.updatesPerSecond / run.appliedRowsPerSecond
    }

    /// For each seed, how many times as fast as one worker the run reached that worker's final loss. Nil unless there
    /// are enough seeds, and each has a time that is no mere bound.
    var speedUpsToLoss: [Double]? {
        let known = runs.compactMap(\.speedUp).filter { $0.bound == nil && $0.ownLoss == nil }
            .compactMap(\.inTimeToLoss)
        return workers > 1 && known.count == runs.count && known.count >= StudyReport.seedsForTimeToLoss ? known : nil
    }

    // MARK: Staleness

    /// The mean tau over the seeds. The standard error of a single run is that of its sampling.
    ///
    /// The repeats do not count. They record the order of all updates for their twins, which changes tau.
    var meanTau: (value: Double, standardError: Double?)? {
        let summaries = wholeRuns.map(\.staleness)
        if summaries.isEmpty { return nil }
        if summaries.allSatisfy({ $0.method == .serial || $0.method == .inStep }) { return (0, nil) }
        guard summaries.allSatisfy(\.countsTau), let mean = SampleMean(summaries.map(\.all.mean)) else { return nil }
        return (mean.value, mean.standardError ?? summaries[0].parts?.total.standardErrorUpdates)
    }

    var meanTauText: String? { meanTau.map { Quantity.short($0.value, error: $0.standardError ?? 0) } }

    /// Pairs of a tau and its count, over the same runs as `meanTau`. A tau may have several pairs.
    var delays: [[UInt64]] { wholeRuns.flatMap(\.staleness.all.histogram).filter { $0.count == 2 } }

    /// The number of updates in `delays`; nil if there are none.
    var updatesWithTau: UInt64? { hasStaleGradients ? wholeRuns.reduce(0) { $0 &+ $1.staleness.all.count } : nil }

    /// The smallest tau that this share of the updates do not exceed.
    func tau(atShare share: Double) -> UInt64? {
        meanTau == nil ? nil : StalenessTable.percentiles([share], of: [delays])[0]
    }

    /// The mean and the 99th percentile of the overlap, over the same runs as `meanTau`; nil under a lock.
    var overlap: (mean: Double, p99: UInt64)? {
        let all = wholeRuns.compactMap(\.staleness.overlap)
        guard !all.isEmpty else { return nil }
        let histograms = all.map { $0.histogram.filter { $0.count == 2 } }
        return (.mean(of: all.map(\.mean)), StalenessTable.percentiles([0.99], of: histograms)[0])
    }

    var p99Tau: UInt64? { tau(atShare: 0.99) }
    var maxTau: UInt64? { tau(atShare: 1) }
    var hasStaleGradients: Bool { (maxTau ?? 0) > 0 }

    /// The mean gradient error. Its standard error is that over the seeds, or that of the sampling for a single seed.
    var gradientError: (value: Double, standardError: Double?)? {
        let errors = runs.compactMap(\.gradientError)
        return SampleMean(errors.map(\.value)).map { ($0.value, $0.standardError ?? errors[0].standardError) }
    }
}

extension [StudiedConfig] {
    /// A phrase for each algorithm, such as `asgd at N = 2, 4`. It has no N if these are all its configurations among
    /// `all`.
    func titles(among all: [StudiedConfig]) -> [String] {
        grouped(by: \.label).map { group in
            let isWhole = group.count == all.count { $0.label == group[0].label }
            return group[0].label + (isWhole ? "" : " at N = " + group.map { "\($0.workers)" }.joined(separator: ", "))
        }
    }
}

extension RunRecord {
    /// Whether a study was to tune the step size, but had no time.
    var lacksTuning: Bool { !isTuned && identity?[.stepSize]?.hasPrefix("best") == true }
}
