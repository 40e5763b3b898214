// Chooses elements of a vector independently, each with the same probability.

package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Random indices into a vector: each index is chosen with probability p, independently of the others. Only the gaps
/// between chosen indices are drawn, so the time is proportional to their number.
package struct BernoulliPlaces: Sendable {
    package let count: Int
    private let bits: DrawBits
    private let instructions: InstructionSet
    /// 1 / log(1 - p).
    private let perLogarithm: Double
    /// The number of gaps drawn at a time.
    private static let batch = 64

    /// `probability` must be in 1e-9 ... 1.
    package init(count: Int, probability: Double, bits: DrawBits, instructions: InstructionSet = .best) {
        precondition(probability >= 1e-9 && probability <= 1, "probability \(probability)")
        self.count = count
        self.bits = bits
        self.instructions = instructions
        perLogarithm = probability == 1 ? 0 : 1 / Self.logarithm(ofOneMinus: probability)
    }

    /// log(1 - p) for p below 1. Uses only operations that IEEE 754 rounds correctly, so that all machines agree.
    private static func logarithm(ofOneMinus p: Double) -> Double {
        // The series below converges fast only for small p, so a larger p is reduced first: log(1 - p) = 2 log(1 - q)
        // with q = 1 - sqrt(1 - p). The loop computes q as p / (1 + sqrt(1 - p)), because the subtraction would lose
        // digits.
        var q = p
        var doublings = 1.0
        while q > 0.25 {
            q = q / (1 + (1 - q).squareRoot())
            doublings *= 2
        }
        // log(1 - q) = log((1 + f) / (1 - f)), which has a power series in f. The series converges fast, because |f|
        // is at most 1/7.
        let f = -q / (2 - q)
        var sum = 0.0
        for n in stride(from: 21, through: 1, by: -2) { sum = sum * f * f + 1 / Double(n) }
        return doublings * 2 * f * sum
    }

    /// Calls `body` for each chosen position, and stops early if `body` returns false. `index` counts the chosen
    /// positions from 0. Returns the number of calls.
    @inline(__always) func forEach(_ body: (_ index: Int, _ place: Int) -> Bool) -> Int {
        unsafe withUnsafeTemporaryAllocation(of: UInt64.self, capacity: Self.batch + 4) { space in
            let skips = space.baseAddress!
            let state = unsafe space.baseAddress! + Self.batch
            unsafe bits.store(to: state)
            let end = UInt64(count)
            // Stands for -1: the first addition wraps around.
            var place: UInt64 = .max
            var block: UInt64 = 0
            var index = 0
            while true {
                unsafe draw(state, block, into: skips)
                block &+= UInt64(Self.batch / 2)
                for k in 0..<Self.batch {
                    place = unsafe place &+ skips[k] &+ 1
                    guard place < end else { return index }
                    let continues = body(index, Int(truncatingIfNeeded: place))
                    index &+= 1
                    if !continues { return index }
                }
            }
        }
    }

    /// Draws `batch` gaps from the random blocks that begin at `block`. Each block yields two gaps.
    private func draw(_ state: UnsafePointer<UInt64>, _ block: UInt64, into skips: UnsafeMutablePointer<UInt64>) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideGeometric(
                    perLogarithm: perLogarithm, rows: Self.batch / 8, draw: state, block: block, into: skips)
            }
        #endif
        unsafe wideGeometric(
            perLogarithm: perLogarithm, rows: Self.batch / 8, draw: state, block: block, into: skips)
    }

    /// Copies the chosen elements of x to `values`, and returns their number. `values` must have room for `count`
    /// elements.
    package func gather(_ x: UnsafePointer<Float>, into values: UnsafeMutablePointer<Float>) -> Int {
        forEach {
            unsafe values[$0] = x[$1]
            return true
        }
    }

    /// Sets the j-th chosen element of y to factor * values[j]. Returns whether exactly `kept` elements are chosen and
    /// all products are finite.
    package func scatter(
        _ values: UnsafeRawPointer, kept: Int, factor: Float, into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        // Stays 0 while all values are finite: infinity * 0 and NaN * 0 are NaN.
        var check: Float = 0
        let visited = forEach {
            guard $0 < kept else { return false }
            let value = unsafe factor * values.loadUnaligned(fromByteOffset: 4 &* $0, as: Float.self)
            check += value * 0
            unsafe y[$1] = value
            return true
        }
        return visited == kept && check == 0
    }

    /// Adds scale * (factor * values[j]) to the j-th chosen element of y. Returns whether exactly `kept` elements are
    /// chosen and all products with `factor` are finite.
    package func scatter(
        _ values: UnsafeRawPointer, kept: Int, factor: Float, adding scale: Float, to y: UnsafeMutablePointer<Float>
    ) -> Bool {
        var check: Float = 0
        let visited = forEach {
            guard $0 < kept else { return false }
            let value = unsafe factor * values.loadUnaligned(fromByteOffset: 4 &* $0, as: Float.self)
            check += value * 0
            unsafe y[$1] += scale * value
            return true
        }
        return visited == kept && check == 0
    }
}
