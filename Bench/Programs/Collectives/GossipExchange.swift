// Compares an exchange of `dsgd` with the ring exchange that `relaxed bench collectives` measures. The main thread
// starts two workers, which run both.

import BenchSupport
import Collectives
import Graphs
import Messaging
import Platform
import Training

/// Times two ranks that exchange new vectors. They alternate between the exchange of `dsgd` and that of the benchmark.
///
/// The result is rank 0's median times, from the repetition with the median ratio.
struct GossipExchange {
    /// The number of repetitions, each with newly allocated vectors. It is odd, so that one repetition has the median
    /// ratio.
    private static let repetitions = 9
    /// The limit for the size of a vector, in bytes.
    let largest: Int
    /// Each round adds a thousand pairs of exchanges to a repetition, or fewer for large vectors.
    let rounds: Int

    private var sizes: [Int] { [16 << 10, 256 << 10, 4 << 20].filter { $0 <= largest } }

    func verdicts() throws -> [Verdict] {
        let placement = try Placement(.physicalFirst, workers: 2, on: Topology.ofThisMachine())
        let mixing = try Mixing(DoubleEdge())
        return try sizes.map { bytes in
            // Repeat with new vectors, because the position of their pages in the caches changes the time of small
            // vectors by up to a tenth.
            let times = try (0..<Self.repetitions).map { _ in
                try Fabric(count: 2, clock: .native, placement: placement).run(on: WorkerTeam(placement: placement)) {
                    communicator in
                    try measure(communicator, Neighbourhood(mixing, rank: communicator.rank), count: bytes / 4)
                }[0]
            }
            let (mix, plain) = times.sorted { $0.mix / $0.plain < $1.mix / $1.plain }[Self.repetitions / 2]
            return Verdict(
                "exchange of dsgd vs ring exchange, \(bytes >> 10) KiB", figure: 1e6 * mix,
                reference: 1e6 * plain, unit: "us", .atMost(1.1))
        }
    }

    private func measure(
        _ communicator: Communicator, _ neighbours: Neighbourhood, count: Int
    ) throws -> (mix: Double, plain: Double) {
        let x = try Vector(count: count)
        let mixed = try Vector(count: count)
        let other = try Vector(count: count)
        var times: [[Double]] = [[], []]
        for i in 0..<2 * max(51, min(1_000 * rounds + 1, 20_000_000 * rounds / count)) {
            x.fill(with: Float(i + communicator.rank))
            try communicator.barrier()
            let start = communicator.now
            if i.isMultiple(of: 2) {
                try neighbours.mix(x, into: mixed, step: 0, over: communicator)
            } else {
                try unsafe communicator.ringExchange(UnsafeBufferPointer(x.floats)) { side, theirs in
                    let target = unsafe (side == .left ? mixed : other).floats.baseAddress!
                    unsafe target.update(from: theirs.baseAddress!, count: count)
                }
            }
            times[i % 2].append(communicator.now - start)
            let expected =
                i.isMultiple(of: 2) ? Float(i) + (communicator.rank == 0 ? 2 : 1) / 3 : Float(i + 1 - communicator.rank)
            guard abs(mixed[count - 1] - expected) < 1e-6 * Float(i + 1) else {
                throw WrongResult("exchange \(i) gave \(mixed[count - 1]), expected \(expected)")
            }
        }
        let medians = times.map { $0.sorted()[$0.count / 2] }
        return (medians[0], medians[1])
    }
}

/// A graph of two ranks that list each other twice. Each then sends two messages, as on a larger ring.
private struct DoubleEdge: Graph {
    static let facts = GraphFacts(name: "double-edge", summary: "two ranks with two edges", source: "5.1, W_2")
    let workers = 2

    init() {}
    init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) {}

    func targets(of rank: Int, round: Int) -> [Int] { [1 - rank, 1 - rank] }
}
