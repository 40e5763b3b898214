// Determines the columns of a CSV file from its first lines, and which of them are features or the label. The reading
// thread uses this code.

internal import Platform

/// The columns of a CSV file and how each is used.
///
/// If `options.like` is set, it has the columns of the training data, and this file must yield the same features.
struct CSVLayout {
    var syntax: CSVSyntax
    /// The names of all columns. A column without a name is called by its number, from 1.
    let names: [String]
    /// Where the rows begin in the text.
    let dataStart: Int
    /// The column with the label, if there is one.
    private(set) var label: Int?
    /// The column that groups the rows, if there is one.
    let group: Int?
    /// The columns that become features, in their order.
    private(set) var features: [Int]
    /// For each feature, its categories in the training data; nil if it was numeric, or if there are no training data.
    private(set) var categories: [[String]?]
    /// For each date column whose order is known, whether the day comes before the month.
    var isDayFirst: [Int: Bool] = [:]
    /// For each column, the years for which two digits stand; absent if this file determines them.
    var years: [Int: YearWindow] = [:]
    /// The columns that had another decimal mark than the rest of the training file.
    let otherDecimalColumns: Set<Int>
    /// The columns that have dates or times, here or in the training data.
    var dateColumns: Set<Int> = []
    /// The columns that had dates or times in training, and must not have bare numbers. A spreadsheet saves a date as a
    /// number of days since 1900 if the cell loses its format.
    private(set) var requiringDates: Set<Int> = []
    /// The columns that had numbers in training, and must not have dates. These numbers may count from any day.
    private(set) var requiringNumbers: Set<Int> = []
    /// The columns in which `1005.0` and `1005` are the same category.
    let joiningWholeNumbers: Set<Int>
    /// Columns that may be row numbers: those without a name, or with a name such as `id`.
    let possibleRowNumbers: Set<Int>
    /// Whether the header leaves the first column unnamed, as pandas and R do for the index of a data frame.
    let hasIndexColumn: Bool
    /// Columns that the user or the table itself declares as categorical, even if their fields are numbers.
    let declaredCategorical: Set<Int>
    /// A hint for error messages if the first line was read as data but may be a header; nil otherwise.
    let headerHint: String?

    /// Notes for the user on how the first lines were read.
    let notes: [String]

