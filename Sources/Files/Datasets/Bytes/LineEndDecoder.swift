// Converts text whose lines end with a carriage return, as from old Mac programs. The thread that reads ahead in the
// file uses this code.

internal import Platform

/// The text of another decoder, with newlines instead of carriage returns.
@safe final class LineEndDecoder: Decoder {
    private let decoder: any Decoder

    /// Returns nil unless the first bytes of the text (`head`) have carriage returns, no newline and no zero byte.
    /// A carriage return in the last byte does not count, because a newline may follow it.
    init?(_ decoder: any Decoder, head: [UInt8]) {
        guard head.contains(UInt8(ascii: "\r")), !head.contains(UInt8(ascii: "\n")), !head.contains(0),
            head.firstIndex(of: UInt8(ascii: "\r"))! < head.count - 1
        else { return nil }
        self.decoder = decoder
    }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        let count = unsafe try decoder.read(into: target, capacity: capacity)
        for k in 0..<count where unsafe target[k] == UInt8(ascii: "\r") { unsafe target[k] = UInt8(ascii: "\n") }
        return count
    }
}
