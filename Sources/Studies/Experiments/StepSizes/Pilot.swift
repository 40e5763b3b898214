// Finds a step size by short runs on a sample of the training rows. The main thread uses this code.

package import Measurement
internal import Messaging
package import Platform
package import Training

/// The search for a step size by short trial runs before training. It picks the `PilotRule` that suits a run, and
/// caches the result.
///
/// The result depends only on the training rows and on the settings of the steps.
package struct Pilot {
    private static let mostEpochs = 20

    private let machine: Topology
    /// Cached results. Runs share a result if they differ only in their clock or network. For some algorithms, the
    /// number of workers may differ, too.
    private var known: [ObjectIdentifier: [RunIdentity: PilotResult]] = [:]

    package init(on machine: Topology) { self.machine = machine }

    /// The step size for `run`. Nil if a stop is requested before the end.
    package mutating func search(for run: PreparedRun, mostAtOnce: Int, stop: StopRequest) throws -> PilotResult? {
        guard let problem = run.problem as? any SampledProblem else { return PilotResult() }
        let start = monotonicNanoseconds()
        let key = ObjectIdentifier(problem as AnyObject)
        var request = try Self.trial(of: run)
        let identity = request.identity(hasChosenWorkers: false)
        if let result = known[key]?[identity] { return result }
        // Compute `auto` from all rows, because the sample may lack the longest ones.
        request.options.stepSize.start = try? TrainingRun.firstStepSize(
            of: problem, workers: request.workers, request.options)
        var result = try Self.rule(for: run, problem).search(
            StepLadder.Setup(request: request, machine: machine, mostAtOnce: mostAtOnce, stop: stop))
        if stop.isRequested { return nil }
        result.seconds = Double(monotonicNanoseconds() - start) / 1e9
        known[key, default: [:]][identity] = result
        return result
    }

    /// Converts the run into a trial, which still uses all rows. The trial has a single worker if the run's threads
    /// race on one model, or if its workers only split a minibatch among them. The trials of all other algorithms run
    /// in virtual time.
    private static func trial(of run: PreparedRun) throws -> RunRequest {
        let options = run.options
        let dividesRows =
            options.algorithm.facts.dividesMinibatch && options.exchange.attack == nil
            && options.exchange.aggregate == nil && options.stepRule.clipNorm == nil
        let isAlone = run.needs.isInPlace || dividesRows || run.workers == 1 && !options.hasHostedSteps
        var request = RunRequest(
            problem: run.problem, workers: isAlone ? 1 : run.workers,
            options: try options.forPilot(mostEpochs: mostEpochs, sendsMessages: !isAlone))
        if dividesRows { request.options.batchSize = min(Int(Int32.max), options.batchSize * run.workers) }
        request.pilotsMomentum = run.pilotsMomentum
        request.pilotsDenseShare = run.pilotsDenseShare
        if isAlone { request.options.partition = nil }
        request.placement = .none
        request.team = .unpinned(workers: 1)
        request.problemIdentity = RunIdentity()
        return request
    }

    private static func rule(for run: PreparedRun, _ problem: any SampledProblem) -> any PilotRule {
        let options = run.options
        let cautious = CautiousRule(problem: problem, steps: options.epochs > 1 ? nil : options.steps)
        // The other rules renumber the parameters, so they cannot start from a saved model.
        guard run.needs.isInPlace, options.startParameters == nil, cautious.steps == nil else { return cautious }
        if let ratings = problem as? RatingsProblem { return RatingsRule(problem: ratings) }
        if let network = problem as? SparseNetworkProblem {
            return NetworkRule(problem: network, choosesShare: run.pilotsDenseShare)
        }
        guard let sparse = problem as? any SparseRowsProblem, options.stepSize.decay < 1,
            problem.rowCount >= SparseRule.fewestRows
        else { return cautious }
        return SparseRule(problem: sparse)
    }
}
