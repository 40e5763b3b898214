// Reads the rows of a log as numbers, without making strings of their fields.

internal import Platform

/// A position in the rows of a `LogTable`.
///
/// A line is plain if it has the expected fields, with a number in each that is read, and neither quotes nor a comment.
/// Plain lines are parsed in place. All others come as a `LogTable.Row` of strings, which takes 30 times as long.
struct LogCursor {
    /// How to read a column.
    enum Column: Equatable {
        case skipped
        case whole
        /// A number that is multiplied by 10^decimals, and then rounded down.
        case scaled(decimals: UInt8)
    }

    enum Line {
        /// A plain line, whose values are in `numbers`.
        case plain
        case other(LogTable.Row)
    }

    /// The fields of a plain line. While it is empty, no line is plain.
    var columns: [Column] = [] {
        didSet { numbers = Array(repeating: 0, count: columns.count) }
    }
    /// The values of the last plain line, by column.
    private(set) var numbers: [Int] = []

    private let table: LogTable
    private let text: ArraySlice<UInt8>
    /// The offsets in `text` of the last line, and of the next.
    private var start = 0
    private var position = 0
    private var lineNumber: Int

    init(_ table: LogTable) {
        self.table = table
        text = table.textBelowHeader
        lineNumber = table.header?.line.number ?? 0
    }

    /// The last line as strings, for errors.
    var row: LogTable.Row { LogTable.Row(line: line, fields: line.fields(separator: table.separator)) }

    private var line: TableLine {
        TableLine(bytes: text.dropFirst(start).prefix { !$0.isLineBreak }, number: lineNumber)
    }

    /// Moves to the next row. Skips titles, totals and empty lines.
    mutating func next() -> Line? {
        while position < text.count {
            start = position
            lineNumber += 1
            let isEmpty = text[text.startIndex + start].isLineBreak
            if isEmpty {
                moveToLine(after: start)
            } else if let end = Self.parse(text, from: start, table.separator, columns, into: &numbers) {
                moveToLine(after: end)
                if !(table.leavesOutLines && table.leavesOut(line)) { return .plain }
            } else {
                let line = line
                moveToLine(after: start + line.bytes.count)
                if let row = table.row(of: line) { return .other(row) }
            }
        }
        return nil
    }

    /// `end` is the offset of a line break, or of the end of the text.
    private mutating func moveToLine(after end: Int) {
        let index = text.startIndex + end
        let hasTwoBytes = index + 1 < text.endIndex && text[index] == .carriageReturn && text[index + 1] == .lineFeed
        position = end + (hasTwoBytes ? 2 : 1)
    }

    /// Stores the numbers of the line at `start`, and returns the offset of its end. Nil unless the line is plain.
    private static func parse(
        _ bytes: ArraySlice<UInt8>, from start: Int, _ separator: UInt8, _ columns: [Column], into numbers: inout [Int]
    ) -> Int? {
        let text = bytes.span
        var offset = start
        var values = numbers.mutableSpan
        for index in columns.indices {
            if index > 0 {
                guard text.byte(at: offset) == separator else { return nil }
                offset += 1
            }
            while text.byte(at: offset) == .blank { offset += 1 }
            switch columns[index] {
            case .skipped:
                let fieldStart = offset
                while text.byte(at: offset).isPlainText, text.byte(at: offset) != separator { offset += 1 }
                // An empty first field may begin a header of pandas, such as `,0,1`.
                if offset == fieldStart && (index == 0 || separator == .blank) { return nil }
            case .whole:
                guard let value = DecimalText(text, at: &offset)?.whole else { return nil }
                values[index] = value
            case .scaled(let decimals):
                guard let value = DecimalText(text, at: &offset)?.scaled(by: Int(decimals)) else { return nil }
                values[index] = value
            }
        }
        while text.byte(at: offset) == .blank { offset += 1 }
        return text.byte(at: offset).isLineBreak && !columns.isEmpty ? offset : nil
    }
}

extension TableLine {
    /// Calls `body` for the lines that may have a letter. Lines of numbers are skipped as fast as memory is read.
    static func forEachWithLetters(in text: ArraySlice<UInt8>, firstNumber: Int = 1, _ body: (TableLine) -> Void) {
        var rest = text
        var number = firstNumber
        while let letter = rest.firstPossibleLetter {
            let start = rest[..<letter].lastIndex(where: \.isLineBreak).map { $0 + 1 } ?? rest.startIndex
            let end = rest[letter...].firstIndex(where: \.isLineBreak) ?? rest.endIndex
            // The byte at `start` is no line break, so a carriage return and its line feed stay together.
            for index in rest.startIndex..<start where rest[index].isLineBreak {
                if rest[index] == .lineFeed || rest[index + 1] != .lineFeed { number += 1 }
            }
            body(TableLine(bytes: rest[start..<end], number: number))
            rest = rest[end...]
        }
    }
}

extension ArraySlice<UInt8> {
    /// The index of the first byte from `@` on. Digits, separators and line breaks are below it.
    fileprivate var firstPossibleLetter: Int? {
        let firstLetter = UInt8(ascii: "@")
        let blockBytes = 256
        var start = startIndex
        // The bits of a whole block are joined without branches. They reach `firstLetter` only if one byte does.
        while start + blockBytes <= endIndex, self[start..<start + blockBytes].reduce(0, |) < firstLetter {
            start += blockBytes
        }
        return self[start...].firstIndex { $0 >= firstLetter }
    }
}

extension Span<UInt8> {
    /// The byte at `offset`. Behind its end, a text has line feeds.
    @inline(__always) func byte(at offset: Int) -> UInt8 { indices.contains(offset) ? self[offset] : .lineFeed }
}

extension UInt8 {
    fileprivate static var blank: UInt8 { UInt8(ascii: " ") }
    static var lineFeed: UInt8 { UInt8(ascii: "\n") }
    static var carriageReturn: UInt8 { UInt8(ascii: "\r") }

    var isLineBreak: Bool { self == .lineFeed || self == .carriageReturn }

    /// Whether the byte can be skipped without regard to the rules for quotes, comments and white space.
    fileprivate var isPlainText: Bool {
        self >= .blank && self != UInt8(ascii: "\"") && self != UInt8(ascii: "#")
    }
}
