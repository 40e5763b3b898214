// Holds the parsed fields of a table until they become dense or sparse rows. The reading thread uses this code.

internal import Platform

/// The parsed fields of a table, each as a number: its value, the index of its string, or NaN if it is missing.
final class TableFields {
    let name: String
    private(set) var layout: CSVLayout
    let labels: LabelPages
    /// The classes that the labels index; nil if the labels are numbers.
    let classNames: [String]?
    let groups: RowGroups?
    let spelling: TableDialect
    let team: WorkerTeam
    /// The rows of each chunk. Until `renumber` is called, each chunk numbers its strings independently.
    let chunks: [Range<Int>]
    /// Notes for the user.
    var notes: [String] = []
    /// Tells for each row whether it will be held out for testing; nil if none will.
    var isHeldOut: [Bool]?
    /// `width` numbers for each row.
    private(set) var values: PageBuffer<Double>
    /// The distinct strings of each non-numeric column, by column number.
    private var texts: [Int: TextColumn]

    var rowCount: Int { labels.count }
    /// The number of features. Feature k is the column `layout.features[k]` of the file.
    var width: Int { layout.features.count }
    var labelName: String? { layout.label.map { layout.names[$0] } }
    func name(ofFeature k: Int) -> String { layout.names[layout.features[k]] }
    func hasDates(feature k: Int) -> Bool { layout.dateColumns.contains(layout.features[k]) }
    func isDayFirst(feature k: Int) -> Bool? { layout.isDayFirst[layout.features[k]] }
    func isDeclaredCategorical(_ feature: Int) -> Bool { layout.declaredCategorical.contains(layout.features[feature]) }
    /// The first of the years for which two digits stand; nil for the default.
    func firstYear(feature k: Int) -> Int? {
        layout.years[layout.features[k]].flatMap { $0 == .usual ? nil : $0.first }
    }
    /// The distinct strings of feature k; nil for a numeric column.
    func texts(ofFeature k: Int) -> TextColumn? { texts[layout.features[k]] }

    init(
        name: String, _ layout: CSVLayout, values: consuming PageBuffer<Double>, labels: consuming PageBuffer<Double>,
        chunks: [CSVChunk], texts: [Int: TextColumn], groups: RowGroups?, spelling: TableDialect, team: WorkerTeam
    ) throws(InputError) {
        var classes: [String]?
        if let label = layout.label, let column = texts[label] {
            let names = try column.categories(of: layout.names[label], in: name)
            let places = column.places(in: names)
            let labels = unsafe labels.pointer
            let rows = chunks.map(\.rows)
            // Translate each label from its chunk's string number to the column's, and then to the index of its class.
            Blocks.forEach(in: rows) { chunk in
                let numbers = column.numbers[chunk]
                for row in rows[chunk] { unsafe labels[row] = places[Int(numbers[Int(labels[row])])] }
            }
            classes = names
        }
        self.labels = try LabelPages(labels, remainders: classes == nil ? chunks.flatMap(\.remainders) : [])
        self.values = values
        self.name = name
        self.layout = layout
        self.texts = texts
        self.groups = groups
        self.spelling = spelling
        self.team = team
        self.chunks = chunks.map(\.rows)
        classNames = classes
    }

    /// Leaves out feature k, with a note that gives the `reason`.
    func remove(feature k: Int, because reason: String) {
        notes.append("column \"\(name(ofFeature: k))\" \(reason)")
        let values = unsafe values.pointer
        let width = width
        // Each block packs its rows at its own start. The gaps between the blocks are closed afterwards.
        let kept = Blocks.map(of: rowCount, length: Blocks.length(forRowsOf: width)) { rows in
            let start = rows.lowerBound * width
            for (place, row) in rows.enumerated() {
                let from = unsafe values + row * width
                let to = unsafe values + start + place * (width - 1)
                unsafe to.update(from: from, count: k)
                unsafe (to + k).update(from: from + k + 1, count: width - k - 1)
            }
            return start..<start + rows.count * (width - 1)
        }
        unsafe Blocks.closeGaps(between: kept, in: values)
        layout.remove(feature: k)
    }

    /// Converts dates and times to numbers, unless the user or the training data define the column as categorical.
    func convertDates() {
        let dates = (0..<width).map { k in
            let isCategorical = layout.categories[k] != nil || isDeclaredCategorical(k)
            let column = isCategorical ? nil : texts(ofFeature: k)?.dates
            return column?.read(dayFirst: isDayFirst(feature: k), years: layout.years[layout.features[k]])
        }
        renumber(dates.map { $0?.days })
        for case (let k, let parsed?) in dates.enumerated() {
            if let doubt = parsed.doubt { notes.append("column \"\(name(ofFeature: k))\" \(doubt)") }
            layout.isDayFirst[layout.features[k]] = parsed.isDayFirst
            layout.years[layout.features[k]] = parsed.years
            layout.dateColumns.insert(layout.features[k])
            texts[layout.features[k]] = nil
        }
    }

    /// Whether feature k is numeric, and any row has a value for it.
    func hasNumbers(feature k: Int) -> Bool {
        guard texts(ofFeature: k) == nil else { return false }
        let values = unsafe values.pointer
        let width = width
        return Blocks.firstIndex(of: rowCount) { unsafe !values[$0 * width + k].isNaN } != nil
    }

    /// Whether `1005.0` and `1005` are the same category in feature k.
    func joinsWholeNumbers(feature k: Int) -> Bool { layout.joiningWholeNumbers.contains(layout.features[k]) }

