// Determines the separator and the columns of a file of ratings from its first lines. The reading thread uses it.

internal import Platform

/// The form of a file of ratings.
struct RatingsLayout {
    /// The use of a field.
    enum Role: UInt8 { case ignored, user, item, rating }

    /// The byte between fields. `::` counts as two separators with an empty field between them.
    let separator: UInt8
    /// The decimal mark of the ratings.
    let decimal: DecimalMark
    /// The role of each field, up to the last one that is used.
    let roles: [Role]
    /// Where the ratings begin in the text.
    let dataStart: Int
    /// The columns of the user, the item and the rating: their names, or their numbers in a file without names.
    let columnNames: [String]

    var hasRatings: Bool { roles.contains(.rating) }

    static let expected = "a user, an item and a rating in each line"

    /// Whether `::` separates the fields, as in MovieLens.
    static func hasDoubleColons(_ line: some Sequence<UInt8>) -> Bool {
        var previous: UInt8 = 0
        for byte in line {
            if byte == UInt8(ascii: ":") && previous == byte { return true }
            previous = byte
        }
        return false
    }

    /// Whether the text has a colon that is not part of `::`, as in `Alien: Resurrection` or `12:30:00`.
    static func hasSingleColon(_ text: UnsafeBufferPointer<UInt8>) -> Bool {
        guard let bytes = text.baseAddress, text.count > 2 else { return false }
        // Without branches, so that the compiler vectorises the loop.
        func colon(_ k: Int) -> UInt8 { unsafe bytes[k] == UInt8(ascii: ":") ? 1 : 0 }
        var found: UInt8 = 0
        for k in 0..<text.count - 2 { found |= ~colon(k) & colon(k &+ 1) & ~colon(k &+ 2) }
        return found != 0
    }

    /// The separator of a file; a blank for runs of blanks and tabs.
    static func separator(in text: UnsafeBufferPointer<UInt8>) -> UInt8 {
        let sample = unsafe TextSample(text)
        let line = sample.lines.first { !$0.isBare && !$0.isComment }
        if let line, unsafe hasDoubleColons(text[line.range]) { return UInt8(ascii: ":") }
        if let found = unsafe sample.separator(in: text)?.separator { return found.byte }
        // If lines have different numbers of fields, names without quotes may contain the separator. Fall back to the
        // first separator in `usual` that the line contains.
        let usual = [UInt8(ascii: "\t"), UInt8(ascii: ";"), UInt8(ascii: ","), UInt8(ascii: " ")]
        return usual.first { byte in line.map { unsafe text[$0.range].contains(byte) } ?? false } ?? UInt8(ascii: ",")
    }

    /// Throws if there is no column for the ratings, unless `needsRatings` is false.
    init(
        _ text: UnsafeBufferPointer<UInt8>, separator: UInt8, name: String, options: RatingsReader.Options
    ) throws(InputError) {
        let start = unsafe try ByteOrderMark.length(in: text, name: name)
        let isDouble = separator == UInt8(ascii: ":")
        let lines = unsafe FirstLines(text, from: start, separator: separator, step: isDouble ? 2 : 1)
        guard let first = lines.rows.first else {
            throw InputError(at: name, found: "no lines", expected: Self.expected)
        }
        if let fault = lines.fault { throw unsafe InputError(fault, in: text, of: name) }
        var fields = first.fields
        // R writes no name for the column of row numbers. Other programs leave out the last name.
        let others = lines.rows.dropFirst()
        let lacksName = others.first?.fields.count == fields.count + 1 && fields.allSatisfy { Double($0) == nil }
        // Row numbers have gaps after filtering, but never repeat. R quotes them, unlike other numbers.
        let hasRowNumbers =
            others.enumerated().allSatisfy { $1.fields.first == "\($0 + 1)" }
            || Set(others.map(\.fields.first)).count == others.count
                && others.allSatisfy { unsafe text[$0.start] == UInt8(ascii: "\"") && Int($0.fields[0]) != nil }
        let hasEmptyEnd = others.allSatisfy { $0.fields.last?.isEmpty ?? true }
        if lacksName { fields.insert("", at: hasRowNumbers && !hasEmptyEnd ? 0 : fields.count) }

        let named = RatingColumns(fields)
        let hasNames =
            switch options.header {
            case .present: true
            case .absent: false
            case .automatic:
                lacksName
                    || options.columns.map { names in names.contains { fields.contains($0) && Int($0) == nil } }
                        ?? false
                    || named.isLikely(fields, rating: options.columns == nil ? nil : options.columns?.last)
            }
        let columns: [Int]
        if let wanted = options.columns {
            columns = try wanted.map { wanted throws(InputError) in
                // Tries the numbers of columns before their names: in a file without a header, a field may be the same
                // number.
                if let number = Int(wanted), fields.indices.contains(number - 1) { return number - 1 }
                if let place = fields.firstIndex(of: wanted) { return place }
                throw InputError(
                    at: .columns, found: "\"\(wanted)\"",
                    expected: "one of the \(fields.count) columns of \(name): \(fields.joined(separator: ", "))")
            }
        } else if hasNames, fields.count > 1 {
            columns = try named.columns(fields, needsRatings: options.needsRatings, name: name)
        } else {
            columns = Array(fields.indices.prefix(3))
        }
        guard columns.count == 3 || columns.count == 2 && !options.needsRatings else {
            throw InputError(
                at: "\(name):1", found: "\(fields.count) field\(fields.count == 1 ? "" : "s")", expected: Self.expected)
        }

        let step = isDouble ? 2 : 1
        var roles = [Role](repeating: .ignored, count: step * columns.max()! + 1)
        for (column, role) in zip(columns, [Role.user, .item, .rating]) { roles[step * column] = role }
        guard roles.count(where: { $0 != .ignored }) == columns.count else {
            throw InputError(at: .columns, found: "one column twice", expected: "distinct columns")
        }
        self.separator = separator
        self.roles = roles
        columnNames = columns.map { hasNames && !fields[$0].isEmpty ? fields[$0] : "\($0 + 1)" }
        dataStart = hasNames ? first.end : first.start
        let ratings =
            columns.count == 3
            ? lines.rows.compactMap { $0.fields.count > columns[2] ? $0.fields[columns[2]] : nil } : []
        decimal = ratings.contains { $0.contains(",") } ? .comma : .point
    }
}

