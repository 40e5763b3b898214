// Reads the files of a `DataPlan`, and collects notes for the user about them. One thread calls it, and all threads of
// its team parse.

package import Datasets
internal import Measurement
package import Platform
internal import Reporting

/// Reads the training file and later files by the same rules.
///
/// A parameter named `known` says how the columns of the training data became features; it is nil if there are no
/// training data yet. A parameter named `start` is the saved model that the file trains further, if any.
package final class DataReader {
    /// What a file is read for.
    package enum Purpose {
        /// The rows must have labels.
        case training, testing
        /// Rows without a label are left out, unless the file has no labels at all.
        case inspecting
        /// Every row is kept. If any row lacks a label, all labels are ignored.
        case predicting
    }

    /// Rows with their features, and with the labels of the file.
    package struct File {
        package var rows: StoredRows
        /// How columns became features. Pass it to `read` to give another file the same features.
        package var columns: ColumnMap
        package var hasLabels: Bool
        /// The groups of rows for `--partition by:COLUMN`.
        var groups: RowGroups?
        /// The separator, header and decimal mark; nil unless the file is a table.
        var spelling: TableDialect?
        /// The classes that the labels of sparse rows stand for; nil if they stand for themselves.
        var classes: ClassNames?
        /// Whether the labels of sparse rows are known to be classes, whatever their values.
        var declaresClasses = false
        /// Whether a program has passed the labels of sparse rows, and expects to get them back.
        var declaresLabels = false
        /// The number of columns of a dense array that is read as numbered features.
        var arrayWidth: Int?
    }

    package let plan: DataPlan
    package let team: WorkerTeam
    /// Notes for the user about the files read so far.
    package var notes: [String] = []

    /// How the training data were read; nil if there are none yet.
    private(set) var earlier: ReadingRules?
    /// For libffm text (`FIELD:INDEX:VALUE`), the number of fields that have features of their own. It is 1 if fields
    /// are ignored, and nil until the first file has decided.
    var fieldCount: Int?
    /// The test file, if `countTestRows` has already opened it. A pipe cannot be opened again.
    private(set) var openedTest: (input: DataInput, sparseRows: SparseDataset?)?

    package init(_ plan: DataPlan, team: WorkerTeam, after earlier: ReadingRules? = nil) {
        self.plan = plan
        self.team = team
        self.earlier = earlier
        fieldCount = earlier.map { $0.fieldCount ?? 1 }
    }

    /// Adds the plan's options and the spelling of a training file to the `earlier` rules, and returns the result. It
    /// applies to all later files, and is saved with the model.
    func remember(_ input: DataInput, _ spelling: TableDialect?, classes: ClassNames? = nil) -> ReadingRules {
        func union(_ old: [String]?, _ new: [String]?) -> [String]? { new.map { ((old ?? []) + $0).distinct } ?? old }
        var rules = earlier ?? ReadingRules()
        rules.addFormat(of: input)
        // The type of the labels moves from the spelling to `rules.labels`, and their classes are in `rules.classes`.
        var spelling = spelling
        let labels = spelling?.labels.take() ?? input.declaredLabels
        rules.labels = rules.labels ?? labels
        rules.labels?.classes = nil
        rules.classes = classes
        rules.fieldCount = fieldCount == 1 ? nil : fieldCount
        rules.encoding = plan.encoding ?? rules.encoding
        rules.missing = union(rules.missing, plan.missing)
        rules.ignored = union(rules.ignored, plan.ignored)
        rules.categories = union(rules.categories, plan.categories)
        if input.format == .npz {
            rules.array = plan.array ?? rules.array
            rules.labelArray = plan.label ?? rules.labelArray
        }
        // A file that happens to have another spelling must not change what the model's earlier files mean.
        let userGaveSpelling =
            plan.separator != nil || plan.decimal != nil || plan.header != nil || plan.ratingColumns != nil
        rules.table = userGaveSpelling ? (spelling ?? rules.table) : (rules.table ?? spelling)
        if let literal = spelling?.literalColumns { rules.table?.literalColumns = literal }
        earlier = rules
        return rules
    }

    /// Reads rows, and maps their columns to features as `known` says. If it is nil, the plan and the file determine
    /// the features, and whether rows are dense or sparse. If the file trains `start` further, it adds its new
    /// categories, and the scales of a sparse table are widened to its values.
    ///
    /// - Precondition: if `known` is nil, the data are not ratings.
    package func read(
        _ input: DataInput, like known: ColumnMap?, for purpose: Purpose, continuing start: StartingModel? = nil
    ) throws -> File {
        if let known, !known.accepts(input) {
            throw InputError(
                at: input.path, found: input.kindOfArray ?? "data in the format \(input.format.rawValue)",
                expected: "\(known.source), like the training data")
        }
        var file =
            try input.format.isDense
            ? readTableOrArray(input, known, purpose, start)
            : readNumberedFeatures(input, known, purpose, addsFeatures: addsFeatures(to: start))
        try store(&file, of: input, like: known, for: purpose)
        if file.hasLabels || purpose == .inspecting || purpose == .predicting { return file }
        let setting: Setting = purpose == .testing ? .testLabel : .label
        throw InputError(
            at: file.rows.name, found: (input.isSparseMatrix ? "a sparse matrix" : "rows") + " without labels",
            expected: "\(setting) "
                + (input.isSparseMatrix ? "with the NumPy file of the labels" : "to say where the labels are"))
    }

    /// Reads a table again, and returns only its rows with labels. This is for a `file` that was read for predicting,
    /// which ignores all labels if one is missing. Nil if there are no usable labels. `input.keepsText` must be set.
    package func labelledRows(of file: File, in input: DataInput, like known: ColumnMap) -> File? {
        guard !file.hasLabels, input.format == .csv, let columns = file.spelling?.columns else { return nil }
        let label = known.label?.lowercased()
        guard plan.label != nil || columns.contains(where: { $0.lowercased() == label }) else { return nil }
        return try? DataReader(plan, team: team, after: earlier).read(input, like: known, for: .inspecting)
    }

    /// Whether a file adds its new features to `start`. Processes with their own files would each add other ones.
    private func addsFeatures(to start: StartingModel?) -> Bool { start != nil && !plan.hasOwnFile }

    /// The column, array or file that has the labels of `input`; nil for the format's default.
    private func label(of input: DataInput, for purpose: Purpose) -> String? {
        if purpose == .testing && input.declaredLabels != nil { return nil }
        let trainingLabel = plan.label.map(plan.ofThisProcess)
        guard purpose == .testing else { return trainingLabel }
        // The name of a label column or array also applies to the test file. A separate file of labels covers only the
        // training rows.
        return plan.testLabel ?? (input.format == .csv || input.format == .npz ? trainingLabel : nil)
    }

    // MARK: Files of sparse rows

    /// Loads LIBSVM text or a sparse matrix, from the cache if the plan has one.
    package func sparseFile(_ input: DataInput, fromZero: Bool = false, for purpose: Purpose) throws
        -> DatasetFile.Loaded
    {
        var file = DatasetFile(
            input.path, cache: plan.cache, countsFromZero: fromZero || plan.countsFromZero,
            labels: input.isSparseMatrix ? label(of: input, for: purpose) : nil)
        file.fieldCount = fieldCount
        let loaded = try Stage.reading.time { try file.load(team: team, from: input) }
        fieldCount = fieldCount ?? loaded.fieldCount ?? 1
        if let failure = loaded.cacheFailure { notes.append("\(failure); the parsed rows are not cached") }
        return loaded
    }

    /// Reads a file of numbered features. The rows become dense if the model needs that.
    private func readNumberedFeatures(
        _ input: DataInput, _ known: ColumnMap?, _ purpose: Purpose, addsFeatures: Bool
    ) throws -> File {
        let alreadyRead = purpose == .testing ? openedTest.take()?.sparseRows : nil
        let rows = try alreadyRead ?? sparseFile(input, fromZero: known?.countsFromZero ?? false, for: purpose).dataset
        let hasLabels = !input.isSparseMatrix || input.declaredLabels != nil || label(of: input, for: purpose) != nil
        let hasUnexpectedFeatureZero = rows.countsFromZero && known?.countsFromZero != true && !plan.countsFromZero
        if known != nil, hasUnexpectedFeatureZero, purpose == .inspecting || purpose == .predicting {
            // Counting the whole file from 0 would let one row change the predictions of all others.
            throw InputError(
                at: input.path, found: "a feature 0",
                expected: "features from 1, as in the training data; if those counted from 0, too, train again "
                    + "with \(Setting.zeroBased), and if only this file does, add that option here")
        }
        var columns = ColumnMap.features(fromZero: rows.countsFromZero)
        let allDense = ColumnMap.denseFeatures(fromZero: rows.countsFromZero, count: nil)
        switch known ?? (shouldBecomeDense(rows) ? allDense : columns) {
        case .denseFeatures(let fromZero, let modelInputs):
            if rows.countsFromZero && !fromZero && !plan.countsFromZero {
                throw InputError(
                    at: input.path, found: "a feature 0", expected: "features from 1, as in the training data")
            }
            let count = addsFeatures ? modelInputs.map { max($0, rows.featureCount) } : modelInputs
            if purpose == .training, let count, rows.featureCount > count {
                let new = Quantity.last(rows.featureCount - count, "feature")
                add(["new, and left out because a network keeps its inputs: \(new)"], on: rows.name)
            }
            let testRows = purpose == .training ? try countTestRows(like: input, fromZero: fromZero) : 0
            let dense = try rows.asDense(columns: count, hasLabels: hasLabels, testRows: testRows)
            columns = .denseFeatures(fromZero: fromZero, count: dense.columnCount)
            return File(rows: .dense(dense), columns: columns, hasLabels: hasLabels)
        case .sparseTable(let encoding):
            try checkConvertedTable(rows, from: input, encoding)
            columns = .sparseTable(encoding)
        case .features, .dense, .sparseArray: break
        }
        return File(rows: .sparse(rows), columns: columns, hasLabels: hasLabels)
    }

    /// Checks sparse rows for a model that was trained on a table. They must be a table that `data convert` has encoded
    /// and scaled with the model's `encoding`.
    private func checkConvertedTable(_ rows: SparseDataset, from input: DataInput, _ encoding: TableEncoding) throws {
        let mayBeUnconverted = rows.featureCount == encoding.columns.count
        let isFromProgram = input.declaredLabels != nil
        if isFromProgram, mayBeUnconverted {
            throw InputError(at: input.path, found: "a sparse matrix", expected: "a table, like the training data")
        }
        guard rows.featureCount <= encoding.featureCount else {
            throw InputError(
                at: input.path, found: "\(rows.featureCount) features",
                expected: "at most \(encoding.featureCount), converted like the table that the model was trained on")
        }
        if mayBeUnconverted {
            add(["the model does not know unscaled rows; these must come from data convert --like"], on: rows.name)
        }
    }

    /// Whether a new network gets a dense copy of these rows, whose columns can then be centred. That is so if the copy
    /// is small, or if the user asks for a scaling.
    private func shouldBecomeDense(_ rows: SparseDataset) -> Bool {
        guard plan.hidden != nil, !plan.isSparse, !plan.hasOwnFile else { return false }
        let asksForScaling = plan.scaling != nil && plan.scaling != .unscaled
        let isText = plan.scalesAsNeeded && Self.resemblesText(rows)
        return rows.canBeDense && (asksForScaling || (rows.hasSmallDenseCopy && !isText))
    }

    /// Whether a row has only a few of many features. Standardising would inflate the rare ones, and a dense step would
    /// mostly multiply zeros. So the default training keeps such rows sparse, however few they are.
    private static func resemblesText(_ rows: SparseDataset) -> Bool {
        let density = Double(rows.nonzeroCount) / (Double(rows.rowCount) * Double(rows.featureCount))
        return rows.featureCount >= 1_000 && density < 0.05
    }

    /// Reads a sparse test file before the training rows become dense, so that the memory for both is checked together.
    /// Returns its number of rows, or 0 if there is no such file.
    private func countTestRows(like train: DataInput, fromZero: Bool) throws -> Int {
        guard let path = try plan.testPath() else { return 0 }
        var rules = earlier ?? ReadingRules()
        rules.addFormat(of: train)
        let input = try plan.openUnchecked(path, after: rules)
        let rows = input.format == .libsvm ? try sparseFile(input, fromZero: fromZero, for: .testing).dataset : nil
        openedTest = (input, rows)
        return rows?.rowCount ?? 0
    }

    // MARK: Tables and arrays

    /// Reads a table or a dense array with the plan's options.
    package func table(
        _ input: DataInput, like known: ColumnMap? = nil, for purpose: Purpose, continuing start: StartingModel? = nil
    ) throws(InputError)
        -> TableReader.Rows
    {
        var options = DenseReader.Options()
        options.earlier = earlier
        options.label = label(of: input, for: purpose)
        options.array = (purpose == .testing ? plan.testArray : nil) ?? plan.array
        options.header = plan.header ?? .automatic
        options.separator = plan.separator
        options.decimal = plan.decimal
        options.ignored = plan.ignored ?? []
        options.categories = plan.categories ?? []
        options.missing = plan.missing ?? []
        options.needsEveryRow = purpose == .predicting
        options.notesUnusedColumns = purpose == .training
        options.addsCategories = addsFeatures(to: start)
        options.groups = purpose == .training ? plan.partition?.groupColumn : nil
        if case .dense(let columns, let inFile, let label) = known {
            options.like = columns
            options.likeColumns = inFile
            options.defaultLabel = label
        }
        var reader = TableReader(team: team, options: options)
        if purpose == .training, plan.test == nil { reader.holdOut = plan.holdOut.map { ($0, plan.seed) } }
        reader.widensScales = start != nil
        reader.hasIntercept = start?.hasIntercept ?? true
        if let encoding = known?.encoding { return try reader.read(input, as: .like(encoding)) }
        if known != nil { return .dense(try DenseReader(team: team, options: options).read(input)) }
        // There are no training data yet, so the plan and this file determine the features.
        reader.scaling = plan.scaling
        reader.positive = plan.positive
        reader.hasClasses = plan.positive != nil ? true : plan.loss.map { $0 != .squared }
        reader.needsSparseRows = plan.loss == .hinge
        reader.needsLabels = purpose == .training
        let isSparse = plan.isSparse || plan.hashedFeatures != nil
        return try reader.read(input, as: isSparse ? .sparse(hashing: plan.hashedFeatures) : .automatic)
    }

    private func readTableOrArray(_ input: DataInput, _ known: ColumnMap?, _ purpose: Purpose, _ start: StartingModel?)
        throws -> File
    {
        switch try Stage.reading.time({ try table(input, like: known, for: purpose, continuing: start) }) {
        case .sparse(let table, _, _, let tableNotes):
            add(tableNotes, on: table.dataset.name)
            return File(
                rows: .sparse(table.dataset), columns: .sparseTable(table.encoding), hasLabels: table.hasLabels,
                groups: table.groups, spelling: table.spelling)
        case .dense(let loaded):
            let rows = loaded.dataset
            add(loaded.notes, on: rows.name)
            return File(
                rows: .dense(rows),
                columns: .dense(columns: rows.columns, inFile: rows.fileColumns, label: rows.labelName),
                hasLabels: rows.labelName != nil, groups: rows.groups, spelling: loaded.spelling)
        }
    }

    // MARK: Ratings

    /// Reads ratings. If `known` is given, users and items are numbered as in its tables.
    package func ratings(
        _ input: DataInput, like known: (users: NameTable, items: NameTable)? = nil, needsValues: Bool = true,
        needsEveryRow: Bool = false
    )
        throws(InputError) -> RatingsReader.Loaded
    {
        var options = RatingsReader.Options()
        options.header = plan.header ?? .automatic
        options.separator = plan.separator
        options.decimal = plan.decimal
        options.columns = plan.ratingColumns
        options.like = known
        options.earlier = earlier
        options.needsRatings = needsValues
        options.needsEveryRow = needsEveryRow
        let reader = RatingsReader(team: team, options: options)
        let loaded = try Stage.reading.time { () throws(InputError) in try reader.read(input) }
        add(loaded.notes, on: loaded.dataset.name)
        return loaded
    }

    /// Adds notes about a file.
    package func add(_ newNotes: [String], on file: String) { notes += newNotes.map { "\(file): \($0)" } }
}
