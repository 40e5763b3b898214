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
        let length = max(1, bucket == 0 ? codec.count : bucket)
        var offset = QuantizeCodec.headerBytes
        return stride(from: 0, to: codec.count, by: length).map { start in
            let count = min(length, codec.count - start)
            // A bucket begins with all its knobs if they are learned, and otherwise with the lowest knob and the step.
            let stored = (0..<(even == nil ? 1 << bits : 2)).map { k in
                unsafe Float(bitPattern: message.span.bytes.littleEndian(at: offset + 4 * k, as: UInt32.self))
            }
            let codesOffset = offset + 4 * stored.count
            offset = codesOffset + (bits * count + 7) / 8
            // With evenly spaced quantization values, the codes are interleaved in groups of this many floats.
            // `Quantizer` describes the layout.
            let unit = 512 >> min(5, bits.trailingZeroBitCount)
            let interleaved = even == nil ? 0 : count / unit * unit
            /// Bit b of the code of float i.
            func bit(_ b: Int, of i: Int) -> Int {
                var place = i * bits + b
                if i < interleaved {
                    let inLane = i % unit / 16 * bits + b
                    let word = inLane / 32 * 16 + i % 16
                    place = (i - i % unit) * bits + word * 32 + inLane % 32
                }
                return Int(message[codesOffset + place / 8] >> (place % 8) & 1)
            }
            return KnobBucket(
                knobs: stored.count == 1 << bits
                    ? stored : (0..<1 << bits).map { stored[0].addingProduct(Float($0), stored[1]) },
                codes: (0..<count).map { i in (0..<bits).reduce(0) { $0 | bit($1, of: i) << $1 } })
        }
    }
}
