// Defines the values that the codes of a quantized bucket represent, and computes the constants for signed levels (QSGD
// and TernGrad). The thread that uses the quantizer runs this code.

extension Quantizer {
    /// The values that the codes of a bucket represent.
    package enum Scaling: Sendable, Equatable {
        /// Knobs: evenly spaced values from the smallest to the largest float of the bucket (eq. 3.1 of the book).
        case range
        /// Levels -s ... s, in units of the l2 norm divided by s; s is in 1 ... 32,767.
        case norm(levels: Int)
        /// Levels -1, 0 and 1, in units of the largest magnitude.
        case maximum

        /// The number s of levels above zero; 0 for knobs.
        package var levels: Int {
            switch self {
            case .range: 0
            case .norm(let levels): levels
            case .maximum: 1
            }
        }

        /// The number of bytes in a bucket before its codes.
        var headerBytes: Int { self == .range ? 8 : 4 }

        var isNorm: Bool { if case .norm = self { true } else { false } }

        /// Sets the constants of a bucket whose codes are levels (see `BucketConstant`). No float of the bucket exceeds
        /// `limit` in magnitude. A float x is encoded as the fixed-point number (x * scale + offset) * factor.
        ///
        /// The step is limit / s, rounded up to `stepBits` significant bits. Every level times the step is then exact,
        /// so zero decodes to zero. If the last level would overflow, the step is rounded down instead.
        func setConstants(_ constants: UnsafeMutablePointer<Float>, limit: Double, bits: Int, stepBits: Int) {
            let s = Float(levels)
            // A code and its fraction bits share 31 bits.
            let fractionBits = bits == 16 ? 15 : 16
            let fixedPointOne = Float(1 << fractionBits)
            guard limit > 0 else {
                // All floats are zeros.
                for i in 0..<BucketConstant.count { unsafe constants[i] = i == BucketConstant.scale ? 1 : 0 }
                return
            }
            var step = roundedUp(limit / Double(levels), bits: stepBits)
            if !(s * step).isFinite {
                step = .greatestFiniteMagnitude / s
                if !(s * step).isFinite { step = step.nextDown }
            }
            // Rescale extreme values, so that no sum or quotient is infinite or denormal.
            let isHuge = s * step > 0x1p119
            let isTiny = step < 0x1p-100
            let scale: Float = if isHuge { 0x1p-8 } else if isTiny { 0x1p64 } else { 1 }
            let largest = Float(min(limit, Double(Float.greatestFiniteMagnitude)))
            // Even if the step was rounded down, the most negative float must map to a code of at least 0.
            let offset = max(s * (step * scale), largest * scale)
            // Reduce the factor until the largest float maps to a valid code. Rounding is monotone, so all smaller
            // floats do too.
            var factor = fixedPointOne / (step * scale)
            while offset.addingProduct(largest, scale) * factor > 2 * s * fixedPointOne { factor = factor.nextDown }
            unsafe constants[BucketConstant.low] = -s * step
            unsafe constants[BucketConstant.step] = step
            unsafe constants[BucketConstant.offset] = offset
            unsafe constants[BucketConstant.scale] = scale
            unsafe constants[BucketConstant.factor] = factor
        }

        /// The largest number of significant bits that a step may have, if its product with every level is to be exact
        /// in float32. The condition is levels * (2^bits - 1) <= 2^24, so this is floor(log2(2^24 / levels + 1)).
        var stepBits: Int { self == .range ? 24 : 63 - ((1 << 24) / levels + 1).leadingZeroBitCount }

        /// Rounds a positive number up to a float with at most `bits` significant bits; infinity on overflow.
        private func roundedUp(_ value: Double, bits: Int) -> Float {
            let nearest = Float(value)
            let pattern = nearest.bitPattern + (Double(nearest) < value ? 1 : 0)
            let isSubnormal = pattern < Float.leastNormalMagnitude.bitPattern
            let significantBits = isSubnormal ? 32 - pattern.leadingZeroBitCount : 24
            let droppedMask = (UInt32(1) << UInt32(max(0, significantBits - bits))) - 1
            return Float(bitPattern: (pattern + droppedMask) & ~droppedMask)
        }
    }
}
