// Turns a run into the trials of its pilot, and fits their length to a budget. The main thread uses this code.

internal import DataRows
internal import Glibc
internal import Measurement
internal import Messaging
internal import Platform
internal import Training

/// The run as the pilot tries it, still with all rows and at its full length.
///
/// Trials are shortened in this order: to the problem's usual sample, to fewer epochs, to a smaller sample, and to a
/// part of an epoch. If even short trials are too slow, synchronous algorithms are tried with fewer workers.
struct TrialPlan {
    /// The size of a trial.
    struct Length {
        /// The share of the rows in its sample; 1 if no rows are held out.
        let share: Double
        /// The passes over the training rows of the sample.
        let epochs: Double
    }

    /// The trials of a short run may take this long, even if that is longer than the run.
    private static let freeSeconds = 1.0
    /// A host program's steps may take this many times as long as counted.
    private static let hostSlowness = 7.0
    /// Shorter trials can hardly show whether a step size is stable, so the pilot first makes fewer of them.
    private static let fewestSteps = 8.0
    /// Staleness, local steps and momentum take about this many steps to act.
    private static let ampleSteps = 32.0
    private static let fewTrials = (least: 3.0, wanted: 5.0)
    private static let fewestWorkers = 8
    /// A stop rule usually ends a run within this many epochs.
    private static let epochsWithStopRule = 20
    /// Longer trials show nothing new. Without this limit, a run that is meant to end by a signal would never begin.
    private static let mostEpochs = 200.0
    /// Two epochs with this decay move a model about as far as a long run whose decay is `fastDecay`.
    private static let strongestDecay = 0.2
    private static let fastDecay = 0.3

    private(set) var request: RunRequest
    private var needs: RunNeeds
    /// The seconds that all trials together may take.
    let budget: Double
    /// The problem, if trials hold out a quarter of its rows. Otherwise the training loss judges them.
    var sampled: (any SampledProblem)?
    private let run: PreparedRun
    /// `auto` comes from all rows, because a sample may lack the longest ones.
    private let automaticStepSize: Double
    private var cost: RunCost
    /// The share of the run's workers that a trial keeps. It has at most this share of the rows.
    private var workerShare = 1.0

    /// The trial has a single worker if the run's threads race on one model, or if its workers only split a minibatch
    /// among them. The trials of all other algorithms run in virtual time. Nil if the trial cannot run.
    init?(for run: PreparedRun, isSingle: Bool) throws {
        self.run = run
        sampled = run.problem as? any SampledProblem
        let options = isSingle ? run.options.forOneWorker(on: run.problem) : run.options
        let averagesPlainGradients =
            options.exchange.attack == nil && options.exchange.aggregate == nil && options.exchange.codec == nil
            && options.stepRule.clipNorm == nil
        // A program's own model keeps its batch size, because a larger one may not fit into memory.
        let dividesRows = options.algorithm.facts.dividesMinibatch && sampled != nil && averagesPlainGradients
        let isAlone = run.workers == 1 && run.ranks == 1 && sampled != nil && !options.hasHostedSteps
        let usesOneWorker = run.needs.isInPlace || dividesRows || isAlone
        var request = RunRequest(
            problem: run.problem, workers: usesOneWorker || isSingle ? 1 : run.workers,
            options: try options.forPilot(sendsMessages: !usesOneWorker))
        if dividesRows { request.options.batchSize = min(Int(Int32.max), options.batchSize * run.workers) }
        if usesOneWorker { request.options.partition = nil }
        if options.hasStopRule { request.options.shorten(toEpochs: Self.epochsWithStopRule) }
        request.searchesMomentum = run.searchesMomentum
        request.searchesDenseShare = run.searchesDenseShare
        request.placement = .none
        request.team = .unpinned(workers: 1)
        request.problemIdentity = RunIdentity()
        let needs = try? RunNeeds(
            problem: run.problem, workers: request.workers, evaluators: 1, options: request.options)
        guard let needs else { return nil }
        self.needs = needs
        automaticStepSize = needs.stepSize
        cost = RunCost(of: run.problem, request.options, needs, callsHost: run.usesHostedParts)
        budget = Self.budget(of: run, as: request, cost)
        // If a run has few steps, a trial must not lose a quarter of them. Its minibatches shrink instead.
        let stepsPerEpoch = Double(run.problem.rowCount) / Double(request.workers) / Double(request.options.batchSize)
        if sampled != nil, stepsPerEpoch < Self.ampleSteps, options.steps == nil, options.rounds == nil {
            request.options.batchSize -= request.options.batchSize / 4
        }
        self.request = request
        cost = RunCost(of: run.problem, request.options, needs, callsHost: run.usesHostedParts)
        while Self.fewTrials.wanted * seconds(of: length(rows: fewestRows, mostShare: 1)) > budget, dropWorkers() {}
    }