    /// Merges categories such as `1005` and `1005.0`, in the features for which that is enabled.
    func joinWholeNumbers() {
        var columns = layout.features.filter(layout.joiningWholeNumbers.contains).compactMap { column in
            texts[column].map { (number: column, texts: $0) }
        }
        if columns.isEmpty { return }
        team.share(columns: &columns, sizes: columns.map(\.texts.table.count)) { _, column in
            column.texts.joinWholeNumbers()
        }
        for column in columns { texts[column.number] = column.texts }
    }

    /// Replaces the index of each string with its entry in `places`, which has an array for each categorical feature.
    func renumber(_ places: [[Double]?]) {
        let features = places.indices.filter { places[$0] != nil }
        if features.isEmpty { return }
        let width = width
        let numbers = features.map { texts(ofFeature: $0)!.numbers }
        // Each chunk writes to its own rows.
        nonisolated(unsafe) let values = unsafe values.pointer
        var chunks = chunks
        team.share(&chunks) { chunk, rows in
            // The new values of this chunk's strings, feature after feature. `starts` has the offset of each feature.
            var replacements = [Double]()
            var starts = [Int]()
            for (k, numbers) in zip(features, numbers) {
                let places = places[k]!
                starts.append(replacements.count)
                replacements += numbers[chunk].map { places[Int($0)] }
            }
            for row in rows {
                for i in features.indices {
                    let field = unsafe values + row * width + features[i]
                    if unsafe !field.pointee.isNaN {
                        unsafe field.pointee = replacements[starts[i] + Int(field.pointee)]
                    }
                }
            }
        }
    }

    /// Adds the strings that the training data lacked to the categories of their columns. If dense rows have no room
    /// for all of them, the most frequent ones are added.
    func addNewCategories() {
        for k in 0..<width {
            guard let known = layout.categories[k], let column = texts(ofFeature: k) else { continue }
            let places = column.places(in: known)
            let table = column.table
            let new = places.indices.filter { places[$0] < 0 }.sorted { table.counts[$0] > table.counts[$1] }
            let room = max(0, CategoryTable.limit - known.count)
            layout.add(categories: Spellings.distinct(new.prefix(room).map { table.names[$0] }), toFeature: k)
        }
    }

    /// Builds dense rows with a one-hot indicator for each category. If a category is missing, all its indicators are
    /// missing. The result takes ownership of the values. `followsTraining` means that training data set the columns.
    func denseRows(followsTraining: Bool) throws(InputError) -> DenseDataset {
        let categories = try (0..<width).map { k throws(InputError) -> [String]? in
            if let given = layout.categories[k] { return given }
            return try texts(ofFeature: k)?.categories(of: name(ofFeature: k), in: name)
        }
        if !followsTraining { noteSuspicious(categories) }
        let places = (0..<width).map { texts(ofFeature: $0)?.places(in: categories[$0] ?? []) }
        renumber(places)
        for case (let k, let places?) in places.enumerated() { noteUnknownStrings(ofFeature: k, places: places) }
        let columns = (0..<width).flatMap { k -> [DenseColumn] in
            let name = name(ofFeature: k)
            guard let columnCategories = categories[k] else {
                return [
                    DenseColumn(
                        name: name, hasDates: hasDates(feature: k), isDayFirst: isDayFirst(feature: k),
                        firstYear: firstYear(feature: k))
                ]
            }
            let joins = joinsWholeNumbers(feature: k)
            return columnCategories.map {
                DenseColumn(column: name, category: $0, joinsWholeNumbers: joins && Spellings.isWholeNumber($0.utf8))
            }
        }
        let counts = categories.map { $0?.count }
        var taken = try PageBuffer<Double>(count: 0)
        swap(&taken, &values)
        try taken.resize(to: rowCount * width)
        return DenseDataset(
            name: name, columns: columns, labelName: labelName, classNames: classNames,
            values: .doubles(ValuePages(taken)),
            packing: counts.contains { $0 != nil } ? try PackedColumns(categories: counts) : nil, labels: labels,
            fileColumns: layout.names, groups: groups)
    }

    /// Adds a note if feature k has strings that match no category. These have -1 in `places`.
    private func noteUnknownStrings(ofFeature k: Int, places: [Double]) {
        guard let first = places.firstIndex(of: -1), let table = texts(ofFeature: k)?.table else { return }
        var count = 0
        for (place, rows) in zip(places, table.counts) where place < 0 { count += rows }
        notes.append(
            "column \"\(name(ofFeature: k))\": \(count) row\(count == 1 ? " has" : "s have") texts that "
                + "the model does not know, such as \(TextLines.shown(table.strings[first])); "
                + "they are left out, so their indicators are all 0"
        )
    }

    /// Adds notes on categories that the user may not have intended.
    private func noteSuspicious(_ categories: [[String]?]) {
        let all = Array(zip(layout.features, categories)) + (layout.label.map { [($0, classNames)] } ?? [])
        for case (let column, let columnCategories?) in all.sorted(by: { $0.0 < $1.0 })
        where texts[column]?.areHexCodes != true {
            let name = layout.names[column]
            let isDeclared = layout.declaredCategorical.contains(column)
            let quantities = isDeclared ? nil : Self.note(onQuantities: columnCategories, in: name)
            notes += [Self.note(onSimilar: columnCategories, in: name), quantities].compactMap(\.self)
        }
        noteIntegerCodes(isClickLog: texts.values.contains(where: \.areHexCodes))
    }
}
