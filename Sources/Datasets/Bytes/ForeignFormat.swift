// Recognises unsupported formats that could otherwise be mistaken for a table or for sparse rows.

enum ForeignFormat {
    static let remedy = "read other formats in Python, and call relaxed_sgd.train((rows, labels))"

    /// The name of the format of data that begin with these bytes; nil if none is recognised.
    static func name(head: ArraySlice<UInt8>) -> String? {
        if head.starts(with: [255, 255, 255, 255]) { return "an Arrow stream" }
        if head.starts(with: "Obj\u{1}".utf8) { return "Avro" }
        if head.starts(with: "SQLite format".utf8) { return "an SQLite database" }
        let start = head.prefix(64).filter { $0 > 32 }
        if start.starts(with: "{\"".utf8) || start.starts(with: "[{\"".utf8) { return "JSON" }
        let lines = head.split(separator: 10, maxSplits: 3).prefix(3).map { String(decoding: $0, as: UTF8.self) }
        return !lines.isEmpty && lines.allSatisfy(isOfVowpalWabbit) ? "lines of Vowpal Wabbit" : nil
    }

    /// Whether a line has Vowpal Wabbit's form, `LABEL [WEIGHT] [TAG]|NAMESPACE FEATURE[:VALUE] …`, and is not just a
    /// table row separated by bars.
    private static func isOfVowpalWabbit(_ line: String) -> Bool {
        let parts = line.split(separator: "|")
        guard parts.count > 1, parts[0].contains(" "), !parts[0].contains(where: "#,;\t".contains),
            parts[0].split(separator: " ").first.flatMap({ Double($0) }) != nil
        else { return false }
        return parts.dropFirst().allSatisfy { $0.split(separator: " ").count > 1 || $0.contains(":") }
    }
}
