// Finds the rows of a table and the names of its columns. The reading thread uses this code.

internal import Platform

/// Finds the header, titles and comments around the rows of a table.
@safe struct TableHead {
    /// The names of the columns, some of which may be empty; nil if the table has none.
    private(set) var names: [String]?
    /// Whether `names` are from a line that begins with `#` or `%`. Such a line may also be prose.
    private(set) var areNamesInComment = false
    /// Where the rows begin in the text.
    private(set) var dataStart = 0
    /// The first number among `firstFields`; nil if there is none. A line with a number is usually not a header.
    private(set) var firstNumericField: String?
    /// The fields of the first line, whether they are names or data.
    private(set) var firstFields: [String] = []
    /// Whether the last column has neither a name nor values, because each line ends with a separator.
    private(set) var hasEmptyEnd = false
    /// Notes for the user on lines that were left out.
    private(set) var notes: [String] = []

    private let text: UnsafeBufferPointer<UInt8>
    private let syntax: CSVSyntax
    private let options: TableOptions
    private let fieldCount: Int
    private let fieldsPerColumn: Int
    /// Whether the first line declares the columns, so that all other lines are rows.
    private let isDeclared: Bool
    /// The first lines of the text that have any value.
    private let lines: [TextSample.Line]
    /// How many of `lines` may precede the table: any comments, and a few titles.
    private let mostLinesAbove: Int

    /// Examines the first lines of the text, of which at least one has a value.
    init(_ text: UnsafeBufferPointer<UInt8>, _ form: TableForm, options: TableOptions) throws(CSVFault) {
        unsafe self.text = unsafe text
        self.options = options
        syntax = form.syntax
        fieldCount = form.fieldCount
        fieldsPerColumn = form.fieldsPerColumn
        isDeclared = form.declared != nil
        lines = form.sample.lines.filter { !$0.isBare }
        mostLinesAbove = (lines.firstIndex { !$0.isComment } ?? 0) + TextSample.mostLinesAbove
        if isDeclared {
            firstFields = try fields(of: lines[0])
            guard firstFields.count == fieldCount else {
                throw CSVFault(position: 0, found: "\(firstFields.count) names", expected: "\(fieldCount), as declared")
            }
            names = Self.trimming(firstFields)
            dataStart = lines[0].range.upperBound + 1
            return
        }
        try findNamesAndRows()
    }

    /// Skips the lines that are not rows: comments, titles and other lines with fewer fields. Then reads the header.
    private mutating func findNamesAndRows() throws(CSVFault) {
        var namesInComment: [String]?
        var k = userDeniesHeader ? 0 : skipTitles()
        while k < min(lines.count - 1, mostLinesAbove) {
            if unsafe lines[k].isSpacedComment(in: text) {
                if isHeader(comment: k) { break }
                namesInComment = commentNames(lines[k])
                k += 1
                continue
            }
            // Stop at a malformed line. The reader will report the error.
            guard let fields = try? self.fields(of: lines[k]) else { break }
            if isUnspacedComment(k, fields) {
                namesInComment = commentNames(lines[k])
                notes.append("line \(lineNumber(lines[k])) is left out: it is a comment")
                k += 1
                continue
            }
            let hasOneValue = fields.count { !$0.isEmpty } <= 1
            let isLoneTitle = options.needsSeveralValues && hasOneValue && !fields.contains(where: isNumber)
            if fields.count == fieldCount && !isLoneTitle { break }
            if fields.count == fieldCount - 1, fieldCount > 2, !isLoneTitle, !fields.contains(where: isNumber) {
                takeNames(lackingOne: fields, at: k)
                return
            }
            // A line with several values is not a title. It is a header or a row with the wrong number of fields, which
            // the reader will report.
            if !hasOneValue { break }
            notes.append("line \(lineNumber(lines[k])) is left out: \(TextLines.shown(fields.joined())) is not a row")
            k += 1
        }
        try readFirstLine(k, namesInComment: namesInComment)
        let lacksLastName = names?.last?.isEmpty ?? true
        if fieldCount > 1 && lacksLastName { hasEmptyEnd = allRowsEndWithSeparator() }
    }

