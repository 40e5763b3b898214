import Kernels
package import Messaging
import Platform
package import SwitchModel

/// Runs a collective on ranks whose inputs differ by rank and element. Its loops over long vectors are here, and not
/// among the tests, because this target is optimised.
package enum CollectiveRun {
    package static let cost = try! NetworkCost(latencySeconds: 1.5e-4, secondsPerMegabyte: 5e-3)

    /// The input of a rank. It has both signs and several magnitudes, so that a wrong order or a missing term shows.
    package static func input(rank: Int, length: Int, seed: UInt64 = 1) -> [Float] {
        var stream = RandomStream(seed: seed, rank: UInt32(rank))
        // All ranks call this at once. Under ThreadSanitizer, loops over a range would make them queue for a lock.
        var input: [Float] = []
        while input.count < length {
            input.append((stream.nextUnitFloat() - 0.5) * Float(1 + input.count % 7) + Float(rank + 1))
        }
        return input
    }

    /// The element-wise sum of the ranks' inputs in double precision.
    package static func sum(ranks: Range<Int>, length: Int, seed: UInt64 = 1) -> [Double] {
        ranks.reduce(into: Array(repeating: 0.0, count: length)) { sum, rank in
            for (i, x) in input(rank: rank, length: length, seed: seed).enumerated() { sum[i] += Double(x) }
        }
    }

    /// Whether `found` is `expected`, up to the rounding errors of a sum of `terms` such inputs.
    package static func isSum(_ found: [Float], _ expected: [Double], terms: Int) -> Bool {
        found.count == expected.count
            && zip(found, expected).allSatisfy { found, expected in
                abs(Double(found) - expected) <= 1e-6 * Double(terms * (terms + 8))
            }
    }

    /// The vector of each rank after `body`, and the time at which the last rank finished.
    package static func vectors(
        ranks: Int, length: Int, clock: FabricClock = .native, seed: UInt64 = 1,
        _ body: @Sendable (Communicator, UnsafeMutableBufferPointer<Float>) throws -> Void
    ) throws -> (vectors: [[Float]], seconds: Double) {
        let fabric = try Fabric(count: ranks, clock: clock)
        let results = try fabric.run { communicator in
            var vector = input(rank: communicator.rank, length: length, seed: seed)
            try vector.withUnsafeMutableBufferPointer { try body(communicator, $0) }
            return (vector, communicator.now)
        }
        return (results.map(\.0), results.map(\.1).max()!)
    }
}
