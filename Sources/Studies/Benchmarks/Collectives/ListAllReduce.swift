// Sums lists of nonzeros with the part that sparse steps use. Each worker's thread has instances of its own.

import Collectives
import Kernels
import Messaging

/// Sums sparse vectors that have ones at random indices. An index may occur twice, as in a minibatch.
final class ListAllReduce: TimedCollective {
    private let sum: SparseSum
    private let communicator: Communicator
    private let contribution = SparseVector(width: 1)
    private let elements: Int
    private let nonzeros: Int
    private let workers: Int
    private var stream: RandomStream

    init(_ sum: SparseSum, elements: Int, density: Double, workers: Int, seed: UInt64, _ communicator: Communicator) {
        self.sum = sum
        self.communicator = communicator
        self.elements = elements
        self.workers = workers
        nonzeros = Int((density * Double(elements)).rounded(.up))
        stream = RandomStream(seed: seed &* 65_537 &+ UInt64(communicator.rank))
    }

    func prepare(iteration: Int) {
        contribution.removeAll()
        var one: Float = 1
        let isServer = communicator.rank >= workers
        for _ in 0..<(isServer ? 0 : nonzeros) {
            unsafe contribution.append(&one, count: 1, at: Int(stream.next(upperBound: UInt64(elements))))
        }
    }

    func perform(from start: Double, iteration: Int) throws -> Double {
        _ = try sum.sum(contribution, over: communicator)
        return communicator.now
    }

    /// Counts the elements in which the sum of the lists differs from the dense sum.
    func check() throws -> CollectiveCheck {
        prepare(iteration: 0)
        let dense = try Vector(count: elements)
        guard let floats = unsafe dense.floats.baseAddress else { return CollectiveCheck(wrong: 0) }
        unsafe contribution.entries.add(to: floats, scaledBy: 1)
        try communicator.allReduce(dense, by: .tree)
        unsafe try sum.sum(contribution, over: communicator).entries.add(to: floats, scaledBy: -1)
        return CollectiveCheck(wrong: (0..<elements).count { dense[$0] != 0 })
    }
}
