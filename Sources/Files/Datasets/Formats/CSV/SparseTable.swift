// Turns the fields of a table into sparse rows. The reading thread calls it, and the workers write the rows.

internal import Platform

/// A table as sparse rows, with one feature per numeric column and one per category. Missing values and unknown
/// categories have no entry.
package struct SparseTable: Sendable {
    package let dataset: SparseDataset
    package let encoding: TableEncoding
    package let hasLabels: Bool
    package let groups: RowGroups?
    package let spelling: TableDialect

    /// The rows in the form that loading a sparse file returns.
    package func loaded(textBytes: Int, seconds: Double) -> DatasetFile.Loaded {
        .init(dataset: dataset, textBytes: textBytes, seconds: seconds, isFromCache: false, cacheFailure: nil)
    }
}

extension TableFields {
    /// Chooses the features for training rows, and adds notes on the choice. With `hashing`, all categories are hashed
    /// into that many features. Otherwise they are hashed only if there are more than `maxCategories`.
    /// `positive` has the labels to merge into the positive class.
    func encoding(
        hashing: Int?, maxCategories: Int, scaling: ColumnScaling, positive: [String]?
    ) throws(InputError) -> TableEncoding {
        try removeUniqueNumbers()
        for k in 0..<width where !isDeclaredCategorical(k) { try checkCategories(ofFeature: k) }
        if let classNames, let labelName, let note = Self.note(onSimilar: classNames, in: labelName) {
            notes.append(note)
        }
        let codeCount = (0..<width).reduce(0) { $0 + (texts(ofFeature: $1)?.table.count ?? 0) }
        let hashedFeatures = hashing ?? (codeCount > maxCategories ? maxCategories : nil)
        let isHashed = hashedFeatures != nil
        if let hashedFeatures, hashing == nil {
            notes.append(
                "\(codeCount) codes are hashed into \(hashedFeatures) features; \(Setting.hash) sets their number")
        }
        let profiles = NumberProfile.all(of: self)
        noteIntegerCodes(isClickLog: true, profiles: profiles)
        let columns = NumberProfile.scales(profiles, of: self, scaling).enumerated().map { k, scale in
            // A column without any value becomes categorical with no categories, so that later files may have anything
            // in it.
            let table = texts(ofFeature: k)?.table ?? CategoryTable()
            let codes = hasNumbers(feature: k) ? nil : TableEncoding.Codes(table.codes())
            // With hashing, later files may have integer categories even if this file has none.
            let mayBeWhole = codes != nil && (isHashed || texts(ofFeature: k)?.hasWholeNumbers == true)
            // A flag is nil instead of false, so that the saved JSON leaves it out.
            return TableEncoding.Column(
                name: name(ofFeature: k), scale: codes == nil ? scale : nil, codes: isHashed ? nil : codes,
                isDayFirst: isDayFirst(feature: k), hasDates: hasDates(feature: k) ? true : nil,
                joinsWholeNumbers: mayBeWhole && joinsWholeNumbers(feature: k) ? true : nil,
                firstYear: firstYear(feature: k), wasEmpty: codes?.table.count == 0 ? true : nil,
                truthValues: isHashed && table.areTruthValues ? table.strings : nil)
        }
        var twoClasses: [String]?
        if let positive, let classNames, classNames.count > 2 {
            twoClasses = try classNames.twoClasses(positive: positive)
        }
        return TableEncoding(
            columns: columns, hashedFeatures: hashedFeatures, joinsSpellings: isHashed ? true : nil,
            composesAccents: true, fileColumns: layout.names, label: labelName, classNames: twoClasses ?? classNames,
            positive: twoClasses == nil ? nil : positive)
    }

    /// Throws if nearly all distinct strings of a feature are numbers. The column is then probably numeric, with an
    /// unrecognised word for missing values. `FieldTally` misses this case if the word fills many rows.
    private func checkCategories(ofFeature k: Int) throws(InputError) {
        guard let column = texts(ofFeature: k), !column.areHexCodes else { return }
        let table = column.table
        let syntax = layout.syntax
        let title = name(ofFeature: k)
        let words = Blocks.indices(of: table.count, length: Blocks.shortLength) {
            unsafe syntax.number(table.fields[$0]) == nil
        }
        let areWordsRare = 20 * words.count < table.count
        if areWordsRare, let word = words.max(by: { table.counts[$0] < table.counts[$1] }) {
            throw InputError(
                at: name,
                found:
                    "\(TextLines.shown(table.names[word])) among \(table.count - words.count) different numbers in column \"\(title)\"",
                expected:
                    "a number (\(Setting.missing) WORD reads a word as a missing value, \(Setting.category) \(title) reads the whole column as categories)"
            )
        }
        let sample = (0..<min(table.count, CategoryTable.limit)).map { table.names[$0] }
        if let note = Self.note(onQuantities: sample, of: table.count, in: title) { notes.append(note) }
        // Report similar categories only if there are few. Among many, such as IDs in base 64, some differ only in case
        // by chance.
        if sample.count == table.count, let note = Self.note(onSimilar: Spellings.distinct(sample), in: title) {
            notes.append(note)
        }
    }

