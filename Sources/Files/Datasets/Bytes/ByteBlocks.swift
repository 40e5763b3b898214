// Reads a file, pipe or terminal in blocks, as the kernel delivers them. The thread that reads ahead in the file uses
// this code.

internal import Glibc
internal import Platform

/// Blocks of bytes from a file descriptor. `head` shows the first bytes without consuming them.
@safe final class ByteBlocks {
    let name: String
    /// The error of the last read, if it failed.
    private(set) var failure: InputError?
    private let descriptor: Int32
    private let buffer: PageBuffer<UInt8>
    /// The number of bytes that `next` has returned so far.
    private(set) var byteCount = 0
    /// The number of zero bytes at the end of everything that `next` has returned so far.
    private(set) var trailingZeros = 0
    /// The number of bytes in the buffer that `next` has not returned yet.
    private var unreadCount = 0
    private var isAtEnd = false

    /// Reads from an open descriptor. The caller closes it, but not before the last read.
    init(descriptor: Int32, name: String) throws(InputError) {
        self.descriptor = descriptor
        self.name = name
        buffer = try PageBuffer(count: 256 << 10)
    }

    /// The first `count` bytes, or all bytes if there are fewer.
    func head(_ count: Int) throws(InputError) -> [UInt8] {
        while unreadCount < count && !isAtEnd { try readMore() }
        return (0..<min(count, unreadCount)).map { unsafe buffer.pointer[$0] }
    }

    /// The next block, valid until the next call; empty at the end.
    func next() throws(InputError) -> UnsafeBufferPointer<UInt8> {
        if unreadCount == 0 && !isAtEnd { try readMore() }
        defer { unreadCount = 0 }
        byteCount += unreadCount
        let block = unsafe UnsafeBufferPointer(start: buffer.pointer, count: unreadCount)
        let lastNonzero = unsafe block.lastIndex { $0 != 0 }
        // A block of only zeros extends the run of zeros before it.
        trailingZeros = lastNonzero.map { block.count - 1 - $0 } ?? trailingZeros + block.count
        return unsafe block
    }

    /// Skips `count` bytes without adding them to `byteCount`. Returns false if the input ends first.
    func discard(_ count: Int) throws(InputError) -> Bool {
        var remaining = count
        while remaining > 0 {
            if unreadCount == 0 && !isAtEnd { try readMore() }
            if unreadCount == 0 { return false }
            let dropped = min(remaining, unreadCount)
            unreadCount -= dropped
            remaining -= dropped
            unsafe buffer.pointer.update(from: buffer.pointer + dropped, count: unreadCount)
        }
        return true
    }

    private func readMore() throws(InputError) {
        while true {
            let count = unsafe read(descriptor, buffer.pointer + unreadCount, buffer.count - unreadCount)
            if count >= 0 {
                unreadCount += count
                isAtEnd = count == 0
                return
            }
            if errno != EINTR { break }
        }
        let reason = unsafe String(cString: strerror(errno)).lowercased()
        let failure = InputError(at: name, found: "bytes that cannot be read (\(reason))", expected: "a readable file")
        self.failure = failure
        throw failure
    }
}