    /// Keeps a quarter of the workers. Returns false if the run needs them all, as it does for its staleness.
    /// The loop of a host program may name its ranks.
    private mutating func dropWorkers() -> Bool {
        let workers = request.workers / 4
        let needsAll = request.options.algorithm.facts.evaluates.countsUpdates || request.options.hasHostedSteps
        guard sampled != nil, workers >= Self.fewestWorkers, !needsAll,
            let fewer = try? RunNeeds(problem: run.problem, workers: workers, evaluators: 1, options: request.options)
        else { return false }
        workerShare *= Double(workers) / Double(request.workers)
        request.workers = workers
        needs = fewer
        cost = RunCost(of: run.problem, request.options, fewer, callsHost: run.usesHostedParts)
        return true
    }

    /// The default training is chosen for speed, and so gets only a part of the run's time.
    private static func budget(of run: PreparedRun, as trial: RunRequest, _ cost: RunCost) -> Double {
        let options = run.options
        // A trial on the virtual clock has one thread, where a run on a real clock has one for each worker.
        let losesThreads = trial.options.clock.kind.isVirtual && !options.clock.kind.isVirtual
        let threads = losesThreads || options.clock.processes != nil ? run.workers : 1
        var runSeconds = cost.setUp + run.usualRows * cost.perTrainedRow / Double(threads)
        let slowness = run.usesHostedParts || run.problem is HostedProblem ? hostSlowness : 1
        if let limit = options.maxSeconds, !options.clock.kind.isVirtual {
            runSeconds = min(runSeconds, limit / slowness)
        }
        let shareOfDefault = run.problem is any SampledProblem ? 1.0 / 3 : 1.0 / 2
        return max(freeSeconds / slowness, runSeconds * (run.isDefaultTraining ? shareOfDefault : 1))
    }

    // MARK: Lengths

    private var rowCount: Double { Double(request.problem.rowCount) }
    /// The training rows of a trial whose sample has all rows.
    private var trainingRows: Double { sampled == nil ? rowCount : 0.75 * rowCount }
    private var countsSteps: Bool { run.options.steps != nil || run.options.rounds != nil }

    /// The rows of one step of all workers.
    private var rowsPerStep: Double {
        Double(request.options.algorithm.facts.isSerial ? 1 : request.workers) * Double(request.options.rowsPerUpdate)
    }

    /// The rows of `fewestSteps`, or of one round if that is longer.
    private var fewestRows: Double {
        max(Self.fewestSteps * rowsPerStep, needs.updates.map { needs.plannedRows / Double(max(1, $0)) } ?? 0)
    }

    /// The epochs of a trial that is the run itself.
    private var wholeEpochs: Double {
        let epochs = Double(request.options.epochs)
        return countsSteps ? min(run.needs.plannedRows, epochs * rowCount) / trainingRows : epochs
    }

    private var wholeRows: Double { wholeEpochs * trainingRows * workerShare }

    /// The share of the rows that usually shows which step size suits all: an eighth, within the problem's limits.
    ///
    /// The sample has rows for `ampleSteps`. It also has 400 rows outside the largest class, or the held-out loss would
    /// be mostly noise.
    var usualShare: Double {
        guard let sampled else { return 1 }
        let limits = sampled.usualSampleRows
        let usual = min(max(rowCount / 8, limits.lowerBound), limits.upperBound)
        return min(1, max(usual, Self.ampleSteps * rowsPerStep, 400 / sampled.minorityShare) / rowCount)
    }

    /// How far `trial` moves a model, as a share of how far the run does with the same step size.
    func shareOfRun(_ trial: PreparedRun, _ length: Length) -> Double {
        func sumOfSteps(_ decay: Double, _ epochs: Double) -> Double {
            decay < 1 && epochs > 1 ? (1 - pow(decay, epochs)) / (1 - decay) : epochs
        }
        let ofTrial = sumOfSteps(trial.options.stepSize.decay, length.epochs)
        let ofRun =
            sumOfSteps(request.options.stepSize.decay, wholeEpochs) * (countsSteps ? 1 : rowCount / trainingRows)
        // A rare feature has few rows in the run, too, and needs as large steps as in the sample.
        let stepsAlongSparseRows = needs.isInPlace && RowKind(of: request.problem) != .dense
        return ofTrial / ofRun * (stepsAlongSparseRows ? 1 : length.share / workerShare)
    }

    /// The time of a checked trial, whose length is rounded to whole steps and rounds.
    func seconds(of trial: PreparedRun, _ length: Length) -> Double {
        cost.setUp + trial.usualRows * cost.perTrainedRow + evaluationSeconds(length.share)
    }

    private func seconds(of length: Length) -> Double {
        cost.setUp + length.share * length.epochs * trainingRows * cost.perTrainedRow + evaluationSeconds(length.share)
    }

    func evaluationSeconds(_ share: Double) -> Double {
        let rows = sampled == nil ? rowCount : min(share, workerShare) * rowCount / 4
        // A trial with a target evaluates many times on its way.
        return rows * cost.perEvaluatedRow * (judgesTarget ? 16 : 1)
    }

    /// Whether the updates until the run's target judge a trial. A host program's evaluations may be too slow for that.
    var judgesTarget: Bool { run.options.hasTarget && sampled != nil }

