// Detects libffm files in which different fields use the same indices. The reading thread uses this code.

extension DataInput {
    /// Returns a note if the first rows have the form `FIELD:INDEX:VALUE` and each field restarts its indices;
    /// otherwise nil.
    package var sharedIndexNote: String? {
        var fieldOfIndex: [UInt32: UInt32] = [:]
        var all = 0
        var shared = 0
        var fields = 0
        for line in decoder.head.split(separator: UInt8(ascii: "\n")) {
            for token in line.prefix(while: { $0 != UInt8(ascii: "#") }).split(whereSeparator: isSpace).dropFirst() {
                let parts = token.split(separator: UInt8(ascii: ":")).map {
                    UInt32(String(decoding: $0, as: UTF8.self))
                }
                guard parts.count == 3, let field = parts[0], let index = parts[1] else {
                    if all == 0 { return nil }
                    continue
                }
                if fieldOfIndex.updateValue(field, forKey: index) ?? field != field { shared += 1 }
                all += 1
                fields = max(fields, Int(field) + 1)
            }
        }
        // Tolerate a few shared indices, because hashed indices collide occasionally.
        guard 50 * shared > all else { return nil }
        return "\(name): several fields use the same indices, which then count as one feature; to keep the "
            + "\(fields) fields apart, replace each INDEX with \(fields) * INDEX + FIELD"
    }
}
