// Performs the collectives without a codec, and checks their results. Each worker's thread has instances of its own.

import Collectives
import Kernels
import Messaging
import Platform
import SwitchModel

/// A collective without a codec. Its result can be checked exactly if the inputs are whole numbers.
@safe final class ExactCollective: TimedCollective {
    private let collective: SweptCollective
    private let workers: Int
    private let hierarchy: Hierarchy?
    private let communicator: Communicator
    private let storage: Vector
    /// As long as the vector; `.pairs` copies what it receives into it. Empty on modelled clocks, where copies take no
    /// time.
    private let spare: Vector

    init(_ sweep: CollectiveSweep, _ communicator: Communicator, vector: Vector, spare: Vector) {
        collective = sweep.collective
        workers = sweep.workers
        hierarchy = sweep.hierarchy
        self.communicator = communicator
        storage = vector
        self.spare = spare
    }

    private var vector: FloatVector { unsafe storage.floats }

    func prepare(iteration: Int) {
        unsafe vector.update(repeating: Float((communicator.rank + 1) * (1 + (iteration & 7))))
    }

    func perform(from start: Double, iteration: Int) throws -> Double {
        switch collective {
        case .allReduce(let algorithm): try unsafe SumCollective.flat(algorithm).sum(vector, over: communicator)
        case .hierarchical: try unsafe SumCollective.hierarchical(hierarchy!).sum(vector, over: communicator)
        case .own(let own): try own.sum(storage, communicator)
        case .reduceScatter: try unsafe communicator.reduceScatter(vector)
        case .allGather: try unsafe communicator.allGather(vector)
        case .broadcast: try unsafe communicator.broadcast(vector)
        case .barrier: try communicator.barrier()
        // Only the MPI call is timed, without our lock around it.
        case .library: return start + (unsafe communicator.libraryAllReduce(vector))
        case .pairs:
            try unsafe exchange { _, result in
                if spare.count == 0 { return }
                unsafe copy(into: spare.floats.baseAddress!, from: result.baseAddress!, count: result.count)
            }
        case .compressed, .lists, .gossip: preconditionFailure("\(collective.label) has a type of its own")
        }
        return communicator.now
    }

    /// Swaps vectors with this rank's partner in `.pairs`, and calls `body` with the vector that arrives.
    private func exchange(_ body: (_ peer: Int, UnsafeBufferPointer<Float>) -> Void) throws {
        guard let partner = SweptCollective.partner(of: communicator.rank, workers: workers) else { return }
        try unsafe communicator.exchange(UnsafeRawBufferPointer(vector), with: partner) {
            unsafe body(partner, $0.assumingMemoryBound(to: Float.self))
        }
    }

    /// The factor by which `rank` multiplies its elements in `check`. It is a positive integer.
    ///
    /// The elements are at most 31, and their sum over all workers must not exceed 2^24, so that float32 represents it
    /// exactly. With up to a thousand workers, every rank has a different factor. With more workers, the factors repeat
    /// to keep the sum below that limit.
    private func factor(_ rank: Int) -> Int {
        // The factors 1...m average (m + 1) / 2, so 31 N (m + 1) / 2 <= 2^24 gives the largest m.
        let largestFactor = max(1, (1 << 25) / (31 * workers) - 1)
        return 1 + rank % largestFactor
    }

    /// Checks the result on inputs of whole numbers, which differ by rank and by element.
    func check() throws -> CollectiveCheck {
        let rank = communicator.rank
        let vector = unsafe vector
        let rankFactor = factor(rank)
        for i in 0..<vector.count { unsafe vector[i] = Float(rankFactor * (1 + i % 31)) }
        try communicator.barrier()
        /// Counts the elements in `range` that differ from `factor` times the input of rank 0.
        func wrong(_ result: UnsafeBufferPointer<Float>, _ range: Range<Int>, factor: Int) -> Int {
            range.count { i in unsafe result[i] != Float(factor * (1 + i % 31)) }
        }
        func chunk(_ c: Int) -> Range<Int> { vector.count * c / workers..<vector.count * (c + 1) / workers }
        let result = UnsafeBufferPointer(vector)
        if collective == .pairs {
            var count = 0
            try unsafe exchange { peer, theirs in count += unsafe wrong(theirs, theirs.indices, factor: factor(peer))
            }
            return CollectiveCheck(wrong: count)
        }
        _ = try perform(from: 0, iteration: 0)
        let sum = (0..<workers).reduce(0) { $0 + factor($1) }
        let count =
            switch collective {
            // Rank r ends with the sum of chunk r + 1.
            case .reduceScatter: unsafe wrong(result, chunk((rank + 1) % workers), factor: sum)
            case .allGather:
                // Chunk c comes from rank c - 1.
                (0..<workers).reduce(0) {
                    unsafe $0 + wrong(result, chunk($1), factor: factor(($1 + workers - 1) % workers))
                }
            case .broadcast: unsafe wrong(result, result.indices, factor: factor(0))
            default: unsafe wrong(result, result.indices, factor: sum)
            }
        return CollectiveCheck(wrong: count)
    }
}
