// Delivers text in portions of whole lines, called rounds. The reading thread asks for each round. While the workers
// parse it, one of them prepares the next.

internal import Glibc
internal import Platform

/// A source of text in large portions of whole lines, called rounds. Each round is valid until the next one is
/// requested.
protocol TextSource: AnyObject {
    /// The next round, never empty; nil at the end of the text. 32 bytes after the round are readable, and no digit
    /// follows the end of the text.
    func nextRound() throws(InputError) -> UnsafeBufferPointer<UInt8>?
    /// Releases earlier rounds and prepares the next one. A worker calls this while the others parse the current round.
    func prepareNext()
}

/// The position after the last newline in a range of the text; nil if there is none.
func endOfLastLine(in text: UnsafeBufferPointer<UInt8>, _ range: Range<Int>) -> Int? {
    var end = range.upperBound
    while end > range.lowerBound {
        if unsafe text[end - 1] == UInt8(ascii: "\n") { return end }
        end -= 1
    }
    return nil
}

/// The position after the first newline at or after `position`; the end of the text if there is none.
func endOfLine(in text: UnsafeBufferPointer<UInt8>, from position: Int) -> Int {
    guard position < text.count, let base = text.baseAddress else { return text.count }
    let lineFeed: Int32 = 10
    guard let newline = unsafe memchr(base + position, lineFeed, text.count - position) else { return text.count }
    return unsafe UnsafeRawPointer(newline) - UnsafeRawPointer(base) + 1
}