    init(_ table: Table, name: String, options: DenseReader.Options) throws(InputError) {
        syntax = table.form.syntax
        let head = table.head
        var notes = table.notes
        dataStart = head.dataStart
        let fields = head.firstFields
        var names = try Self.distinctNames(in: head, file: name)
        if head.names == nil, let like = options.like,
            let given = Self.names(
                like: like, in: options.likeColumns, count: names.count, label: options.label,
                defaultLabel: options.defaultLabel)
        {
            names = given
            notes.append("the file has no column names; its columns are taken in the order of the training data")
        }
        self.names = names

        let headerHint = options.header == .automatic ? Self.hintOnHeader(head) : nil
        self.headerHint = headerHint
        let columnList = names.prefix(100).joined(separator: ", ") + (names.count > 100 ? ", …" : "")
        let places = ColumnNames(names)
        func column(_ wanted: String) -> Int? { places.place(ofNameOrNumber: wanted) }
        func index(of wanted: String, by option: String) throws(InputError) -> Int {
            if let k = column(wanted) { return k }
            throw InputError(
                at: option, found: "\"\(wanted)\"",
                expected: "one of the \(names.count) columns of \(name): \(columnList)"
                    + (fields.contains(wanted) ? headerHint ?? "" : ""))
        }
        let label =
            try options.label.map { wanted throws(InputError) in try index(of: wanted, by: "\(Setting.label)") }
            ?? options.defaultLabel.flatMap(places.place(of:))
        self.label = label
        group = try options.groups.map { wanted throws(InputError) in try index(of: wanted, by: "\(Setting.partition)")
        }
        let categoryColumns = try options.categories.map { wanted throws(InputError) in
            try index(of: wanted, by: "\(Setting.category)")
        }
        // If `options.like` is set, the training data say which features are categorical, and only the label is open.
        let labelWasCategorical = options.defaultLabel.flatMap { options.earlier?.isCategory($0) } ?? false
        let categoricalLabel = [label].compactMap(\.self).filter { labelWasCategorical || categoryColumns.contains($0) }
        let declaredByTable = table.form.declared?.categories ?? []
        declaredCategorical = Set(options.like == nil ? categoryColumns + declaredByTable : categoricalLabel)
        let hasTrainingDecimal = table.form.earlierDecimal != nil && table.form.earlierDecimal == syntax.decimal
        otherDecimalColumns = Set(
            hasTrainingDecimal ? table.trainingDialect?.otherDecimalColumns?.compactMap(column) ?? [] : [])
        if let like = options.like {
            let sources = Self.sourceColumns(of: like)
            let remedy = head.names == nil ? "; add a first line with the names of the columns" : ""
            features = try sources.map { source throws(InputError) in
                if let k = column(source.name) { return k }
                throw InputError(
                    at: name, found: "the columns \(columnList)",
                    expected: "a column \"\(source.name)\", as in the training data"
                        + (fields.contains(source.name) ? headerHint ?? "" : remedy))
            }
            categories = sources.map(\.categories)
            let areCategoriesDistinct = categories.compactMap(\.self).allSatisfy { Set($0).count == $0.count }
            guard Set(features).count == features.count, areCategoriesDistinct else {
                throw InputError(
                    at: name, found: "one column that matches two columns of the training data",
                    expected: "distinct columns")
            }
            try Self.refuseChanges(by: options, to: features, categories, column)
            let knownUnused =
                options.ignored.compactMap(column)
                + (table.trainingDialect?.columns ?? []).compactMap(places.place(of:))
            let expected = Set(features + [label, group].compactMap(\.self) + knownUnused)
            let unused = (head.names ?? []).enumerated().filter { !expected.contains($0) && !$1.isEmpty }.map(\.element)
            if options.notesUnusedColumns, !unused.isEmpty {
                let list = unused.prefix(10).map { TextLines.shown($0) }.joined(separator: ", ")
                notes.append(
                    "columns that the model does not have are left out: \(list)\(unused.count > 10 ? ", …" : "")")
            }
        } else {
            let ignored = try options.ignored.map { wanted throws(InputError) in
                try index(of: wanted, by: "\(Setting.ignore)")
            }
            let emptyLastColumn = head.hasEmptyEnd ? [names.count - 1] : []
            let nonFeatures = Set([label].compactMap { $0 } + ignored + emptyLastColumn)
            features = names.indices.filter { !nonFeatures.contains($0) }
            categories = features.map { _ in nil }
        }
        if let label, features.contains(label) {
            throw InputError(
                at: .label, found: "\"\(names[label])\", which is a feature",
                expected: "another column")
        }
        if features.isEmpty {
            throw InputError(at: name, found: "no column besides the label", expected: "at least one feature")
        }
        self.notes = notes
        hasIndexColumn = ["", "Unnamed: 0"].contains(head.names?.first)
        possibleRowNumbers = options.like == nil ? Self.rowNumberCandidates(among: names, head) : []
        let joinedInTraining = options.like?.compactMap { trained -> Int? in
            guard trained.joinsWholeNumbers == true, case .indicator(let source, _) = trained.kind else { return nil }
            return column(source)
        }
        joiningWholeNumbers = Set(joinedInTraining ?? features)
        // Read dates as in training.
        for trained in options.like ?? [] where trained.kind == .numeric {
            guard let k = column(trained.name) else { continue }
            isDayFirst[k] = trained.isDayFirst
            years[k] = trained.firstYear.map(YearWindow.init(first:)) ?? .usual
            if trained.hasDates == true {
                dateColumns.insert(k)
            } else if options.earlier?.table?.emptyColumns?.contains(trained.name) == false {
                requiringNumbers.insert(k)
            }
        }
        requiringDates = dateColumns.subtracting(table.form.declared?.ofArray ?? [])
    }

    /// The names of the columns according to the first line. Throws if a name occurs twice.
    private static func distinctNames(in head: TableHead, file: String) throws(InputError) -> [String] {
        let written = Set(head.names ?? [])
        let names = (head.names ?? head.firstFields).enumerated().map { k, name -> String in
            if head.names != nil && !name.isEmpty { return name }
            // A column without a name gets its number, unless another column has that name.
            return written.contains("\(k + 1)") ? "Unnamed: \(k)" : "\(k + 1)"
        }
        var seen: Set<String> = []
        if let duplicate = names.first(where: { !seen.insert($0).inserted }) {
            throw InputError(at: "\(file):1", found: "two columns \"\(duplicate)\"", expected: "distinct column names")
        }
        return names
    }

    /// The hint for a first line that has letters, but counts as data because one of its fields is a number.
    private static func hintOnHeader(_ head: TableHead) -> String? {
        let hasLetters = head.firstFields.contains { $0.contains(where: \.isLetter) }
        guard head.names == nil, let number = head.firstNumericField, hasLetters else { return nil }
        return "; the first line is read as data, since \"\(number)\" is a number "
            + "(\(Setting.header) yes reads it as column names)"
    }

