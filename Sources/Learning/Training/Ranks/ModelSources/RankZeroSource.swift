// Finds the model of workers whose models are all equal. The coordinator's thread uses this code.

internal import Messaging

/// Takes the evaluated model from rank 0.
final class RankZeroSource: EvaluatedModelSource {
    static let pauser = PauseRule.Pauser.rankZero
    private let worker: RankWorker

    init(_ ranks: LocalRanks) { worker = ranks.workers[0] }

    var steps: UInt64 { worker.ended }
    func parameters(_ own: OwnModels?) -> [Float] { worker.pauses.parameters(in: worker.x) }
}
