// Reads dense data of any format into memory. The reading thread calls it; all workers of a team parse CSV.

internal import Glibc
public import Platform

/// Reads CSV, IDX, NPY and NPZ, plain or compressed, from a file or standard input.
public struct DenseReader: Sendable {
    /// Whether the first line of a CSV file has the names of the columns.
    public enum Header: String, Sendable, CaseIterable {
        /// The first line has names unless one of its fields is a number.
        case automatic = "auto"
        /// The first line has the names of the columns.
        case present = "yes"
        /// The first line is a row of data.
        case absent = "no"

        /// Whether the first line has column names; nil if that is to be detected.
        var hasNames: Bool? { self == .automatic ? nil : self == .present }
    }

    /// How to interpret the file.
    public struct Options: Sendable {
        /// Where the labels are: a column of a CSV file, by name or by number from 1; an IDX or NPY file; or an array
        /// of an NPZ file.
        ///
        /// By default, a CSV or NPY file has no labels. The labels of an IDX file `…-images-idx3-…` are in
        /// `…-labels-idx1-…` next to it, if that file exists. The labels of an NPZ file are in its array `y` or `Y`, if
        /// it has one.
        public var label: String?
        /// The name of the column with the labels if `label` is nil. A CSV file without such a column has no labels.
        package var defaultLabel: String?
        /// The array with the rows in an NPZ file. Default: `x` or `X`.
        package var array: String?
        /// Whether the first line of a CSV file names the columns. Default: the reader detects it.
        public var header = Header.automatic
        /// Columns of a CSV file to leave out, by name or number.
        package var ignored: [String] = []
        /// Columns of a CSV file to read as categories, even if their fields are numbers.
        package var categories: [String] = []
        /// Additional strings that mean a missing value in a CSV file. Empty fields and `NA`, `N/A`, `NaN`, `null` and
        /// `?`, in upper or lower case, always do. A number in this list matches every field with the same value.
        package var missing: [String] = []
        /// The separator of the fields in a table: an ASCII character; a blank for runs of blanks and tabs. Default:
        /// determined from the first lines.
        public var separator: UInt8?
        /// The decimal mark of a table. Default: determined from the first lines.
        package var decimal: DecimalMark?
        /// The columns of the training data, to which the columns of a CSV file are matched. Other columns are left
        /// out. A category that the training data do not have gets 0 in all indicators.
        package var like: [DenseColumn]?
        /// The names of all columns in the training file (`DenseDataset.fileColumns`), used if this file has no header.
        package var likeColumns: [String]?
        /// Whether every row of a CSV file is needed, as for predictions. If a label is missing, the file is then read
        /// without any labels. A line such as `,,` is a row of missing values, unless only such lines follow. By
        /// default, rows without a label or without any value are left out.
        package var needsEveryRow = false
        /// Whether to add a note on the columns that the training data do not use, apart from those in `ignored`.
        package var notesUnusedColumns = false
        /// Whether the categories that `like` lacks are added to their columns, instead of being left out.
        package var addsCategories = false
        /// The column by which rows are grouped, by name or number; it may be an ignored column. For arrays, it can
        /// also name a file or an array with one number per row, as `label` does.
        package var groups: String?
        /// How the training data were read. These rules apply where the other options and the file do not decide.
        package var earlier: ReadingRules?

        /// Creates the default options, with which the reader detects how the file is written.
        public init() {}
    }

    /// A data set, and how it was read.
    public struct Loaded: Sendable {
        package let dataset: DenseDataset
        /// The uncompressed size of the file in bytes, without a separate file of labels.
        package let textBytes: Int
        package let seconds: Double
        /// Notes for the user on how the file was read, a sentence each.
        package let notes: [String]
        /// Nil unless the file is a table.
        package let spelling: TableDialect?
    }

    /// How this reader interprets its files.
    public var options: Options
    /// The approximate number of bytes in a chunk of CSV text.
    package var chunkBytes = 256 << 10
    private let team: WorkerTeam

    /// Creates a reader that parses with the threads of `team`.
    public init(team: WorkerTeam, options: Options = Options()) {
        self.team = team
        self.options = options
    }

