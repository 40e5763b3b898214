// Determines the separator and the decimal mark of a table. The reading thread uses this code.

internal import Platform

/// The separator, the decimal mark and the number of fields of a table, from its first lines and the options.
struct TableForm {
    let syntax: CSVSyntax
    /// Whether runs of blanks separate the fields. `BlankRuns` replaces them with tabs.
    let hasBlankRuns: Bool
    /// Whether `::` separates the fields. Parsers see two separators with an empty field between them.
    let hasDoubleColons: Bool
    /// The number of fields in a row.
    let fieldCount: Int
    let sample: TextSample
    /// Whether the options or the first lines determine the decimal mark.
    let isDecimalKnown: Bool
    /// The decimal mark of the training file; nil if that file had another separator, and so another origin.
    let earlierDecimal: DecimalMark?
    /// Nil unless the first line declares the columns.
    let declared: DeclaredColumns?
    /// Notes for the user on how numbers are read.
    private(set) var notes: [String] = []

    /// How many parsed fields make up one column: 2 if `::` is the separator, otherwise 1.
    var fieldsPerColumn: Int { hasDoubleColons ? 2 : 1 }

    init(_ text: UnsafeBufferPointer<UInt8>, name: String, options: TableOptions) throws(InputError) {
        var start = unsafe try ByteOrderMark.length(in: text, name: name)
        for _ in 0..<options.linesAbove { start = unsafe endOfLine(in: text, from: start) }
        declared = unsafe DeclaredColumns(text)
        // A separator chosen by the user, the first line or the training file takes priority over a detected one.
        var chosenSeparator = options.separator
        if let declared {
            start = declared.end
            chosenSeparator = UInt8(ascii: ",")
        }
        if declared == nil, let line = unsafe Self.separatorLine(in: text, from: start) {
            start = line.end
            chosenSeparator = chosenSeparator ?? line.separator
        }
        sample = unsafe TextSample(text, from: start)
        let found = unsafe sample.separator(in: text)
        if chosenSeparator == nil, let training = options.trainingDialect,
            unsafe training.keepsSeparator(in: text, sample, detected: found?.separator.byte)
        {
            chosenSeparator = training.separator
        }
        let colon = FieldSeparator.colon.byte
        hasDoubleColons =
            unsafe options.pairsColons && (chosenSeparator ?? colon) == colon
            && sample.hasDoubleColons(in: text, found: found?.separator)
        var detected = hasDoubleColons ? .colon : found?.separator
        if options.pairsColons && !hasDoubleColons && detected == .colon { detected = nil }
        if options.needsSeveralValues && detected == nil { detected = sample.separatorOfLastRow }
        let separator = chosenSeparator ?? detected?.byte ?? UInt8(ascii: ",")
        hasBlankRuns = separator == UInt8(ascii: " ")
        let count =
            if let found, found.separator.byte == separator { found.fields } else {
                unsafe Self.fieldCount(text, sample, separator)
            }
        // With `::`, n columns are parsed as 2 n - 1 fields.
        fieldCount = declared?.count ?? (hasDoubleColons ? (count + 1) / 2 : count)
        earlierDecimal = options.trainingDialect?.separator == separator ? options.trainingDialect?.decimal : nil
        // If the training file had both marks, then finding one of them here says nothing about the other columns.
        let trainingHadBothMarks = options.trainingDialect?.otherDecimalColumns != nil
        let remembered = trainingHadBothMarks ? earlierDecimal : nil
        let fixedMark = options.decimal ?? (declared == nil ? remembered : .point)
        let evidence = unsafe Self.decimal(in: text, sample, separator, earlier: earlierDecimal)
        let emptyRows: EmptyRows = fieldCount == 1 ? .withEmptyLines : .withSeparator
        syntax = CSVSyntax(
            separator: separator, decimal: fixedMark ?? evidence.mark, missing: options.missing,
            emptyRows: options.keepsEmptyRows ? emptyRows : .skipped)
        isDecimalKnown = fixedMark != nil || evidence.isKnown
        if fixedMark == nil && earlierDecimal == .comma && evidence.mark == .point {
            notes.append("numbers are read with decimal points, unlike in training")
        }
        if fixedMark == nil && evidence.mark == .comma {
            notes.append(
                "numbers are read with decimal commas; \(Setting.decimal) . reads commas as thousands separators")
        }
        if !isDecimalKnown, separator == UInt8(ascii: ";"), let field = unsafe Self.possibleThousands(in: text, sample)
        {
            notes.append(
                "\(field) is read with a decimal point; \(Setting.decimal) , reads points as thousands separators")
        }
    }

    /// Parses a line such as `sep=;`, which names the separator for spreadsheets. Returns nil for any other line.
    private static func separatorLine(in text: UnsafeBufferPointer<UInt8>, from start: Int)
        -> (end: Int, separator: UInt8?)?
    {
        let end = unsafe endOfLine(in: text, from: start)
        let visible = unsafe Array(text[start..<end].filter { !isSpace($0) && $0 != UInt8(ascii: "\n") })
        guard visible.count <= 5, String(decoding: visible, as: UTF8.self).lowercased().hasPrefix("sep=") else {
            return nil
        }
        if visible.count == 5 { return (end, visible[4]) }
        let isTab = unsafe visible.count == 4 && text[..<end].contains(UInt8(ascii: "\t"))
        return (end, isTab ? UInt8(ascii: "\t") : nil)
    }

