// Times AllReduce by two threads on the same vectors. Ours and that of the C program run in turns. The main thread
// starts two workers, which run both.

import BenchSupport
import Collectives
import Messaging
import Platform

/// Times batches of AllReduces. Before each AllReduce, the ranks overwrite their vectors and wait for each other. Each
/// rank measures its own time, and a batch's result is the mean over both ranks.
struct TimedAllReduces {
    let yardstick: YardstickAllReduces
    let algorithms: [AllReduceAlgorithm]
    /// Vector sizes in bytes.
    let sizes: [Int]
    /// The number of pairs of batches at each size.
    let pairs: Int
    /// The approximate duration of a batch.
    let batchSeconds: Double

    struct Figures: Sendable {
        let algorithm: AllReduceAlgorithm
        let bytes: Int
        /// Seconds per AllReduce, one value for each batch.
        var ours: [Double] = []
        var theirs: [Double] = []
    }

    /// Throws `WrongResult` if an AllReduce gives a wrong sum. The test vectors differ between ranks and elements.
    func run(placement: Placement) throws -> [Figures] {
        let fabric = try Fabric(count: placement.workers.count, clock: .native, placement: placement)
        let outcomes = try fabric.run(on: WorkerTeam(placement: placement)) { communicator in
            let memory = try PageBuffer<Float>(count: sizes.max()! / 4, hugePages: true)
            unsafe yardstick.show(FloatVector(start: memory.pointer, count: memory.count), of: communicator.rank)
            var epochs = YardstickAllReduces.Epochs()
            return try sizes.flatMap { bytes in
                let vector = unsafe FloatVector(start: memory.pointer, count: bytes / 4)
                return try algorithms.map { algorithm in
                    func ours() throws { try unsafe communicator.allReduce(vector, by: algorithm) }
                    func theirs() { yardstick.allReduce(bytes / 4, by: algorithm, communicator.rank, &epochs) }
                    for allReduce in [ours, theirs] { try unsafe check(communicator, vector, allReduce) }
                    let size = try unsafe batchSize(communicator, vector, ours)
                    var figures = Figures(algorithm: algorithm, bytes: bytes)
                    for pair in 0..<pairs {
                        let isFirst = pair.isMultiple(of: 2)
                        if isFirst { figures.ours.append(try unsafe batch(communicator, vector, size, ours)) }
                        figures.theirs.append(try unsafe batch(communicator, vector, size, theirs))
                        if !isFirst { figures.ours.append(try unsafe batch(communicator, vector, size, ours)) }
                    }
                    return figures
                }
            }
        }
        return zip(outcomes[0], outcomes[1]).map { one, other in
            var mean = one
            mean.ours = zip(one.ours, other.ours).map { ($0 + $1) / 2 }
            mean.theirs = zip(one.theirs, other.theirs).map { ($0 + $1) / 2 }
            return mean
        }
    }

    private func batchSize(_ communicator: Communicator, _ vector: FloatVector, _ allReduce: () throws -> Void) throws
        -> Int
    {
        let seconds = try unsafe batch(communicator, vector, 10, allReduce)
        // Broadcasts rank 0's count: the other ranks contribute 0 to the sum.
        var agreed = communicator.rank > 0 ? 0 : Float(max(1, min(200_000, batchSeconds / seconds)))
        try unsafe withUnsafeMutablePointer(to: &agreed) {
            try unsafe communicator.ringAllReduce(FloatVector(start: $0, count: 1))
        }
        return Int(agreed)
    }

    private func batch(
        _ communicator: Communicator, _ vector: FloatVector, _ size: Int, _ allReduce: () throws -> Void
    ) throws -> Double {
        var nanoseconds: UInt64 = 0
        for _ in 0..<size {
            unsafe vector.update(repeating: 1)
            try communicator.barrier()
            let start = monotonicNanoseconds()
            try allReduce()
            nanoseconds += monotonicNanoseconds() - start
        }
        return Double(nanoseconds) / 1e9 / Double(size)
    }

    private func check(_ communicator: Communicator, _ vector: FloatVector, _ allReduce: () throws -> Void) throws {
        for i in 0..<vector.count { unsafe vector[i] = Float((communicator.rank + 1) * (1 + i % 31)) }
        try communicator.barrier()
        try allReduce()
        let ranks = communicator.count * (communicator.count + 1) / 2
        for i in 0..<vector.count where unsafe vector[i] != Float(ranks * (1 + i % 31)) {
            throw WrongResult("wrong sum in element \(i) of an AllReduce of \(vector.count) floats")
        }
        try communicator.barrier()
    }
}