    /// The columns with an empty name or a name such as `id`. Without a header, the first column counts as unnamed.
    private static func rowNumberCandidates(among names: [String], _ head: TableHead) -> Set<Int> {
        let candidates = names.indices.filter { k in
            let name = names[k].lowercased()
            let isUnnamed = head.names?[k].isEmpty ?? (k == 0)
            return isUnnamed || name.hasSuffix("id") || rowNumberNames.contains(name)
        }
        return Set(candidates)
    }

    /// Throws if an option would change the `features` of a saved model. The options of its training may be repeated.
    private static func refuseChanges(
        by options: DenseReader.Options, to features: [Int], _ categories: [[String]?], _ column: (String) -> Int?
    ) throws(InputError) {
        guard let earlier = options.earlier else { return }
        func refuse(
            _ setting: Setting, _ given: [String], except repeated: [String]?, among used: Set<Int>, as use: String
        )
            throws(InputError)
        {
            let new = Set(given).subtracting(repeated ?? [])
            guard let wanted = given.first(where: { new.contains($0) && column($0).map(used.contains) == true }) else {
                return
            }
            throw InputError(
                at: setting, found: "column \"\(wanted)\", which the model reads as \(use)",
                expected: "another column; only a new model can change its columns")
        }
        let numeric = zip(features, categories).filter { $1 == nil }.map(\.0)
        try refuse(.ignore, options.ignored, except: earlier.ignored, among: Set(features), as: "a feature")
        try refuse(.category, options.categories, except: earlier.categories, among: Set(numeric), as: "numbers")
    }

    /// Common names of columns that number the rows.
    private static let rowNumberNames: Set = [
        "index", "idx", "row", "rows", "rownum", "row_number", "row number", "rownames", "rownumber", "unnamed: 0", "#",
        "no", "no.", "nr", "nr.", "record",
    ]

    /// Ignores the column with the labels.
    mutating func removeLabel() { label = nil }

    mutating func add(categories new: [String], toFeature k: Int) { categories[k]? += new }

    /// Removes the feature at index `k` of `features`.
    mutating func remove(feature k: Int) {
        features.remove(at: k)
        categories.remove(at: k)
    }

    /// Takes the names for the `count` columns of a file without a header from the training data.
    ///
    /// The file must have the columns of the training data, with or without the label. Returns nil if it does not, if
    /// the training data have no column names, or if the position of the label is unknown.
    ///
    /// `all` has the names of all columns of the training file. `label` is the column that the user has chosen for this
    /// file, and `defaultLabel` is that of the training file.
    private static func names(like: [DenseColumn], in all: [String]?, count: Int, label: String?, defaultLabel: String?)
        -> [String]?
    {
        var sources = sourceColumns(of: like).map(\.name)
        let labelNumber = label.flatMap { Int($0) }
        if let all, all.count == count {
            // The user may say that the label is where the training data have a feature.
            let nameAtLabel = labelNumber.flatMap { $0 >= 1 && $0 <= count ? all[$0 - 1] : nil }
            let isLabelAtFeature = nameAtLabel.map(sources.contains) ?? false
            if !isLabelAtFeature { return all }
        }
        let areOnlyNumbered = sources.allSatisfy { Int($0) != nil }
        if areOnlyNumbered {
            // If this file lacks the label column, the columns after it are shifted by one.
            let unlabelled = all?.filter { $0 != defaultLabel }
            return label == nil && unlabelled?.count == count ? unlabelled : nil
        }
        if count == sources.count { return sources }
        guard count == sources.count + 1, let place = labelNumber, (1...count).contains(place) else { return nil }
        sources.insert("\(place)", at: place - 1)
        return sources
    }

    /// Maps `columns` back to the file's columns and their categories. The one-hot indicators of a column are adjacent.
    private static func sourceColumns(of columns: [DenseColumn]) -> [(name: String, categories: [String]?)] {
        var sources: [(name: String, categories: [String]?)] = []
        for column in columns {
            guard case .indicator(let source, let category) = column.kind else {
                sources.append((column.name, nil))
                continue
            }
            if sources.last?.categories != nil && sources.last?.name == source {
                sources[sources.count - 1].categories?.append(category)
            } else {
                sources.append((source, [category]))
            }
        }
        return sources
    }

    /// For each column, its index among the features, or one of the constants `CSVTarget.ignored` and `.label`.
    var slots: [Int32] {
        var slots = names.map { _ in unsafe CSVTarget.ignored }
        for (place, column) in features.enumerated() { slots[column] = Int32(place) }
        if let label { unsafe slots[label] = CSVTarget.label }
        return slots
    }
}