    /// Decides whether line `k`, the first of the table, is the header or a row. If it is a row, the names may come
    /// from the last comment above it.
    private mutating func readFirstLine(_ k: Int, namesInComment: [String]?) throws(CSVFault) {
        firstFields = try fields(of: lines[k])
        dataStart = lines[k].range.lowerBound
        firstNumericField = firstFields.first(where: isNumber)
        if decideIsHeader(firstLine: k, namesInComment: namesInComment) {
            names = Self.trimming(firstFields)
            areNamesInComment = lines[k].isComment
            dataStart = lines[k].range.upperBound + 1
            try skipUnits(at: k + 1)
        } else if !userDeniesHeader, let namesInComment {
            names = namesInComment
            areNamesInComment = true
        }
    }

    /// Whether line `k`, which has `firstFields`, is the header. The first piece of evidence that applies decides.
    private mutating func decideIsHeader(firstLine k: Int, namesInComment: [String]?) -> Bool {
        if userDeniesHeader { return false }
        if repeatsTrainingNames(firstFields) { return true }
        // Nil if the file format cannot tell.
        let formatSeesNames = options.areNames(firstFields)
        if formatSeesNames == true { return true }
        // The comment above is the header then, even if the user has said that the table has one.
        if firstNumericField != nil && formatRecognises(namesInComment) { return false }
        if userDeclaresHeader { return true }
        if formatSeesNames == false { return false }
        return guessIsHeader(above: lines[(k + 1)...])
    }

    // Both are false if the user has said nothing about a header.
    private var userDeclaresHeader: Bool { options.hasNames == true }
    private var userDeniesHeader: Bool { options.hasNames == false }

    /// Whether `fields` are the column names of the file on which the model was trained; false without such a file.
    private func repeatsTrainingNames(_ fields: [String]) -> Bool { options.trainingDialect?.areNames(fields) == true }

    /// Whether the file format is sure that the words of a comment are column names; false for nil.
    private func formatRecognises(_ namesInComment: [String]?) -> Bool {
        namesInComment.flatMap(options.areNames) == true
    }

    /// Leaves out line `k`, which follows the header, if it has the units of the columns.
    private mutating func skipUnits(at k: Int) throws(CSVFault) {
        guard k + 1 < lines.count else { return }
        let units = try fields(of: lines[k])
        let row = try fields(of: lines[k + 1])
        guard areUnits(units, above: row), !areValues(units) else { return }
        notes.append("line \(lineNumber(lines[k])) is left out: it has units")
        dataStart = lines[k].range.upperBound + 1
    }

    /// Counts empty lines directly above the first values as rows. If they follow a title, they are only a margin and
    /// stay excluded.
    mutating func includeEmptyRows(of sample: TextSample) {
        let followsTitle = names == nil && !notes.isEmpty
        if followsTitle { return }
        let above = sample.lines.prefix { $0.range.lowerBound < dataStart }
        if let first = above.reversed().prefix(while: \.isBare).last { dataStart = first.range.lowerBound }
    }

    /// Trims the white space around each name, unless two names would then become equal.
    private static func trimming(_ names: [String]) -> [String] {
        let counts = Dictionary(names.map { ($0.withoutMargins, 1) }, uniquingKeysWith: +)
        return names.map { counts[$0.withoutMargins] == 1 ? $0.withoutMargins : $0 }
    }

