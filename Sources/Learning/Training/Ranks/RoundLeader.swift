// Defines the algorithms whose server drives the run in rounds.

/// An algorithm whose server may drive the run in rounds, but without a `Federation`. Its clients then have their own x
/// and gradient.
protocol RoundLeader: MessageAlgorithm {
    /// The number of minibatches that all clients together compute in a round; nil if no server leads the run.
    var minibatchesPerRound: Int? { get }
}
