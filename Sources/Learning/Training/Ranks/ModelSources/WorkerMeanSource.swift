// Averages the workers' own models for an evaluation. Runs on the coordinator's thread.

/// Evaluates the mean of the models of all active workers.
final class WorkerMeanSource: EvaluatedModelSource {
    static let pauser = PauseRule.Pauser.lastWorker
    private let workers: [RankWorker]

    init(_ ranks: LocalRanks) { workers = ranks.computing }

    /// The steps that the slowest worker has finished.
    var steps: UInt64 { workers.reduce(.max) { min($0, $1.ended) } }

    func ownModels(in group: any RankGroup, atEndOf segment: Int?) -> OwnModels? {
        OwnModels(
            workers.map { group.model(of: $0, atEndOf: segment) },
            present: Absence.participants(workers.map { $0.pauses.takeAbsence(atEndOf: segment) }, after: steps),
            weights: workers[0].modelWeights, team: group.local.evaluators)
    }
}