    /// Whether line `k` has the column names, although it begins like a comment, as `# of rooms,price` does. Only the
    /// training file or the user can tell that. The first piece of evidence that applies decides.
    private func isHeader(comment k: Int) -> Bool {
        guard let ownFields = try? fields(of: lines[k]), ownFields.count == fieldCount else { return false }
        guard !lines[k + 1].isComment, let nextFields = try? fields(of: lines[k + 1]) else { return false }
        if userDeniesHeader { return false }
        if repeatsTrainingNames(nextFields) { return false }
        if repeatsTrainingNames(ownFields) { return true }
        // The line stays a comment, and the caller takes the names from it without the `#` or `%`.
        if formatRecognises(commentNames(lines[k])) { return false }
        // A next line with a number is a row, so the header that the user has declared must be this line.
        return userDeclaresHeader && nextFields.contains(where: isNumber)
    }

    /// Whether line `k` is a comment, although no space follows its `#` or `%`. The other lines must decide this,
    /// because the line could also be a header such as `#id,weight`, or a row such as `#ff0000,1`.
    private func isUnspacedComment(_ k: Int, _ fields: [String]) -> Bool {
        guard lines[k].isComment else { return false }
        guard fields.count == fieldCount || fields.count == fieldCount - 1 else { return true }
        // The line has about the width of the table. It can still be a comment if the rows begin with numbers.
        let rows = lines.filter { !$0.isComment }.suffix(20)
        for row in rows {
            guard let rowFields = try? self.fields(of: row), isNumber(rowFields[0]) else { return false }
        }
        if rows.isEmpty { return false }
        return lines[k + 1].isComment || (!userDeclaresHeader && fields.contains(where: isNumber))
    }

    /// Takes the names from line `k`, which has one field less than the rows.
    ///
    /// R writes no name for the first column, which has the names of the rows. Other programs end each row with a
    /// separator, or leave out the last name.
    private mutating func takeNames(lackingOne fields: [String], at k: Int) {
        dataStart = lines[k + 1].range.lowerBound
        hasEmptyEnd = allRowsEndWithSeparator()
        firstFields = fields
        areNamesInComment = lines[k].isComment
        let rows = lines[(k + 1)...].filter { !$0.isComment }.prefix(200)
        let firstColumn = rows.compactMap { try? self.fields(of: $0)[0] }
        let areDistinct = Set(firstColumn).count == firstColumn.count
        let countFromOne = firstColumn.enumerated().allSatisfy { $1 == "\($0 + 1)" }
        // R's row numbers have gaps after filtering. They can still be recognised, because R quotes them, unlike other
        // numbers.
        let areQuoted = rows.allSatisfy { unsafe text[$0.range.lowerBound] == UInt8(ascii: "\"") }
        let areRowNumbers = countFromOne || (areQuoted && firstColumn.allSatisfy { Int($0) != nil })
        let hasRowNames = !hasEmptyEnd && areDistinct && (areRowNumbers || !options.allowsExtraFields)
        names = Self.trimming(hasRowNames ? [""] + fields : fields + [""])
        if !hasRowNames && !hasEmptyEnd && !options.allowsExtraFields {
            notes.append("one name is missing, and the first column repeats values; the last column is read as unnamed")
        }
    }

    private func allRowsEndWithSeparator() -> Bool {
        func ends(_ line: Range<Int>) -> Bool {
            unsafe text[line].last { $0 == syntax.separator || !isSpace($0) } == syntax.separator
        }
        guard lines.allSatisfy({ $0.range.lowerBound < dataStart || ends($0.range) }) else { return false }
        // Check the whole text, because a mostly empty last column may have its first value far below the first lines.
        var start = dataStart
        var separators = 0
        var isQuoted = false
        let end = endOfRows().end
        for k in stride(from: dataStart, through: end, by: 1) {
            let byte = unsafe k < end ? text[k] : UInt8(ascii: "\n")
            if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
            if isQuoted { continue }
            if byte == syntax.separator { separators += 1 }
            if byte != UInt8(ascii: "\n") { continue }
            if separators == fieldCount - 1 && !ends(start..<k) { return false }
            start = k + 1
            separators = 0
        }
        return true
    }

