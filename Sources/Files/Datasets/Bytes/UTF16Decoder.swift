// Converts UTF-16, which spreadsheets save as "Unicode text", to UTF-8. The thread that reads ahead in the file uses
// this code.

internal import Platform

/// The text of a decoder whose bytes are UTF-16 after a byte order mark.
@safe final class UTF16Decoder: Decoder {
    private let decoder: any Decoder
    private let name: String
    private let isBigEndian: Bool
    private let input: PageBuffer<UInt8>
    /// UTF-8 that did not fit into the target yet.
    private var waiting: [UInt8] = []
    private var given = 0
    /// The first byte of a code unit whose second byte is in the next block.
    private var half: UInt8?
    /// The first code unit of a surrogate pair.
    private var highSurrogate: UInt16?
    private var isAfterMark = false
    private var isAtEnd = false

    /// Returns nil unless the first bytes (`head`) begin with a byte order mark of UTF-16.
    init?(_ decoder: any Decoder, head: [UInt8], name: String) throws(InputError) {
        guard head.starts(with: [0xFF, 0xFE]) || head.starts(with: [0xFE, 0xFF]) else { return nil }
        self.decoder = decoder
        self.name = name
        isBigEndian = head[0] == 0xFE
        input = try PageBuffer(count: 64 << 10)
    }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        while given == waiting.count && !isAtEnd { try convertBlock() }
        let count = min(capacity, waiting.count - given)
        for k in 0..<count { unsafe target[k] = waiting[given + k] }
        given += count
        return count
    }

    private func convertBlock() throws(InputError) {
        waiting.removeAll(keepingCapacity: true)
        given = 0
        let count = unsafe try decoder.read(into: input.pointer, capacity: input.count)
        if count == 0 {
            isAtEnd = true
            if half != nil || highSurrogate != nil { throw broken("an incomplete character at the end") }
            return
        }
        for k in 0..<count {
            let byte = unsafe input.pointer[k]
            guard let first = half else {
                half = byte
                continue
            }
            half = nil
            let unit = isBigEndian ? UInt16(first) << 8 | UInt16(byte) : UInt16(byte) << 8 | UInt16(first)
            if isAfterMark { try append(unit) }
            isAfterMark = true
        }
    }

    private func append(_ unit: UInt16) throws(InputError) {
        if unit < 0x80 && highSurrogate == nil {
            waiting.append(UInt8(unit))
            return
        }
        let value: UInt32
        if let high = highSurrogate {
            guard UTF16.isTrailSurrogate(unit) else { throw broken("half a surrogate pair") }
            value = 0x10000 + (UInt32(high & 0x3FF) << 10 | UInt32(unit & 0x3FF))
            highSurrogate = nil
        } else if UTF16.isLeadSurrogate(unit) {
            highSurrogate = unit
            return
        } else {
            value = UInt32(unit)
        }
        guard let scalar = Unicode.Scalar(value) else { throw broken("half a surrogate pair") }
        waiting += UTF8.encode(scalar)!
    }

    private func broken(_ found: String) -> InputError {
        InputError(at: name, found: "UTF-16 with \(found)", expected: "complete text in UTF-16 or UTF-8")
    }
}
