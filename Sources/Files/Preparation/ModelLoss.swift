// Names the losses of the built-in models.

/// A loss, with its name on the command line.
public enum ModelLoss: String, Codable, Sendable, CaseIterable {
    case logistic, hinge, squared, softmax

    /// On dense rows, logistic regression is a softmax of two classes.
    var onDenseRows: ModelLoss { self == .logistic ? .softmax : self }
}