    /// If every point in the numbers of the first 200 lines could be a thousands separator, returns an example such
    /// as `1.036`; otherwise nil.
    private static func possibleThousands(in text: UnsafeBufferPointer<UInt8>, _ sample: TextSample) -> String? {
        var example: String?
        for line in sample.lines.prefix(200) where unsafe text[line.range].contains(UInt8(ascii: ".")) {
            let fields = unsafe String(decoding: text[line.range], as: UTF8.self).split { ";\"\r".contains($0) }
            for field in fields.map(String.init) where field.contains(".") && Double(field) != nil {
                guard WrittenNumber.isOne(field, .comma) else { return nil }
                example = example ?? field
            }
        }
        return example
    }

    /// The number of fields in the last line of the sample.
    private static func fieldCount(
        _ text: UnsafeBufferPointer<UInt8>, _ sample: TextSample, _ separator: UInt8
    ) -> Int {
        guard let line = sample.lines.last(where: { !$0.isBare && !$0.isComment }), let base = text.baseAddress else {
            return 1
        }
        var cursor = unsafe CSVCursor(
            base: base, end: base + line.range.upperBound, separator: separator, p: base + line.range.lowerBound)
        var count = 0
        repeat {
            guard unsafe (try? cursor.field()) != nil else { return 1 }
            count += 1
        } while unsafe !cursor.endRecord()
        return count
    }

    /// Detects the decimal mark from the numbers in the first 200 lines.
    ///
    /// The result is doubtful if both marks occur, or if all numbers with a comma are ambiguous, such as 1,036. The
    /// mark is then a point if commas separate the fields, and otherwise nil. But if there is an `earlier` mark, it
    /// stays unless the numbers show only the other one, and do so in many rows. Without any evidence, the mark is a
    /// point and `isKnown` is false. `onlyField` limits the search to one field of each line.
    static func decimal(
        in text: UnsafeBufferPointer<UInt8>, _ sample: TextSample, _ separator: UInt8, onlyField: Int? = nil,
        earlier: DecimalMark? = nil
    ) -> (mark: DecimalMark?, isKnown: Bool, isDoubtful: Bool) {
        let commasSeparate = separator == UInt8(ascii: ",")
        // A number is decisive, and proves a mark, if it is valid with only that mark.
        var provenMarks: Set<DecimalMark> = []
        var hasNumberWithComma = false
        var rows = (withMarks: 0, decisive: 0)
        for line in sample.lines.prefix(200) where line.range.lowerBound < text.count {
            // A line without a comma can only prove the point. That is the default, unless there is other evidence.
            let checksEveryLine =
                provenMarks.contains(.comma) || earlier == .comma || (earlier != nil && !commasSeparate)
            guard unsafe text[line.range].contains(UInt8(ascii: ",")) || checksEveryLine, let base = text.baseAddress
            else { continue }
            // If commas separate the fields, only commas inside quotes may be decimal marks.
            if commasSeparate, earlier != .comma, unsafe !text[line.range].contains(UInt8(ascii: "\"")) { continue }
            var cursor = unsafe CSVCursor(
                base: base, end: base + line.range.upperBound, separator: separator, p: base + line.range.lowerBound)
            var fieldIndex = -1
            var hasMark = false
            var isDecisive = false
            repeat {
                guard let field = unsafe try? cursor.field() else { break }
                fieldIndex += 1
                if let onlyField, fieldIndex != onlyField { continue }
                guard unsafe field.text.contains(where: { $0 == UInt8(ascii: ",") || $0 == UInt8(ascii: ".") }) else {
                    continue
                }
                let validMarks = DecimalMark.allCases.filter { unsafe WrittenNumber(field.text, decimal: $0) != nil }
                if validMarks.isEmpty { continue }
                hasMark = true
                if validMarks.count == 1 {
                    provenMarks.insert(validMarks[0])
                    isDecisive = true
                }
                if unsafe field.text.contains(UInt8(ascii: ",")) { hasNumberWithComma = true }
            } while unsafe !cursor.endRecord()
            if hasMark { rows.withMarks += 1 }
            if isDecisive { rows.decisive += 1 }
        }
        if provenMarks.count == 1, earlier == nil || TableDialect.isClear(rows.decisive, of: rows.withMarks) {
            return (mark: provenMarks.first, isKnown: true, isDoubtful: false)
        }
        if let earlier { return (mark: earlier, isKnown: hasNumberWithComma || earlier == .comma, isDoubtful: false) }
        guard hasNumberWithComma else { return (mark: .point, isKnown: false, isDoubtful: false) }
        return (mark: commasSeparate ? DecimalMark.point : nil, isKnown: true, isDoubtful: true)
    }
}
