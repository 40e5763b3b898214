internal import FoundationEssentials
package import Platform

/// Parses a file of messages, such as `[{"at": 5, "from": 1, "to": 2, "megabytes": 1}, …]`. Times are in seconds and
/// sizes in 10^6 bytes. Other keys are ignored.
package enum EventFile {
    /// Ranks must be below this, because the model keeps ports for every rank up to the largest.
    package static let maximumRanks = 1_000_000
    /// The latest allowed time of a message, in seconds. Doubles of this size are 1/8 apart, so with larger times the
    /// latencies would vanish in rounding.
    package static let maximumSeconds = 1e15
    /// The largest size of a text in bytes. The limit is lower if free memory could not hold the messages.
    static let maximumBytes = 1 << 30

    private static let fileForm = "a JSON array of events"

    private struct Event: Decodable {
        let at, from, to, megabytes: Double
    }

    /// Returns the messages in the order of the file. `path` may be `-`, standard input.
    ///
    /// Throws `InputError` for invalid text, with the number of the event. Also throws if the text is longer than
    /// `maximumBytes`, or too long for the free memory.
    package static func read(_ path: String, maximumBytes: Int = maximumBytes) throws(InputError) -> [Posting] {
        // Decoding takes more memory than the simulation of the events does afterwards.
        let available = availableMemoryBytes() ?? .max
        let affordableBytes = available / TextLines.memoryPerByteOfJSON
        let memoryNote = affordableBytes < maximumBytes ? " that fits into \(available >> 20) MiB of free memory" : ""
        let (name, bytes) = try TextLines.contents(
            of: path, expected: fileForm + memoryNote, atMost: min(maximumBytes, affordableBytes))
        return try parse(bytes, name: name)
    }

    /// Returns the messages of a text in memory. `name` stands for the file in errors.
    package static func parse(_ text: [UInt8], name: String) throws(InputError) -> [Posting] {
        let json = text[try ByteOrderMark.length(in: text, name: name)...]
        try TextLines.requireText(json, name: name, expected: fileForm)
        let events: [Event]
        do {
            events = try JSONDecoder().decode([Event].self, from: Data(json))
        } catch {
            throw inputError(from: error, name: name)
        }
        return try events.indices.map { index throws(InputError) in
            try posting(events[index], at: place(index, name: name))
        }
    }

    private static func place(_ index: Int, name: String) -> String { "\(name), event \(index + 1)" }

    private static func posting(_ event: Event, at place: @autoclosure () -> String) throws(InputError) -> Posting {
        func invalid(_ key: String, _ value: Double, _ expected: String) -> InputError {
            let valueText = Int(exactly: value)?.description ?? "\(value)"
            return InputError(at: place(), found: "\"\(key)\": \(valueText)", expected: expected)
        }
        func rank(_ key: String, _ value: Double) throws(InputError) -> Int {
            if let rank = Int(exactly: value), (0..<maximumRanks).contains(rank) { return rank }
            throw invalid(key, value, "a rank, a whole number from 0 to \(maximumRanks - 1)")
        }
        guard (0...maximumSeconds).contains(event.at) else {
            throw invalid("at", event.at, "seconds from 0 to \(maximumSeconds)")
        }
        guard event.megabytes >= 0 else { throw invalid("megabytes", event.megabytes, "a number that is not negative") }
        let from = try rank("from", event.from)
        let to = try rank("to", event.to)
        if from == to {
            throw InputError(
                at: place(), found: "an event from rank \(from) to itself", expected: "two different ranks")
        }
        return Posting(at: event.at, from: from, to: to, megabytes: event.megabytes)
    }

    /// Translates an error of the decoder. Its path has the index of the event, and then the key.
    private static func inputError(from error: any Error, name: String) -> InputError {
        var path: [any CodingKey] = []
        var found = "text that is not valid JSON"
        switch error as? DecodingError {
        case .keyNotFound(let key, let context):
            path = context.codingPath
            found = "an event without \"\(key.stringValue)\""
        case .typeMismatch(_, let context), .valueNotFound(_, let context):
            path = context.codingPath
            found = path.count > 1 ? "no number for \"\(path[1].stringValue)\"" : "another kind of value"
        default: break
        }
        guard let index = path.first?.intValue else { return InputError(at: name, found: found, expected: fileForm) }
        return InputError(
            at: place(index, name: name), found: found,
            expected: "an object with the numbers at, from, to and megabytes")
    }
}