    /// Builds the rows with the features of `encoding`. With `needsEveryRow`, an unknown label is not an error.
    func sparseRows(_ encoding: TableEncoding, needsEveryRow: Bool) throws(InputError) -> SparseTable {
        var labels = labels
        var hasLabels = labelName != nil
        do throws(InputError) {
            if let positive = encoding.positive, let chosen = classNames?.places(ofLabels: positive) {
                labels = try labels.changed { chosen.contains(Int($0)) ? 1 : 0 }
            } else if hasLabels {
                labels = try self.labels(as: encoding.classNames)
            }
        } catch {
            if !needsEveryRow { throw error }
            notes.append("found \(error.found), so all rows are read without labels")
            hasLabels = false
        }
        if !hasLabels { labels = LabelPages(try PageBuffer<Float>(count: rowCount)) }
        let firstFeatures = encoding.firstFeatures
        renumber(featuresOfCategories(encoding, firstFeatures))
        let dataset = SparseDataset(
            name: name, featureCount: encoding.featureCount, nonzeros: try nonzeros(encoding, firstFeatures),
            labels: labels)
        return SparseTable(
            dataset: dataset, encoding: encoding, hasLabels: hasLabels, groups: groups, spelling: spelling)
    }

    /// Converts the labels to indices into `known`, the string classes of the training data. If `known` is nil, the
    /// training labels were numbers, and only truth values convert: to 0 and 1.
    private func labels(as known: [String]?) throws(InputError) -> LabelPages {
        if known == classNames { return labels }
        // If this file's labels are strings, map each class to its known index, or to NaN if it is unknown.
        let indexByClass = classNames.map { names -> [Float] in
            let places: [Int?] = known?.places(ofLabels: names) ?? names.map(Spellings.truthValue)
            return places.map { $0.map(Float.init) ?? .nan }
        }
        // If they are numbers, look up their text.
        let indexByText = Spellings((known ?? []).map { Label(parsing: $0)?.text ?? $0 })
        let indices = try labels.mapped { indexByClass?[Int($0.value)] ?? indexByText[$0.text].map(Float.init) ?? .nan }
        let found = unsafe indices.buffer.pointer
        if let row = Blocks.firstIndex(of: rowCount, where: { unsafe found[$0].isNaN }) {
            let text = classNames?[Int(labels[row].value)] ?? labels[row].text
            let nonNumericLabel = known == nil ? classNames?.first { Double($0) == nil } : nil
            throw InputError(
                at: name, found: "the unknown label \(TextLines.shown(nonNumericLabel ?? text))",
                expected: "labels like those of the training data")
        }
        return indices
    }

    /// Maps each string of each categorical column to its feature index, or to NaN if the string is unknown.
    /// `firstFeatures` has the index of each column's first feature, and then that of the first hashed feature.
    private func featuresOfCategories(_ encoding: TableEncoding, _ firstFeatures: [Int]) -> [[Double]?] {
        var columns = (0..<width).map { (table: texts(ofFeature: $0)?.table, features: [Double]?.none) }
        team.share(columns: &columns, sizes: columns.map { $0.table?.count ?? 0 }) { k, column in
            let codes = encoding.columns[k].codes?.table
            let hashedFeatures = UInt64(encoding.hashedFeatures ?? 1)
            guard let table = column.table else { return }
            let composes = encoding.composesAccents == true && table.hasDecomposedAccents
            // Compare strings instead of bytes if spellings may differ. One or two codes may be truth values, which
            // this file may spell as 1 and 0.
            if let codes, composes || codes.count <= 2 || table.hasOtherSpellings {
                let places = Spellings((0..<codes.count).map { codes[$0] })
                column.features = (0..<table.count).map {
                    places[table.names[$0]].map { Double(firstFeatures[k] + $0) } ?? .nan
                }
                return
            }
            let truths = encoding.columns[k].truthValues.map { (texts: $0, places: Spellings($0)) }
            column.features = Blocks.elements(of: table.count, length: Blocks.shortLength) { number -> Double in
                let field = unsafe table.fields[number]
                guard let codes else {
                    // The column is hashed. All spellings of a category must get the same hash.
                    var hash = unsafe TableEncoding.hash(field.text, column: k)
                    let mayVary = unsafe composes || truths != nil || Spellings.mayVary(field.text)
                    if encoding.joinsSpellings == true && mayVary {
                        var text = unsafe String(decoding: field.text, as: UTF8.self)
                        if let truths, let place = truths.places[text] { text = truths.texts[place] }
                        var key = Spellings.key(composes ? Spellings.composed(text) : text)
                        hash = key.withUTF8 { unsafe TableEncoding.hash($0, column: k) }
                    }
                    return Double(firstFeatures.last! + Int(hash % hashedFeatures))
                }
                return unsafe codes.number(ofPadded: field.text).map { Double(firstFeatures[k] + $0) } ?? .nan
            }
        }
        noteUnknownCategories(columns.map(\.features), encoding)
        return columns.map(\.features)
    }

