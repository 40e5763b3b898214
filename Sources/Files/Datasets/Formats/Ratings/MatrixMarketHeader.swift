// Reads and checks the header of a Matrix Market file. The reading thread uses this code.

internal import Platform

/// What the first line and the size line of a Matrix Market file say about its entries.
struct MatrixMarketHeader {
    static let banner = Array("%%MatrixMarket".utf8)

    /// The number of entries that the file must list.
    let entries: Int
    /// The number of lines above the entries.
    let lineCount: Int
    /// `general`, `symmetric` or `skew-symmetric`. The last two list only one half of the matrix.
    private let symmetry: String
    /// Where the entries begin in the text.
    private let dataStart: Int
    private let name: String

    /// Returns nil if the text is in another format. Throws unless it is a real matrix in coordinate format.
    init?(_ text: UnsafeBufferPointer<UInt8>, name: String, needsValues: Bool) throws(InputError) {
        var position = unsafe try ByteOrderMark.length(in: text, name: name)
        guard unsafe text[position...].starts(with: Self.banner) else { return nil }
        // An example: `matrix coordinate real general`. The type `pattern` has positions without values.
        let kind = unsafe Self.words(in: text, at: &position).dropFirst().map { $0.lowercased() }
        let valueTypes = ["real", "double", "integer"] + (needsValues ? [] : ["pattern"])
        guard kind.count == 4, kind[0] == "matrix", kind[1] == "coordinate", valueTypes.contains(kind[2]),
            ["general", "symmetric", "skew-symmetric"].contains(kind[3])
        else {
            throw InputError(
                at: "\(name):1",
                found: "Matrix Market data of the kind \(TextLines.shown(kind.joined(separator: " ")))",
                expected: "matrix coordinate, real or integer, and general, symmetric or skew-symmetric")
        }
        var words: [String] = []
        var line = 1
        // Skip comments and blank lines, up to the size line.
        while position < text.count, words.first?.hasPrefix("%") ?? true {
            words = unsafe Self.words(in: text, at: &position)
            line += 1
        }
        let size = words.compactMap { Int($0) }
        guard words.count == 3, size.count == 3, size.allSatisfy({ $0 >= 0 }) else {
            throw InputError(
                at: "\(name):\(line)", found: TextLines.shown(words.joined(separator: " ")),
                expected: "the numbers of rows, columns and entries")
        }
        entries = size[2]
        lineCount = line
        symmetry = kind[3]
        dataStart = position
        self.name = name
    }

    /// For a symmetric matrix, returns the mirrored entries as text to append, and their number.
    ///
    /// Throws if the file has entries on both sides of the diagonal, because they would count twice.
    func mirroredEntries(of text: UnsafeBufferPointer<UInt8>) throws(InputError) -> (text: [UInt8], count: Int) {
        if symmetry == "general" { return ([], 0) }
        var lines: [UInt8] = []
        var count: Int = 0
        var position: Int = dataStart
        var isLower: Bool?
        while position < text.count {
            let start = position
            var words = unsafe Self.words(in: text, at: &position)
            if words.isEmpty { continue }
            func refusal(_ expected: String) -> InputError {
                let found = TextLines.shown(words.joined(separator: " "))
                return unsafe InputError(
                    CSVFault(position: start, found: found, expected: expected), in: text, of: name)
            }
            guard words.count > 1, let row = Int(words[0]), let column = Int(words[1]),
                words.dropFirst(2).allSatisfy({ Double($0)?.isFinite ?? false })
            else { throw refusal("a row, a column and a number") }
            if row == column { continue }
            guard isLower == nil || isLower == (row > column) else {
                throw refusal("entries on one side of the diagonal, since the matrix is \(symmetry)")
            }
            isLower = row > column
            words.swapAt(0, 1)
            if symmetry == "skew-symmetric", words.count > 2, let value = Double(words[2]) { words[2] = "\(0 - value)" }
            lines += "\n\(words.joined(separator: " "))".utf8
            count += 1
        }
        return (lines, count)
    }

    /// Throws unless the file lists as many entries as its header says.
    func check(entries found: Int) throws(InputError) {
        if found == entries { return }
        throw InputError(
            at: name, found: "\(found) \(found == 1 ? "entry" : "entries")",
            expected: "\(entries), as the header says" + (found < entries ? "; the file may be cut off" : ""))
    }

    /// Returns the words of the line at `position`, and advances `position` to the next line.
    private static func words(in text: UnsafeBufferPointer<UInt8>, at position: inout Int) -> [String] {
        var line: [UInt8] = []
        while unsafe position < text.count && text[position] != UInt8(ascii: "\n") {
            unsafe line.append(text[position])
            position += 1
        }
        position = min(position + 1, text.count)
        return line.split(whereSeparator: isSpace).map { String(decoding: $0, as: UTF8.self) }
    }
}
