// Finds a step size by short runs on a sample of the training rows. The main thread uses it.

package import Measurement
internal import Messaging
package import Platform
internal import Theory
package import Training

/// Starts at `auto`, and doubles the step size while that clearly lowers the loss of held-out rows.
///
/// The result depends only on the training rows and on the settings of the steps. `Bench/Defaults` judges the rule.
package struct Pilot {
    /// The sample is an eighth of the rows, within these limits.
    private static let sampleRows = 2_000.0...100_000.0
    /// The sample needs at least this many rows outside the largest class. Otherwise the held-out loss is mostly noise.
    private static let fewestRareRows = 400.0
    private static let mostEpochs = 20
    /// A step size is better if it gains this share of the best constant's loss.
    private static let margin = 0.01
    private static let rungs = 0...14
    private static let momentum = 0.9

    private let team: WorkerTeam
    private let machine: Topology
    /// Runs that differ only in their clock or network, and some that differ in N, have the same trials.
    private var known: [ObjectIdentifier: [RunIdentity: PilotResult]] = [:]

    /// The threads of `team` draw the sample.
    package init(on machine: Topology, team: WorkerTeam) { (self.machine, self.team) = (machine, team) }

    /// The step size for `run`. Nil if a stop is requested before the end.
    package mutating func search(for run: PreparedRun, mostAtOnce: Int, stop: StopRequest) throws -> PilotResult? {
        guard let problem = run.problem as? any SampledProblem else { return PilotResult() }
        let (start, key) = (monotonicNanoseconds(), ObjectIdentifier(problem as AnyObject))
        var request = try Self.trial(of: run)
        let identity = request.identity(hasChosenWorkers: false)
        if let result = known[key]?[identity] { return result }
        var result = PilotResult()
        let share = Self.share(of: problem, rowsPerUpdate: request.workers * request.options.batchSize)
        // `auto` is that of all rows, because the sample may lack the longest ones.
        request.options.stepSize.start = try? TrainingRun.firstStepSize(
            of: problem, workers: request.workers, request.options)
        if let sample = try problem.sample(share: share, team: team) {
            request.problem = sample
            request.options.steps = run.options.steps.flatMap {
                run.options.epochs > 1 ? nil : max(min($0, 20), Int(share * Double($0)))
            }
            if let first = try? PreparedRun.all(of: request, on: machine)[0] {
                var lossToBeat = Double.infinity
                for momentum in run.pilotsMomentum ? [nil, Self.momentum] : [nil] {
                    let found = try Self.climb(
                        from: first, momentum: momentum, hasAllRows: share == 1, mostAtOnce: mostAtOnce, stop: stop)
                    if found.loss <= lossToBeat { (result, lossToBeat) = (found.result, found.lossToBeat) }
                }
                result.rows = sample.rowCount + (sample.summary.test?.rows ?? 0)
            }
        }
        if stop.isRequested { return nil }
        result.seconds = Double(monotonicNanoseconds() - start) / 1e9
        known[key, default: [:]][identity] = result
        return result
    }

    /// The run as a trial, still on all rows. Threads that race, and workers that only divide the rows of an update, are
    /// replaced by one worker. Others run in virtual time.
    private static func trial(of run: PreparedRun) throws -> RunRequest {
        let options = run.options
        let dividesRows =
            options.algorithm.name == GradientAggregation.facts.name && options.exchange.attack == nil
            && options.exchange.aggregate == nil && options.stepRule.clipNorm == nil
        let isAlone = run.needs.isInPlace || dividesRows || run.workers == 1 && !options.hasHostedSteps
        var request = RunRequest(
            problem: run.problem, workers: isAlone ? 1 : run.workers,
            options: try options.forPilot(mostEpochs: mostEpochs, sendsMessages: !isAlone))
        if dividesRows { request.options.batchSize = min(Int(Int32.max), options.batchSize * run.workers) }
        request.pilotsMomentum = run.pilotsMomentum
        if isAlone { request.options.partition = nil }
        (request.placement, request.team, request.problemIdentity) = (.none, .unpinned(workers: 1), RunIdentity())
        return request
    }

    private static func share(of problem: any SampledProblem, rowsPerUpdate: Int) -> Double {
        let rows = Double(problem.rowCount)
        let usual = min(max(rows / 8, sampleRows.lowerBound), sampleRows.upperBound)
        return min(1, max(usual, fewestRareRows / problem.minorityShare, 8 * Double(rowsPerUpdate)) / rows)
    }

    /// Trials of higher rungs run ahead on spare cores. Those that the search does not reach change nothing.
    private static func climb(
        from first: PreparedRun, momentum: Double?, hasAllRows: Bool, mostAtOnce: Int, stop: StopRequest
    ) throws
        -> (result: PilotResult, loss: Double, lossToBeat: Double)
    {
        func size(_ rung: Int) -> Double { StepSize.rounded(first.needs.stepSize * Double(1 << rung)) }
        let width = [first, first].width(most: min(mostAtOnce, 8))
        var (result, records, least) = (PilotResult(), [Int: RunRecord](), Double.infinity)
        var (best, previous) = (0, Double.infinity)
        var lossToBeat = Double.greatestFiniteMagnitude
        result.momentum = momentum
        try StepSizeSearch(rungs: rungs, below: 0, above: 1).run { rung in
            if records[rung] == nil {
                let trials = (rung...rungs.upperBound).prefix(width).map {
                    first.starting(at: size($0), momentum: momentum)
                }
                try trials.makeSideBySide(width: width, stop: stop) { ended in
                    for (index, trial) in ended { records[rung + index] = trial.record }
                }
            }
            let record = records[rung].flatMap { $0.status == .diverged ? nil : $0 }
            let loss = record?.points.last?.loss
            result.trials.append(.init(stepSize: size(rung), heldOutLoss: loss))
            guard let record, let loss else { return (.tooLarge, false) }
            let constant = record.figures["constantLoss"] ?? record.points[0].loss
            defer { previous = loss }
            // A model that has hardly begun to learn cannot gain the margin in one doubling, so the search goes on.
            guard loss < lossToBeat else { return (.usable, loss < previous && loss > (1 - 3 * margin) * constant) }
            (best, least, lossToBeat) = (rung, loss, loss - margin * constant)
            return (.usable, true)
        }
        // The run makes more updates than the trials, and the held-out rows may have been easy by chance.
        // So the step size is halved, unless the sample has all rows and the next doubling still lowered the loss.
        if hasAllRows, let next = result.trials.dropFirst(best + 1).first?.heldOutLoss, next < least { best += 1 }
        if best > 1 { result.stepSize = size(best - 1) }
        return (result, least, lossToBeat)
    }
}