    /// Adds notes on the strings that have no feature, and on the columns that were empty in training.
    private func noteUnknownCategories(_ features: [[Double]?], _ encoding: TableEncoding) {
        var fieldCount = 0
        var unknown = 0
        var names: [String] = []
        for case (let k, let features?) in features.enumerated() {
            let counts = texts(ofFeature: k)?.table.counts ?? []
            let unmatched = Blocks.sum(of: counts.count) { block in
                block.reduce(0) { sum, string in sum + (features[string].isNaN ? counts[string] : 0) }
            }
            fieldCount += Blocks.sum(of: counts.count) { block in block.reduce(0) { $0 + counts[$1] } }
            unknown += unmatched
            if unmatched > 0 { names.append(TextLines.shown(name(ofFeature: k))) }
            if encoding.columns[k].wasEmpty == true && !counts.isEmpty {
                notes.append(
                    "column \"\(name(ofFeature: k))\" was empty in the model's first file, so its values are "
                        + "\(unmatched > 0 ? "left out" : "read as categories"); a new model would fit this column to them"
                )
            }
        }
        if unknown == 0 { return }
        notes.append(
            "\(unknown) of \(fieldCount) text fields have a code that the model lacks, and are left out; they are in "
                + names.prefix(5).joined(separator: ", ") + (names.count > 5 ? ", …" : ""))
    }

    /// Builds the sparse arrays in two passes. The first scales the numbers in place and counts the nonzeros, with NaN
    /// for a field without an entry. The second writes them.
    private func nonzeros(_ encoding: TableEncoding, _ firstFeatures: [Int]) throws(InputError) -> NonzeroPages {
        let width = width
        let scales = encoding.columns.map(\.scale)
        let fills = scales.indices.compactMap { k in scales[k]?.fill.map { (k, $0) } }
        let rowOffsets = try PageBuffer<Int>(count: rowCount + 1)
        // Each chunk writes to its own rows and nonzeros.
        nonisolated(unsafe) let fields = unsafe values.pointer
        nonisolated(unsafe) let ends = unsafe rowOffsets.pointer + 1
        var chunks = chunks.map { (rows: $0, nonzeros: 0) }
        team.share(&chunks) { _, chunk in
            var count = 0
            let greatestFloat = Double(Float.greatestFiniteMagnitude)
            for row in chunk.rows {
                let rowFields = unsafe fields + row * width
                for (k, fill) in fills where unsafe rowFields[k].isNaN { unsafe rowFields[k] = fill }
                for k in 0..<width where unsafe !rowFields[k].isNaN {
                    if let scale = scales[k] {
                        let x = unsafe min(max(scale(rowFields[k]), -greatestFloat), greatestFloat)
                        unsafe rowFields[k] = Float(x) == 0 ? .nan : x
                    }
                    if unsafe !rowFields[k].isNaN { count += 1 }
                }
            }
            chunk.nonzeros = count
        }
        let places = consecutiveRanges(chunks.map(\.nonzeros))
        let count = places.last?.upperBound ?? 0
        let indexPages = try PageBuffer<UInt32>(count: count, hugePages: true)
        let valuePages = try PageBuffer<Float>(count: count, hugePages: true)
        nonisolated(unsafe) let indices = unsafe indexPages.pointer
        nonisolated(unsafe) let values = unsafe valuePages.pointer
        team.share(&chunks) { number, chunk in
            var next = places[number].lowerBound
            for row in chunk.rows {
                for k in 0..<width {
                    let x = unsafe fields[row * width + k]
                    if x.isNaN { continue }
                    // A categorical field holds the index of its feature, whose value is 1.
                    unsafe (indices[next], values[next]) =
                        scales[k] == nil ? (UInt32(x), 1) : (UInt32(firstFeatures[k]), Float(x))
                    next += 1
                }
                unsafe ends[row] = next
            }
        }
        if encoding.hashedFeatures == nil {
            return NonzeroPages(rowOffsets: rowOffsets, indices: indexPages, values: valuePages)
        }
        // Hashed features come in any order, and may collide within a row.
        return try .sorting(rowOffsets: rowOffsets, indices: indexPages, values: valuePages, team: team)
    }
}
