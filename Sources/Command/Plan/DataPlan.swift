// Determines which data a verb (a subcommand of `relaxed`) reads, how it reads them, and which model it trains on them.
// It runs on the main thread.

import CommandOptions
import Datasets
import Objectives
import Platform
import Reporting
import Training

/// The data of a verb, with all options about data and model.
struct DataPlan {
    let given: GivenOptions
    /// The DATA argument as the user typed it; nil for the bundled flights.
    let path: String?
    /// The labels of --positive.
    let positive: [String]?
    /// Widths of the hidden layers; nil without --hidden.
    private let hidden: [Int]?
    /// The training rows to hold out for testing.
    let holdOut: HoldOut?
    /// How the rows are divided among the workers; nil without --partition.
    let partition: PartitionRule?
    private let separator: UInt8?
    /// The number of features that a table's codes are hashed into; nil without --hash.
    let hashedFeatures: Int?

    /// Throws if an option is invalid, as far as this can be checked without data.
    init(_ given: GivenOptions, path: String?) throws(InputError) {
        self.given = given
        self.path = path
        positive = given.positive?.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        partition = try given.partition.map { text throws(InputError) in try PartitionRule(parsing: text) }
        hidden = try given.hidden.map { text throws(InputError) in try Self.widths(text) }
        holdOut = try given.holdOut.map { text throws(InputError) in
            if text.last == "%" {
                if let percent = Double(text.dropLast()), percent > 0, percent < 100 { return .share(percent / 100) }
                throw InputError(
                    at: "\(Options.data.holdOut)", found: "\"\(text)\"", expected: "more than 0% and less than 100%")
            }
            return .every(try CountText.count(parsing: text, in: 2...1_000_000_000, at: "\(Options.data.holdOut)"))
        }
        hashedFeatures = try given.hash.map { text throws(InputError) in
            try CountText.count(parsing: text, in: TableEncoding.hashableFeatures, at: "\(Options.data.hash)")
        }
        separator = try given.separator.map { text throws(InputError) in
            let named = ["tab": "\t", "space": " "][text] ?? text
            if named.utf8.count == 1, let byte = named.utf8.first { return byte }
            throw InputError(
                at: "\(Options.data.separator)", found: "\"\(text)\"", expected: "one character, tab or space")
        }
        if let objective = given.objective, SparseLoss(rawValue: objective) == nil {
            throw InputError(
                at: "\(Options.model.objective)", unknown: objective, expected: SparseLoss.allCases.map(\.rawValue))
        }
        if positive != nil, let objective = given.objective, objective == "squared" || objective == "softmax" {
            throw InputError(
                at: "\(Options.data.positive)", "cannot be combined with \(Options.model.objective) \(objective)")
        }
        if let partition, partition.hasUnequalSizes, given.stepSize == "theory" {
            throw Self.lacksTheorem(for: partition)
        }
        try checkForProcesses()
    }

    /// The error for a partition with unequal sizes where a theorem is needed.
    static func lacksTheorem(for partition: PartitionRule) -> InputError {
        InputError(
            at: .partition, found: "\(partition)",
            expected: "workers with about equally many rows, which the theorems assume")
    }

    private static func widths(_ text: String) throws(InputError) -> [Int] {
        try text.split(separator: ",", omittingEmptySubsequences: false).map { part throws(InputError) in
            if let width = Int(part), width >= 1 { return width }
            throw InputError(
                at: "\(Options.model.hidden)", found: "\"\(text)\"",
                expected: "widths separated by commas, such as 256,128")
        }
    }

    /// Whether there are test rows: given, held out or bundled.
    var hasTestRows: Bool {
        if let problem = console.host?.problem { return problem.summary.test != nil }
        return path == nil || given.test != nil || given.holdOut != nil
    }

    /// The files that the verb reads.
    var inputs: [String?] {
        [path.map(ofThisProcess), given.test] + DenseReader.labelFiles(named: [partition?.groupColumn], images: [])
    }

    func trainPath() throws(InputError) -> String {
        if let path { return ofThisProcess(path) }
        return try BundledData.flightsLateTrain()
    }

    /// The file with the test rows; nil without one. The bundled flights have one.
    func testPath() throws(InputError) -> String? {
        if given.test != nil || path != nil || given.holdOut != nil { return given.test }
        return try BundledData.flightsLateTest()
    }

    // MARK: Formats

