// Defines the decoders, which turn the bytes of a file into text. The thread that reads ahead in the file uses them.

internal import Platform

/// A source of text, whose bytes may be compressed or in another encoding.
protocol Decoder: AnyObject {
    /// Writes at most `capacity` bytes of text to `target` and returns their number; 0 at the end of the text.
    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int
}

/// Passes uncompressed bytes through unchanged.
@safe final class PlainDecoder: Decoder {
    private let blocks: ByteBlocks
    private var rest: UnsafeBufferPointer<UInt8>

    init(_ blocks: ByteBlocks) {
        self.blocks = blocks
        unsafe rest = UnsafeBufferPointer(start: nil, count: 0)
    }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        if unsafe rest.isEmpty { unsafe rest = unsafe try blocks.next() }
        let count = unsafe min(capacity, rest.count)
        if let start = unsafe rest.baseAddress { unsafe target.update(from: start, count: count) }
        unsafe rest = unsafe UnsafeBufferPointer(rebasing: rest[count...])
        return count
    }
}

extension ByteBlocks {
    /// The error for compressed data that cannot be decoded, or the error of the last read if that failed.
    func broken(_ reason: String) -> InputError {
        failure
            ?? InputError(
                at: name, found: "data that cannot be read (\(reason))",
                expected: "text, or a complete gzip, bzip2, xz or zstd file")
    }
}
