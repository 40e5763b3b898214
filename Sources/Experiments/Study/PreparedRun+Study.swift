// Makes the extra runs with which a staleness study explains one run. The thread that executes the run uses this code.

import Glibc
import Measurement
import Messaging
package import Platform
import Reporting
package import Training

extension PreparedRun {
    /// The real time for a run and its extra runs, and the clock that measures it.
    typealias Allowance = (seconds: Double, clock: Deadline.Clock)

    /// The share of the time after a run that the search for its rows may take. Twins get what is left.
    private static let shareOfSearch = 0.85
    /// A stop rule usually ends a run long before its epochs, so searches and budgets assume at most this many.
    private static let epochsBeforeStop = 8.0

    /// The same run with one worker and without delays.
    package var single: PreparedRun { seriesWithOneWorker.min { $0.options.seed < $1.options.seed } ?? self }

    /// A straggler changes only the speed of one worker.
    package var isItsOwnSingle: Bool {
        identity.without([.seed, .straggler]) == single.identity.without([.seed, .straggler])
    }

    /// How much smaller the step size `auto` is than that of one worker.
    var shareOfSingleStep: Double { min(1, needs.stepSize / single.needs.stepSize) }

    /// Whether plain SGD with this run's delays can stand in for it.
    var mayReplay: Bool { needs.isPlainSGDWithDelays && !hasHostedParts }

    /// Whether the step size can fall to 0 within a run of any length.
    var mayAnneal: Bool {
        let contestant = Contestant(self)
        let options = contestant.complete(rows: contestant.fewestRows, step: 1, repeat: 0)
        return self.options.algorithm.facts.rowUse != .allRows
            && (try? TrainingRun.firstStepSize(of: problem, workers: workers, options)) != nil
    }

    package var hasStopRule: Bool { options.hasTarget || options.patience != nil || options.maxSeconds != nil }

    /// The rows that the run is expected to train on.
    package var usualRows: Double {
        let rows = needs.plannedRows / Double(options.derived.epochParts ?? 1)
        return hasStopRule ? min(rows, Self.epochsBeforeStop * Double(problem.rowCount)) : rows
    }

    /// Returns `scope` with its estimate of memory. Throws if its extra runs do not fit.
    package func checkingMemory(of scope: StudyScope) throws(InputError) -> StudyScope {
        guard needs.mayBeRepeated, scope.explainsRun || scope.pairCount > 0 else { return scope }
        var memory = MemoryEstimate(needs.bytes)
        // A pass for the gradient error holds two gradients, and the finished run's model.
        let probeBytes = scope.explainsRun && scope.needsGradientError ? problem.parameterCount.multiplied(by: 12) : 0
        memory.add(max(needs.studyBytes, probeBytes))
        try memory.requireFit(at: problem.summary.train.name, "a study of \(options.algorithm.name) at N = \(workers)")
        var scope = scope
        scope.peakBytes = memory.peakBytes
        return scope
    }

    /// Evaluates the first model of a host program that is not told when runs begin. Such a program may start the
    /// threads of its workers only after its first request, so that request must belong to no worker.
    package func wakeHost(team: WorkerTeam) throws {
        guard let hosted = problem as? HostedProblem, !hosted.facts.followsRuns, !options.clock.kind.isVirtual,
            options.clock.processes == nil
        else { return }
        var gradient: [Double] = []
        let start = hosted.facts.start
        _ = try hosted.makeEvaluator(team: team).evaluate(start.span, Judge(of: problem).figures, gradient: &gradient)
    }

    /// The run's options. They collect the order of the updates if a twin is to follow it.
    func options(for scope: StudyScope?) -> TrainingOptions {
        var options = options
        if needs.hasTwin && scope?.pairCount ?? 0 > 0 && mostOrderedUpdates > 0 {
            options.attached.appliedOrder = AppliedOrder(mostUpdates: mostOrderedUpdates)
        }
        return options
    }

    /// Adds the results of the extra runs to the record of a run with `options`. Returns the notes on them.
    func explain(
        _ record: inout RunRecord, _ options: TrainingOptions, _ scope: StudyScope, race: Race?, team: WorkerTeam,
        stop: StopRequest
    ) throws -> [Note] {
        record.estimatedMemoryBytes = record.estimatedMemoryBytes.map { max($0, scope.peakBytes) }
        return try Stage.controls.time {
            let limits = SearchLimits(deadline: scope.deadline, mostAtOnce: team.count, stop: stop)
            // Only a stop request makes the search throw, and the record then says what is missing.
            record.race = try? race?.result(for: self, record, limits.share(Self.shareOfSearch))
            let ranks = try rankPlacement.map { try WorkerTeam(placement: $0) }
            return try StalenessStudy(problem, workers: workers, options, team: team, ranks: ranks, stop: stop)
                .explain(&record, scope)
        }
    }

    /// Makes the search and the pairs before the run if they call a host program, and then removes the pairs from
    /// `scope`. Returns the record that has their results.
    ///
    /// A host keeps part of a run's result, such as the statistics of batch normalisation, only until the next run
    /// begins. So the run itself must come last, and a rehearsal takes its place in the first pair.
    func rehearse(
        _ scope: inout StudyScope?, team: WorkerTeam, stop: StopRequest, progress: (TrainingProgress) -> Void
    ) throws -> (record: RunRecord, notes: [Note])? {
        guard var ofPairs = scope, callsHost, ofPairs.pairCount > 0 || race != nil && !isItsOwnSingle else {
            return nil
        }
        scope?.pairCount = 0
        ofPairs.explainsRun = false
        let options = self.options(for: ofPairs)
        var record = try Stage.controls.time {
            try training(options, team: team, stop: stop).run { progress($0.withoutPoint) }.record
        }
        let notes = try explain(&record, options, ofPairs, race: race, team: team, stop: stop)
        return (record, notes)
    }

    /// The share of the workers' cores that other programs take now; nil if the run itself shows that.
    ///
    /// The workers of a host program's model wait for its threads, so they cannot notice that these lose their cores.
    func loadOfOthers(on team: WorkerTeam) -> Double? {
        guard study != nil, problem is HostedProblem, !options.clock.kind.isVirtual, options.clock.processes == nil,
            team.placement.oversubscription <= 1
        else { return nil }
        let seconds = 0.02
        let before = clock()
        let lost = Double.mean(of: team.lostShares(seconds: seconds))
        // Idle threads of the host's libraries may spin, too, but they are no other program.
        let own = Double(clock() - before) / Double(CLOCKS_PER_SEC) / seconds / Double(team.count)
        return max(0, min(lost, 1 - own))
    }
}
