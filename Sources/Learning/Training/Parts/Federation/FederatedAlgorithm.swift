// The protocol of algorithms whose clients train alone and send their changes to a server. The coordinator's thread
// uses this code.

/// An algorithm that proceeds in rounds. In each round, the server combines the changes of some clients and updates its
/// model.
///
/// A client's `RankWorker` has rows, but no x and no gradient. The algorithm lends it buffers while it trains, so
/// memory grows only with the number of clients per round.
///
/// If the model is not in a window, only the server calls `nextStep`, and the clients just answer its messages.
public protocol FederatedAlgorithm: MessageAlgorithm {
    /// The clients and their server, such as `Rounds.federation`.
    var federation: Federation { get }
}
