// Provides the whole text of a file at once. The reading thread uses this code.

internal import Platform

/// The whole text of an input. An uncompressed file is memory-mapped, and anything else is read into memory.
@safe final class WholeText {
    /// The text. The 32 bytes after its end are readable, and no digit follows the end.
    let text: UnsafeBufferPointer<UInt8>
    private let mapped: MappedText?
    private let buffer: PageBuffer<UInt8>

    /// The number of zero bytes after the end of the text, for parsers that read ahead.
    private static let readAhead = 64

    init(_ input: DataInput) throws(InputError) {
        if input.canBeMapped && MappingGuard.allowsMapping.get() {
            try input.file.refuseIfEmpty(expected: "rows of fields separated by commas, semicolons or tabs")
            let mapped = try input.file.mapped()
            unsafe text = mapped.nextRound() ?? UnsafeBufferPointer(start: nil, count: 0)
            self.mapped = mapped
            buffer = try PageBuffer(count: 0)
            return
        }
        var buffer = try PageBuffer<UInt8>(count: 1 << 20)
        var count = 0
        while true {
            if buffer.count - count <= Self.readAhead { try buffer.resize(to: 2 * buffer.count) }
            let room = buffer.count - count - Self.readAhead
            let more = unsafe try input.decoder.read(into: buffer.pointer + count, capacity: room)
            if more == 0 { break }
            count += more
        }
        unsafe (buffer.pointer + count).update(repeating: 0, count: Self.readAhead)
        unsafe text = UnsafeBufferPointer(start: buffer.pointer, count: count)
        mapped = nil
        self.buffer = buffer
    }
}
