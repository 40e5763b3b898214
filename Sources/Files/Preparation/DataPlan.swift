// Says which data to read, how to prepare them, and which model to train on them. One thread uses it before a run.

public import Datasets
internal import Measurement
package import Messaging
public import Objectives
package import Platform

/// A request for data and a model. Each property corresponds to the command-line option of the same name, and nil
/// selects its default.
public struct DataPlan: Sendable {
    /// The file, or `-` for standard input; nil for the data set of flights that comes with the library.
    public var path: String?
    /// The file with the test rows, on which loss and accuracy are measured.
    public var test: String?
    /// The rows to set aside for testing. Ignored if there is a `test` file.
    public var holdOut: HoldOut?
    /// The seed that selects the held-out rows if `holdOut` is a share.
    public var seed: UInt64 = 1

    /// The format of the file. Default: detected from its first bytes.
    public var format: DataFormat?
    /// Where the labels are: a column by name or number; for IDX and NPY a file; for NPZ an array.
    public var label: String?
    /// Where the labels of the `test` rows are. Default for CSV and NPZ: as in `label`.
    public var testLabel: String?
    /// The array of an NPZ file that has the rows. Default: `x`.
    public var array: String?
    /// The array of the `test` file that has the rows. Default: as in `array`.
    public var testArray: String?
    /// Whether the first line of a CSV file names the columns. Default: detected.
    public var header: DenseReader.Header?
    /// The byte between the fields of a CSV file. Default: detected from the first rows.
    public var separator: UInt8?
    /// The decimal mark of a CSV file. Default: detected from the first rows.
    public var decimal: DecimalMark?
    /// The encoding of text files, by its name in `iconv -l`, such as `windows-1252`. Default: UTF-8.
    public var encoding: String?
    /// The columns of a CSV file to leave out, by name or number.
    public var ignored: [String]?
    /// The columns of a CSV file whose numbers stand for categories or classes, by name or number.
    public var categories: [String]?
    /// Extra tokens to read as missing values. Empty fields, NA, N/A, NaN, null and ? are always missing values.
    public var missing: [String]?
    /// Whether LIBSVM features count from 0 even if the file has no feature 0, as with `--zero-based`.
    public var countsFromZero = false
    /// Where parsed LIBSVM rows are saved for later runs. Default: nowhere.
    public var cache = DatasetFile.Cache.none
    /// Whether to read a CSV file as sparse rows, or to keep the rows of a neural network sparse. If false, the data
    /// decide.
    public var isSparse = false
    /// If set, a CSV file is read as sparse rows, and its categories are hashed into this many features.
    public var hashedFeatures: Int?

    /// The labels of the positive class. All other labels are negative.
    public var positive: [String]?
    /// How to scale the columns, as with `--standardise`. The default depends on the kind of data.
    public var scaling: ColumnScaling?
    /// Whether to standardise LIBSVM features that appear to be in very different units. Applies only if `scaling` is
    /// nil.
    public var scalesAsNeeded = false

    /// The loss to minimise, as with `--objective`. Default: chosen from the labels.
    public var loss: ModelLoss?
    /// The widths of the hidden layers of a neural network, from input to output.
    public var hidden: [Int]?
    /// Rules out hidden layers, which a staleness study of the bundled flights has by default.
    public var isLinear = false
    /// The activation function of the hidden layers. Default: `relu`.
    public var activation: Activation?
    /// The weight of the penalty (l2 / 2) norm(w)^2. Default: 0, except for ratings.
    public var l2: Double?
    /// Whether a model of sparse rows learns an intercept, to which `l2` does not apply. Default: true.
    public var intercept: Bool?

    /// The number of factors for each user and item of a matrix factorisation. If it is set, the file has ratings.
    package var factors: Int?
    /// The columns of user, item and rating.
    package var ratingColumns: [String]?
    package var partition: PartitionRule?
    /// The processes that read at the same time.
    package var processes: ProcessGroup?
    /// Whether each process reads its own file. `%d` in the path then stands for the number of the process.
    package var hasOwnFile = false

    /// Creates a plan with all defaults. `path` is a file, `-` for standard input, or nil for the bundled flights.
    public init(path: String?) { self.path = path }

    /// Whether there are test rows: given, held out or bundled.
    package var hasTestRows: Bool { path == nil || test != nil || holdOut != nil }

    /// The files that are read: `path` and `test`, which may be nil, and a label file that defines the `partition`.
    package var inputs: [String?] {
        [path.map(ofThisProcess), test] + DenseReader.labelFiles(named: [partition?.groupColumn], images: [])
    }

    /// Replaces `%d` with the number of this process, if each process reads its own file.
    func ofThisProcess(_ path: String) -> String {
        hasOwnFile ? path.replacing("%d", with: "\(processes?.process ?? 0)") : path
    }

    /// The file with the test rows; nil without one. The bundled flights have one.
    func testPath() throws(InputError) -> String? {
        let usesBundledTest = test == nil && path == nil && holdOut == nil
        return usesBundledTest ? try BundledData.flightsLateTest() : test
    }

