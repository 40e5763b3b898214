internal import Collectives
internal import Compression
internal import DataRows
internal import Measurement
internal import Messaging
package import Platform
internal import SwitchModel
package import Training

/// Trains a problem to one target loss with different candidates (ways to train), each with its own best step size.
///
/// Each run is made with several seeds, and the median counts. So a lucky seed decides no step size and no winner.
package struct TargetRuns {
    private let problem: any MinibatchProblem
    private let team: WorkerTeam
    private let batchSize: Int
    package let seeds: [UInt64]
    /// The number of epochs of the synchronous SGD runs that set the target loss. A candidate may use four times as
    /// many epochs to reach that loss.
    private let epochs: Int
    /// The step size at which searches begin. `init` sets it to the best one for synchronous SGD.
    private var stepSize: Double
    /// The loss to reach. It refers to the test rows if there are any, and otherwise to the training rows.
    package private(set) var targetLoss: Double
    /// The results of earlier searches, by algorithm, codec and number of workers.
    private var cachedOutcomes: [String: Outcome] = [:]

    /// The point at which a run reached the target loss. During the step size search, this point is interpolated
    /// linearly between two evaluations.
    package struct Progress: Sendable, Encodable {
        package let updates: Double
        /// Seconds of virtual time.
        package let seconds: Double
        /// The mean time of an iteration over the whole run.
        package let secondsPerIteration: Double
        package let stepSize: Double
        /// The number of evaluations per epoch that gives about 50 evaluations until the target loss.
        package let evaluationsPerEpoch: Int
        /// The seed of this run, whose time is the median.
        package let seed: UInt64
        /// The time with each seed; infinite if that run missed the target.
        package fileprivate(set) var secondsBySeed: [Double] = []

        /// The progress rounded up to a whole number of updates. The step size search uses the unrounded number, which
        /// breaks ties between step sizes.
        fileprivate var roundedUp: Progress {
            guard updates > 0 else { return self }
            let end = updates.rounded(.up)
            return Progress(
                updates: end, seconds: seconds * end / updates, secondsPerIteration: secondsPerIteration,
                stepSize: stepSize, evaluationsPerEpoch: evaluationsPerEpoch, seed: seed, secondsBySeed: secondsBySeed)
        }
    }

    /// The result of a search for the step size with the fewest updates.
    package enum Outcome: Sendable {
        /// The target loss was reached.
        case reached(Progress)
        /// The target loss was not reached within this many updates, the limit of the search.
        case givenUp(updates: Double)
        /// No run reached the target loss before its last epoch ended.
        case never

        package var progress: Progress? { if case .reached(let progress) = self { progress } else { nil } }
    }

    /// Runs synchronous SGD with N `workers` to find the step size at which searches begin, and the default
    /// `targetLoss`. `progress` is called repeatedly.
    ///
    /// By default, the target is the loss after 99% of the decrease that synchronous SGD achieves in `epochs`. The last
    /// 1% would depend on rounding. The runs use `seed` and the next two seeds.
    package init(
        _ problem: any MinibatchProblem, team: WorkerTeam, workers: Int, batchSize: Int, epochs: Int, seed: UInt64,
        targetLoss: Double? = nil, progress: (TrainingProgress) -> Void = { _ in }
    ) throws {
        self.problem = problem
        self.team = team
        self.batchSize = batchSize
        self.epochs = epochs
        seeds = (0..<3).map { seed &+ $0 }
        let automatic = try StepSize(nil).resolved(
            automatic: problem.automaticStepSize, for: problem.summary.train.name)
        stepSize = automatic.start!
        // The target is not known yet. An unreachable target makes the following runs last for all epochs.
        self.targetLoss = -.infinity
        let synchronous = try Candidate.all(workers: workers)[0]
        var initialLoss = Double.infinity
        var bestLoss = Double.infinity
        try Self.search(from: stepSize) { size in
            let results = try seeds.map { seed in
                let losses = try run(
                    synchronous, workers: workers, size, seed: seed, clock: Self.clockWithFreeMessages(),
                    collective: "parameter-server", epochs: epochs, progress
                ).points.map(\.loss)
                return (initial: losses[0], lowest: losses.filter(\.isFinite).min() ?? .infinity)
            }
            let median = results.sorted { $0.lowest < $1.lowest }[results.count / 2]
            initialLoss = median.initial
            guard median.lowest < bestLoss else { return .tooLarge }
            bestLoss = median.lowest
            stepSize = size
            return .usable
        }
        self.targetLoss = targetLoss ?? bestLoss + 0.01 * (initialLoss - bestLoss)
    }

    /// A trial is usable only if it beats all earlier ones. After one that is too small, smaller ones would be slower.
    private enum TrialOutcome { case usable, tooLarge, tooSmall }

    /// Walks up from `size` while trials are usable, or else down. The step sizes are a factor of 4 apart, because
    /// advice needs only the order of magnitude.
    private static func search(from size: Double, _ trial: (Double) throws -> TrialOutcome) throws {
        let factors = [4.0, 16, 64, 256]
        let first = try trial(size)
        if first == .tooSmall { return }
        var hasBest = first == .usable
        if hasBest, try !factors.prefix(while: { try trial(size * $0) == .usable }).isEmpty { return }
        for factor in factors {
            let outcome = try trial(size / factor)
            if outcome == .tooSmall || (outcome == .tooLarge && hasBest) { return }
            hasBest = hasBest || outcome == .usable
        }
    }

    /// The number of parameters of the trained model.
    var parameterCount: Int { problem.parameterCount }
    var parameterShapes: [[Int]] { problem.parameterShapes }

    /// A clock on which messages take no time and a gradient takes one second.
    private static func clockWithFreeMessages(_ straggler: Straggler = .none) throws(InputError) -> ClockOptions {
        var clock = ClockOptions()
        clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        clock.computeSeconds = 1
        clock.codecTime = .none
        clock.straggler = straggler
        return clock
    }

    /// Finds how many iterations a candidate needs until the target loss, with the step size that needs the fewest.
    ///
    /// Messages take no time in these runs. On a real network, asynchronous candidates may need a different number,
    /// because the staleness changes. Candidates that differ only in their collective share their runs. The search is
    /// given up after `limit` updates.
    mutating func iterations(
        _ candidate: Candidate, workers: Int, straggler: Straggler = .none, limit: Double = .infinity,
        progress: (TrainingProgress) -> Void = { _ in }
    ) throws -> Outcome {
        let key = "\(candidate.algorithm) \(candidate.codec?.description ?? "") \(workers)"
        switch cachedOutcomes[key] {
        case .reached(let progress): return progress.updates <= limit ? .reached(progress) : .givenUp(updates: limit)
        case .never: return .never
        case .givenUp(let updates) where updates >= limit: return .givenUp(updates: limit)
        case .givenUp, nil: break
        }
        var best: Progress?
        let clock = try Self.clockWithFreeMessages(straggler)
        // An exact sum does not depend on the collective, so it uses the one with the fewest messages.
        let isExactSum = candidate.collective != nil && candidate.codec == nil
        let collective = isExactSum ? "parameter-server" : candidate.collective
        try Self.search(from: candidate.stepShare(workers: workers) * stepSize) { size in
            let mostUpdates = best?.updates ?? limit
            let (reached, isSlow) = try medianRun(
                candidate, workers: workers, size, clock: clock, collective: collective,
                isOver: { updates, _ in updates > mostUpdates }, progress)
            if let reached { best = reached }
            if reached != nil { return .usable }
            return isSlow ? .tooSmall : .tooLarge
        }
        // The search evaluates rarely, and linear interpolation then overestimates the time to the target. So repeat
        // the best run, and time it as `relaxed train` does.
        if let rough = best {
            best =
                try medianRun(
                    candidate, workers: workers, rough.stepSize, clock: clock, collective: collective,
                    evaluationsPerEpoch: rough.evaluationsPerEpoch, isOver: { _, _ in false }, progress
                ).progress ?? rough
        }
        let outcome: Outcome =
            if let best { .reached(best.roundedUp) } else if limit.isFinite { .givenUp(updates: limit) } else { .never }
        cachedOutcomes[key] = outcome
        return outcome
    }

    /// Trains a candidate on a network with one step size. Returns nil if it does not reach the target loss.
    package func measure(
        _ candidate: Candidate, workers: Int, stepSize: Double, clock: ClockOptions, evaluationsPerEpoch: Int? = nil,
        progress: (TrainingProgress) -> Void = { _ in }
    ) throws -> Progress? {
        try medianRun(
            candidate, workers: workers, stepSize, clock: clock, collective: candidate.collective,
            evaluationsPerEpoch: evaluationsPerEpoch, isOver: { _, _ in false }, progress
        ).progress?.roundedUp
    }

    /// Trains a candidate on a network with different step sizes, and returns the fastest run. Returns nil if none
    /// reaches the target loss within `limit` seconds.
    package func fastest(
        _ candidate: Candidate, workers: Int, clock: ClockOptions, limit: Double
    ) throws -> Progress? {
        var best: Progress?
        try Self.search(from: candidate.stepShare(workers: workers) * stepSize) { size in
            let mostSeconds = best?.seconds ?? limit
            let (reached, isSlow) = try medianRun(
                candidate, workers: workers, size, clock: clock, collective: candidate.collective,
                isOver: { _, seconds in seconds > mostSeconds }, { _ in })
            if let reached { best = reached }
            if reached != nil { return .usable }
            return isSlow ? .tooSmall : .tooLarge
        }
        return best?.roundedUp
    }

    /// Calls `runToTarget` for each seed, and returns the run with the median time. Most seeds must reach the target.
    private func medianRun(
        _ candidate: Candidate, workers: Int, _ stepSize: Double, clock: ClockOptions, collective: String?,
        evaluationsPerEpoch: Int? = nil, isOver: (Double, Double) -> Bool, _ show: (TrainingProgress) -> Void
    ) throws -> (progress: Progress?, isSlow: Bool) {
        let middle = seeds.count / 2
        var results: [(progress: Progress?, isSlow: Bool)] = []
        for seed in seeds {
            let result = try runToTarget(
                seed, candidate, workers: workers, stepSize, clock: clock, collective: collective,
                evaluationsPerEpoch: evaluationsPerEpoch, isOver: isOver, show)
            results.append(result)
            let missed = results.filter { $0.progress == nil }
            if missed.count > middle { return (nil, missed.allSatisfy(\.isSlow)) }
        }
        var median = results.compactMap(\.progress).sorted { $0.seconds < $1.seconds }[middle]
        median.secondsBySeed = results.map { $0.progress?.roundedUp.seconds ?? .infinity }
        return (median, false)
    }

    /// Trains with one step size until the target loss is reached, or until `isOver` returns true for the run's updates
    /// and seconds. If `isOver` ends the run, the result's `isSlow` tells whether the loss had decreased.
    ///
    /// With `evaluationsPerEpoch`, the time to the target is the one that `relaxed train` would report.
    private func runToTarget(
        _ seed: UInt64, _ candidate: Candidate, workers: Int, _ stepSize: Double, clock: ClockOptions,
        collective: String?, evaluationsPerEpoch: Int?, isOver: (Double, Double) -> Bool,
        _ show: (TrainingProgress) -> Void
    ) throws -> (progress: Progress?, isSlow: Bool) {
        let stop = StopRequest()
        let record = try run(
            candidate, workers: workers, stepSize, seed: seed, clock: clock, collective: collective, epochs: 4 * epochs,
            evaluationsPerEpoch: evaluationsPerEpoch, stop: stop
        ) { state in
            if isOver(Double(state.updates), state.seconds) { stop.request() }
            show(state)
        }
        let points = record.points
        guard let end = points.firstIndex(where: { $0.loss <= targetLoss }) else {
            let wasCutOff = isOver(Double(record.updates), record.seconds)
            return (nil, wasCutOff && points[points.count - 1].loss < points[0].loss)
        }
        let last = points[end]
        let before = points[max(0, end - 1)]
        // The target lies this share of the way from `before` to `last`.
        let interpolates = end > 0 && evaluationsPerEpoch == nil
        let share = interpolates ? (before.loss - targetLoss) / (before.loss - last.loss) : 1
        func between(_ a: Double, _ b: Double) -> Double { a + share * (b - a) }
        let updates = between(Double(before.updates), Double(last.updates))
        // The lower limit avoids a division by 0. Aim at 50 evaluations until the target, but at most one per update.
        let epochsToTarget = max(between(before.epoch, last.epoch), 1e-9)
        let wantedEvaluations = min(50 / epochsToTarget, updates / epochsToTarget)
        let progress = Progress(
            updates: updates, seconds: between(before.seconds, last.seconds),
            secondsPerIteration: record.exchange?.secondsPerIteration ?? 0, stepSize: stepSize,
            evaluationsPerEpoch: evaluationsPerEpoch ?? Int(max(1, wantedEvaluations.rounded(.up))), seed: seed)
        return isOver(progress.updates, progress.seconds) ? (nil, true) : (progress, false)
    }

    private func run(
        _ candidate: Candidate, workers: Int, _ stepSize: Double, seed: UInt64, clock: ClockOptions,
        collective: String?, epochs: Int, evaluationsPerEpoch: Int? = nil, stop: StopRequest = StopRequest(),
        _ progress: (TrainingProgress) -> Void
    ) throws -> RunRecord {
        var options = TrainingOptions(candidate.algorithm)
        options.batchSize = batchSize
        options.epochs = epochs
        options.order = .shuffled
        options.stepSize = StepSize(stepSize)
        options.clock = clock
        options.reseed(seed)
        options.exchange = candidate.exchangeOptions
        options.exchange.collective = collective
        options.targetLoss = targetLoss.isFinite ? targetLoss : nil
        // By default 5 evaluations per epoch, but at most one per synchronous step.
        options.evaluationsPerEpoch =
            evaluationsPerEpoch ?? max(1, min(5, problem.rowCount / (workers * batchSize)))
        options.trainLoss = .never
        options.staleness = .off
        options.attached.probing = evaluationsPerEpoch == nil ? .off : .forTarget
        return try TrainingRun(problem: problem, workers: workers, team: team, options: options, stop: stop)
            .run(progress: progress).record
    }
}
