// Names a collective that sums vectors without a codec.

package import Messaging
package import SwitchModel

/// One of the AllReduce algorithms, or the hierarchical exchange.
package enum SumCollective: Sendable {
    case flat(AllReduceAlgorithm)
    case hierarchical(Hierarchy)

    package var name: String { if case .flat(let algorithm) = self { algorithm.rawValue } else { Hierarchy.name } }

    /// The switch model's description of the messages; nil for `direct` and for the hierarchical exchange.
    package var pattern: Pattern? { if case .flat(let algorithm) = self { algorithm.pattern } else { nil } }

    /// The number of ranks that N workers need: one more if there is a dedicated server.
    package func ranks(workers: Int) -> Int {
        if case .flat(let algorithm) = self { algorithm.ranks(workers: workers) } else { workers }
    }

    /// Whether messages carry chunks, of which there is one for each worker.
    var cutsVector: Bool {
        switch self {
        case .hierarchical, .flat(.ring), .flat(.multiServer), .flat(.halvingDoubling): true
        case .flat: false
        }
    }

    /// Replaces every worker's vector by the sum of all.
    @inline(__always) package func sum(_ vector: FloatVector, over communicator: Communicator) throws {
        switch self {
        case .flat(let algorithm): try unsafe communicator.allReduce(vector, by: algorithm)
        case .hierarchical(let hierarchy): try unsafe communicator.hierarchicalAllReduce(vector, in: hierarchy)
        }
    }

    /// The messages for a vector of `elements` numbers.
    package func programs(elements: Int, bytesPerElement: Int = 4, workers: Int) -> any RankPrograms {
        programs(workers: workers) { VectorChunks(elements: elements, bytesPerElement: bytesPerElement, count: $0) }
    }

    /// The messages for a vector that `chunks` cuts into a given number of parts. `direct` counts as a ring.
    func programs(workers: Int, chunks: (_ count: Int) -> VectorChunks) -> any RankPrograms {
        if case .hierarchical(let hierarchy) = self { return hierarchy.programs(chunks(workers)) }
        let pattern = pattern ?? .ringAllReduce
        return PatternPrograms(pattern, workers: workers, chunks: chunks(pattern.chunks(workers: workers)))
    }

    /// Sums a payload whose messages are copies, so that no step needs to wait for their readers. `direct` has no
    /// messages of its own, and uses those of `multiServer`.
    func run(_ payload: some ExactPayload) throws {
        switch self {
        case .hierarchical(let hierarchy): try payload.runRounds(of: hierarchy)
        case .flat(.ring): try payload.runRingSteps(0..<2 * (payload.communicator.count - 1))
        case .flat(.ringUnpartitioned): try payload.passAroundRing()
        case .flat(.multiServer), .flat(.direct):
            try payload.sendToServers()
            try payload.receiveFromServers()
        case .flat(.parameterServer):
            try payload.sendToServer()
            try payload.receiveFromServer()
        case .flat(.tree):
            try payload.sumUpTree()
            try payload.sendDownTree()
        case .flat(.halvingDoubling): try payload.halveAndDouble()
        case .flat(.recursiveDoubling):
            try payload.amongPowerOfTwoRanks { position in
                for round in 0..<position.rounds {
                    let peer = position.peer(inRound: round)
                    _ = try payload.post(payload.whole, to: peer)
                    try payload.addAlike(from: peer, number: position.sumNumber(afterRound: round))
                }
            }
        }
    }
}
