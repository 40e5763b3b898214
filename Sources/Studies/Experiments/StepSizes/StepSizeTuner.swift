// Decides which trials `--tune step-size` makes, and picks the best one. The caller executes the trials. Only one
// thread may use a tuner.

internal import Glibc
internal import Measurement
internal import Theory
internal import Training

/// Searches the step sizes 2^k for one or more schedules. It requests trials in batches, which can run concurrently.
///
/// With the first seed, it widens the range around the best step size of each schedule. It then tries the overall best
/// multiplied and divided by sqrt(2). The best four candidates finally run with all seeds. The lowest mean time to the
/// target wins, and the mean loss breaks ties.
struct StepSizeTuner {
    /// A step size to try. `schedule` is an index into `schedules`.
    struct Candidate: Hashable {
        let schedule: Int
        /// The step size is sqrt(2) to this power.
        let power: Int

        fileprivate func moved(by powers: Int) -> Candidate { Candidate(schedule: schedule, power: power + powers) }
    }

    /// One trial to run. `seed` is an index into the seeds.
    typealias Task = (candidate: Candidate, seed: Int)

    private enum Stage { case widening, refining, finals }
    private static let finalistCount = 4
    /// How far `power` may move from its start: the step size changes by at most a factor of 2^20.
    private static let reach = 40
    /// Step sizes of 2^-126 to 2^126 are normal numbers of type Float.
    private static let mostExponent = 126

    /// The search in the widening stage. One of its rungs doubles the step size, which adds 2 to `power`.
    private static let search = StepSizeSearch(rungs: -reach / 2...reach / 2, below: 2, above: 3)

    let schedules: [StepSize]
    /// The problem of the trials, if they are judged on held-out training rows.
    var heldOut: (any MinibatchProblem)?
    /// The `power` at which the search begins.
    private let start: Int
    private let seeds: [UInt64]
    private let budget: Int?
    private var stage = Stage.widening
    private var finalists: [Candidate] = []
    /// The finished trials, by candidate and seed index.
    private var trials: [Candidate: [Int: StepSizeTuning.Trial]] = [:]
    /// The objective before training.
    private var firstObjective = Double.infinity

    /// Starts the search near `stepSize`. If `budget` is given, the search makes that many trials, all with the first
    /// seed.
    init(schedules: [StepSize], near stepSize: Double, seeds: [UInt64], budget: Int?) {
        self.schedules = schedules
        self.seeds = seeds
        self.budget = budget
        start = 2 * min(Self.mostExponent, max(-Self.mostExponent, Int(log2(stepSize).rounded())))
    }

    func stepSize(of candidate: Candidate) -> StepSize {
        var size = schedules[candidate.schedule]
        let value = exp2(Double(candidate.power) / 2)
        size.start = candidate.power.isMultiple(of: 2) ? value : StepSize.rounded(value)
        return size
    }

    /// The trials that are needed now; empty at the end of the search. Add all their records before the next call.
    mutating func next() -> [Task] {
        if let budget {
            guard trials.count < budget, let candidate = nextWithinBudget else { return [] }
            return [(candidate, 0)]
        }
        if stage == .widening {
            let wider = searched.flatMap(neighbours).filter(mayTry)
            if !wider.isEmpty { return wider.map { ($0, 0) } }
            stage = .refining
            return [-1, 1].map { (ranked[0].moved(by: $0), 0) }
        }
        guard stage == .refining else { return [] }
        stage = .finals
        finalists = Array(ranked.prefix(Self.finalistCount))
        return finalists.flatMap { candidate in seeds.indices.dropFirst().map { (candidate, $0) } }
    }

    mutating func add(_ record: RunRecord, of task: Task, isTarget: (TrainingPoint) -> Bool) {
        if task.seed == 0 {
            firstObjective = heldOut == nil ? record.points[0].objective ?? .infinity : record.points[0].loss
        }
        let schedule = schedules[task.candidate.schedule]
        let isConstant = schedule == StepSize(nil)
        trials[task.candidate, default: [:]][task.seed] = StepSizeTuning.Trial(
            stepSize: stepSize(of: task.candidate).start ?? 0, schedule: schedule.description, record,
            byHeldOutRows: heldOut != nil, endsByChance: heldOut != nil && isConstant, isTarget: isTarget)
    }

    /// Whether the step size is being ignored: several trials have changed the loss, all to exactly the same value.
    var hasNoEffect: Bool {
        let finalObjectives = Set(trials.values.map { bySeed in bySeed[0]?.objective })
        return trials.count > 1 && finalObjectives.count == 1
            && finalObjectives.isDisjoint(with: [nil, firstObjective])
    }