    /// Reads open data. The labels are as in the file.
    ///
    /// Throws if the data are truncated, damaged or in another format; if a row has a different number of fields than
    /// the first; if a column or an array is missing; if the numbers of rows and labels differ; or if a number is
    /// infinite as a 32-bit float.
    /// - Precondition: the data are dense.
    public func read(_ input: DataInput) throws(InputError) -> Loaded {
        let start = monotonicNanoseconds()
        let (dataset, textBytes, notes, spelling) = try input.checkingForChanges { () throws(InputError) in
            try readDense(input)
        }
        let mayGrow = options.addsCategories && input.format == .csv
        if let like = options.like, like.count != dataset.columnCount, !mayGrow {
            throw InputError(
                at: input.name, found: "\(dataset.columnCount) columns",
                expected: "\(like.count), as in the training data")
        }
        return Loaded(
            dataset: dataset, textBytes: textBytes, seconds: Double(monotonicNanoseconds() - start) / 1e9, notes: notes,
            spelling: spelling)
    }

    private typealias Result = (dataset: DenseDataset, textBytes: Int, notes: [String], spelling: TableDialect?)

    private func readDense(_ input: DataInput) throws(InputError) -> Result {
        switch input.format {
        case .libsvm, .ratings: preconditionFailure("\(input.name) is not dense")
        case .csv: try readCSV(input)
        case .idx, .npy: try readArray(input)
        case .npz: try readArchive(input)
        }
    }

    private func readCSV(_ input: DataInput) throws(InputError) -> Result {
        let text = try input.wholeText()
        let reader = CSVReader(name: input.name, options: options, team: team, chunkBytes: chunkBytes)
        let ((dataset, spelling), notes) = unsafe try reader.read(text.text) { fields throws(InputError) in
            if options.addsCategories { fields.addNewCategories() }
            return (try fields.denseRows(followsTraining: options.like != nil), fields.spelling)
        }
        return (dataset, unsafe text.text.count, notes, spelling)
    }

    private func readArray(_ input: DataInput) throws(InputError) -> Result {
        let bytes = try ByteReader(input)
        let rows = try Self.array(input.name, input.format, bytes)
        let labels = try labelPath(input).map(Self.labels(at:))
        // A number means a column of the rows. Anything else is the path of a file with one number per row.
        let groups = try options.groups.flatMap { path throws(InputError) in
            Int(path) == nil ? try Self.labels(at: path) : nil
        }
        return (try dataset(rows, labels: labels, groups: groups), bytes.count, [], nil)
    }

    /// The labels in an IDX or NPY file.
    static func labels(at path: String) throws(InputError) -> NumberArray {
        let input = try DataInput(path)
        guard input.format == .idx || input.format == .npy else {
            throw InputError(at: path, found: "another kind of file", expected: "an IDX or NPY file with labels")
        }
        return try input.checkingForChanges { () throws(InputError) in
            try array(input.name, input.format, ByteReader(input), asLabels: true)
        }
    }

