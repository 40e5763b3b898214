// Decides which trials `--tune step-size` makes, and records them. The caller executes the trials. Only one thread may
// use a tuner.

internal import Glibc
internal import Measurement
internal import Training

/// A `StepSearch` whose trials are whole runs, and whose variants are `StepVariants` or else schedules.
///
/// The search uses the first seed. Its best four candidates then run with all seeds. The lowest mean time to the target
/// wins, and the mean loss breaks ties.
struct StepSizeTuner {
    typealias Candidate = StepSearch.Candidate
    /// One trial to run. `seed` is an index into the seeds.
    typealias Task = (candidate: Candidate, seed: Int)

    private static let finalistCount = 4

    let schedules: [StepSize]
    /// The problem of the trials, if they are judged on held-out training rows.
    let heldOut: (any MinibatchProblem)?
    private(set) var search: StepSearch
    private let variants: StepVariants
    private let seeds: [UInt64]
    private let trialCount: Int?
    /// The finished trials of each candidate, by the index of the seed.
    private var trials: [Candidate: [Int: StepSizeTuning.Trial]] = [:]

    /// Starts the search at the power of 2 next to `stepSize`. If `trialCount` is given, the search makes that many
    /// trials, all with the first seed.
    init(
        schedules: [StepSize], variants: StepVariants, near stepSize: Double, heldOut: (any MinibatchProblem)?,
        seeds: [UInt64], trialCount: Int?
    ) {
        self.schedules = schedules
        self.variants = variants
        self.heldOut = heldOut
        self.seeds = seeds
        self.trialCount = trialCount
        search = StepSearch(start: exp2(min(126, max(-126, log2(stepSize).rounded()))), isFine: true)
        // With a large constant step size, the final loss is mostly luck, and does not carry over to other rows. So
        // held-out rows judge only the first schedule.
        if heldOut == nil && variants.isEmpty { search.variants = 0...schedules.count - 1 }
        search.avoidsBorder = heldOut != nil
        variants.add(to: &search)
    }

    private func schedule(of candidate: Candidate) -> StepSize { schedules[variants.isEmpty ? candidate.variant : 0] }

    /// `run` with the settings of a candidate.
    func trying(_ candidate: Candidate, in run: PreparedRun) -> PreparedRun {
        var run = run.starting(
            at: nil, momentum: variants.momentum(of: candidate.variant),
            denseShare: variants.denseShare(of: candidate.variant))
        run.options.stepSize = stepSize(of: candidate)
        return run
    }

    private func stepSize(of candidate: Candidate) -> StepSize {
        var size = schedule(of: candidate)
        // A power of 2 is printed exactly.
        size.start =
            candidate.power.isMultiple(of: 2) ? search.start * candidate.factor : search.stepSize(of: candidate)
        return size
    }

    /// The trials that are needed now; empty at the end of the search. Add all their records before the next call.
    var next: [Task] {
        let wanted = search.next
        if let trialCount {
            // Spare trials go to the step sizes next to the best one.
            let best = search.choice
            let nearest = (1...max(1, trials.count)).flatMap { [best.moved(by: $0), best.moved(by: -$0)] }
            let candidates = wanted.isEmpty ? Array(nearest.filter(search.mayTry).prefix(1)) : wanted
            return candidates.prefix(trialCount - trials.count).map { ($0, 0) }
        }
        guard wanted.isEmpty else { return wanted.map { ($0, 0) } }
        return finalists.flatMap { candidate in
            seeds.indices.filter { trials[candidate]?[$0] == nil }.map { (candidate, $0) }
        }
    }

    mutating func add(_ record: RunRecord, of task: Task, isTarget: (TrainingPoint) -> Bool) {
        let size = stepSize(of: task.candidate)
        let schedule = schedule(of: task.candidate)
        var trial = StepSizeTuning.Trial(
            stepSize: size.start ?? 0, schedule: schedule.description, record, byHeldOutRows: heldOut != nil,
            endsByChance: heldOut != nil && schedule == StepSize(nil), isTarget: isTarget)
        trial.momentum = variants.momentum(of: task.candidate.variant)
        trial.denseShare = variants.denseShare(of: task.candidate.variant)
        trials[task.candidate, default: [:]][task.seed] = trial
        guard task.seed == 0 else { return }
        search.firstLoss = heldOut == nil ? record.points[0].objective ?? .infinity : record.points[0].loss
        search.scores[task.candidate] = meanScore(of: task.candidate)
    }

    /// The outcome of a search that has ended.
    var result: StepSizeTuning {
        func summary(_ candidate: Candidate) -> StepSizeTuning.Trial {
            let ofSeeds = seedTrials(candidate)
            var trial = ofSeeds[0]
            if ofSeeds.contains(where: { $0.blewUp == true }) { trial.blewUp = true }
            let loss = meanScore(of: candidate).loss
            if ofSeeds.count > 1, loss.isFinite { trial.meanObjective = loss }
            return trial
        }
        var ofAllSeeds = search
        for candidate in finalists { ofAllSeeds.scores[candidate] = meanScore(of: candidate) }
        // If every finalist has failed with some seed, the best remaining candidate is the safer choice.
        let stable = ofAllSeeds.ranked.filter { meanScore(of: $0).loss.isFinite && !ofAllSeeds.isAtBorder($0) }
        let sorted = trials.keys.sorted { ($1.variant, $0.power) < ($0.variant, $1.power) }
        let best = stable.first(where: finalists.contains) ?? stable.first ?? search.choice
        var tuning = StepSizeTuning(sorted.map(summary), best: summary(best), seed: seeds[0])
        tuning.byHeldOutRows = heldOut == nil ? nil : true
        return tuning
    }

    private var finalists: ArraySlice<Candidate> { search.ranked.prefix(Self.finalistCount) }

    private func seedTrials(_ candidate: Candidate) -> [StepSizeTuning.Trial] {
        trials[candidate, default: [:]].sorted { $0.key < $1.key }.map(\.value)
    }

    private func meanScore(of candidate: Candidate) -> StepSearch.Score {
        let ofSeeds = seedTrials(candidate)
        return StepSearch.Score(
            time: Double.mean(of: ofSeeds.map { $0.secondsToTarget ?? .infinity }),
            loss: Double.mean(of: ofSeeds.map { $0.objective ?? .infinity }))
    }
}
