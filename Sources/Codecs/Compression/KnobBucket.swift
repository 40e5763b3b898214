// Extracts the quantization values (knobs) and the codes from a message of `quantize`, for display (Figure 3.1 of the
// book).

/// One bucket of a quantized vector: float i decodes to `knobs[codes[i]]`.
package struct KnobBucket: Sendable {
    package let knobs: [Float]
    package let codes: [Int]

    /// The buckets of a message that `codec` has written; nil if the codec has no knobs.
    package static func all(in message: [UInt8], of codec: any Codec) -> [KnobBucket]? {
        let even = codec as? QuantizeCodec
        let learned = codec as? LearnedKnobsCodec
        guard let bits = even?.bits ?? learned?.bits, let bucket = even?.bucket ?? learned?.bucket else { return nil }
        let isLearned = even == nil
        let knobCount = 1 << bits
        let bucketLength = max(1, bucket == 0 ? codec.count : bucket)  // 0 stands for the whole vector
        var offset = QuantizeCodec.headerBytes
        return stride(from: 0, to: codec.count, by: bucketLength).map { start in
            let count = min(bucketLength, codec.count - start)
            // A bucket begins with all its knobs if they are learned or only two. Otherwise it begins with the lowest
            // knob and the step.
            let stored = (0..<(isLearned ? knobCount : 2)).map { k in
                unsafe Float(bitPattern: message.span.bytes.littleEndian(at: offset + 4 * k, as: UInt32.self))
            }
            let hasAllKnobs = stored.count == knobCount
            let knobs = hasAllKnobs ? stored : (0..<knobCount).map { stored[0].addingProduct(Float($0), stored[1]) }
            let codesOffset = offset + 4 * stored.count
            offset = codesOffset + (bits * count + 7) / 8
            let codes = readCodes(in: message, at: codesOffset, count: count, bits: bits, inLanes: !isLearned)
            return KnobBucket(knobs: knobs, codes: codes)
        }
    }

    /// Reads `count` codes of `bits` bits each, which begin at byte `offset`.
    ///
    /// With `inLanes`, codes come in units of 512 / gcd(bits, 32). Code i of a unit belongs to lane i % 16. Each lane
    /// packs its codes into 32-bit words, and the words of the 16 lanes alternate. All other codes follow each other.
    private static func readCodes(in message: [UInt8], at offset: Int, count: Int, bits: Int, inLanes: Bool) -> [Int] {
        let unit = 512 >> min(5, bits.trailingZeroBitCount)
        let interleavedCount = inLanes ? count / unit * unit : 0
        var codes = [Int](repeating: 0, count: count)
        for i in 0..<count {
            for bit in 0..<bits {
                var position = i * bits + bit
                if i < interleavedCount {
                    let positionInLane = i % unit / 16 * bits + bit
                    let word = positionInLane / 32 * 16 + i % 16
                    position = (i - i % unit) * bits + word * 32 + positionInLane % 32
                }
                let value = (message[offset + position / 8] >> (position % 8)) & 1
                codes[i] |= Int(value) << bit
            }
        }
        return codes
    }
}
