// The plain loops for `relaxed bench collectives`. Two worker threads run them.

import Benchmarks
import Collectives
import Messaging
import Platform

struct CollectiveLoops: Instrument {
    let placement: Placement
    private static let algorithms: [AllReduceAlgorithm] = [.direct, .ring, .recursiveDoubling]

    init(on machine: Topology) throws { placement = try Placement(.physicalFirst, workers: 2, on: machine) }

    private struct Row: Decodable {
        let algorithm: String
        let doneSeconds: Median
        let copyBytesPerSecond: Double
    }

    func reported(bytes: Int, isReversed: Bool) throws -> Times {
        let names = Self.algorithms.map(\.rawValue)
        var request = BenchmarkRequest(collectives: isReversed ? names.reversed() : names)
        request.workers = 2
        request.placements = [placement.cpuList]
        let rows: [Row] = try request.rows(bytes: bytes)
        var times = Times(uniqueKeysWithValues: rows.map { ($0.algorithm, $0.doneSeconds.p50Seconds) })
        times["memcpy"] = rows.first { $0.algorithm == names[0] }.map { Double(bytes) / $0.copyBytesPerSecond }
        return times
    }

    func plain(bytes: Int) throws -> Times {
        var times = Times()
        for algorithm in Self.algorithms { times[algorithm.rawValue] = try seconds(of: algorithm, bytes: bytes) }
        times["memcpy"] = try placement.results { _ in try plainCopySeconds(bytes: bytes) }.max()
        return times
    }

    /// The time of the slower rank. As in training, the ranks write their vectors before each AllReduce, because
    /// vectors that are only read would stay in both caches. So the loop has to read the clock around each call.
    private func seconds(of algorithm: AllReduceAlgorithm, bytes: Int) throws -> Double {
        let calls = callsOfBatch(bytes: bytes, most: 1_000)
        let fabric = try Fabric(count: 2, clock: .native, placement: placement)
        let batches = try fabric.run(on: WorkerTeam(placement: placement)) { communicator in
            let vector = try Vector(count: bytes / 4)
            return try (0..<6).map { _ in
                var nanoseconds: UInt64 = 0
                for _ in 0..<calls {
                    vector.fill(with: 1)
                    try communicator.barrier()
                    let start = monotonicNanoseconds()
                    try communicator.allReduce(vector, by: algorithm)
                    nanoseconds += monotonicNanoseconds() - start
                }
                return Double(nanoseconds) / 1e9 / Double(calls)
            }
        }
        return median(zip(batches[0], batches[1]).dropFirst().map(max))
    }
}
