// Determines which columns of a table have the users, the items and the ratings. The reading thread uses this code.

internal import Platform

/// The columns of a file of ratings and how each is used.
struct RatingsLayout {
    /// The use of a field.
    enum Role: UInt8 { case ignored, user, item, rating }

    /// The separator, and the decimal mark of the ratings.
    let syntax: CSVSyntax
    /// The role of each field, up to the last one that is used.
    private(set) var roles: [Role]
    /// The columns of the user, the item and the rating: their names, or their numbers in a file without names.
    private(set) var columnNames: [String]
    /// Nil if the file has no column of ratings.
    private(set) var spelling: TableDialect?
    /// Notes for the user on how the ratings are read.
    private(set) var notes: [String] = []

    static let expected = "a user, an item and a rating in each line"

    /// The options with which a file of ratings is parsed as a table.
    static func tableOptions(_ options: RatingsReader.Options) -> TableOptions {
        TableOptions(
            expected: expected, hasNames: options.header.hasNames, separator: options.separator,
            decimal: options.decimal, keepsEmptyRows: options.needsEveryRow, trainingDialect: options.earlier?.table,
            needsSeveralValues: true,
            allowsExtraFields: true, pairsColons: true,
            areNames: { areNames($0, wanted: options.columns) })
    }

    /// Whether the fields of a line are column names; nil if the line alone does not tell.
    private static func areNames(_ fields: [String], wanted: [String]?) -> Bool? {
        func isNumber(_ text: String) -> Bool { DecimalMark.allCases.contains { WrittenNumber.isOne(text, $0) } }
        if hasAny(of: wanted, fields) { return true }
        // If the user has chosen the column of the ratings by number, only that field decides.
        if let wanted, wanted.count == 3, let ratingColumn = Int(wanted[2]), (1...fields.count).contains(ratingColumn) {
            return !isNumber(fields[ratingColumn - 1])
        }
        if fields.contains(where: isNumber) { return nil }
        if RatingColumns(fields).areKnown { return true }
        // Two fields without a number may be a user and an item to predict, so they do not count as a header.
        return fields.count > 2 ? nil : false
    }

    /// Whether the fields have one of the columns that the user has chosen by name.
    private static func hasAny(of wanted: [String]?, _ fields: [String]) -> Bool {
        let names = ColumnNames(fields)
        return wanted?.contains { Int($0) == nil && names.place(of: $0) != nil } ?? false
    }

    /// Throws if there is no column for the ratings, unless `needsRatings` is false.
    init(_ table: Table, name: String, options: RatingsReader.Options) throws(InputError) {
        let names = Self.header(of: table, wanted: options.columns)
        let fields = names ?? table.head.firstFields
        // Unless the user chooses the columns, follow the training file: by its names, or else by its positions.
        let trained = options.columns == nil ? table.trainingDialect : nil
        let columnsByName = names.flatMap { trained?.ratingColumns(namedIn: $0) }
        let hasUsefulNames = columnsByName != nil || names.map { RatingColumns($0).areKnown } == true
        let columnsByPosition = hasUsefulNames ? nil : try trained?.ratingColumns(among: fields.count, in: name)
        let columns =
            if let earlier = columnsByName ?? columnsByPosition { earlier } else {
                try Self.columns(fields, areNames: names != nil, name: name, options: options)
            }
        guard columns.count == 3 || columns.count == 2 && !options.needsRatings else {
            throw InputError(
                at: "\(name):1", found: "\(fields.count) field\(fields.count == 1 ? "" : "s")", expected: Self.expected)
        }
        guard Set(columns).count == columns.count else {
            throw InputError(at: .columns, found: "one column twice", expected: "distinct columns")
        }
        // The parser splits at each colon, so with `::` every second field is empty and the step is 2.
        let step = table.form.fieldsPerColumn
        var roles = [Role](repeating: .ignored, count: step * columns.max()! + 1)
        for (column, role) in zip(columns, [Role.user, .item, .rating]) { roles[step * column] = role }
        self.roles = roles
        let titles = fields.indices.map { names != nil && !fields[$0].isEmpty ? fields[$0] : "\($0 + 1)" }
        columnNames = columns.map { titles[$0] }

        // Detect the decimal mark from the ratings only, because the names of users and items may look like numbers.
        let detected = columns.count == 3 ? table.decimal(ofColumn: columns[2]) : (mark: .point, isDoubtful: false)
        let decimal = options.decimal ?? detected.mark ?? .comma
        syntax = CSVSyntax(
            separator: table.form.syntax.separator, decimal: decimal, missing: [],
            emptyRows: table.form.syntax.emptyRows)
        if hasRatings {
            spelling = table.spelling(columns: titles, hasNames: names != nil, decimal: decimal)
            spelling?.ratingColumns = columns
        }
        if columnsByPosition != nil {
            notes.append(
                "users are in column \(columns[0] + 1) and items in column \(columns[1] + 1), following the training "
                    + "data; \(Setting.columns) changes that")
        }
        if options.decimal == nil && detected.isDoubtful {
            notes.append(
                "commas in ratings are read as \(decimal == .comma ? "decimal marks" : "thousands separators"); "
                    + "\(Setting.decimal) \(decimal.other.rawValue) changes that")
        }
    }

