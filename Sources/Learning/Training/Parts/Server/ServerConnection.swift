// Defines the calls with which a worker's loop reaches its server. The worker's thread makes them.

/// A worker's connection to the server, as its loop sees it. `ServerLink` describes the calls.
protocol ServerConnection {
    /// Begins the next step, or returns false if the run is over. See `RankWorker.nextStep`.
    mutating func nextStep() throws -> Bool
    mutating func pull(beforePorts: Bool) throws
    mutating func computeGradient() throws
    mutating func push() throws
    mutating func finish() throws
}

/// An algorithm whose loop is written once, and compiled for each kind of connection.
protocol ServerLoop {
    func loop(_ server: inout some ServerConnection) throws
}

extension ServerLink: ServerConnection {
    final func nextStep() throws -> Bool { try worker.nextStep() != nil }
    final func push() throws { try push(below: .max) }
}
