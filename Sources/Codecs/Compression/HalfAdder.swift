// Adds 16-bit floats within the messages of a `HalfCodec`. Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Adds in float32, and rounds each sum as the codec rounds. With equal draws, a + b has the same bits as b + a.
package final class HalfAdder {
    private let headerBytes: Int
    private var halves: HalfFloats
    private let sums: PageBuffer<Float>
    private let rounding: Rounding
    /// The draw of the next block, whose `rank` counts the blocks; nil to round to nearest.
    private var draw: CodecDraw?

    /// The floats that are added at a time. They fit into the first-level cache.
    private static let block = 2_048

    package init(for codec: HalfCodec) throws(InputError) {
        sums = try PageBuffer(count: Self.block)
        headerBytes = codec.headerBytes
        rounding = codec.rounding
        halves = HalfFloats(codec.format, count: Self.block, instructions: .best)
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

    /// Replaces `count` floats of `target` by 2^`shift` times themselves, plus 2^`sourceShift` times those of `source`
    /// if it is given. Returns false if a result exceeds the format.
    package func add(
        _ source: UnsafeRawPointer?, shiftedBy sourceShift: Int, to target: UnsafeMutableRawPointer,
        shiftedBy shift: Int, count: Int
    ) -> Bool {
        let sums = unsafe sums.pointer
        for start in stride(from: 0, to: count, by: Self.block) {
            halves.count = min(Self.block, count - start)
            let targetBlock = unsafe target + 2 * start
            guard unsafe halves.decode(targetBlock, exponent: shift, adding: false, scale: 1, into: sums) == nil else {
                return false
            }
            if let source = unsafe source,
                unsafe halves.decode(source + 2 * start, exponent: sourceShift, adding: true, scale: 1, into: sums)
                    != nil
            {
                return false
            }
            guard unsafe halves.encodeUnscaled(sums, draws: draw?.bits, into: targetBlock) else { return false }
            draw?.rank &+= 1
        }
        return true
    }
}