    /// The column names; nil if there are none. A comment in prose, such as `# MovieLens user ratings`, is no header.
    private static func header(of table: Table, wanted: [String]?) -> [String]? {
        guard let names = table.head.names else { return nil }
        guard table.head.areNamesInComment else { return names }
        let areAsInTraining = table.trainingDialect?.areNames(names) == true
        return RatingColumns.areNamed(by: names) || areAsInTraining || hasAny(of: wanted, names) ? names : nil
    }

    var hasRatings: Bool { columnNames.count == 3 }

    /// Ignores the column with the ratings.
    mutating func removeRatings() {
        roles = roles.map { $0 == .rating ? .ignored : $0 }
        while roles.last == .ignored { roles.removeLast() }
        columnNames = Array(columnNames.prefix(2))
    }

    /// The indices of the user, the item and, if there is one, the rating.
    private static func columns(
        _ fields: [String], areNames: Bool, name: String, options: RatingsReader.Options
    ) throws(InputError) -> [Int] {
        if let wanted = options.columns {
            return try wanted.map { wanted throws(InputError) in
                // Try `wanted` as a column number first. In a file without a header, `fields` are data and may contain
                // the same number by chance.
                if let number = Int(wanted), (1...fields.count).contains(number) { return number - 1 }
                if let place = ColumnNames(fields).place(of: wanted) { return place }
                throw InputError(
                    at: .columns, found: "\"\(wanted)\"",
                    expected: "one of the \(fields.count) columns of \(name): \(fields.joined(separator: ", "))")
            }
        }
        guard areNames, fields.count > 1 else { return Array(fields.indices.prefix(3)) }
        // pandas numbers unnamed columns from 0, after an empty field for the index.
        if fields.starts(with: ["", "0", "1"]) { return Array(fields.indices.dropFirst().prefix(3)) }
        return try RatingColumns(fields).columns(fields, needsRatings: options.needsRatings, name: name)
    }
}

extension TableDialect {
    /// The columns of a later file that have the names of this file's user, item and rating; nil if it lacks the user
    /// or the item.
    fileprivate func ratingColumns(namedIn fields: [String]) -> [Int]? {
        guard hasNames, let ratingColumns else { return nil }
        let names = ColumnNames(fields)
        let matches = ratingColumns.map { names.place(of: columns[$0]) }
        guard let user = matches[0], let item = matches[1] else { return nil }
        let detected = (try? RatingColumns(fields).columns(fields, needsRatings: false, name: "")) ?? []
        // If no column has the name of this file's ratings, a column with a usual name for ratings is taken.
        let rating = matches[2] ?? detected.dropFirst(2).first { $0 != user && $0 != item }
        return [user, item] + [rating].compactMap(\.self)
    }

    /// The columns of a later file with `count` fields and without useful names; nil if they are the first three, as by
    /// default. A file with up to three fields has them in the order of this file.
    fileprivate func ratingColumns(among count: Int, in name: String) throws(InputError) -> [Int]? {
        guard let ratingColumns, ratingColumns != [0, 1, 2] else { return nil }
        if count == columns.count { return ratingColumns }
        guard count <= 3 else {
            throw InputError(
                at: "\(name):1", found: "\(count) fields",
                expected: "\(columns.count), as in the training data, or \(Setting.columns) to name the columns")
        }
        let present = ratingColumns.prefix(count)
        // Each column moves to its rank: [4, 1, 2] becomes [2, 0, 1].
        return present.map { column in present.count { $0 < column } }
    }
}
