// Parses CSV text into columns of numbers and of strings. The reading thread uses it, and has the workers parse the
// text.

internal import Glibc
internal import Platform

/// Reads CSV text with all workers of a team. The result does not depend on the number of workers.
///
/// A column is numeric if every field is a number or missing. If only most fields are numbers, the others are reported
/// as errors (`FieldTally`). Any other column is categorical.
///
/// The whole text stays in memory for further passes, because the type of a column is known only at its end.
///
/// For a file other than the training file, `options.like` has the columns of the training data, and `options.earlier`
/// has the rules by which these were read.
struct CSVReader {
    let name: String
    let options: DenseReader.Options
    let team: WorkerTeam
    let chunkBytes: Int

    /// Parses the columns and passes them to `make`, during which they are valid. Returns its result, and notes for the
    /// user.
    func read<Rows>(
        _ file: UnsafeBufferPointer<UInt8>, _ make: (TableFields) throws(InputError) -> Rows
    ) throws(InputError) -> (rows: Rows, notes: [String]) {
        unsafe try read(file, decimal: options.decimal, make)
    }

    /// Reads with the given `decimal` mark; nil detects it. It calls itself to start again with another text or mark.
    private func read<Rows>(
        _ file: UnsafeBufferPointer<UInt8>, decimal: DecimalMark?, _ make: (TableFields) throws(InputError) -> Rows
    ) throws(InputError) -> (rows: Rows, notes: [String]) {
        let tableOptions = TableOptions(
            expected: "rows of fields separated by commas, semicolons or tabs", hasNames: options.header.hasNames,
            separator: options.separator, decimal: decimal, missing: options.missing + (options.earlier?.missing ?? []),
            categories: categoricalColumns, keepsEmptyRows: options.needsEveryRow,
            trainingDialect: options.earlier?.table)
        let table = unsafe try Table(file, name: name, options: tableOptions)
        defer { withExtendedLifetime(table) {} }
        var layout = try CSVLayout(table, name: name, options: options)
        let literalColumns = columnsKeepingMissingWords(of: table, layout)
        layout.syntax.literalColumns = literalColumns ?? []
        var notes = table.form.notes + layout.notes
        var (chunks, rowCapacity) = try table.chunks(ofBytes: chunkBytes, team: team)
        let width = layout.features.count
        let values = try PageBuffer<Double>(count: rowCapacity * width, hugePages: true)
        var labels = try PageBuffer<Double>(count: rowCapacity)
        var target = unsafe CSVTarget(slots: layout.slots, width: width, values: values.pointer, labels: labels.pointer)

        unsafe try parse(table.text, &chunks, layout, target)
        // A repeated header line would make every named column look non-numeric. So search for repeated headers only if
        // all named columns do look non-numeric.
        let namedColumns = layout.features.filter { Double(layout.names[$0]) == nil }
        let mayRepeatHeader = namedColumns.allSatisfy { column in chunks.contains { $0.textColumns[column] } }
        let repeatedHeaders = mayRepeatHeader ? table.repeatedHeaders(in: chunks) : []
        if !repeatedHeaders.isEmpty {
            let edited = unsafe try EditedText(table.text, blanking: repeatedHeaders)
            defer { withExtendedLifetime(edited) {} }
            return unsafe try read(edited.text, decimal: decimal, make)
        }
        notes += try table.checkStrayQuotes(in: chunks)
        let unlabelled = chunks.flatMap(\.unlabelled)
        let hadLabel = layout.label != nil
        let labelledText = unsafe try dropUnlabelled(
            unlabelled, in: table.text, rowCount: chunks.map(\.rows.count).reduce(0, +), &layout, &notes)
        defer { withExtendedLifetime(labelledText) {} }
        let text = unsafe labelledText?.text ?? table.text
        let slots = layout.slots
        if hadLabel && !unlabelled.isEmpty {
            // Parse again, because the first pass inferred the column types from rows that have now been dropped.
            unsafe target = CSVTarget(slots: slots, width: width, values: values.pointer, labels: labels.pointer)
            unsafe try parse(text, &chunks, layout, target)
        }
        let rowCount = unsafe Self.closeGaps(&chunks, target)
        if rowCount == 0 {
            throw InputError(at: name, found: "no rows", expected: "rows below the column names")
        }
        let textColumns = slots.indices.map { column in
            unsafe slots[column] != CSVTarget.ignored && chunks.contains { $0.textColumns[column] }
        }
        // Use one chunk per worker. Each chunk has its own table of strings per column, so frequent strings are then
        // stored only once per worker.
        chunks = CSVChunk.joined(chunks, count: team.count)
        var texts: [Int: TextColumn] = [:]
        var spelling = initialSpelling(of: table, layout)
        for column in table.form.declared?.strings ?? [] where options.like == nil {
            guard layout.features.contains(column) || layout.label == column, !textColumns[column] else { continue }
            notes.append(
                "column \"\(layout.names[column])\" has strings, which are read as numbers; "
                    + "if they are codes, name the column in \(Setting.category)")
        }
        if textColumns.contains(true) {
            unsafe try categorise(text, &chunks, layout, target, textColumns)
            texts = TextColumn.merging(chunks, columns: slots.indices.filter { textColumns[$0] }, team: team)
            // A column that lacks all its dates has only missing values.
            texts = texts.filter { $0.value.table.count > 0 || !layout.requiringDates.contains($0.key) }
            let marks = unsafe try decimalMarks(of: &chunks, in: text, layout, texts)
            if !table.form.isDecimalKnown && marks.contains(.comma) {
                // The file turns out to use decimal commas. So `1.234` in another column means 1234, and the text must
                // be parsed again.
                return unsafe try read(file, decimal: .comma, make)
            }
            if marks.contains(where: { $0 != nil }) { unsafe try convert(text, &chunks, layout, target, marks) }
            texts = texts.filter { marks[$0.key] == nil }
            let withOtherMark = marks.indices.filter { marks[$0] == spelling.decimal.other }.map { layout.names[$0] }
            if !withOtherMark.isEmpty { spelling.otherDecimalColumns = withOtherMark }
        }
        if let literalColumns {
            // Record the columns that do have a category such as `NA`.
            let used = literalColumns.filter { unsafe texts[$0]?.table.contains { unsafe $0.isMissing } == true }
            let earlier = options.earlier?.table?.literalColumns ?? []
            spelling.literalColumns = Set(earlier + used.map { layout.names[$0] }).sorted()
        }
        let groups = try layout.group.map { column throws(InputError) in
            unsafe try CSVGroups(layout: layout, column: column).read(text, chunks, name: name, team: team)
        }
        if options.like == nil {
            let emptyFeatures = layout.features.indices.filter { k in
                !(0..<rowCount).contains { unsafe !values.pointer[$0 * width + k].isNaN }
            }
            spelling.emptyColumns = emptyFeatures.map { layout.names[layout.features[$0]] }
            spelling.timeColumns = layout.features.filter { texts[$0]?.dates?.hasDate == false }.map {
                layout.names[$0]
            }
        }
        try labels.resize(to: rowCount)
        let fields = try TableFields(
            name: name, layout, values: values, labels: labels, chunks: chunks, texts: texts, groups: groups,
            spelling: spelling, team: team
        )
        chunks = []
        try fields.removeRowNumbers(leftOut: labelledText == nil ? 0 : unlabelled.count)
        fields.convertDates()
        fields.joinWholeNumbers()
        return (try make(fields), notes + fields.notes)
    }

