// The protocol of algorithms whose clients train alone and send their changes to a server. The coordinator's thread
// uses this code.

/// An algorithm whose step is a round: the server combines what some clients have learnt, and moves its model.
///
/// The clients' `RankWorker`s have rows, but no x and no gradient. The algorithm lends them buffers while they train, so
/// that memory follows the participants.
///
/// If the model is not in a window, the server alone calls `nextStep`, and clients only answer it.
public protocol FederatedAlgorithm: MessageAlgorithm {
    /// The clients and their server, such as `Rounds.federation`.
    var federation: Federation { get }
}

/// An algorithm whose server may lead rounds without a `Federation`. Its clients then have vectors of their own.
protocol RoundLeader: MessageAlgorithm {
    /// The minibatches of all clients in a round; nil if no server leads the run.
    var minibatchesPerRound: Int? { get }
}