    private func isNumber(_ text: String) -> Bool {
        var text = text
        return text.withUTF8 { text in unsafe syntax.looksNumeric(CSVField(text: text)) }
    }

    private func lineNumber(_ line: TextSample.Line) -> Int {
        unsafe 1 + text[..<line.range.lowerBound].count { $0 == UInt8(ascii: "\n") }
    }

    /// The fields of a line, one for each column. `start` is a position in the text at which to begin instead.
    private func fields(of line: TextSample.Line, from start: Int? = nil) throws(CSVFault) -> [String] {
        let base = unsafe text.baseAddress!
        var cursor = unsafe CSVCursor(
            base: base, end: base + text.count, separator: syntax.separator, p: base + (start ?? line.range.lowerBound))
        var fields: [String] = []
        repeat {
            let position = unsafe cursor.p - base
            let field = unsafe try cursor.field()
            if let found = unsafe field.fault {
                throw unsafe CSVFault(
                    position: position, found: "\(quoted(Array(field.text))), \(found)", expected: CSVField.encoding)
            }
            unsafe fields.append(field.string)
        } while unsafe !cursor.endRecord()
        return stride(from: 0, to: fields.count, by: fieldsPerColumn).map { fields[$0] }
    }

    /// The column names in a comment such as `# height weight`; nil if it has a different number of words or fields.
    private func commentNames(_ line: TextSample.Line) -> [String]? {
        let start = unsafe text[line.range].firstIndex {
            $0 != UInt8(ascii: "#") && $0 != UInt8(ascii: "%") && !isSpace($0)
        }
        guard let start else { return nil }
        let fields = (try? self.fields(of: line, from: start)) ?? []
        let words = unsafe String(decoding: text[start..<line.range.upperBound], as: UTF8.self).split {
            $0.isWhitespace || $0 == ","
        }.map(String.init)
        return [fields, words].first { $0.count == fieldCount && !$0.contains(where: isNumber) }
    }

    /// Returns the index of the header line if titles of the table or of column groups precede it; otherwise 0.
    ///
    /// A title leaves some columns empty. The header fills all of them, and has no numbers.
    private mutating func skipTitles() -> Int {
        var titles: [(line: Int, words: [String])] = []
        for k in lines.indices.dropLast(2).prefix(mostLinesAbove) where unsafe !lines[k].isSpacedComment(in: text) {
            guard let fields = try? self.fields(of: lines[k]) else { return 0 }
            let words = fields.filter { !$0.isEmpty }
            let leavesColumnsEmpty = fields.count != fieldCount || fields.last == "" || 2 * words.count <= fieldCount
            if leavesColumnsEmpty || namesGroups(k, fields) {
                // A first line that begins with a number is a row.
                if titles.isEmpty && isNumber(fields[0]) { return 0 }
                titles.append((lineNumber(lines[k]), words))
                continue
            }
            // This is the first full line. The lines above it are titles only if it looks like a header.
            if titles.isEmpty || words.contains(where: isNumber) { return 0 }
            let isAboveNumbers = (try? self.fields(of: lines[k + 1]))?.contains(where: isNumber) ?? false
            let namesAllColumns = !fields.dropFirst().contains("") && !words.contains(where: isMissing)
            let titlesHaveOneField = fieldCount > 2 && titles.allSatisfy { $0.words.count == 1 }
            guard titlesHaveOneField || (isAboveNumbers && namesAllColumns) else { return 0 }
            notes += titles.map {
                "line \($0.line) is left out: \(TextLines.shown($0.words.joined(separator: " "))) is a title"
            }
            return k
        }
        return 0
    }

    /// Whether line `k` has titles for groups of columns: it has gaps, and the next line has the column names.
    private func namesGroups(_ k: Int, _ fields: [String]) -> Bool {
        guard fields.contains(""), !fields.contains(where: isNumber), let next = try? self.fields(of: lines[k + 1]),
            let row = try? self.fields(of: lines[k + 2]), !next.contains(where: isNumber)
        else { return false }
        // pandas and R leave the first name empty.
        return options.areNames(next) ?? (fields.dropFirst().contains("") && !areUnits(next, above: row))
    }