    /// How the table is written, as far as its first lines tell. A model saves this to read later files alike.
    private func initialSpelling(of table: Table, _ layout: CSVLayout) -> TableDialect {
        var spelling = table.spelling(
            columns: layout.names, hasNames: table.head.names != nil, decimal: layout.syntax.decimal)
        if let label = layout.label, table.form.declared?.categories.contains(label) == true {
            spelling.categoricalLabel = layout.names[label]
        }
        spelling.labels = table.form.declared?.labels
        let trained = options.earlier?.table
        spelling.fillsGapsWithZeros = trained == nil ? true : trained?.fillsGapsWithZeros
        spelling.emptyColumns = trained?.emptyColumns
        spelling.timeColumns = trained?.timeColumns
        return spelling
    }

    /// Drops the records without a label, and returns the remaining text; nil if nothing is dropped.
    ///
    /// With `options.needsEveryRow`, the records are kept, and the label column is removed from `layout` instead.
    private func dropUnlabelled(
        _ unlabelled: [Range<Int>], in text: UnsafeBufferPointer<UInt8>, rowCount: Int, _ layout: inout CSVLayout,
        _ notes: inout [String]
    ) throws(InputError) -> EditedText? {
        guard !unlabelled.isEmpty, let label = layout.label else { return nil }
        if options.needsEveryRow {
            layout.removeLabel()
            return nil
        }
        guard unlabelled.count < rowCount else {
            throw InputError(
                at: name, found: "only missing values in column \"\(layout.names[label])\"", expected: "labels")
        }
        notes.append(unsafe "left out: " + EditedText.describe(unlabelled, lacking: "label", in: text))
        return unsafe try EditedText(text, blanking: unlabelled)
    }

