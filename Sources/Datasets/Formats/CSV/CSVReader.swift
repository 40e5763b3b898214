// Reads CSV text into a dense data set. The reading thread uses it, and has the workers parse the text.

internal import Glibc
internal import Platform

/// Reads CSV text with all workers of a team. The result does not depend on the number of workers.
///
/// A column is numeric if every field is a number or missing. If only most fields are numbers, the others are reported as errors (`FieldTally`). Any
/// other column is categorical and becomes an indicator for each category, in the order of their UTF-8 bytes. A missing category is missing in all
/// indicators.
///
/// The whole text stays in memory for further passes, because the type of a column is known only at its end.
struct CSVReader {
    let name: String
    let options: DenseReader.Options
    let team: WorkerTeam
    let chunkBytes: Int

    /// The rows, and notes for the user on how they were read.
    typealias Result = (dataset: DenseDataset, notes: [String])

    func read(_ file: UnsafeBufferPointer<UInt8>) throws(InputError) -> Result {
        let (result, notes) = unsafe try Table.decoding(file) { text throws(InputError) in
            unsafe try read(text, decimal: options.decimal)
        }
        return (result.dataset, result.notes + notes)
    }

    private func read(_ file: UnsafeBufferPointer<UInt8>, decimal: DecimalMark?) throws(InputError) -> Result {
        let known = TableOptions(
            expected: "rows of fields separated by commas, semicolons or tabs", hasNames: options.header.hasNames,
            separator: options.separator, decimal: decimal, missing: options.missing)
        let table = unsafe try Table(file, name: name, options: known)
        defer { withExtendedLifetime(table) {} }
        var layout = try CSVLayout(table, name: name, options: options)
        var notes = table.form.notes + layout.notes
        var (chunks, room) = try table.chunks(ofBytes: chunkBytes, team: team)
        let width = layout.features.count
        var values = try PageBuffer<Double>(count: room * width, hugePages: true)
        var labels = try PageBuffer<Double>(count: room)
        var target = unsafe CSVTarget(slots: layout.slots, width: width, values: values.pointer, labels: labels.pointer)

        unsafe try parse(table.text, &chunks, layout, target)
        let unlabelled = chunks.flatMap(\.unlabelled)
        let rest = unsafe try handle(
            unlabelled, in: table.text, rowCount: chunks.map(\.rows.count).reduce(0, +), &layout, &notes)
        defer { withExtendedLifetime(rest) {} }
        let text = unsafe rest?.text ?? table.text
        let slots = layout.slots
        if !unlabelled.isEmpty {
            // The first pass has judged the types of the columns by fields that no longer count.
            unsafe target = CSVTarget(slots: slots, width: width, values: values.pointer, labels: labels.pointer)
            unsafe try parse(text, &chunks, layout, target)
        }
        var textColumns = layout.names.indices.map { column in chunks.contains { $0.textColumns[column] } }
        if slots.indices.contains(where: { unsafe textColumns[$0] && slots[$0] != CSVTarget.ignored }) {
            unsafe try categorise(text, &chunks, layout, target, textColumns)
            let marks = unsafe try decimalMarks(of: chunks, in: text, layout, textColumns, &notes)
            if !table.form.isDecimalKnown && marks.contains(.comma) {
                // With decimal commas, 1.234 in another column means 1234, so the text is parsed again.
                return unsafe try read(file, decimal: .comma)
            }
            if marks.contains(where: { $0 != nil }) { unsafe try convert(text, &chunks, layout, target, marks) }
            for column in marks.indices where marks[column] != nil { textColumns[column] = false }
        }
        let rowCount = unsafe Self.closeGaps(&chunks, target)
        if rowCount == 0 {
            throw InputError(at: name, found: "no rows", expected: "rows below the column names")
        }
        if let k = unsafe rowNumbers(
            in: values.pointer, rowCount, leftOut: rest == nil ? 0 : unlabelled.count, layout, textColumns)
        {
            notes.append(
                "column \"\(layout.names[layout.features[k]])\" only counts the rows and is left out; rename it to use it as a feature"
            )
            layout.remove(feature: k)
            unsafe Self.remove(k, from: values.pointer, rowCount, width: width)
        }
        try values.resize(to: rowCount * layout.features.count)
        try labels.resize(to: rowCount)

        let categories = try categories(of: chunks, layout, textColumns)
        if options.like == nil {
            for (column, texts) in categories.sorted(by: { $0.key < $1.key }) {
                if let note = Self.note(onSimilar: texts, in: layout.names[column]) { notes.append(note) }
                if !layout.named.contains(column), let note = Self.note(onQuantities: texts, in: layout.names[column]) {
                    notes.append(note)
                }
            }
        }
        var classNames: [String]?
        if let label = layout.label, let texts = categories[label] {
            classNames = texts
            let labels = unsafe labels.pointer
            for chunk in chunks {
                let numbers = Self.numbers(of: chunk.tables[label], in: texts)
                for row in chunk.rows { unsafe labels[row] = numbers[Int(labels[row])] }
            }
        }
        unsafe number(values.pointer, &chunks, layout, categories, &notes)
        let columns = layout.features.flatMap { column in
            let name = layout.names[column]
            return categories[column].map { $0.map { DenseColumn(column: name, category: $0) } }
                ?? [DenseColumn(name: name)]
        }
        let counts = layout.features.map { categories[$0]?.count }
        let groups = try layout.group.map { column throws(InputError) in
            unsafe try CSVGroups(layout: layout, column: column).read(text, chunks, name: name, team: team)
        }
        let dataset = DenseDataset(
            name: name, columns: columns, labelName: layout.label.map { layout.names[$0] }, classNames: classNames,
            values: .doubles(ValuePages(values)),
            packing: counts.contains { $0 != nil } ? try PackedColumns(categories: counts) : nil,
            labels: try LabelPages(labels, remainders: classNames == nil ? chunks.flatMap(\.remainders) : []),
            fileColumns: layout.names, groups: groups)
        return (dataset, notes)
    }