    /// The fields of a line, to compare with `firstFields`; nil if they are malformed, equal, or of another number.
    private func comparableRow(_ line: TextSample.Line) -> [String]? {
        guard let row = try? fields(of: line), row.count == firstFields.count, row != firstFields else { return nil }
        return row
    }

    /// Whether `firstFields` are column names. Usually they are if none is a number. Doubtful cases get a note.
    private mutating func guessIsHeader(above lines: ArraySlice<TextSample.Line>) -> Bool {
        let first = firstFields
        let option = Setting.header
        if firstNumericField == nil && options.trainingDialect?.hasNames == false {
            // The training file had no header, so this line is one only if it has a word above a number.
            let below = lines.first.flatMap(comparableRow) ?? []
            if zip(first, below).contains(where: { !isMissing($0) && isNumber($1) }) { return true }
            notes.append("the first line is read as data, as in training; \(option) yes changes that")
            return false
        }
        guard let next = lines.first.flatMap(comparableRow) else { return firstNumericField == nil }
        if firstNumericField == nil {
            if next.contains(where: isNumber) { return true }
            let rows = lines.prefix(200).compactMap(comparableRow)
            // Count the fields of the first line that recur in their column. Skip check-box columns, whose values are
            // either the column's name or empty.
            let recurring = first.indices.count { k in
                let values = Set(rows.map { $0[k] }).subtracting([""])
                return values.count > 1 && values.contains(first[k])
            }
            if 2 * recurring <= first.count { return true }
            notes.append(
                "the first line is read as data, because its values recur in other rows; \(option) yes changes that")
            return false
        }
        return areColumnNumbers(above: lines, nextRow: next)
    }

    /// Whether `firstFields`, which contain numbers, are a header that numbers the columns. Doubtful cases get a note.
    private mutating func areColumnNumbers(above lines: ArraySlice<TextSample.Line>, nextRow: [String]) -> Bool {
        let first = firstFields
        let option = Setting.header
        // All numbers must be consecutive integers.
        let numbered = first.indices.filter { isNumber(first[$0]) }
        let integers = numbered.compactMap { Int32(first[$0]).map(Int.init) }
        guard integers.count > 1, integers.elementsEqual(integers[0]..<integers[0] + numbered.count) else {
            return false
        }
        // pandas numbers unnamed columns from 0, after an empty field for the index.
        if first[0].isEmpty && first[1] == "0" {
            let index = lines.prefix(200).compactMap(comparableRow).map { Int($0[0]) }
            if !index.contains(nil) && Set(index).count == index.count {
                notes.append("the first line is read as column names, as pandas writes them; \(option) no changes that")
                return true
            }
        }
        let isAboveNonIntegers = numbered.contains { Int(nextRow[$0]) == nil }
        let mayCountFromZero = integers[0] == 0 && (integers.count > 3 || isAboveNonIntegers)
        let mayBeYears = integers[0] > 1_000
        if mayBeYears || mayCountFromZero {
            notes.append("the first line is read as data; if it numbers the columns, add \(option) yes")
        }
        return false
    }

    /// Whether the line below the column names holds units, such as `[kg]`. Each of its fields must be empty, a dash,
    /// or a non-numeric string with a number below it in `row`. The strings must be short, unless several fields are
    /// empty.
    private func areUnits(_ units: [String], above row: [String]) -> Bool {
        let fits = units.count == row.count || (options.allowsExtraFields && units.count < row.count)
        guard fits, units.contains(where: { !$0.isEmpty }) else { return false }
        let isBlank = { (unit: String) in unit.isEmpty || unit == "-" }
        let mostBytes = units.count(where: isBlank) > 1 ? Int.max : 11
        return zip(units, row).allSatisfy { unit, value in
            if isBlank(unit) { return true }
            return isNumber(value) && !isNumber(unit) && unit.utf8.count <= mostBytes && !isMissing(unit)
        }
    }