    /// Opens `path`, by default the training rows. --format or `kind` sets the format. Otherwise the format is detected
    /// from the first bytes.
    ///
    /// Throws if an option is given that this format cannot use.
    func open(_ path: String? = nil, as kind: DataFormat? = nil) throws(InputError) -> DataInput {
        let path = if let path { path } else { try trainPath() }
        let input = try openUnchecked(path, as: kind ?? (given.factors == nil ? nil : .ratings))
        // The labels of a sparse matrix are in a separate file, which these options name.
        let own = input.isSparseMatrix ? [Options.data.label, Options.data.testLabel].map(\.facts.name) : []
        // Only its rows show whether a table is sparse.
        let later = input.format == .csv ? Self.sparseOptions.map(\.name) : []
        let network = input.format == .libsvm && hidden != nil ? Self.denseOptions.map(\.name) : []
        try check(input.format, of: input.path, except: own + later + network)
        return input
    }

    /// Throws if an option is given that the file `name` in `format` cannot use, other than those in `allowed`.
    func check(_ format: DataFormat, of name: String, except allowed: [String]) throws(InputError) {
        for (option, formats) in Self.formats
        where given.has(option) && !formats.contains(format) && !allowed.contains(option.name) {
            throw InputError(
                at: option.description,
                "is for \(formats.map(\.rawValue).joined(separator: ", ")); \(name) is \(format.rawValue)")
        }
    }

    /// Like `open`, but accepts options that this format cannot use.
    func openUnchecked(_ path: String, as kind: DataFormat? = nil) throws(InputError) -> DataInput {
        let format = "\(Options.data.format)"
        let named: DataFormat? = try given.format.map { text throws(InputError) in
            if let found = DataFormat(rawValue: text) { return found }
            throw InputError(at: format, unknown: text, expected: DataFormat.allCases.map(\.rawValue))
        }
        if let kind, let named, kind != named {
            throw InputError(at: format, found: named.rawValue, expected: "\(kind.rawValue), which the model needs")
        }
        return try DataInput(path, format: named ?? kind)
    }

    /// Options that only some formats can use.
    private static let formats: [(OptionFacts, [DataFormat])] = {
        let (data, model) = (Options.data, Options.model)
        let dense = DataFormat.allCases.filter(\.isDense)
        return [
            (data.label.facts, dense), (data.array.facts, [.npz]), (data.header.facts, [.csv, .ratings]),
            (data.ignore.facts, [.csv]), (data.category.facts, [.csv]), (data.missing.facts, [.csv]),
            (data.decimal.facts, [.csv, .ratings]), (data.separator.facts, [.csv, .ratings]),
            (data.zeroBased.facts, [.libsvm]), (data.columns.facts, [.ratings]), (data.testLabel.facts, dense),
            (data.testArray.facts, dense), (data.sparse.facts, [.csv]), (data.hash.facts, [.csv]),
            (data.standardise.facts, dense),
            (data.positive.facts, [.libsvm] + dense), (data.cache.facts, [.libsvm]), (data.cacheFile.facts, [.libsvm]),
            (model.hidden.facts, dense), (model.activation.facts, dense), (model.noIntercept.facts, [.libsvm]),
            (model.intercept.facts, [.libsvm]), (model.factors.facts, [.ratings]),
        ]
    }()

    // MARK: How formats are read

    /// How dense rows are read.
    var denseOptions: DenseReader.Options {
        var options = DenseReader.Options()
        options.label = given.label.map(ofThisProcess)
        options.array = given.array
        options.header = given.header.flatMap(DenseReader.Header.init) ?? .automatic
        options.ignored = Self.list(given.ignore)
        options.categories = Self.list(given.category)
        options.missing = Self.list(given.missing)
        options.separator = separator
        options.decimal = given.decimal.flatMap(DecimalMark.init)
        return options
    }

    /// How the rows of --test are read: with the same columns and categories as the training rows.
    func testOptions(like train: DenseDataset, format: DataFormat) -> DenseReader.Options {
        var options = denseOptions
        options.like = train.columns
        options.likeColumns = train.fileColumns
        options.usualLabel = train.labelName
        options.array = given.testArray ?? options.array
        // For IDX and NPY, --label names the file with the labels of the training rows, so it does not apply here. In
        // other formats it names a column or an array, which both files have.
        if format == .idx || format == .npy { options.label = nil }
        options.label = given.testLabel ?? options.label
        return options
    }

    /// The title of the held-out rows; nil if there are none.
    var heldOutTitle: String? {
        holdOut.map {
            switch $0 {
            case .every(let k): "one row in \(k)"
            case .share(let share): "\(Quantity.number(100 * share))% of the rows"
            }
        }
    }

    /// How ratings are read.
    func ratingOptions(needsRatings: Bool = true) -> RatingsReader.Options {
        var options = RatingsReader.Options()
        options.columns = given.columns.map { _ in Self.list(given.columns) }
        options.header = given.header.flatMap(DenseReader.Header.init) ?? .automatic
        options.separator = separator
        options.decimal = given.decimal.flatMap(DecimalMark.init)
        options.needsRatings = needsRatings
        return options
    }

