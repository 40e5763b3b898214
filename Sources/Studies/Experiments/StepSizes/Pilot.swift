// Finds a step size by short trial runs. The main thread uses this code.

package import Measurement
internal import Messaging
package import Platform
package import Training

/// The search for a step size by short trial runs before training. It picks the `PilotRule` that suits a run, and
/// caches the result.
///
/// The result depends only on the training rows and on the settings of the steps.
package struct Pilot {
    /// The longest trial.
    private static let mostEpochs = 20

    private let machine: Topology
    private var cache: [CacheKey: PilotResult] = [:]

    /// What decides a result. Runs share it if they differ only in their network. For some algorithms, the number of
    /// workers may differ, too.
    private struct CacheKey: Hashable {
        let problem: ObjectIdentifier
        let trial: RunIdentity
        let rows: Double
    }

    package init(on machine: Topology) { self.machine = machine }

    /// The step size for `run`. Nil if a stop is requested before the end. An empty `PilotResult` keeps the default
    /// step size, `auto`.
    package mutating func search(for run: PreparedRun, mostAtOnce: Int, stop: StopRequest) throws -> PilotResult? {
        let problem = run.problem
        let start = monotonicNanoseconds()
        var request = try Self.trial(of: run)
        let identity = request.identity(hasChosenWorkers: false)
        // Compute `auto` from all rows, because the sample may lack the longest ones.
        guard
            let needs = try? RunNeeds(
                problem: problem, workers: request.workers, evaluators: 1, options: request.options)
        else { return PilotResult() }
        let budget = PilotBudget(for: run, trial: needs)
        let key = CacheKey(
            problem: ObjectIdentifier(problem as AnyObject), trial: identity, rows: budget.rows(ofEach: 1))
        if let result = cache[key] { return result }
        request.options.stepSize.start = needs.stepSize
        var result = try Self.rule(for: run).search(
            PilotSetup(request: request, budget: budget, machine: machine, mostAtOnce: mostAtOnce, stop: stop))
        if stop.isRequested { return nil }
        result.seconds = Double(monotonicNanoseconds() - start) / 1e9
        cache[key] = result
        return result
    }

    /// Converts the run into a trial, which still uses all rows. The trial has a single worker if the run's threads
    /// race on one model, or if its workers only split a minibatch among them. The trials of all other algorithms run
    /// in virtual time.
    ///
    /// A program's own model keeps its batch size, because a larger one may not fit into memory. Over MPI it gets
    /// one worker, because its program serves only the ranks of one process.
    private static func trial(of run: PreparedRun) throws -> RunRequest {
        let isBuiltIn = run.problem is any SampledProblem
        let servesOneRank = !isBuiltIn && run.options.clock.processes != nil
        let options = servesOneRank ? run.options.forOneWorker(on: run.problem) : run.options
        let averagesPlainGradients =
            options.exchange.attack == nil && options.exchange.aggregate == nil && options.exchange.codec == nil
            && options.stepRule.clipNorm == nil
        let dividesRows = options.algorithm.facts.dividesMinibatch && isBuiltIn && averagesPlainGradients
        let isSingle = run.workers == 1 && isBuiltIn && !options.hasHostedSteps
        let usesOneWorker = run.needs.isInPlace || dividesRows || isSingle
        var request = RunRequest(
            problem: run.problem, workers: usesOneWorker || servesOneRank ? 1 : run.workers,
            options: try options.forPilot(sendsMessages: !usesOneWorker))
        request.options.shorten(toEpochs: mostEpochs)
        if dividesRows { request.options.batchSize = min(Int(Int32.max), options.batchSize * run.workers) }
        request.pilotsMomentum = run.pilotsMomentum
        request.pilotsDenseShare = run.pilotsDenseShare
        if usesOneWorker { request.options.partition = nil }
        request.placement = .none
        request.team = .unpinned(workers: 1)
        request.problemIdentity = RunIdentity()
        return request
    }

    private static func rule(for run: PreparedRun) -> any PilotRule {
        guard let problem = run.problem as? any SampledProblem else {
            return OwnModelRule(automaticStepSize: run.needs.stepSize, rowsOfRun: run.usualRows)
        }
        let options = run.options
        let cautious = CautiousRule(
            problem: problem, steps: options.epochs > 1 ? nil : options.steps, epochs: options.epochs)
        // The other rules renumber the parameters, so they cannot start from a saved model.
        guard run.needs.isInPlace, options.startParameters == nil, cautious.steps == nil else { return cautious }
        if let ratings = problem as? RatingsProblem { return RatingsRule(problem: ratings) }
        if let network = problem as? SparseNetworkProblem {
            return NetworkRule(problem: network, choosesShare: run.pilotsDenseShare)
        }
        guard let sparse = problem as? any CompactlySampledProblem, options.stepSize.decay < 1,
            problem.rowCount >= SparseRule.fewestRows
        else { return cautious }
        return SparseRule(problem: sparse)
    }
}