/// The first lines of a file of ratings that are neither blank nor comments.
private struct FirstLines {
    struct Row {
        let start: Int
        let end: Int
        let fields: [String]
    }

    private(set) var rows: [Row] = []
    private(set) var fault: CSVFault?

    private static let mostRows = 100

    init(_ text: UnsafeBufferPointer<UInt8>, from start: Int, separator: UInt8, step: Int) {
        let base = text.baseAddress!
        var cursor = unsafe CSVCursor(base: base, end: base + text.count, separator: separator, p: base + start)
        // A Matrix Market file has its size on a line that looks like a row.
        var skipsSize = false
        var comment: Row?
        while unsafe rows.count < Self.mostRows && cursor.startRecord() {
            let begin = unsafe cursor.p - base
            let first = unsafe String(decoding: text[begin...].prefix(4), as: UTF8.self).lowercased()
            if rows.isEmpty && (first.hasPrefix("%") || first.hasPrefix("#") || first == "sep=") {
                if unsafe String(decoding: text[begin...].prefix(14), as: UTF8.self) == "%%MatrixMarket" {
                    skipsSize = true
                }
                let end = unsafe endOfLine(in: text, from: begin)
                let words = unsafe String(decoding: text[begin + 1..<end], as: UTF8.self).split {
                    $0.isWhitespace || ",;|:".contains($0)
                }
                comment = Row(start: begin, end: end, fields: words.map(String.init))
                unsafe cursor.p = unsafe base + end
                continue
            }
            var fields: [String] = []
            do throws(CSVFault) {
                repeat { unsafe fields.append(try cursor.field().string) } while unsafe !cursor.endRecord()
            } catch {
                // The reader reports errors in later lines.
                if rows.isEmpty { fault = error }
                return
            }
            if skipsSize {
                (skipsSize, comment) = (false, nil)
                continue
            }
            if step > 1 { fields = stride(from: 0, to: fields.count, by: step).map { fields[$0] } }
            rows.append(Row(start: begin, end: unsafe cursor.p - base, fields: fields))
        }
        skipTitles()
        // A line of units below the header leaves the columns of names empty.
        if rows.count > 2, rows[1].fields.count(where: { $0.isEmpty || $0 == "-" }) > 1,
            rows.prefix(2).allSatisfy({ !$0.fields.joined().contains(where: \.isNumber) })
        {
            rows[0...1] = [Row(start: rows[0].start, end: rows[1].end, fields: rows[0].fields)]
        }
        // NumPy writes the header as a comment.
        if let comment, let first = rows.first, comment.fields.count == first.fields.count,
            RatingColumns.areNamed(by: comment.fields),
            !RatingColumns(first.fields).isLikely(first.fields, rating: nil)
        {
            rows.insert(Row(start: first.start, end: first.start, fields: comment.fields), at: 0)
        }
    }

    /// Leaves out titles above the column names. A title is a line with a single text, or a line that has empty fields
    /// while the line below it has none.
    private mutating func skipTitles() {
        func hasNumber(_ row: Row) -> Bool { row.fields.contains { Double($0) != nil } }
        while rows.count > 2, let usual = rows.last?.fields.count, usual > 1, !hasNumber(rows[0]) {
            let isSingle = rows[0].fields.count(where: { !$0.isEmpty }) == 1
            let hasGaps = rows[0].fields.contains("") && !rows[1].fields.contains("") && !hasNumber(rows[1])
            guard isSingle || hasGaps else { return }
            rows.removeFirst()
        }
    }
}
