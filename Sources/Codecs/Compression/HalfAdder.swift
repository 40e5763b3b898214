// Adds 16-bit floats within the messages of a `HalfCodec`. Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Adds in float32, and rounds each sum as the codec rounds. With equal draws, a + b has the same bits as b + a.
package final class HalfAdder {
    private let headerBytes: Int
    private var coder: HalfFloats
    private let sums: PageBuffer<Float>
    private let rounding: Rounding
    /// The random numbers for the next block; nil to round to nearest. Its `rank` is incremented after each block, so
    /// that the blocks get different numbers.
    private var draw: CodecDraw?

    /// The floats that are added at a time. They fit into the first-level cache.
    private static let floatsPerBlock = 2_048

    package init(for codec: HalfCodec) throws(InputError) {
        sums = try PageBuffer(count: Self.floatsPerBlock)
        headerBytes = codec.headerBytes
        rounding = codec.rounding
        coder = HalfFloats(codec.format, count: Self.floatsPerBlock, instructions: .best)
    }

    /// The bytes of the exponent that scales the floats; 0 if the format has none.
    package var exponentBytes: Int { headerBytes - CodecHeader.byteCount }

    /// The part of a message after its `CodecHeader`: `exponentBytes`, and then the 16-bit floats.
    package func body(of message: UnsafeMutableRawBufferPointer) -> UnsafeMutableRawBufferPointer {
        unsafe UnsafeMutableRawBufferPointer(rebasing: message[CodecHeader.byteCount...])
    }

    /// The exponent at the start of a body.
    package func exponent(of body: UnsafeRawPointer) -> Int {
        exponentBytes == 0 ? 0 : unsafe Int(Int16(littleEndian: body.loadUnaligned(as: Int16.self)))
    }

    package func setExponent(_ exponent: Int, of body: UnsafeMutableRawPointer) {
        if exponentBytes > 0 { unsafe body.storeBytes(of: Int16(exponent).littleEndian, as: Int16.self) }
    }

    /// Sets the random numbers of the following additions. Only a stochastic codec evaluates `draw`.
    package func round(with draw: @autoclosure () -> CodecDraw) {
        self.draw = rounding == .stochastic ? draw() : nil
    }

    /// Replaces `count` floats of `target` by 2^`targetShift` times themselves, plus 2^`sourceShift` times those of
    /// `source` if it is given. Returns false if a result exceeds the format.
    package func add(
        _ source: UnsafeRawPointer?, shiftedBy sourceShift: Int, to target: UnsafeMutableRawPointer,
        shiftedBy targetShift: Int, count: Int
    ) -> Bool {
        let sums = unsafe sums.pointer
        for start in stride(from: 0, to: count, by: Self.floatsPerBlock) {
            coder.count = min(Self.floatsPerBlock, count - start)
            let targetBlock = unsafe target + 2 * start
            let nonFiniteInTarget = unsafe coder.decode(
                targetBlock, exponent: targetShift, adding: false, scale: 1, into: sums)
            guard nonFiniteInTarget == nil else { return false }
            if let source = unsafe source {
                let nonFiniteInSource = unsafe coder.decode(
                    source + 2 * start, exponent: sourceShift, adding: true, scale: 1, into: sums)
                guard nonFiniteInSource == nil else { return false }
            }
            guard unsafe coder.encodeUnscaled(sums, draws: draw?.bits, into: targetBlock) else { return false }
            draw?.rank &+= 1
        }
        return true
    }
}