    /// Whether each field is known to be a value of its column: it is missing, or the column has categories.
    private func areValues(_ fields: [String]) -> Bool {
        let columns = ColumnNames(names ?? [])
        let categorical = Set(options.categories.compactMap(columns.place(ofNameOrNumber:)))
        return fields.indices.allSatisfy { categorical.contains($0) || isMissing(fields[$0]) }
    }

    private func isMissing(_ text: String) -> Bool {
        var text = text
        return text.withUTF8 { text in unsafe syntax.isMissing(CSVField(text: text)) }
    }
}

extension TextSample.Line {
    /// Whether a space follows the line's `#` or `%`, as in `# height,weight`. `#id,weight` may be a header or a row.
    fileprivate func isSpacedComment(in text: UnsafeBufferPointer<UInt8>) -> Bool {
        guard isComment else { return false }
        let mark = unsafe text[range].first { !isSpace($0) }
        let rest = unsafe text[range].drop { isSpace($0) || $0 == mark }
        return unsafe rest.startIndex > range.lowerBound && isSpace(text[rest.startIndex - 1])
    }
}

extension TableHead {
    /// The end of the rows. Comments below them and a last line with totals are left out. Lines without values
    /// directly below the last values are included only if the options keep empty rows.
    func endOfRows() -> (end: Int, note: String?) {
        let text = unsafe text
        if isDeclared { return (text.count, nil) }
        var end = text.count
        var firstComment = text.count
        // Move `end` backwards over empty lines and comments, to the last line with values.
        while end > dataStart {
            let last = unsafe text[end - 1]
            if isSpace(last) || last == UInt8(ascii: "\n") || last == syntax.separator {
                end -= 1
                continue
            }
            let start = unsafe endOfLastLine(in: text, dataStart..<end) ?? dataStart
            let line = unsafe text[start..<end]
            let fields = unsafe line.split(separator: syntax.separator)
            guard start > dataStart, let first = unsafe fields.first.map({ unsafe String(decoding: $0, as: UTF8.self) })
            else { break }
            if unsafe fields.count == 1 && fieldCount > 1 && line.first == UInt8(ascii: "#") {
                end = start
                firstComment = start
                continue
            }
            let name = first.lowercased().withoutBlanksAndQuotes
            if unsafe fields.count > 1 && TextLines.wordsForTotals.contains(name)
                && !beginsRow(first, before: start)
            {
                return (start, "the last line is left out: \"\(name)\" means that it sums up the rows above it")
            }
            if options.keepsEmptyRows { return (firstComment, nil) }
            return (end == text.count ? end : unsafe endOfLine(in: text, from: end), nil)
        }
        return (text.count, nil)
    }

    /// Whether an earlier row also begins with `word`. If so, a word such as `sum` is a category and does not mark a
    /// line of totals.
    private func beginsRow(_ word: String, before end: Int) -> Bool {
        let pattern = Array(word.utf8) + [syntax.separator]
        return (dataStart..<end).contains {
            unsafe ($0 == dataStart || text[$0 - 1] == UInt8(ascii: "\n")) && text[$0...].starts(with: pattern)
        }
    }
}

extension String {
    /// The text without the white space around it, unless it has nothing else.
    var withoutMargins: String {
        guard let last = lastIndex(where: { !$0.isWhitespace }) else { return self }
        return String(self[...last].drop(while: \.isWhitespace))
    }

    fileprivate var withoutBlanksAndQuotes: String {
        let isBlankOrQuote = { (c: Character) in c == " " || c == "\"" || c == "\t" }
        return String(drop(while: isBlankOrQuote).reversed().drop(while: isBlankOrQuote).reversed())
    }
}
