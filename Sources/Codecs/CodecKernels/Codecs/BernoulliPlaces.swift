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
    /// 1 / log(1 - p), or 0 for p = 1. A gap is the logarithm of a uniform random number times this, rounded down.
    private let perLogarithm: Double
    /// The number of gaps drawn at a time.
    private static let gapsPerBatch = 64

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
        var multiplier = 1.0
        while q > 0.25 {
            q = q / (1 + (1 - q).squareRoot())
            multiplier *= 2
        }
        // log(1 - q) = log((1 + f) / (1 - f)) = 2 f (1 + f^2 / 3 + f^4 / 5 + ...). The series converges fast, because
        // |f| is at most 1/7.
        let f = -q / (2 - q)
        var sum = 0.0
        for n in stride(from: 21, through: 1, by: -2) { sum = sum * f * f + 1 / Double(n) }
        return multiplier * 2 * f * sum
    }

    /// Calls `body` for each chosen position, and stops early if `body` returns false. `index` counts the chosen
    /// positions from 0. Returns the number of calls.
    @inline(__always) func forEach(_ body: (_ index: Int, _ place: Int) -> Bool) -> Int {
        unsafe withUnsafeTemporaryAllocation(of: UInt64.self, capacity: Self.gapsPerBatch + 4) { space in
            // The space holds a batch of gaps, and then the four words of the random generator's state.
            let gaps = space.baseAddress!
            let state = unsafe space.baseAddress! + Self.gapsPerBatch
            unsafe bits.store(to: state)
            let end = UInt64(count)
            // Stands for -1: the first addition wraps around.
            var place: UInt64 = .max
            var randomBlock: UInt64 = 0
            var index = 0
            while true {
                unsafe draw(state, randomBlock, into: gaps)
                randomBlock &+= UInt64(Self.gapsPerBatch / 2)
                for k in 0..<Self.gapsPerBatch {
                    place = unsafe place &+ gaps[k] &+ 1
                    guard place < end else { return index }
                    let continues = body(index, Int(truncatingIfNeeded: place))
                    index &+= 1
                    if !continues { return index }
                }
            }
        }
    }

    /// Draws `gapsPerBatch` gaps from the random blocks that begin at `block`. Each block yields two gaps.
    private func draw(_ state: UnsafePointer<UInt64>, _ block: UInt64, into gaps: UnsafeMutablePointer<UInt64>) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideGeometric(
                    perLogarithm: perLogarithm, rows: Self.gapsPerBatch / 8, draw: state, block: block, into: gaps)
            }
        #endif
        unsafe wideGeometric(
            perLogarithm: perLogarithm, rows: Self.gapsPerBatch / 8, draw: state, block: block, into: gaps)
    }

    /// Copies the chosen elements of x to `values`, and returns their number. `values` must have room for `count`
    /// elements.
    package func gather(_ x: UnsafePointer<Float>, into values: UnsafeMutablePointer<Float>) -> Int {
        forEach { j, place in
            unsafe values[j] = x[place]
            return true
        }
    }

    /// Sets the j-th chosen element of y to factor * values[j]. Returns whether exactly `kept` elements are chosen and
    /// all products are finite.
    package func scatter(
        _ values: UnsafeRawPointer, kept: Int, factor: Float, into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        // Stays 0 while all values are finite: infinity * 0 and NaN * 0 are NaN.
        var zeroIfFinite: Float = 0
        let visited = forEach { j, place in
            guard j < kept else { return false }
            let value = unsafe factor * values.loadUnaligned(fromByteOffset: 4 &* j, as: Float.self)
            zeroIfFinite += value * 0
            unsafe y[place] = value
            return true
        }
        return visited == kept && zeroIfFinite == 0
    }

    /// Adds scale * (factor * values[j]) to the j-th chosen element of y. Returns whether exactly `kept` elements are
    /// chosen and all products with `factor` are finite.
    package func scatter(
        _ values: UnsafeRawPointer, kept: Int, factor: Float, adding scale: Float, to y: UnsafeMutablePointer<Float>
    ) -> Bool {
        var zeroIfFinite: Float = 0
        let visited = forEach { j, place in
            guard j < kept else { return false }
            let value = unsafe factor * values.loadUnaligned(fromByteOffset: 4 &* j, as: Float.self)
            zeroIfFinite += value * 0
            unsafe y[place] += scale * value
            return true
        }
        return visited == kept && zeroIfFinite == 0
    }
}
