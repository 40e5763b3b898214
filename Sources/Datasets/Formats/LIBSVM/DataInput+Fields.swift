// Finds libffm text whose fields share their indices. The reading thread uses it.

extension DataInput {
    /// A note if the first rows are `FIELD:INDEX:VALUE`, and their indices start anew in each field; nil otherwise.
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
                (all, fields) = (all + 1, max(fields, Int(field) + 1))
            }
        }
        // Hashed indices collide, too, but rarely.
        guard 50 * shared > all else { return nil }
        return "\(name): several fields use the same indices, which then count as one feature; to keep the "
            + "\(fields) fields apart, replace each INDEX with \(fields) * INDEX + FIELD"
    }
}
