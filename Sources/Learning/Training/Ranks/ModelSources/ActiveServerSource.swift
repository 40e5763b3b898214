// Finds the model of a server that runs a program of its own. The coordinator's thread uses this code.

internal import Messaging

/// Takes the evaluated model from the server's x. The server leads the run: all other ranks wait for its messages.
final class ActiveServerSource: EvaluatedModelSource {
    static let pauser = PauseRule.Pauser.server
    private let server: RankWorker

    /// The server's rank follows those of the N workers.
    init(_ ranks: LocalRanks) { server = ranks.workers[ranks.plan.run.workers] }

    var steps: UInt64 { server.ended }
    func parameters(_ own: OwnModels?) -> [Float] { server.pauses.parameters(in: server.x) }
}
