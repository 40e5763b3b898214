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
    /// The first field of the first line that is a number; nil if there is none. A line with a number is not a header.
    private(set) var number: String?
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
        var comment: [String]?
        var k = options.hasNames == false ? 0 : skipTitles()
        // Skip lines that are not rows: comments, titles and other lines with fewer fields.
        while k < min(lines.count - 1, mostLinesAbove) {
            if unsafe lines[k].isRemark(in: text) {
                if isHeader(remark: k) { break }
                comment = commentNames(lines[k])
                k += 1
                continue
            }
            // Stop at a malformed line. The reader will report the error.
            guard let fields = try? self.fields(of: lines[k]) else { break }
            if isTightComment(k, fields) {
                comment = commentNames(lines[k])
                notes.append("line \(line(lines[k])) is left out: it is a comment")
                k += 1
                continue
            }
            let isSingle = fields.count { !$0.isEmpty } <= 1
            let isTooShort = options.needsSeveralValues && isSingle && !fields.contains(where: isNumber)
            if fields.count == fieldCount && !isTooShort { break }
            if fields.count == fieldCount - 1, fieldCount > 2, !isTooShort, !fields.contains(where: isNumber) {
                takeNames(lackingOne: fields, at: k)
                return
            }
            // A line with several values is not a title. It is a header or a row with the wrong number of fields, which
            // the reader will report.
            if !isSingle { break }
            notes.append("line \(line(lines[k])) is left out: \(TextLines.shown(fields.joined())) is not a row")
            k += 1
        }
        firstFields = try fields(of: lines[k])
        dataStart = lines[k].range.lowerBound
        number = firstFields.first(where: isNumber)
        let isKnownHeader = options.usual?.areNames(firstFields) == true ? true : options.areNames(firstFields)
        let isNamedAbove = isKnownHeader != true && number != nil && comment.flatMap(options.areNames) == true
        if !isNamedAbove && (options.hasNames ?? isKnownHeader ?? areNames(above: lines[(k + 1)...])) {
            names = Self.trimming(firstFields)
            areNamesInComment = lines[k].isComment
            dataStart = lines[k].range.upperBound + 1
            if k + 2 < lines.count, case let below = try fields(of: lines[k + 1]),
                try areUnits(below, above: fields(of: lines[k + 2])), !areValues(below)
            {
                notes.append("line \(line(lines[k + 1])) is left out: it has units")
                dataStart = lines[k + 1].range.upperBound + 1
            }
        } else if options.hasNames != false, let comment {
            names = comment
            areNamesInComment = true
        }
        if fieldCount > 1, names?.last?.isEmpty ?? true { hasEmptyEnd = endsWithSeparator() }
    }

    /// Counts empty lines directly above the first values as rows. If they follow a title, they are only a margin and
    /// stay excluded.
    mutating func includeEmptyRows(of sample: TextSample) {
        guard names != nil || notes.isEmpty else { return }
        let above = sample.lines.prefix { $0.range.lowerBound < dataStart }
        if let first = above.reversed().prefix(while: \.isBare).last { dataStart = first.range.lowerBound }
    }

    /// Trims the white space around each name, unless two names would then become equal.
    private static func trimming(_ names: [String]) -> [String] {
        let counts = Dictionary(names.map { ($0.withoutMargins, 1) }, uniquingKeysWith: +)
        return names.map { counts[$0.withoutMargins] == 1 ? $0.withoutMargins : $0 }
    }

    /// Whether line `k` has the column names, although it begins like a comment, as `# of rooms,price` does. Only the
    /// training file or the user can tell that.
    private func isHeader(remark k: Int) -> Bool {
        guard let names = try? fields(of: lines[k]), names.count == fieldCount, !lines[k + 1].isComment,
            let next = try? fields(of: lines[k + 1]), options.usual?.areNames(next) != true
        else { return false }
        if options.hasNames != false, options.usual?.areNames(names) == true { return true }
        // A format that knows its columns finds them in the comment.
        if commentNames(lines[k]).flatMap(options.areNames) == true { return false }
        return options.hasNames == true && next.contains(where: isNumber)
    }

    /// Whether line `k` is a comment, although no space follows its `#` or `%`. The other lines must decide this,
    /// because the line could also be a header such as `#id,weight`, or a row such as `#ff0000,1`.
    private func isTightComment(_ k: Int, _ fields: [String]) -> Bool {
        guard lines[k].isComment else { return false }
        guard fields.count == fieldCount || fields.count == fieldCount - 1 else { return true }
        let rows = lines.filter { !$0.isComment }.suffix(20)
        guard !rows.isEmpty, rows.allSatisfy({ (try? self.fields(of: $0)).map { isNumber($0[0]) } ?? false }) else {
            return false
        }
        return lines[k + 1].isComment || options.hasNames != true && fields.contains(where: isNumber)
    }

    /// Takes the names from line `k`, which has one field less than the rows.
    ///
    /// R writes no name for the first column, which has the names of the rows. Other programs end each row with a
    /// separator, or leave out the last name.
    private mutating func takeNames(lackingOne fields: [String], at k: Int) {
        dataStart = lines[k + 1].range.lowerBound
        hasEmptyEnd = endsWithSeparator()
        firstFields = fields
        areNamesInComment = lines[k].isComment
        let rows = lines[(k + 1)...].filter { !$0.isComment }.prefix(200)
        let firsts = rows.compactMap { try? self.fields(of: $0)[0] }
        let areDistinct = Set(firsts).count == firsts.count
        // R's row numbers have gaps after filtering. They can still be recognised, because R quotes them, unlike other
        // numbers.
        let areRowNumbers =
            firsts.enumerated().allSatisfy { $1 == "\($0 + 1)" }
            || rows.allSatisfy { unsafe text[$0.range.lowerBound] == UInt8(ascii: "\"") }
                && firsts.allSatisfy { Int($0) != nil }
        let hasRowNames = !hasEmptyEnd && areDistinct && (areRowNumbers || !options.allowsExtraFields)
        names = Self.trimming(hasRowNames ? [""] + fields : fields + [""])
        if !hasRowNames && !hasEmptyEnd && !options.allowsExtraFields {
            notes.append("one name is missing, and the first column repeats values; the last column is read as unnamed")
        }
    }

    /// Whether every row ends with a separator.
    private func endsWithSeparator() -> Bool {
        func ends(_ line: Range<Int>) -> Bool {
            unsafe text[line].last { $0 == syntax.separator || !isSpace($0) } == syntax.separator
        }
        guard lines.allSatisfy({ $0.range.lowerBound < dataStart || ends($0.range) }) else { return false }
        // Check the whole text, because a mostly empty last column may have its first value far below the first lines.
        var start = dataStart
        var separators = 0
        var isQuoted = false
        let end = end().end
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

    /// The number of a line in the file, from 1.
    private func line(_ line: TextSample.Line) -> Int {
        unsafe 1 + text[..<line.range.lowerBound].count { $0 == UInt8(ascii: "\n") }
    }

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
        for k in lines.indices.dropLast(2).prefix(mostLinesAbove) where unsafe !lines[k].isRemark(in: text) {
            guard let fields = try? self.fields(of: lines[k]) else { return 0 }
            let words = fields.filter { !$0.isEmpty }
            if fields.count != fieldCount || fields.last == "" || 2 * words.count <= fieldCount
                || namesGroups(k, fields)
            {
                // A first line that begins with a number is a row.
                if titles.isEmpty && isNumber(fields[0]) { return 0 }
                titles.append((line(lines[k]), words))
                continue
            }
            if titles.isEmpty || words.contains(where: isNumber) { return 0 }
            let isAboveNumbers = (try? self.fields(of: lines[k + 1]))?.contains(where: isNumber) ?? false
            let areSingle = fieldCount > 2 && titles.allSatisfy { $0.words.count == 1 }
            if !areSingle && words.contains(where: isMissing) { return 0 }
            guard isAboveNumbers && !fields.dropFirst().contains("") || areSingle else { return 0 }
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

    /// Whether `firstFields` are column names. Usually they are if none is a number. Doubtful cases get a note.
    private mutating func areNames(above lines: ArraySlice<TextSample.Line>) -> Bool {
        let first = firstFields
        let option = Setting.header
        func row(_ line: TextSample.Line) -> [String]? {
            (try? fields(of: line)).flatMap { $0.count == first.count && $0 != first ? $0 : nil }
        }
        if number == nil && options.usual?.hasNames == false {
            let below = lines.first.flatMap(row) ?? []
            if zip(first, below).contains(where: { !isMissing($0) && isNumber($1) }) { return true }
            notes.append("the first line is read as data, as in training; \(option) yes changes that")
            return false
        }
        guard let next = lines.first.flatMap(row) else { return number == nil }
        if number == nil {
            if next.contains(where: isNumber) { return true }
            let rows = lines.prefix(200).compactMap(row)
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
        // A line with numbers can be a header only if they are consecutive integers, which number the columns.
        let numbered = first.indices.filter { isNumber(first[$0]) }
        let integers = numbered.compactMap { Int32(first[$0]).map(Int.init) }
        guard integers.count > 1, integers.elementsEqual(integers[0]..<integers[0] + numbered.count) else {
            return false
        }
        // pandas numbers unnamed columns from 0, after an empty field for the index.
        let index = first[0].isEmpty && first[1] == "0" ? lines.prefix(200).compactMap(row).map { Int($0[0]) } : [nil]
        if !index.contains(nil) && Set(index).count == index.count {
            notes.append("the first line is read as column names, as pandas writes them; \(option) no changes that")
            return true
        }
        let mayCountFromZero = integers[0] == 0 && (integers.count > 3 || numbered.contains { Int(next[$0]) == nil })
        if integers[0] > 1_000 || mayCountFromZero {
            notes.append("the first line is read as data; if it numbers the columns, add \(option) yes")
        }
        return false
    }

    /// Whether the line below the column names holds units, such as `[kg]`. Each of its fields must be empty, a dash,
    /// or a non-numeric string with a number below it in `row`. The strings must be short, unless several fields are
    /// empty.
    private func areUnits(_ units: [String], above row: [String]) -> Bool {
        let fits = units.count == row.count || options.allowsExtraFields && units.count < row.count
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
    /// Whether the line is a comment, and not a row or a line of column names that begins with `#`.
    fileprivate func isRemark(in text: UnsafeBufferPointer<UInt8>) -> Bool {
        guard isComment else { return false }
        let mark = unsafe text[range].first { !isSpace($0) }
        let rest = unsafe text[range].drop { isSpace($0) || $0 == mark }
        // A space after the mark makes it a comment: `# height,weight` is one, but `#id,weight` is not.
        return unsafe rest.startIndex > range.lowerBound && isSpace(text[rest.startIndex - 1])
    }
}

extension TableHead {
    /// The end of the rows. Comments below them and a last line with totals are left out. Lines without values
    /// directly below the last values are included only if the options keep empty rows.
    func end() -> (end: Int, note: String?) {
        let text = unsafe text
        if isDeclared { return (text.count, nil) }
        var end = text.count
        var firstComment = text.count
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
            let name = first.lowercased().trimmed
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

    /// The text without the blanks and quotes around it.
    fileprivate var trimmed: String {
        let isFrame = { (c: Character) in c == " " || c == "\"" || c == "\t" }
        return String(drop(while: isFrame).reversed().drop(while: isFrame).reversed())
    }
}
