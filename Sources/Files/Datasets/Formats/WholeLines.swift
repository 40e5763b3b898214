// Divides a text among threads at the ends of its lines.

/// Returns the whole lines that begin within the byte range `share`, which must not be empty. If the shares partition a
/// text, each line belongs to exactly one.
///
/// A line may span many shares. Only the share in which it begins searches for its end.
package func wholeLines(in text: UnsafeBufferPointer<UInt8>, beginningIn share: Range<Int>) -> Range<Int> {
    // `endOfLine` returns the position after the next newline. Searching from one byte earlier finds a line that begins
    // exactly at the boundary.
    let upToShareEnd = unsafe UnsafeBufferPointer(rebasing: text[..<share.upperBound])
    let begin = share.lowerBound == 0 ? 0 : unsafe endOfLine(in: upToShareEnd, from: share.lowerBound - 1)
    if begin == share.upperBound { return begin..<begin }
    return unsafe begin..<endOfLine(in: text, from: share.upperBound - 1)
}
