// The protocol of algorithms whose clients train alone and send their changes to a server. The coordinator's thread
// uses it.

/// An algorithm whose step is a round: the server combines what some clients have learnt, and moves its model.
///
/// The clients' `RankWorker`s have rows, but no x and no gradient. The algorithm lends them buffers while they train, so
/// that memory follows the participants. All ranks are therefore in one process.
///
/// If the model is not in a window, the server alone calls `nextStep`, and clients only answer it.
protocol FederatedAlgorithm: MessageAlgorithm {
    /// The number of clients whose changes a round combines.
    var clientsPerRound: Int { get }
    /// The rows that these clients visit, on average.
    var rowsPerRound: Double { get }
    /// The rows that went into the rounds so far. Any thread may ask at any time.
    var visitedRows: UInt64 { get }
}