    /// The label files that reading the data would use: the IDX and NPY files in `named`, and the label files next to
    /// the IDX files in `images`. Other entries of `named`, such as column names, are ignored.
    package static func labelFiles(named: [String?], images: [String?]) -> [String] {
        let named = named.compactMap { $0 }.filter { path in
            // Skip pipes, because reading their first bytes would consume them.
            var status = stat()
            guard unsafe stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return false }
            let format = try? DataInput(path).format
            return format == .idx || format == .npy
        }
        let besideImages = images.compactMap { $0 }.flatMap(IDXHeader.labelPaths).filter { path in
            unsafe access(path, F_OK) == 0
        }
        return named + besideImages
    }

    private func labelPath(_ input: DataInput) -> String? {
        options.label
            ?? IDXHeader.labelPaths(forImages: input.path).first { path in unsafe access(path, F_OK) == 0 }
    }

    /// The names of the arrays with the rows and the labels; nil for the usual names. Without an option, they are the
    /// names in the training file if this file has them, too.
    private func wantedArrayNames(in all: any NamedArrays) throws(InputError) -> (rows: String?, labels: String?) {
        guard let earlier = options.earlier, earlier.array != nil || earlier.labelArray != nil else {
            return (options.array, options.label)
        }
        let names = try all.arrayNames()
        let rows = options.array ?? names.first { $0 == earlier.array }
        // The earlier labels belong to the earlier rows, as `y_train` does to `x_train`.
        return (rows, options.label ?? names.first { $0 == earlier.labelArray && rows == earlier.array })
    }

    private func readArchive(_ input: DataInput) throws(InputError) -> Result {
        guard let all = input.arrays else {
            throw InputError(at: input.name, found: "another kind of file", expected: "a zip file of NumPy arrays")
        }
        let wanted = try wantedArrayNames(in: all)
        var names: [String] = []
        var rows: NumberArray?
        var labels: NumberArray?
        var groups: NumberArray?
        var columnNames: NumberArray?
        var textBytes = 0
        try all.forEachArray { entry throws(InputError) in
            let name = entry.key
            if names.contains(name) {
                throw InputError(at: input.name, found: "two arrays \"\(name)\"", expected: "distinct names")
            }
            names.append(name)
            let isRows = wanted.rows.map { $0 == name } ?? (name == "x" || name == "X")
            let isLabels = wanted.labels.map { $0 == name } ?? (name == "y" || name == "Y")
            let isGroups = !isRows && options.groups == name
            if name == ArrayNames.key { columnNames = try entry.numbers() }
            if !isRows && !isLabels && !isGroups { return }
            let array = try entry.numbers(asLabels: !isRows)
            textBytes += array.values.count * array.type.byteCount
            if isRows { rows = array } else if isLabels { labels = array }
            if isGroups { groups = array }
        }
        func absent(_ wanted: String, option: String) -> InputError {
            let known = names.isEmpty ? "none" : names.joined(separator: ", ")
            return InputError(
                at: input.name, found: "arrays \(known)", expected: "an array \(wanted) (\(option) chooses another)")
        }
        guard let rows else { throw absent(options.array ?? "x", option: "\(Setting.array)") }
        if let wanted = options.label, labels == nil {
            throw absent(wanted, option: "\(Setting.label)")
        }
        if let wanted = options.groups, groups == nil, Int(wanted) == nil {
            throw absent(wanted, option: "\(Setting.partition)")
        }
        let numbered = try dataset(rows, labels: labels, groups: groups)
        guard let columnNames else { return (numbered, textBytes, [], nil) }
        // The archive also has the names of the columns, as the bytes of a JSON text.
        let (named, spelling) = try ArrayNames.naming(numbered, json: columnNames)
        return (named, textBytes, [], spelling)
    }

    /// Reads the header and the numbers of an IDX or NPY file.
    static func array(
        _ name: String, _ format: DataFormat, _ bytes: ByteReader, asLabels: Bool = false
    ) throws(InputError) -> NumberArray {
        if format == .idx {
            let header = try IDXHeader(name: name, bytes)
            return try .read(name, shape: header.shape, type: header.type, asLabels: asLabels, from: bytes)
        }
        let header = try NPYHeader(name: name, bytes)
        return try NumberArray.read(
            name, shape: header.shape, type: header.type, isColumnMajor: header.isColumnMajor, asLabels: asLabels,
            from: bytes)
    }

    /// Combines rows and labels. Each element of the first dimension is a row, and a label is a single number.
    private func dataset(_ rows: NumberArray, labels: NumberArray?, groups: NumberArray?) throws(InputError)
        -> DenseDataset
    {
        let name = rows.name
        let rowCount = rows.rowCount
        let columns = DenseColumn.numbered(rows.columnCount, kind: rows.type.columnKind)
        guard let labels else {
            return DenseDataset(
                name: name, columns: columns, labelName: nil, classNames: nil, values: rows.values,
                labels: LabelPages(try PageBuffer<Float>(count: rowCount)))
        }
        return DenseDataset(
            name: name, columns: columns, labelName: labels.name, classNames: nil, values: rows.values,
            labels: try labels.labels(ofRows: rowCount, in: name),
            groups: try options.groups.map { wanted throws(InputError) in try Self.groups(of: rows, by: wanted, groups)
            })
    }

    /// Groups rows by the values of `array` or, if that is nil, by the column numbered `wanted`.
    private static func groups(of rows: NumberArray, by wanted: String, _ array: NumberArray?) throws(InputError)
        -> RowGroups
    {
        let rowCount = rows.rowCount
        let width = rows.columnCount
        if let array {
            guard array.rowCount == rowCount, array.columnCount == 1 else {
                throw InputError(
                    at: array.name, found: "\(array.rowCount) x \(array.columnCount) numbers",
                    expected: "one for each of the \(rowCount) rows of \(rows.name)")
            }
            let numbers = try array.labels(ofRows: rowCount, in: rows.name)
            return try RowGroups(column: wanted, rowCount: rowCount) { numbers[$0] }
        }
        guard let column = Int(wanted), column >= 1, column <= width else {
            throw InputError(at: .partition, found: "column \(wanted)", expected: "1 to \(width)")
        }
        return try RowGroups(column: wanted, rowCount: rowCount) { Label(rows.values[$0 * width + column - 1]) }
    }
}
