// Parses the logs of updates that other programs write. Any thread may use it.

internal import Platform

/// One line of a log.
struct LoggedUpdate {
    var worker: Int
    let read: UInt64
    let write: UInt64

    var tau: UInt64 { write - read }
}

/// Reads a log line by line. It works on bytes, because a log can have a hundred million lines.
struct UpdateLogReader {
    static let columns = ["worker", "readVersion", "writeVersion"]
    private static let blank = UInt8(ascii: " ")

    private let name: String
    private var lineNumber = 0
    /// Nil until the first line with fields has been read.
    private var separator: UInt8?
    /// The position of each of `columns`, and the names of all columns.
    private var places = [0, 1, 2]
    private var header = columns

    private init(name: String) { self.name = name }

    /// Returns the updates in the order of the file. Skips empty lines and comments after `#`.
    static func updates(in bytes: ArraySlice<UInt8>, name: String) throws(InputError) -> [LoggedUpdate] {
        var reader = UpdateLogReader(name: name)
        var updates: [LoggedUpdate] = []
        var rest = bytes
        while !rest.isEmpty {
            let line = rest.prefix { $0 != 10 && $0 != 13 }
            rest = rest[line.endIndex...]
            rest = rest.dropFirst(rest.starts(with: "\r\n".utf8) ? 2 : 1)
            if let update = try reader.read(line) { updates.append(update) }
        }
        return updates
    }

    private mutating func read(_ line: ArraySlice<UInt8>) throws(InputError) -> LoggedUpdate? {
        lineNumber += 1
        let isComment = line.first == UInt8(ascii: "#")
        let mark = separator ?? "\t;,".utf8.first { line.contains($0) } ?? Self.blank
        let fields = line.dropFirst(isComment ? 1 : 0)
            .split(separator: mark, omittingEmptySubsequences: mark == Self.blank).map(Self.trimmed)
        if fields.allSatisfy(\.isEmpty) { return nil }
        let numbers = !isComment && fields.count == header.count ? places.map { Self.number(fields[$0]) } : []
        guard numbers.count == 3, let worker = numbers[0], let read = numbers[1], let write = numbers[2] else {
            // A header can come again if logs were joined with `cat`.
            if takeHeader(fields) || isComment { return nil }
            guard let bad = numbers.firstIndex(of: nil), numbers.contains(where: { $0 != nil }) else {
                throw refusal(Self.shown(line), header.joined(separator: ","))
            }
            throw refusal("\(Self.columns[bad]) \(Self.shown(fields[places[bad]]))", "a whole number from 0")
        }
        guard write >= read else {
            throw refusal(
                "readVersion \(read) and writeVersion \(write)", "a writeVersion that is not below readVersion")
        }
        separator = mark
        return LoggedUpdate(worker: worker, read: UInt64(read), write: UInt64(write))
    }

    /// Takes the order of the columns from `fields` if they name all three, in any spelling such as `read_version`.
    private mutating func takeHeader(_ fields: [ArraySlice<UInt8>]) -> Bool {
        let names = fields.map { String(decoding: $0, as: UTF8.self) }
        let words = names.map { $0.lowercased().filter(\.isLetter) }
        let found = Self.columns.compactMap { words.firstIndex(of: $0.lowercased()) }
        if found.count == 3 { (places, header) = (found, names) }
        return found.count == 3
    }

    private func refusal(_ found: String, _ expected: String) -> InputError {
        InputError(at: "\(name):\(lineNumber)", found: found, expected: expected)
    }

    private static func trimmed(_ field: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        func isFrame(_ byte: UInt8) -> Bool { byte == blank || byte == UInt8(ascii: "\"") }
        var field = field.drop(while: isFrame)
        while let last = field.last, isFrame(last) { field = field.dropLast() }
        return field
    }

    /// Reads `12`, and also `12.0` and `1.2e+01`, as NumPy writes it. `12.000` is refused: it could mean 12000.
    private static func number(_ field: ArraySlice<UInt8>) -> Int? {
        if field.contains(0) || field.suffix(4).elementsEqual(".000".utf8) { return nil }
        return Int(whole: String(decoding: field, as: UTF8.self)).flatMap { $0 >= 0 ? $0 : nil }
    }

    private static func shown(_ bytes: ArraySlice<UInt8>) -> String {
        TextLines.shown(String(decoding: bytes, as: UTF8.self))
    }
}
