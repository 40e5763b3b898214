// Finds a step size by trial runs within a budget. The main thread uses this code.

package import Measurement
internal import Messaging
package import Platform
package import Training

/// The search for a step size before a run. A `TrialPlan` says how long the trials may be, `PilotTrials` makes them,
/// and a `StepSearch` decides.
///
/// The result depends only on the training rows and on the settings of the steps.
package struct Pilot {
    /// The trials for which the budget is divided. Named algorithms try other variants only with what is left.
    private static let usualTrials = (plain: 8, withVariants: 12)
    /// A sample that would have to grow by at most this factor still shows what rare features gain from large steps.
    private static let toleratedGrowth = 2.0
    /// A second sample must be larger than the first by this factor, or it would give the same step size again.
    private static let leastGrowth = 1.5

    private let machine: Topology
    private var cache: [CacheKey: PilotResult] = [:]
    /// The most rows of a second sample.
    var mostRows = 200_000.0

    /// What decides a result. Runs share it if they differ only in their network. For some algorithms, the number of
    /// workers may differ, too.
    private struct CacheKey: Hashable {
        let problem: ObjectIdentifier
        let trial: RunIdentity
        let limits: [Double?]
    }

    package init(on machine: Topology) { self.machine = machine }

    /// The step size for `run`. Nil if a stop is requested before the end.
    package mutating func search(for run: PreparedRun, mostAtOnce: Int, stop: StopRequest) throws -> PilotResult? {
        let start = monotonicNanoseconds()
        let isBuiltIn = run.problem is any SampledProblem
        // Over MPI, the program of an own model serves only the ranks of one process.
        let servesOneRank = !isBuiltIn && run.options.clock.processes != nil
        guard let plan = try TrialPlan(for: run, isSingle: servesOneRank) ?? TrialPlan(for: run, isSingle: true) else {
            return PilotResult()
        }
        let key = CacheKey(
            problem: ObjectIdentifier(run.problem as AnyObject), trial: plan.request.identity(hasChosenWorkers: false),
            limits: [plan.budget, run.needs.plannedRows, run.options.targetLoss, run.options.targetAccuracy])
        var result = try cache[key] ?? search(plan, for: run, mostAtOnce: mostAtOnce, stop: stop)
        if stop.isRequested { return nil }
        if cache[key] == nil { result.seconds = Double(monotonicNanoseconds() - start) / 1e9 }
        cache[key] = result
        MallocArenas.returnFreedMemory()
        // The trials of an own model may have fewer workers than the run, whose `auto` allows for its staleness.
        if !isBuiltIn, result.stepSize != nil { result.stepSize = StepSize.rounded(result.factor * run.needs.stepSize) }
        return result
    }

    /// Searches on one sample. If that lacks rows of rare features, it searches again on a larger one: a small sample
    /// shows the noise of large steps, but not what rare features gain from them.
    private func search(_ plan: TrialPlan, for run: PreparedRun, mostAtOnce: Int, stop: StopRequest) throws
        -> PilotResult
    {
        var plan = plan
        let hasVariants = run.isDefaultTraining && (run.searchesMomentum || run.searchesDenseShare)
        let usualCount = hasVariants ? Self.usualTrials.withVariants : Self.usualTrials.plain
        // The default training is chosen for speed, so it takes no more rows than it usually needs.
        var share = run.isDefaultTraining ? plan.usualShare : 1
        var budget = plan.budget
        var result = PilotResult()
        var earlierShare = 0.0
        while !stop.isRequested {
            // Drawing the sample and finding its first loss cost about as much as an evaluation each.
            budget -= plan.evaluationSeconds(share) * (plan.sampled == nil ? 1 : 2)
            let length = plan.length(fitting: usualCount, into: budget, mostShare: share)
            guard length.share >= Self.leastGrowth * earlierShare else { break }
            guard let (trial, neededGrowth) = try plan.trial(of: length, on: machine) else {
                if plan.sampled == nil { break }
                plan.sampled = nil  // The problem cannot spare rows.
                continue
            }
            var trials = try PilotTrials(
                trial, isHeldOut: plan.sampled != nil, shareOfRun: plan.shareOfRun(trial, length))
            let seconds = plan.seconds(of: trial, length)
            let count = Int(max(2, min(100, budget / seconds)))
            try trials.run(count: count, mostAtOnce: mostAtOnce, bytes: run.memoryBytes, stop: stop)
            result = trials.result
            if neededGrowth <= Self.toleratedGrowth || trials.hasClearGain { break }
            if length.share <= 0.5 { result.wasLimited = true }
            budget -= Double(trials.asked.count) * seconds
            earlierShare = length.share
            share = min(1, length.share * neededGrowth, mostRows / Double(run.problem.rowCount))
        }
        return result
    }
}