    /// The outcome of a search that has ended.
    var result: StepSizeTuning {
        func summary(_ candidate: Candidate) -> StepSizeTuning.Trial {
            let ofSeeds = seedTrials(candidate)
            var trial = ofSeeds[0]
            if ofSeeds.contains(where: { $0.blewUp == true }) { trial.blewUp = true }
            if ofSeeds.count > 1, objective(candidate).isFinite { trial.meanObjective = objective(candidate) }
            return trial
        }
        // If every finalist has diverged with some seed, the best remaining candidate is the safer choice.
        let stable = ranked.filter { finalists.contains($0) && objective($0).isFinite }
        let best = stable.first { !isAtEdge($0) } ?? stable.first ?? ranked[0]
        let sorted = trials.keys.sorted { ($0.schedule, $0.power) < ($1.schedule, $1.power) }
        var tuning = StepSizeTuning(sorted.map(summary), best: summary(best), seed: seeds[0])
        tuning.byHeldOutRows = heldOut == nil ? nil : true
        return tuning
    }

    /// The schedules to search. With a large constant step size, the final loss is mostly luck and does not carry over
    /// to other rows. So a search on held-out rows only uses the last schedule, which is the decaying one if there is
    /// one. With `by=training` or a target, no rows are held out by default, so `--tune` also tries a constant
    /// schedule.
    private var searched: Range<Int> { heldOut == nil ? schedules.indices : schedules.indices.suffix(1) }

    private func seedTrials(_ candidate: Candidate) -> [StepSizeTuning.Trial] {
        trials[candidate, default: [:]].sorted { $0.key < $1.key }.map(\.value)
    }

    /// The mean over the seeds of the loss by which trials are judged; infinite if one has diverged.
    private func objective(_ candidate: Candidate) -> Double {
        Double.mean(of: seedTrials(candidate).map { $0.objective ?? .infinity })
    }

    /// Whether the candidate was tried, and has diverged or ended above the objective before training.
    private func isTooLarge(_ candidate: Candidate) -> Bool {
        trials[candidate] != nil && !(objective(candidate) <= firstObjective)
    }

    /// Whether the next larger step size has diverged in trials that lack the held-out rows. The runs have these rows,
    /// too, and can then diverge with this one.
    private func isAtEdge(_ candidate: Candidate) -> Bool {
        let larger = candidate.moved(by: 1)
        return heldOut != nil && trials[larger] != nil && !objective(larger).isFinite
    }

    /// Whether the candidate is untried and within the range of the search.
    private func mayTry(_ candidate: Candidate) -> Bool {
        let isInRange = abs(candidate.power - start) <= Self.reach && abs(candidate.power) <= 2 * Self.mostExponent
        return trials[candidate] == nil && isInRange
    }

    /// The candidates, best first. Ties go to the step size closest to the start. Among diverged trials, the smallest
    /// step size comes first.
    private var ranked: [Candidate] {
        func rank(_ candidate: Candidate) -> (Double, Double, Int, Int, Int) {
            let seconds = Double.mean(of: seedTrials(candidate).map { $0.secondsToTarget ?? .infinity })
            let distance = objective(candidate).isFinite ? abs(candidate.power - start) : 0
            return (seconds, objective(candidate), distance, candidate.power, candidate.schedule)
        }
        return trials.keys.map { ($0, rank($0)) }.sorted { $0.1 < $1.1 }.map(\.0)
    }

    /// The step sizes just above and below the best one of a schedule. They must be tried before the best one is
    /// accepted.
    private func neighbours(in schedule: Int) -> [Candidate] {
        let outcomes = ranked.filter { $0.schedule == schedule }.map {
            (rung: ($0.power - start) / 2, outcome: isTooLarge($0) ? StepSizeSearch.Outcome.tooLarge : .usable)
        }
        let best = outcomes.first.flatMap { $0.outcome == .usable ? $0.rung : nil }
        let byRung = Dictionary(uniqueKeysWithValues: outcomes.map { ($0.rung, $0.outcome) })
        return Self.search.next(after: byRung, best: best).map { Candidate(schedule: schedule, power: start + 2 * $0) }
    }

    /// The next candidate for a search with a limited number of trials. The search first multiplies and divides the
    /// best step size so far by 4. It then tries finer factors and the other schedules.
    private var nextWithinBudget: Candidate? {
        guard let best = ranked.first else { return Candidate(schedule: schedules.count - 1, power: start) }
        let wider = (0...2 * Self.reach).flatMap { distance in
            searched.flatMap { schedule in
                [distance, -distance].map { Candidate(schedule: schedule, power: best.power + $0) }
            }
        }
        // A move by 4 powers of sqrt(2) is a factor of 4.
        let firstMoves = isTooLarge(best) ? [-4, -8] : [4, -4, 2, -2]
        return (firstMoves.map(best.moved) + wider).first(where: mayTry)
    }
}