    /// The names of the columns that the user or the training data define as categorical.
    private var categoricalColumns: [String] {
        guard let like = options.like else { return options.categories }
        return like.compactMap { if case .indicator(let source, _) = $0.kind { source } else { nil } }
    }

    /// The categorical columns in which words such as `NA` are categories: those that the table declares, and those
    /// that had such a category in training. Nil if neither the table nor the model's rules list such columns.
    private func columnsKeepingMissingWords(of table: Table, _ layout: CSVLayout) -> Set<Int>? {
        let declared = table.form.declared?.categories
        guard let earlier = options.earlier else { return declared.map { Set($0) } }
        guard let names = earlier.table?.literalColumns else { return nil }
        let remembered = layout.names.indices.filter { names.contains(layout.names[$0]) }
        return layout.declaredCategorical.union(givenCategories(layout).keys).intersection(
            remembered + (declared ?? []))
    }

    /// The categories that the training data (`options.like`) prescribe, by column number.
    private func givenCategories(_ layout: CSVLayout) -> [Int: [String]] {
        var given: [Int: [String]] = [:]
        for (column, categories) in zip(layout.features, layout.categories) { given[column] = categories }
        return given
    }

    // MARK: The passes over the text

    /// The first pass: parses all numbers, and finds the columns that have other strings.
    private func parse(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [CSVChunk], _ layout: CSVLayout, _ target: CSVTarget
    ) throws(InputError) {
        var textColumns = [Bool](repeating: false, count: layout.names.count)
        let knownTextColumns = layout.declaredCategorical.union(givenCategories(layout).keys).union(
            layout.requiringDates)
        for column in knownTextColumns { textColumns[column] = true }
        let given = textColumns
        let syntax = layout.syntax
        // The slots are only read, and each chunk writes to its own rows.
        nonisolated(unsafe) let target = unsafe target
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            chunk.textColumns = given
            chunk.remainders = []
            let parser = unsafe CSVParser(
                base: base, begin: base + chunk.text.lowerBound, end: base + chunk.text.upperBound,
                syntax: syntax)
            let first = chunk.rows.lowerBound
            let count = unsafe try parser.parse(
                into: target, firstRow: first, textColumns: &chunk.textColumns, remainders: &chunk.remainders,
                unlabelled: &chunk.unlabelled)
            chunk.rows = first..<first + count
        }
    }

    /// The second pass: numbers the distinct strings of `textColumns` within each chunk.
    private func categorise(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [CSVChunk], _ layout: CSVLayout, _ target: CSVTarget,
        _ textColumns: [Bool]
    ) throws(InputError) {
        let syntax = layout.syntax
        // The slots are only read, and each chunk writes to its own rows.
        nonisolated(unsafe) let target = unsafe target
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            chunk.tables = Array(repeating: CategoryTable(), count: textColumns.count)
            let parser = unsafe CSVParser(
                base: base, begin: base + chunk.text.lowerBound, end: base + chunk.text.upperBound,
                syntax: syntax)
            unsafe try parser.categorise(
                into: target, firstRow: chunk.rows.lowerBound, textColumns: textColumns, tables: &chunk.tables)
        }
    }

    /// The third pass: parses the columns that have a decimal mark in `marks` as numbers such as `1,036` or `$5`.
    private func convert(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [CSVChunk], _ layout: CSVLayout, _ target: CSVTarget,
        _ marks: [DecimalMark?]
    ) throws(InputError) {
        let syntax = layout.syntax
        // The slots are only read, and each chunk writes to its own rows.
        nonisolated(unsafe) let target = unsafe target
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            let parser = unsafe CSVParser(
                base: base, begin: base + chunk.text.lowerBound, end: base + chunk.text.upperBound, syntax: syntax)
            unsafe try parser.convert(
                into: target, firstRow: chunk.rows.lowerBound, marks: marks, remainders: &chunk.remainders)
        }
    }

    /// Finds the non-numeric columns whose fields are all numbers in some notation, such as `1,036` or `$5`. Returns
    /// the decimal mark of each, and nil for other columns.
    ///
    /// Throws if a mostly numeric column has fields that are not numbers. The error names the first such field of each
    /// column.
    private func decimalMarks(
        of chunks: inout [CSVChunk], in text: UnsafeBufferPointer<UInt8>, _ layout: CSVLayout,
        _ texts: [Int: TextColumn]
    ) throws(InputError) -> [DecimalMark?] {
        var marks = [DecimalMark?](repeating: nil, count: layout.names.count)
        let followsTraining = options.like != nil
        // Any text is allowed in a column with known categories, and in labels that are matched to a model's classes.
        let categorical = Set(givenCategories(layout).keys).union(layout.declaredCategorical)
        var faults = unsafe try dateFaults(in: text, layout, texts, except: categorical)
        let undecidedColumns = (layout.features + [layout.label].compactMap(\.self)).filter { column in
            guard let strings = texts[column], !categorical.contains(column), strings.dates == nil else { return false }
            if layout.requiringDates.contains(column) { return false }
            let wasNumeric = followsTraining && column != layout.label
            return wasNumeric || !strings.areHexCodes
        }
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            chunk.tallies = undecidedColumns.map { [tables = chunk.tables] in
                unsafe tables[$0].tally(layout.syntax, base: base)
            }
        }
        for (place, column) in undecidedColumns.enumerated() {
            let tally = chunks.reduce(into: FieldTally()) { $0 += $1.tallies[place] }
            let expectedMark = layout.syntax.decimal.map { layout.otherDecimalColumns.contains(column) ? $0.other : $0 }
            let verdict = tally.verdict(column: layout.names[column], usual: expectedMark)
            let isFeature = column != layout.label
            func faultAmongDates() -> CSVFault? {
                unsafe texts[column]?.table.faultAmongDates(
                    column: layout.names[column], isNumeric: followsTraining, base: text.baseAddress!)
            }
            if followsTraining, let expectedMark, let odd = tally.stray(from: expectedMark) {
                let remedy = "\(Setting.decimal) names another mark for the whole file"
                faults.append(
                    CSVFault(
                        position: odd.position, found: quoted(odd.text),
                        expected: "a number with the decimal mark of the other rows (\(remedy))"))
            } else if case .numbers(let mark) = verdict {
                marks[column] = mark
            } else if followsTraining {
                // The feature was numeric in training, so even one other field is an error.
                if isFeature, let odd = tally.odd(usual: expectedMark) {
                    faults.append(
                        faultAmongDates()
                            ?? CSVFault(
                                position: odd.position, found: quoted(odd.text),
                                expected: "a number, as in the training data"))
                } else if isFeature, case .mistake(let fault) = verdict {
                    faults.append(fault)
                }
            } else if case .mistake(let fault) = verdict {
                faults.append(fault)
            } else if isFeature, let fault = faultAmongDates() {
                faults.append(fault)
            }
        }
        unsafe try refuse(faults, in: text, layout)
        return marks
    }

    /// The first field of each column that breaks the rules of the training data: a date among numbers, anything else
    /// among dates, or a date that is invalid in their order of day and month.
    ///
    /// Throws if neither the dates nor the training data tell the order, because a guess could differ from training.
    private func dateFaults(
        in text: UnsafeBufferPointer<UInt8>, _ layout: CSVLayout, _ texts: [Int: TextColumn],
        except categorical: Set<Int>
    ) throws(InputError) -> [CSVFault] {
        let columns = layout.features.filter { !categorical.contains($0) }
        func isAmbiguous(_ column: Int) -> Bool {
            layout.isDayFirst[column] == nil && texts[column]?.dates?.isAmbiguous == true
        }
        if options.like != nil, let column = columns.first(where: isAmbiguous) {
            throw InputError(
                at: name,
                found: "dates in column \"\(layout.names[column])\" of which the day or the month may come first",
                expected: "dates such as 2024-12-31")
        }
        return columns.compactMap { column -> CSVFault? in
            guard let strings = texts[column] else { return nil }
            let base = text.baseAddress!
            let name = layout.names[column]
            let hadTimes = options.earlier?.table?.timeColumns?.contains(name)
            let hasOtherKind = hadTimes != nil && strings.dates?.hasDate == hadTimes
            if layout.requiringDates.contains(column) && (strings.dates == nil || hasOtherKind) {
                return unsafe strings.table.firstNonDate(column: name, hadTimes: hadTimes, base: base)
            }
            if strings.dates == nil { return nil }
            if layout.requiringNumbers.contains(column) {
                return unsafe strings.table.firstDate(column: name, base: base)
            }
            return layout.isDayFirst[column].flatMap { unsafe strings.table.strayDate(dayFirst: $0, base: base) }
        }
    }

    /// Throws an error for the earliest of the faults, if there are any. Its message also lists up to 20 others.
    private func refuse(_ faults: [CSVFault], in text: UnsafeBufferPointer<UInt8>, _ layout: CSVLayout)
        throws(InputError)
    {
        guard let fault = faults.min(by: { $0.position < $1.position }) else { return }
        let first = unsafe InputError(fault, in: text, of: name)
        let isInFirstLine = unsafe fault.position < endOfLine(in: text, from: layout.dataStart)
        let others = faults.filter { $0.position > fault.position }.prefix(20).map {
            unsafe InputError($0, in: text, of: name)
        }
        throw InputError(
            at: first.place, found: first.found,
            expected: first.expected + (isInFirstLine ? layout.headerHint ?? "" : "")
                + others.map { "; also \($0.place): \($0.found)" }.joined())
    }

    // MARK: After the passes

    /// Closes the gaps that chunks leave if they have fewer rows than lines. Returns the number of rows.
    private static func closeGaps(_ chunks: inout [CSVChunk], _ target: CSVTarget) -> Int {
        let rows = chunks.map(\.rows)
        let width = unsafe target.width
        unsafe Blocks.closeGaps(between: rows.map { $0.lowerBound * width..<$0.upperBound * width }, in: target.values)
        let places = unsafe Blocks.closeGaps(between: rows, in: target.labels)
        for k in chunks.indices { chunks[k].move(to: places[k].lowerBound) }
        return places.last?.upperBound ?? 0
    }
}
