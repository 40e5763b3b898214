// Reads softmax models in LIBLINEAR's format.

internal import Datasets
internal import Platform

extension SoftmaxModel {
    /// The lines after the weights in the model's file. The model stores them as an untyped `attachment`.
    package private(set) var trailer: ModelTrailer {
        get { ModelTrailer(attachment) }
        set { attachment = newValue.attachment }
    }

    /// The LIBLINEAR solver that trains all classes together.
    static let solver = "MCSVM_CS"

    /// Reads a model of several classes that this project or LIBLINEAR wrote. All numbers must be finite, and labels
    /// different whole numbers of at most 64 bits.
    init(_ source: consuming ModelText) throws(InputError) {
        var text = source
        let words = try text.words("label")
        let labels = words.compactMap { Label(parsing: $0) }.filter(LinearModel.isLabel)
        guard labels.count == words.count, labels.count >= 2, Set(labels).count == labels.count else {
            throw text.refusal("label", expected: "label and different whole numbers of at most 64 bits")
        }
        guard try text.number("nr_class") == Float(labels.count) else {
            throw text.refusal("nr_class", expected: "nr_class \(labels.count), the number of labels")
        }
        let (weights, hasIntercept) = try text.readWeights(columns: labels.count)
        self.init(
            labels: labels, features: weights.count / labels.count - (hasIntercept ? 1 : 0), intercept: hasIntercept,
            parameters: weights)
        // The joint `solver` is not in this table, and gives nil.
        oneVersusRest = LinearModel.losses[try text.words("solver_type", 1)[0]]
        trailer = text.trailer
    }
}