    /// Returns the text without the records that have no label; nil if all records stay. If every row is needed, it
    /// removes the label from `layout` instead.
    private func handle(
        _ unlabelled: [Range<Int>], in text: UnsafeBufferPointer<UInt8>, rowCount: Int, _ layout: inout CSVLayout,
        _ notes: inout [String]
    ) throws(InputError) -> EditedText? {
        guard !unlabelled.isEmpty, let label = layout.label else { return nil }
        let rows = unsafe EditedText.describe(unlabelled, lacking: "label", in: text)
        if options.needsEveryRow {
            notes.append("\(rows), so all rows are read without labels")
            layout.removeLabel()
            return nil
        }
        guard unlabelled.count < rowCount else {
            throw InputError(
                at: name, found: "only missing values in column \"\(layout.names[label])\"", expected: "labels")
        }
        notes.append("left out: \(rows)")
        return unsafe try EditedText(text, blanking: unlabelled)
    }

    /// The categories that `options.like` determines, by the number of the column.
    private func givenCategories(_ layout: CSVLayout) -> [Int: [String]] {
        var given: [Int: [String]] = [:]
        for (column, categories) in zip(layout.features, layout.categories) { given[column] = categories }
        return given
    }

    // MARK: The passes over the text

    private func parse(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [CSVChunk], _ layout: CSVLayout, _ target: CSVTarget
    ) throws(InputError) {
        var textColumns = [Bool](repeating: false, count: layout.names.count)
        for column in layout.named.union(givenCategories(layout).keys) { textColumns[column] = true }
        let (given, syntax) = (textColumns, layout.syntax)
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

    private func categorise(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [CSVChunk], _ layout: CSVLayout, _ target: CSVTarget,
        _ textColumns: [Bool]
    ) throws(InputError) {
        let syntax = layout.syntax
        // As in `parse`.
        nonisolated(unsafe) let target = unsafe target
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            chunk.tables = textColumns.map { _ in CategoryTable() }
            chunk.tallies = textColumns.map { _ in FieldTally() }
            let parser = unsafe CSVParser(
                base: base, begin: base + chunk.text.lowerBound, end: base + chunk.text.upperBound,
                syntax: syntax)
            unsafe try parser.categorise(
                into: target, firstRow: chunk.rows.lowerBound, textColumns: textColumns, tables: &chunk.tables,
                tallies: &chunk.tallies)
        }
    }