    /// The longest trial of which `count` fit into `budget`, with at most `mostShare` of the rows.
    func length(fitting count: Int, into budget: Double, mostShare: Double) -> Length {
        func seconds(rows: Double) -> Double { self.seconds(of: length(rows: rows, mostShare: mostShare)) }
        let affordable = max(Self.fewTrials.least, min(Double(count), budget / seconds(rows: fewestRows)))
        var rows = min(wholeRows, Self.mostEpochs * trainingRows * workerShare)
        while seconds(rows: rows) > budget / affordable, rows > rowsPerStep { rows *= 0.95 }
        return length(rows: rows, mostShare: mostShare)
    }

    /// The trial that trains on at most `rows` rows.
    private func length(rows: Double, mostShare: Double) -> Length {
        guard let sampled else { return Length(share: 1, epochs: rounded(epochs: min(rows, wholeRows) / rowCount)) }
        let mostShare = min(mostShare, workerShare)
        // A smaller sample might never reach the target.
        let usualShare = min(mostShare, judgesTarget ? 1 : usualShare)
        // Each worker needs rows, and the held-out loss needs a few hundred.
        let leastShare = min(usualShare, max(1_000, 4 * Double(request.workers)) / rowCount)
        // A schedule that decays by epochs needs two of them. If it decays fast, later ones hardly change the model.
        let decay = request.options.stepSize.decay
        let fewestEpochs = min(wholeEpochs, decay < 1 ? 2 : 1)
        let isLarge = rowCount > sampled.usualSampleRows.lowerBound
        let skipsLateEpochs = run.isDefaultTraining && isLarge && decay <= Self.fastDecay
        let mostEpochs = max(1, skipsLateEpochs ? fewestEpochs : wholeEpochs)
        let passes = min(rows, wholeRows) / trainingRows
        var share = min(mostShare, max(usualShare, passes / mostEpochs))
        if passes < share * fewestEpochs { share = max(leastShare, passes / fewestEpochs) }
        return Length(share: share, epochs: rounded(epochs: min(mostEpochs, passes / share)))
    }

    /// Rounds down to whole epochs, unless the trial's length is given in steps.
    private func rounded(epochs: Double) -> Double {
        // A quotient that should be a whole number may be slightly less.
        let whole = (epochs * (1 + 1e-9)).rounded(.down)
        return whole < 1 || countsSteps ? epochs : whole
    }

    // MARK: Trials

    /// The checked trial, and the factor by which its sample must grow until rare features hardly matter. Nil if the
    /// sample is too small for the run.
    func trial(of length: Length, on machine: Topology) throws -> (run: PreparedRun, neededGrowth: Double)? {
        var request = request
        var neededGrowth = 1.0
        request.options.stepSize.start = automaticStepSize
        shorten(&request.options, to: length)
        if let sampled {
            // A compact sample renumbers the parameters, and so suits neither a saved model nor a codec.
            let mayCompact = request.options.startParameters == nil && needs.coding?.omitsZeros != false
            // A sample that is drawn in a random order saves each trial from shuffling a copy.
            let shuffles = needs.isInPlace && request.options.order == .shuffleOnce
            if mayCompact, let compact = try sampled.compactSample(share: length.share, isShuffled: shuffles) {
                request.problem = compact.problem
                neededGrowth = compact.neededGrowth
                if shuffles { request.options.order = .blocks }
            } else {
                guard let sample = try sampled.sample(share: length.share) else { return nil }
                request.problem = sample
            }
        }
        if judgesTarget {
            request.options.targetLoss = run.options.targetLoss
            request.options.targetAccuracy = run.options.targetAccuracy
            request.options.evaluationsPerEpoch = needs.isInPlace ? 4 : 1
            request.options.attached.probing = .forTrial
        }
        return (try? PreparedRun.all(of: request, on: machine)).map { ($0[0], neededGrowth) }
    }

    /// The warm-up and the schedule keep their shares of the run.
    private func shorten(_ options: inout TrainingOptions, to length: Length) {
        let epochs = Int(length.epochs.rounded(.up))
        if epochs < options.epochs {
            let decay = pow(options.stepSize.decay, Double(options.epochs) / Double(epochs))
            options.stepSize.decay = min(options.stepSize.decay, max(Self.strongestDecay, decay))
            options.shorten(toEpochs: epochs)
        }
        let share = length.share / workerShare * length.epochs / wholeEpochs
        options.stepRule.warmUpSteps = Int(Double(options.stepRule.warmUpSteps) * share)
        guard length.epochs < 1 || countsSteps else { return }
        if !countsSteps { options.stepRule.warmUpEpochs *= length.epochs }
        let rows = length.share * length.epochs * trainingRows
        if needs.isFederated, let rounds = needs.updates {
            options.rounds = max(1, Int((Double(rounds) * rows / needs.plannedRows).rounded()))
        } else if !needs.isInPlace || run.options.steps != nil {
            options.steps = max(1, Int((rows / rowsPerStep).rounded()))
        } else if options.algorithm.facts.rowUse == .minibatches {
            // Divide the epoch into parts, and train and anneal within the first.
            let parts = (1 / length.epochs).rounded(.up)
            options.derived.epochParts = Int(parts)
            options.attached.annealedShare = 1 / parts
        }
    }
}
