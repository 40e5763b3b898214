package import DataRows
package import Kernels
package import Platform

/// A linear model: weights, an intercept, the loss that it was trained for, and the labels of its two classes.
package struct LinearModel: Sendable, Equatable {
    /// What the model's file says besides the weights.
    package var attachment = ModelAttachment()
    package var loss: LossKind
    /// One weight per feature.
    package var weights: [Float]
    /// The constant that is added to every score; nil for a model without an intercept.
    package var intercept: Float?
    /// The labels for positive and negative scores; ignored for regression.
    package var positiveLabel: Label
    package var negativeLabel: Label

    package init(
        loss: LossKind, weights: [Float], intercept: Float?, positiveLabel: Label = 1, negativeLabel: Label = -1
    ) {
        self.loss = loss
        self.weights = weights
        self.intercept = intercept
        self.positiveLabel = positiveLabel
        self.negativeLabel = negativeLabel
    }
}

extension SharedParameters {
    /// Copies the weights, followed by the intercept if the model has one.
    package convenience init(_ model: LinearModel) throws(InputError) {
        try self.init(count: model.weights.count + (model.intercept == nil ? 0 : 1))
        load(model.weights)
        if let intercept = model.intercept { self[model.weights.count] = intercept }
    }
}