    private func convert(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [CSVChunk], _ layout: CSVLayout, _ target: CSVTarget,
        _ marks: [DecimalMark?]
    ) throws(InputError) {
        let syntax = layout.syntax
        // As in `parse`.
        nonisolated(unsafe) let target = unsafe target
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            let parser = unsafe CSVParser(
                base: base, begin: base + chunk.text.lowerBound, end: base + chunk.text.upperBound, syntax: syntax)
            unsafe try parser.convert(
                into: target, firstRow: chunk.rows.lowerBound, marks: marks, remainders: &chunk.remainders)
        }
    }

    /// The decimal mark of each text column whose fields are all numbers in some notation, such as `1,036` or `$5`; nil for other columns.
    ///
    /// If a column of numbers has fields that are not numbers, throws an error for the earliest of them.
    private func decimalMarks(
        of chunks: [CSVChunk], in text: UnsafeBufferPointer<UInt8>, _ layout: CSVLayout, _ textColumns: [Bool],
        _ notes: inout [String]
    ) throws(InputError) -> [DecimalMark?] {
        var marks = [DecimalMark?](repeating: nil, count: textColumns.count)
        var faults: [CSVFault] = []
        // Any text is allowed in a column with known categories, and in labels that are matched to a model's classes.
        let given = Set(givenCategories(layout).keys).union(layout.named)
        let judged = layout.features + [layout.label].compactMap(\.self)
        for column in judged where textColumns[column] && !given.contains(column) {
            let tally = chunks.reduce(into: FieldTally()) { $0 += $1.tallies[column] }
            let usual = layout.syntax.decimal
            let verdict = tally.verdict(column: layout.names[column], usual: usual)
            if case .numbers(let mark, let note) = verdict {
                marks[column] = mark
                notes.append(note)
            } else if options.like != nil {
                if column != layout.label, let odd = tally.odd(usual: usual) {
                    faults.append(
                        CSVFault(
                            position: odd.position, found: quoted(odd.text),
                            expected: "a number, as in the training data"))
                }
            } else if case .mistake(let fault) = verdict {
                faults.append(fault)
            }
        }
        guard let fault = faults.min(by: { $0.position < $1.position }) else { return marks }
        let first = unsafe InputError(fault, in: text, of: name)
        let isInFirstLine = unsafe fault.position < endOfLine(in: text, from: layout.dataStart)
        throw InputError(
            at: first.place, found: first.found,
            expected: first.expected + (isInFirstLine ? layout.headerHint ?? "" : ""))
    }

    // MARK: After the passes

    /// Closes the gaps between the rows of the chunks; returns the number of rows.
    private static func closeGaps(_ chunks: inout [CSVChunk], _ target: CSVTarget) -> Int {
        var next = 0
        for k in chunks.indices {
            let rows = chunks[k].rows
            if rows.lowerBound != next {
                let (width, count) = unsafe (target.width, rows.count)
                unsafe (target.values + next * width).update(
                    from: target.values + rows.lowerBound * width, count: count * width)
                unsafe (target.labels + next).update(from: target.labels + rows.lowerBound, count: count)
            }
            chunks[k].move(to: next)
            next += rows.count
        }
        return next
    }

    /// The minimum number of rows for detecting a row-number column. Fewer values may be consecutive by chance.
    private static let leastRowsToCount = 10

    /// A feature that only numbers the rows from 0 or 1. In a file sorted by class, such a feature would reveal the
    /// class. Up to `leftOut` numbers may be missing.
    private func rowNumbers(
        in values: UnsafePointer<Double>, _ rowCount: Int, leftOut: Int, _ layout: CSVLayout, _ textColumns: [Bool]
    ) -> Int? {
        let width = layout.features.count
        if rowCount < Self.leastRowsToCount || width < 2 { return nil }
        return layout.features.indices.first { k in
            let column = layout.features[k]
            guard layout.possibleRowNumbers.contains(column), !textColumns[column] else { return false }
            let first = unsafe values[k]
            let last = unsafe values[(rowCount - 1) * width + k]
            let isCounting =
                last - first < Double(rowCount + leftOut)
                && (1..<rowCount).allSatisfy { row in
                    let step = unsafe values[row * width + k] - values[(row - 1) * width + k]
                    return step >= 1 && step == step.rounded()
                }
            guard column == 0 && layout.hasIndexColumn else {
                return isCounting && first >= 0 && first == first.rounded() && last <= Double(rowCount + leftOut)
            }
            // The index of a shuffled or filtered data frame has other numbers, but each of them only once.
            var seen: Set<Int> = []
            return isCounting
                || (0..<rowCount).allSatisfy { row in
                    Int(exactly: unsafe values[row * width + k]).map { seen.insert($0).inserted } ?? false
                }
        }
    }

    /// Removes the value at index `k` from each row.
    private static func remove(_ k: Int, from values: UnsafeMutablePointer<Double>, _ rowCount: Int, width: Int) {
        var next = 0
        for place in 0..<rowCount * width where place % width != k {
            unsafe values[next] = values[place]
            next += 1
        }
    }

    /// The categories of each text column, by the number of the column.
    private func categories(
        of chunks: [CSVChunk], _ layout: CSVLayout, _ textColumns: [Bool]
    ) throws(InputError) -> [Int: [String]] {
        var categories = givenCategories(layout)
        for column in layout.features + [layout.label].compactMap({ $0 })
        where textColumns[column] && categories[column] == nil {
            let texts = chunks.reduce(into: Set<String>()) { $0.formUnion($1.tables[column].strings) }
            if texts.count > CategoryTable.limit || chunks.contains(where: { $0.tables[column].hasMore }) {
                throw InputError(
                    at: name, found: CategoryTable.tooMany(in: layout.names[column]), expected: CategoryTable.expected)
            }
            categories[column] = texts.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
        }
        return categories
    }

    /// Maps each category number in a chunk's table to the category's index in `texts`, or to -1 if it is absent.
    private static func numbers(of table: CategoryTable, in texts: [String]) -> [Double] {
        let places = Dictionary(uniqueKeysWithValues: texts.enumerated().map { ($1, Double($0)) })
        return table.strings.map { places[$0] ?? -1 }
    }

    /// Renumbers the categories so that all chunks agree. A category that is not among the known ones becomes -1, and a note reports it.
    private func number(
        _ values: UnsafeMutablePointer<Double>, _ chunks: inout [CSVChunk], _ layout: CSVLayout,
        _ categories: [Int: [String]], _ notes: inout [String]
    ) {
        let features = layout.features
        if !features.contains(where: { categories[$0] != nil }) { return }
        // Each chunk writes to its own rows.
        nonisolated(unsafe) let values = unsafe values
        let unknown = Locked([Int](repeating: 0, count: features.count))
        team.share(&chunks) { _, chunk in
            for (k, column) in features.enumerated() {
                guard let categories = categories[column] else { continue }
                let numbers = Self.numbers(of: chunk.tables[column], in: categories)
                var count = 0
                for row in chunk.rows {
                    let place = row * features.count + k
                    let value = unsafe values[place]
                    if value.isNaN { continue }
                    unsafe values[place] = numbers[Int(value)]
                    if unsafe values[place] < 0 { count += 1 }
                }
                if count > 0 { unknown.withLock { $0[k] += count } }
            }
        }
        for (k, count) in unknown.withLock({ $0 }).enumerated() where count > 0 {
            let column = features[k]
            let known = Set(categories[column] ?? [])
            let example = chunks.lazy.flatMap { $0.tables[column].strings }.first { !known.contains($0) } ?? ""
            notes.append(
                "column \"\(layout.names[column])\": \(count) row\(count == 1 ? " has" : "s have") texts that "
                    + "the training data do not have, such as \(TextLines.shown(example)); their indicators are all 0")
        }
    }
}
