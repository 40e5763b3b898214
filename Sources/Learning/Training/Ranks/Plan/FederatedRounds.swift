// Defines what the ranks know about the rounds of a federated algorithm.

/// The size of a federated algorithm's rounds, by which a run counts its steps and epochs. See `Federation`.
protocol FederatedRounds: AnyObject, Sendable {
    var clientsPerRound: Int { get }
    var minibatchesPerRound: Double { get }
    var rowsPerRound: Double { get }
    /// The rows of all completed rounds.
    var visitedRows: UInt64 { get }
}
