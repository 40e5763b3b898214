// Lists the collectives that `relaxed bench collectives` can measure, and checks their results. The workers' threads
// run them.

package import Collectives
import Kernels
import Messaging
import Platform
package import SwitchModel

/// AllReduce with one of its algorithms, or another collective.
package enum SweptCollective: Hashable, Sendable {
    case allReduce(AllReduceAlgorithm)
    case reduceScatter, allGather, broadcast, ringExchange
    /// `MPI_Allreduce`, for comparison. Only `--clock mpi` has it.
    case library

    package static let allCases =
        AllReduceAlgorithm.allCases.map(Self.allReduce) + [
            .reduceScatter, .allGather, .broadcast, .ringExchange, .library,
        ]

    /// The pattern with which the switch model predicts times; nil for `direct` and the library's AllReduce.
    package var pattern: Pattern? {
        switch self {
        case .allReduce(let algorithm): algorithm.pattern
        case .reduceScatter: .reduceScatter
        case .allGather: .allGather
        case .broadcast: .broadcast
        case .ringExchange: .ringExchange
        case .library: nil
        }
    }

    package var name: String {
        self == .library ? "mpi-allreduce" : pattern?.rawValue ?? AllReduceAlgorithm.direct.rawValue
    }

    package func ranks(workers: Int) -> Int { pattern?.ranks(workers: workers) ?? workers }

    /// The ratio of busbw to algbw: the least number of vectors that each worker must move (nccl-tests,
    /// PERFORMANCE.md).
    package func busFactor(workers: Int) -> Double {
        let others = Double(workers - 1) / Double(workers)
        return switch self {
        case .allReduce, .library: 2 * others
        case .reduceScatter, .allGather: others
        case .broadcast: workers == 1 ? 0 : 1
        case .ringExchange: workers == 1 ? 0 : 2
        }
    }

    /// Performs the collective on `vector`.
    ///
    /// - `neighbours`: two buffers as long as `vector`, into which the ring exchange copies the vectors of the
    ///   left and the right neighbour. May be empty on modelled clocks, where copies take no time.
    func perform(_ communicator: Communicator, _ vector: FloatVector, neighbours: [FloatVector]) throws {
        switch self {
        case .allReduce(let algorithm): try unsafe communicator.allReduce(vector, by: algorithm)
        case .reduceScatter: try unsafe communicator.reduceScatter(vector)
        case .allGather: try unsafe communicator.allGather(vector)
        case .broadcast: try unsafe communicator.broadcast(vector)
        case .library: _ = unsafe communicator.libraryAllReduce(vector)
        case .ringExchange:
            try unsafe communicator.ringExchange(UnsafeBufferPointer(vector)) { side, found in
                if unsafe neighbours.isEmpty || found.isEmpty { return }
                let target = unsafe neighbours[side == .left ? 0 : 1].baseAddress!
                unsafe copy(into: target, from: found.baseAddress!, count: found.count)
            }
        }
    }

    /// The whole number, at least 1, by which `rank` multiplies its elements in a check.
    ///
    /// Up to a thousand workers have different factors. With more workers the factors repeat, so that 31 times their
    /// sum is at most 2^24, up to which float32 represents every whole number.
    static func checkFactor(rank: Int, workers: Int) -> Int {
        1 + rank % max(1, (1 << 25) / (31 * workers) - 1)
    }

    /// Performs the collective on whole numbers that differ by rank and element, and returns the number of wrong
    /// elements.
    func countWrong(_ communicator: Communicator, _ vector: FloatVector, workers: Int) throws -> Int {
        let rank = communicator.rank
        func factor(_ rank: Int) -> Int { Self.checkFactor(rank: rank, workers: workers) }
        let own = factor(rank)
        for i in 0..<vector.count { unsafe vector[i] = Float(own * (1 + i % 31)) }
        try communicator.barrier()
        /// Counts the elements in `range` that differ from `factor` times the input of rank 0.
        func wrong(_ found: UnsafeBufferPointer<Float>, _ range: Range<Int>, factor: Int) -> Int {
            range.count { i in unsafe found[i] != Float(factor * (1 + i % 31)) }
        }
        func chunk(_ c: Int) -> Range<Int> { vector.count * c / workers..<vector.count * (c + 1) / workers }
        let found = UnsafeBufferPointer(vector)
        if self == .ringExchange {
            var count = 0
            try unsafe communicator.ringExchange(found) { side, neighbour in
                let peer = (rank + (side == .left ? workers - 1 : 1)) % workers
                count += unsafe wrong(neighbour, neighbour.indices, factor: factor(peer))
            }
            return count
        }
        try unsafe perform(communicator, vector, neighbours: [])
        let sum = (0..<workers).reduce(0) { $0 + factor($1) }
        return switch self {
        case .reduceScatter: unsafe wrong(found, chunk((rank + 1) % workers), factor: sum)
        case .allGather:
            // Chunk c comes from rank c - 1.
            (0..<workers).reduce(0) {
                unsafe $0 + wrong(found, chunk($1), factor: factor(($1 + workers - 1) % workers))
            }
        case .broadcast: unsafe wrong(found, found.indices, factor: factor(0))
        default: unsafe wrong(found, found.indices, factor: sum)
        }
    }
}

extension SweptCollective: Encodable {
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(name)
    }
}
