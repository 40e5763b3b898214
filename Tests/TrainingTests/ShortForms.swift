// Short forms that only these tests need.

import DataRows
import Losses

@testable import Training

extension LinearProblem {
    /// The model with these parameters.
    func model(_ parameters: [Float]) -> LinearModel {
        let classes = train.classes?.modelLabels
        return LinearModel(
            loss: objective.loss, weights: Array(parameters[..<train.featureCount]),
            intercept: objective.intercept ? parameters[train.featureCount] : nil,
            positiveLabel: classes?.positive ?? 1, negativeLabel: classes?.negative ?? -1)
    }
}
