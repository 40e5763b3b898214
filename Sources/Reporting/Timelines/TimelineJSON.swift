// Writes the messages of a timeline as JSON. Any thread may use it.

public import Platform
public import SwitchModel

extension Timeline {
    /// Writes one JSON object to `path`: the keys of `head`, then the list `events`. `-` is standard output.
    ///
    /// `events` has the messages in the order in which they start, with the keys `from`, `to`, `megabytes`, and in
    /// seconds `at` (when it was posted), `start` and `end`. `head` must encode as an object with at least one key.
    /// Throws like `JSONOutput.write`.
    public func writeJSON(head: some Encodable, to path: String, option: String = "\(Setting.json)") throws {
        let opening = try JSONOutput.text(of: head)
        precondition(opening.hasSuffix("\n}\n"), "no object: \(opening)")
        var json = try GrowingText(replacing: path, option: option)
        json += opening.dropLast(3) + ",\n  \"events\" : ["
        for (index, passage) in passages.enumerated() {
            json += (index == 0 ? "" : ",") + "\n    {\"from\": \(passage.from), \"to\": \(passage.to)"
            json += ", \"megabytes\": " + JSONOutput.number(passage.megabytes) + ", \"at\": "
            json += JSONOutput.number(passage.at) + ", \"start\": " + JSONOutput.number(passage.start)
            json += ", \"end\": " + JSONOutput.number(passage.end) + "}"
        }
        json += passages.isEmpty ? "]\n}\n" : "\n  ]\n}\n"
        try json.commit()
    }
}
