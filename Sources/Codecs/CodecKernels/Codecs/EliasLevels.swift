// Encodes signed quantization levels with Elias's code. Most of the levels are zero. Any thread may run this code on
// its own memory.

internal import CPlatformShims

/// The levels of a bucket as a string of bits. Each nonzero level is encoded as its distance from the previous nonzero
/// level, a sign bit (1 if negative) and its magnitude. At the end comes the distance from the last nonzero level to
/// the position after the bucket.
package enum EliasLevels {
    /// Appends `count` levels, integers below 2^23 in magnitude.
    ///
    /// - `distance`: the distance of the next level from the last nonzero one; 1 at the start of a bucket.
    package static func write(
        _ levels: UnsafePointer<Float>, count: Int, distance: inout UInt64, to output: inout BitWriter
    ) {
        let codes = unsafe EliasTables.shared.codes
        // A copy stays in registers, although the message is written through a pointer.
        var writer = unsafe output
        defer { unsafe output = writer }
        // The levels are read in groups of 64. This is the group's first index minus the index of the last nonzero
        // level. It wraps below zero once that level is in the group.
        var groupDistance = distance
        var i = 0
        while i < count {
            // Find the nonzero levels with a bit mask, 64 at a time. Testing each level with a branch would cause a
            // misprediction for most nonzero levels.
            let length = min(64, count &- i)
            var nonzero = unsafe nonzeroBits(levels + i, count: length)
            while nonzero != 0 {
                let bit = nonzero.trailingZeroBitCount
                nonzero &= nonzero &- 1
                let level = unsafe levels[i &+ bit]
                let gap = groupDistance &+ UInt64(bit)
                groupDistance = 0 &- UInt64(bit)
                // Adding 2^23 leaves the integer in the low bits. A conversion would have to check its range.
                let magnitude = UInt64((abs(level) + 0x1p23).bitPattern & 0x7F_FFFF)
                let sign = UInt64(level.bitPattern &>> 31)
                // Both numbers are in the table, whose entries have a code in the low 16 bits and its length above.
                if (gap | magnitude) < 256 {
                    let gapEntry = unsafe UInt64(codes[Int(truncatingIfNeeded: gap)])
                    let magnitudeEntry = unsafe UInt64(codes[Int(truncatingIfNeeded: magnitude)])
                    let gapAndSign = (gapEntry & 0xFFFF) << 1 | sign
                    let magnitudeLength = magnitudeEntry >> 16
                    let bits = (gapAndSign &<< magnitudeLength) | (magnitudeEntry & 0xFFFF)
                    unsafe writer.append(bits, Int((gapEntry >> 16) &+ magnitudeLength &+ 1))
                } else {
                    unsafe writer.appendElias(gap)
                    unsafe writer.append(sign, 1)
                    unsafe writer.appendElias(magnitude)
                }
            }
            groupDistance &+= UInt64(length)
            i &+= 64
        }
        distance = groupDistance
    }

    /// Returns a mask in which bit i is set if level i is not zero. `count` must be at most 64.
    @inline(__always)
    private static func nonzeroBits(_ levels: UnsafePointer<Float>, count: Int) -> UInt64 {
        var bits: UInt64 = 0
        if count == 64 {
            for part in 0..<4 {
                let lanes = unsafe UnsafeRawPointer(levels + 16 * part).loadUnaligned(as: SIMD16<Float>.self)
                bits |= UInt64(relaxed_nonzero_lanes16(lanes)) << UInt64(16 * part)
            }
        } else {
            for i in 0..<count where unsafe levels[i] != 0 { bits |= 1 << UInt64(i) }
        }
        return bits
    }

    /// Writes step * level for the nonzero levels of a bucket of `count` floats, or adds scale * step * level if
    /// `scale` is given. Returns false if the bits do not encode such a bucket with levels up to `limit`.
    package static func read(
        _ input: inout BitReader, count: Int, limit: Int, step: Float, adding scale: Float?,
        into target: UnsafeMutablePointer<Float>
    ) -> Bool {
        // A copy stays in registers, although the floats are written through a pointer.
        var reader = unsafe input
        defer { unsafe input = reader }
        let triples = unsafe EliasTables.shared.triples
        // The position of the last decoded level, counted from 1.
        var place = 0
        @inline(__always) func put(_ level: Float) {
            let value = level * step
            unsafe target[place &- 1] = scale.map { unsafe target[place &- 1] + $0 * value } ?? value
        }
        /// Reads the four triples of a full window. Returns false at the first that is not in the table or the bucket.
        @inline(__always) func readWindow() -> Bool {
            var window = unsafe reader.window
            for _ in 0..<4 {
                let triple = unsafe triples[Int(window &>> UInt64(64 - EliasTables.tripleBits))]
                let next = place &+ Int(triple.distance)
                guard triple.length != 0, next <= count, Int(triple.magnitude) <= limit else { return false }
                place = next
                put(Float(triple.level))
                window &<<= UInt64(triple.length)
                unsafe reader.skip(Int(triple.length))
            }
            return true
        }
        while true {
            if unsafe reader.hasWindow, readWindow() { continue }
            // The slow path, for long codes, the last bits of the message, and the distance that ends the bucket.
            guard let distance = unsafe reader.elias(upTo: UInt64(count - place + 1)) else { return false }
            place += Int(distance)
            if place > count { return true }
            guard let sign = unsafe reader.bit(), let magnitude = unsafe reader.elias(upTo: UInt64(limit)) else {
                return false
            }
            // Sets the sign without a branch, which the processor could not predict.
            let level = Float(UInt32(truncatingIfNeeded: magnitude))
            put(Float(bitPattern: level.bitPattern | UInt32(truncatingIfNeeded: sign &<< 31)))
        }
    }

    /// An upper bound on the number of encoded bits for a bucket of `count` floats. The bucket's norm is
    /// s = `largestLevel` quantization steps. The bound is at most a few bits too high.
    ///
    /// In the worst case no level is zero. If all levels are 1, each takes three bits: distance, sign and magnitude.
    /// Larger levels take more bits, but the norm limits them: the sum of their squares has a budget of s^2. A
    /// level l > 1 needs a float of more than l - 1 steps, so it uses at least (l - 1)^2 of the budget. Codes get
    /// longer only at powers of two. So the worst case spends the budget on the powers of two that add the most bits
    /// for their cost.
    package static func maximumBits(count: Int, levels largestLevel: Int) -> Int {
        // The encoder rounds to float32, which may add up to 2 * s * 2^-24 steps to every float. Allow for that in
        // the norm.
        let norm = Double(largestLevel) * (1 + Double(count).squareRoot() * 0x1p-22)
        var budget = norm * norm
        // Start with all levels at 1, and one bit for the distance that ends the bucket. Then raise the levels from one
        // power of two to a larger one. `cost` and `length` are the budget and the bits of one level at `power`.
        var bits = 3.0 * Double(count) + 1
        var cost = 0.0
        var length = EliasCode.length(of: 1)
        var power = 1
        while power <= largestLevel {
            // Find the larger power of two that adds the most bits per unit of extra cost.
            var best: (power: Int, cost: Double, length: Int, gain: Double)?
            var next = power * 2
            while next <= largestLevel {
                let nextCost = Double(next - 1) * Double(next - 1)
                let nextLength = EliasCode.length(of: UInt64(next))
                let gain = Double(nextLength - length) / (nextCost - cost)
                let gainToBeat = best?.gain ?? 0
                if gain > gainToBeat { best = (next, nextCost, nextLength, gain) }
                next *= 2
            }
            guard let best, budget > 0 else { break }
            let raisedCount = min(Double(count), budget / (best.cost - cost))
            bits += raisedCount * Double(best.length - length)
            budget -= raisedCount * (best.cost - cost)
            power = best.power
            cost = best.cost
            length = best.length
        }
        return Int(bits)
    }
}
