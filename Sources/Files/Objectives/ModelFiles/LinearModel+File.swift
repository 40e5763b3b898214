// Reads linear models in LIBLINEAR's format.

internal import Datasets
internal import Platform

extension LinearModel {
    /// The lines after the weights in the model's file. The model stores them as an untyped `attachment`.
    package private(set) var trailer: ModelTrailer {
        get { ModelTrailer(attachment) }
        set { attachment = newValue.attachment }
    }

    /// Whether a label is a whole number of at most 64 bits.
    static func isLabel(_ label: Label) -> Bool { label.isWhole && label.value.magnitude <= 0x1p64 }

    /// Reads a model of two classes, or a regression, that this project or LIBLINEAR wrote.
    init(_ source: consuming ModelText) throws(InputError) {
        var text = source
        let solver = try text.words("solver_type", 1)[0]
        guard let loss = Self.losses[solver] else {
            throw text.refusal(
                "solver_type", expected: "a linear solver of two classes, such as L2R_LR, or a regression")
        }
        guard try text.number("nr_class") == 2 else {
            throw text.refusal("nr_class", expected: "nr_class 2: a model of two classes, or a regression")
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
