// Writes and reads linear models in LIBLINEAR's format.

internal import Datasets
public import Platform

extension LinearModel {
    /// The lines after the weights in the model's file.
    package private(set) var trailer: ModelTrailer {
        get { ModelTrailer(attachment) }
        set { attachment = newValue.attachment }
    }

    /// Whether a label is a whole number of at most 64 bits.
    static func isLabel(_ label: Label) -> Bool { label.isWhole && label.value.magnitude <= 0x1p64 }

    /// Returns the text of the file. Throws if a label is not a whole number, as LIBLINEAR requires. LIBLINEAR's own
    /// programs read only labels that fit into 32 bits.
    public func libLinearText() throws(InputError) -> String {
        let file = try ModelFile(
            loss: loss, labels: (positiveLabel, negativeLabel), parameters: weights + (intercept.map { [$0] } ?? []),
            hasIntercept: intercept != nil)
        return try file.text.string()
    }
}

extension LinearModel {
    /// Reads a model that LIBLINEAR or this project wrote, from a file, a pipe or, for `-`, standard input.
    ///
    /// The model must have two classes or be a regression. All numbers must be finite, and labels whole numbers of at
    /// most 64 bits.
    public init(contentsOf path: String) throws(InputError) {
        let file = try TextFile(path, expected: ModelText.expectedFile)
        try self.init(text: file.contents(recognised: SavedModel.isText), name: path)
    }

    /// Reads a model from the text of its file, which must end with a zero byte.
    package init(text: [UInt8], name: String) throws(InputError) {
        try self.init(ModelText(text, name: name))
    }

    /// Reads the text of a model file. `name` is for errors.
    public init(parsing text: String, name: String) throws(InputError) {
        try self.init(text: Array(text.utf8) + [0], name: name)
    }

    init(_ source: consuming ModelText) throws(InputError) {
        var text = source
        let solver = try text.words("solver_type", 1)[0]
        guard let loss = Self.losses[solver] else {
            throw text.refusal(
                "solver_type", expected: "a linear solver of two classes, such as L2R_LR, or a regression")
        }
        guard try text.number("nr_class") == 2 else {
            throw text.refusal(
                "nr_class",
                expected: "nr_class 2: a model of two classes, or a regression")
        }
        var labels: [Label] = [1, -1]
        if loss.isClassification {
            labels = try text.words("label", 2).compactMap { Label(parsing: $0) }.filter(Self.isLabel)
            if labels.count != 2 || labels[0] == labels[1] {
                throw text.refusal("label", expected: "label and two different whole numbers of at most 64 bits")
            }
        }
        var (weights, hasIntercept) = try text.readWeights(columns: 1)
        let intercept = hasIntercept ? weights.removeLast() : nil
        self.init(
            loss: loss, weights: weights, intercept: intercept, positiveLabel: labels[0], negativeLabel: labels[1])
        trailer = text.trailer
    }

    /// Maps each LIBLINEAR solver to the loss that gives the same predictions.
    static let losses: [String: LossKind] = [
        "L2R_LR": .logistic, "L2R_LR_DUAL": .logistic, "L1R_LR": .logistic,
        "L2R_L2LOSS_SVC_DUAL": .hinge, "L2R_L2LOSS_SVC": .hinge, "L2R_L1LOSS_SVC_DUAL": .hinge,
        "L1R_L2LOSS_SVC": .hinge,
        "L2R_L2LOSS_SVR": .squared, "L2R_L2LOSS_SVR_DUAL": .squared, "L2R_L1LOSS_SVR_DUAL": .squared,
    ]
}
