// Makes the extra runs with which a staleness study explains one run. The thread that executes the run uses this code.

internal import Measurement
internal import Platform
package import Training

extension PreparedRun {
    /// Estimates the real time of an epoch, from trials of about `seconds`.
    package func timeEpochs(in seconds: Double, stop: StopRequest) throws -> EpochTimes {
        try stalenessStudy(options, team: WorkerTeam(placement: placement), stop: stop)
            .timeEpochs(in: seconds, needsOneWorker: study?.pairCounts.isEmpty == false)
    }

    /// The run's options. They collect the order of the updates if a twin is to follow it.
    func options(for scope: StudyScope?) -> TrainingOptions {
        var options = options
        if needs.hasTwin && scope?.pairCounts.isEmpty == false { options.attached.appliedOrder = AppliedOrder() }
        return options
    }

    /// Adds the results of the extra runs to the record of a run with `options`. Returns the notes on them.
    func explain(
        _ record: inout RunRecord, _ options: TrainingOptions, _ scope: StudyScope, team: WorkerTeam, stop: StopRequest
    ) throws -> [Note] {
        try Stage.controls.time { try stalenessStudy(options, team: team, stop: stop).explain(&record, scope) }
    }

    /// Makes the pairs before the run if they call a host program, and then removes them from `scope`.
    ///
    /// A host keeps part of a run's result, such as the statistics of batch normalisation, only until the next run
    /// begins. So the run itself must come last, and a rehearsal takes its place in the first pair.
    func rehearse(
        _ scope: inout StudyScope?, team: WorkerTeam, stop: StopRequest, progress: (TrainingProgress) -> Void
    ) throws -> (pairs: [RunRecord.Pair], notes: [Note])? {
        guard var ofPairs = scope, ofPairs.callsHost, !ofPairs.pairCounts.isEmpty else { return nil }
        scope?.pairCounts = []
        ofPairs.explainsRun = false
        let options = self.options(for: ofPairs)
        var record = try Stage.controls.time {
            try training(options, team: team, stop: stop).run { progress($0.withoutPoint) }.record
        }
        let notes = try explain(&record, options, ofPairs, team: team, stop: stop)
        return (record.pairs, notes)
    }

    private func stalenessStudy(_ options: TrainingOptions, team: WorkerTeam, stop: StopRequest) throws
        -> StalenessStudy
    {
        let ranks = try rankPlacement.map { try WorkerTeam(placement: $0) }
        return try StalenessStudy(problem, workers: workers, options, team: team, ranks: ranks, stop: stop)
    }
}
