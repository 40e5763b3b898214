// Names the losses of the built-in models.

internal import Losses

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

    init(_ loss: OutputLoss) {
        switch loss {
        case .logistic: self = .logistic
        case .squared: self = .squared
        case .softmax: self = .softmax
        }
    }

    /// The loss after the last layer of a model on dense rows or of a neural network. A network has a score for each
    /// class, even if there are only two.
    func outputLoss(hasHiddenLayers: Bool) -> OutputLoss {
        if self == .squared { return .squared }
        return self == .logistic && !hasHiddenLayers ? .logistic : .softmax
    }
}
