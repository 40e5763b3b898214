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

    /// The 16-bit floats of a message. Throws `tooLarge` if the codec had to scale them, because the messages of other
    /// workers may have other scales.
    package func terms(of message: UnsafeMutableRawBufferPointer) throws(CodecError) -> UnsafeMutableRawBufferPointer {
        for byte in CodecHeader.byteCount..<headerBytes where unsafe message[byte] != 0 { throw .tooLarge }
        return unsafe UnsafeMutableRawBufferPointer(rebasing: message[headerBytes...])
    }

    /// Sets the random numbers of the following additions. Only a stochastic codec evaluates `draw`.
    package func round(with draw: @autoclosure () -> CodecDraw) {
        self.draw = rounding == .stochastic ? draw() : nil
    }

    /// Adds `count` floats of `source` to those of `target`. Returns false if a sum exceeds the format.
    package func add(_ source: UnsafeRawPointer, to target: UnsafeMutableRawPointer, count: Int) -> Bool {
        let sums = unsafe sums.pointer
        for start in stride(from: 0, to: count, by: Self.block) {
            halves.count = min(Self.block, count - start)
            let own = unsafe target + 2 * start
            guard unsafe halves.decode(own, exponent: 0, adding: false, scale: 1, into: sums) == nil,
                unsafe halves.decode(source + 2 * start, exponent: 0, adding: true, scale: 1, into: sums) == nil,
                unsafe halves.encode(sums, draws: draw?.bits, into: own) == 0
            else { return false }
            draw?.rank &+= 1
        }
        return true
    }
}