    /// Throws if settings contradict each other, as far as this can be checked without data.
    package func check() throws(InputError) {
        if positive != nil, let loss, loss == .squared || loss == .softmax {
            throw InputError(at: .positive, "cannot be combined with \(Setting.objective) \(loss)")
        }
        if hidden != nil && isLinear { throw InputError(at: .hidden, "cannot be combined with isLinear") }
        if hidden != nil, loss == .hinge {
            throw InputError(at: .hidden, "cannot be combined with \(Setting.objective) hinge")
        }
        if let hashedFeatures, !TableEncoding.hashableFeatures.contains(hashedFeatures) {
            throw InputError(at: .hash, found: "\(hashedFeatures)", expected: "\(TableEncoding.hashableFeatures)")
        }
    }

    /// The error for a run that needs a theorem, but whose partition gives the workers unequal numbers of rows.
    package static func lacksTheorem(for partition: PartitionRule) -> InputError {
        InputError(
            at: .partition, found: "\(partition)",
            expected: "workers with about equally many rows, which the theorems assume")
    }

    /// The widths of the hidden layers, and their activation function. Both default to the values in `network`.
    func layers(like network: MultilayerPerceptron?) throws(InputError) -> (hidden: [Int], activation: Activation) {
        let widths = hidden ?? network?.hidden ?? []
        if isLinear && !widths.isEmpty {
            throw InputError(at: .hidden, found: "none", expected: "the hidden layers of the saved model")
        }
        if activation != nil, widths.isEmpty { throw InputError(at: .activation, "needs \(Setting.hidden)") }
        return (widths, activation ?? network?.activation ?? .relu)
    }

    // MARK: Formats

    /// Opens the data file. `format`, or the one `fixed` by a model, sets its format. By default, the format is
    /// detected from the first bytes and the `earlier` rules of a model.
    ///
    /// Throws if the plan has a setting that does not apply to this format.
    package func open(as fixed: DataFormat? = nil, after earlier: ReadingRules? = nil) throws(InputError) -> DataInput {
        let path = if let path { ofThisProcess(path) } else { try BundledData.flightsLateTrain() }
        let input = try openUnchecked(path, as: fixed ?? (factors == nil ? nil : .ratings), after: earlier)
        // The labels of a sparse matrix are in a separate file, which these settings name.
        let needsLabels = input.isSparseMatrix && input.declaredLabels == nil
        try check(
            input.format, of: input.path, array: input.kindOfArray, except: needsLabels ? [.label, .testLabel] : [])
        return input
    }

    /// Like `open`, but accepts settings that this format cannot use.
    package func openUnchecked(_ path: String, as fixed: DataFormat? = nil, after earlier: ReadingRules? = nil)
        throws(InputError) -> DataInput
    {
        if let fixed, let format, fixed != format {
            throw InputError(at: .format, found: format.rawValue, expected: "\(fixed.rawValue), which the model needs")
        }
        return try DataInput(path, format: format ?? fixed, encoding: encoding, earlier: earlier ?? ReadingRules())
    }

    /// Throws if the plan has a setting that does not apply to `format` and is not in `allowed`. `name` is the file's
    /// name. `kind` is what messages call an input that is not text, such as "a sparse matrix".
    func check(_ format: DataFormat, of name: String, array kind: String? = nil, except allowed: [Setting] = [])
        throws(InputError)
    {
        let dense = DataFormat.allCases.filter(\.isDense)
        let rows: [DataFormat] = [.libsvm] + dense
        let tables: [DataFormat] = [.csv, .ratings]
        /// Throws if the setting is set although the file has none of the `formats` to which it applies.
        func limit(_ setting: Setting, _ isSet: Bool, to formats: [DataFormat]) throws(InputError) {
            if !isSet || formats.contains(format) || allowed.contains(setting) { return }
            if let kind {
                let use = formats.contains(.csv) ? "is for tables" : "does not apply"
                throw InputError(at: setting, "\(use); \(name) is \(kind)")
            }
            throw InputError(
                at: setting, "is for \(formats.map(\.rawValue).joined(separator: ", ")); \(name) is \(format.rawValue)")
        }
        try limit(.label, label != nil, to: dense)
        try limit(.array, array != nil, to: [.npz])
        try limit(.header, header != nil, to: tables)
        try limit(.ignore, ignored != nil, to: [.csv])
        try limit(.category, categories != nil, to: [.csv])
        try limit(.missing, missing != nil, to: [.csv])
        try limit(.decimal, decimal != nil, to: tables)
        try limit(.separator, separator != nil, to: tables)
        try limit(.encoding, encoding != nil, to: tables + [.libsvm])
        try limit(.zeroBased, countsFromZero, to: [.libsvm])
        try limit(.columns, ratingColumns != nil, to: [.ratings])
        try limit(.testLabel, testLabel != nil, to: dense)
        try limit(.testArray, testArray != nil, to: dense)
        try limit(.sparse, isSparse, to: hidden == nil ? [.csv] : [.csv, .libsvm])
        try limit(.hash, hashedFeatures != nil, to: [.csv])
        try limit(.standardise, scaling != nil, to: rows)
        try limit(.positive, positive != nil, to: rows)
        try limit(cache == .besideSource ? .cache : .cacheFile, cache != .none, to: [.libsvm])
        try limit(.hidden, hidden != nil, to: rows)
        try limit(.activation, activation != nil, to: rows)
        try limit(intercept == true ? .intercept : .noIntercept, intercept != nil, to: rows)
        try limit(.factors, factors != nil, to: [.ratings])
    }
}
