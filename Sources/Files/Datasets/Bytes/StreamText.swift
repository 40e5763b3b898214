// Reads compressed or piped text into two buffers. The reading thread asks for the text in portions called rounds; a
// worker fills one buffer while the other is parsed.

internal import Glibc
internal import Platform

/// The lines of the text that a decoder returns.
@safe final class StreamText: TextSource {
    private let roundBytes: Int
    private let decoder: any Decoder
    private var current: PageBuffer<UInt8>
    private var next: PageBuffer<UInt8>
    /// `currentBytes` counts all bytes in `current`, and `currentLineBytes` counts those of its whole lines. The
    /// incomplete line at the end is carried over to the next portion of text.
    private var currentLineBytes = 0
    private var currentBytes = 0
    private var nextLineBytes = 0
    private var nextBytes = 0
    /// Whether `next` has been filled for the coming round.
    private var isPrepared = false
    private var isAtEnd = false
    private var failure: InputError?

    /// The number of zero bytes after the end of the text, for parsers that read ahead.
    private static let readAhead = 64

    init(_ decoder: any Decoder, roundBytes: Int) throws(InputError) {
        self.decoder = decoder
        self.roundBytes = roundBytes
        current = try PageBuffer(count: Self.readAhead)
        next = try PageBuffer(count: roundBytes + Self.readAhead)
    }

    func nextRound() throws(InputError) -> UnsafeBufferPointer<UInt8>? {
        Stage.advance()
        if !isPrepared { prepareNext() }
        if let failure { throw failure }
        swap(&current, &next)
        currentLineBytes = nextLineBytes
        currentBytes = nextBytes
        isPrepared = false
        return currentLineBytes == 0 ? nil : unsafe UnsafeBufferPointer(start: current.pointer, count: currentLineBytes)
    }

    func prepareNext() {
        do throws(InputError) {
            try fillNext()
        } catch {
            failure = error
        }
        isPrepared = true
    }

    /// Fills `next` with the incomplete line of `current` and more text, until it has a whole line or the text ends.
    private func fillNext() throws(InputError) {
        let carried = currentBytes - currentLineBytes
        var capacity = max(roundBytes, 2 * carried)
        if next.count < capacity + Self.readAhead { try next.resize(to: capacity + Self.readAhead) }
        unsafe memcpy(next.pointer, current.pointer + currentLineBytes, carried)
        nextBytes = carried
        while true {
            while nextBytes < capacity && !isAtEnd {
                let count = unsafe try decoder.read(into: next.pointer + nextBytes, capacity: capacity - nextBytes)
                if count == 0 { isAtEnd = true }
                nextBytes += count
            }
            if isAtEnd {
                nextLineBytes = nextBytes
                break
            }
            let text = unsafe UnsafeBufferPointer(start: next.pointer, count: nextBytes)
            if let end = unsafe endOfLastLine(in: text, carried..<nextBytes) {
                nextLineBytes = end
                break
            }
            // The line is longer than the buffer.
            capacity *= 2
            try next.resize(to: capacity + Self.readAhead)
        }
        unsafe memset(next.pointer + nextBytes, 0, Self.readAhead)
    }
}
