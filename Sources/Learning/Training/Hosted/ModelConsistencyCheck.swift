// Checks a host program's promise that all workers have the same model x. The ranks use this code while they run, and
// the coordinator uses it while they pause.

internal import Messaging
internal import Platform

/// Compares the workers' models at the steps where the run may evaluate. Workers reach these steps at different times
/// or in different processes, so each stores a small sketch of its model.
final class ModelConsistencyCheck: @unchecked Sendable {
    // Sendable: only one rank runs at a time, and the coordinator only in pauses.

    /// A random projection of x: eight sums with pseudo-random signs. The distance between two sketches estimates the
    /// distance between their models.
    struct Sketch: BitwiseCopyable {
        let rank: Int
        let step: UInt64
        fileprivate let sums: SIMD8<Double>

        init(of x: Vector, rank: Int, after step: UInt64) {
            self.rank = rank
            self.step = step
            var sums = SIMD8<Double>.zero
            for lane in 0..<8 {
                let range = x.chunk(lane, of: 8)
                sums[lane] = x.withSpan { x in
                    var sum = 0.0
                    for i in range {
                        // The top bit of a multiplicative hash of i^2 decides whether the float's sign bit is flipped.
                        let sign = (UInt32(truncatingIfNeeded: i &* i) &* 0x9E37_79B9) & 0x8000_0000
                        sum += Double(Float(bitPattern: x[i].bitPattern ^ sign))
                    }
                    return sum
                }
            }
            self.sums = sums
        }
    }

    /// The allowed distance, relative to the norm. It is not 0, because sums in different orders round differently.
    private static let tolerance = 1e-5

    private let algorithm: String
    /// The first sketch that arrived for each step.
    private var firstSketches: [UInt64: Sketch] = [:]

    init(of algorithm: String) { self.algorithm = algorithm }

    /// Throws if another worker had a different model after the same step.
    func check(_ sketch: Sketch) throws(InputError) {
        guard let first = firstSketches[sketch.step] else {
            firstSketches[sketch.step] = sketch
            return
        }
        func norm(_ sums: SIMD8<Double>) -> Double { (sums * sums).sum().squareRoot() }
        guard norm(sketch.sums - first.sums) > Self.tolerance * norm(first.sums) else { return }
        throw InputError(
            at: algorithm,
            found: "different x on the ranks \(first.rank) and \(sketch.rank) after \(sketch.step) steps",
            expected: "the same model on all workers; assign the results of sum and mean, which do not work in place, "
                + "or evaluate the mean of the models")
    }

    /// Removes and returns the stored sketches, so that they can be sent to another process.
    func takeSketches() -> [Sketch] {
        defer { firstSketches = [:] }
        return firstSketches.values.sorted { $0.step < $1.step }
    }
}