    private static func list(_ text: String?) -> [String] { text?.split(separator: ",").map(String.init) ?? [] }

    // MARK: What is learned

    var standardisation: Standardisation.Method {
        given.standardise.flatMap(Standardisation.Method.init) ?? .byKind
    }

    /// Whether sparse rows get an intercept; nil for the default.
    var intercept: Bool? { given.noIntercept != nil ? false : given.intercept != nil ? true : nil }

    /// The loss for sparse rows; nil to choose it from the labels.
    var sparseLoss: SparseLoss? { given.objective.flatMap(SparseLoss.init) }

    /// The loss for dense rows; nil to choose it from the labels.
    func denseLoss() throws(InputError) -> OutputLoss? {
        try given.objective.map { text throws(InputError) in
            // A softmax of two classes is logistic regression.
            if text == "logistic" { return .softmax }
            if let loss = OutputLoss(rawValue: text) { return loss }
            throw InputError(
                at: "\(Options.model.objective)", unknown: text, expected: ["logistic", "softmax", "squared"],
                as: "for dense rows "
            )
        }
    }

    /// The widths of the hidden layers, and their activation function. Both default to the values in `network`.
    func layers(like network: MultilayerPerceptron? = nil) throws(InputError) -> (hidden: [Int], activation: Activation)
    {
        let widths = hidden ?? network?.hidden ?? []
        if given.activation != nil, widths.isEmpty {
            throw InputError(at: "\(Options.model.activation)", "needs \(Options.model.hidden)")
        }
        return (widths, given.activation.flatMap(Activation.init) ?? network?.activation ?? .relu)
    }

    // MARK: Reading

    /// The sparse rows of `input`. A sparse matrix has its labels in the separate file `labels`. Default: --label.
    func file(_ input: DataInput, labels: String? = nil, fromZero: Bool = false) -> DatasetFile {
        DatasetFile(
            input.path, cache: given.cacheFile.map { .at($0) } ?? (given.cache == nil ? .none : .besideSource),
            countsFromZero: fromZero || given.zeroBased != nil,
            labels: input.isSparseMatrix ? (labels ?? given.label).map(ofThisProcess) : nil)
    }

    /// Reads the training rows for verbs that analyse a problem. Also returns the team of threads that read them.
    ///
    /// Throws if the data are ratings.
    func readProblem(_ output: OutputPlan) throws -> (rows: any TrainingRows, team: WorkerTeam) {
        let input = try open()
        if input.format == .ratings {
            throw InputError(at: input.path, found: "ratings", expected: "data for a linear model or a network")
        }
        let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: nil, on: .ofThisMachine()))
        return (try read(input, team: team, output: output), team)
    }

    /// Reads the training rows from `input`, and the test rows. If there is a starting model, the rows use its classes,
    /// columns and scales.
    func read(
        _ input: DataInput, like start: StartingModel? = nil, team: WorkerTeam, output: OutputPlan
    ) throws -> any TrainingRows {
        let begin = monotonicNanoseconds()
        // Each format exchanges other messages below, so processes with different formats would wait for each other.
        try Processes.requireSame([("format", "data in the format \(input.format.rawValue)")])
        if hasOwnFile, input.format == .ratings {
            throw InputError(at: input.path, "has ratings, so its name cannot have %d")
        }
        if hasOwnFile, input.format.isDense, let group = Processes.group {
            if hashedFeatures == nil && given.sparse == nil && start?.table == nil {
                return try readOwnDenseFile(input, like: start?.dense, team: team, group)
            }
            let table = try readOwnSparseTable(input, like: start?.table, team: team, group)
            return try SparseTrainingData(input, table, self, like: start, team: team, output: output, since: begin)
        }
        if input.format == .ratings { return try RatingsTrainingData(input, self, like: start?.ratings, team: team) }
        if input.format == .libsvm, hidden != nil || start?.dense != nil {
            if hasOwnFile {
                throw InputError(at: "\(Options.model.hidden)", "cannot be combined with %d in the name of sparse data")
            }
            var fromZero = start?.dense?.countsFromZero ?? false
            let rows = try readAsDense(input, columns: start?.dense?.network.inputs, fromZero: &fromZero, team: team)
            return try DenseTrainingData.make(
                rows, .npy, self, like: start?.dense, countsFromZero: fromZero, team: team)
        }
        var table: SparseTable?
        if input.format.isDense {
            switch try readTable(
                input, trainingOptions(like: start?.dense), like: start?.table, team: team, isOwn: hasOwnFile)
            {
            case .dense(let rows):
                return try DenseTrainingData.make(rows, input.format, self, like: start?.dense, team: team)
            case .sparse(let rows, _, _, _): table = rows
            }
        }
        return try SparseTrainingData(input, table, self, like: start, team: team, output: output, since: begin)
    }
}
