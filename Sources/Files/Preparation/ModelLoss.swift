// Names the losses of the built-in models.

/// A loss, with its name on the command line.
public enum ModelLoss: String, Codable, Sendable, CaseIterable {
    /// The loss of logistic regression, for two classes.
    case logistic
    /// The loss of a support vector machine, for two classes.
    case hinge
    /// Half the squared error, for regression.
    case squared
    /// The cross-entropy of a softmax, for any number of classes.
    case softmax

    /// On dense rows, logistic regression is a softmax of two classes.
    var onDenseRows: ModelLoss { self == .logistic ? .softmax : self }
}
