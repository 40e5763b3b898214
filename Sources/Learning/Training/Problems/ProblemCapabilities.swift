// Defines what the library's problems offer beyond gradients and evaluations.

internal import DataRows
internal import Losses
internal import Measurement
internal import Platform
internal import SwitchModel

/// The faster paths and extra features of a problem. A run asks for these instead of testing the problem's type.
public struct ProblemCapabilities: Sendable {
    /// The problem, if workers can update its model in place in shared memory.
    var inPlace: (any InPlaceProblem)?
    /// A linear model with one output on sparse rows, whose steps work coordinate by coordinate.
    var linear: LinearProblem?
    /// A factorisation of ratings.
    var ratings: RatingsProblem?
    /// The problem, if the gradient of a row is nonzero only at that row's features.
    var sparseRows: (any SparseRowProblem)?
    /// The problem, if it can write the gradient of a minibatch as a list of nonzeros.
    var listedRows: (any ListsGradients)?
    /// The rows, if the model's scores are linear in its parameters.
    var linearRows: LinearRows?
    /// The layers of a model on dense rows, or of a network.
    var layers: LayerSizes?
    /// Estimates the curvature, if the model has hidden layers and the squared loss.
    var networkCurvature: (@Sendable () throws(InputError) -> NetworkCurvature)?
    /// Computes the largest curvature of a single row's loss; nil if gradients are bounded.
    var steepestRow: (@Sendable () throws(InputError) -> Double)?
    /// Makes the same problem with flipped labels: -y for a sign or a target y, and K - 1 - y for one of K classes.
    var flippingLabels: (@Sendable () throws(InputError) -> any MinibatchProblem)?
    /// Makes the same problem without its intercept, whose parameters come last. Nil if it cannot do without one.
    var withoutIntercept: (@Sendable () throws(InputError) -> any MinibatchProblem)?
    /// Makes the same problem with another `StepRule.denseShare`. Nil unless it is a network on sparse rows.
    var withDenseShare: (@Sendable (Double) -> any MinibatchProblem)?
    /// Replaces the usual count of `MinibatchProblem.operationsPerRow`.
    var operationsPerRow: Double?
    /// Frees the memory of training rows, which must never be read again.
    var releaseRows: (@Sendable (Range<Int>) -> Void)?
    /// Computes the loss of the best constant prediction: on the training rows, or else on the test rows, if any.
    var constantLoss: (@Sendable (_ isOnTrainingRows: Bool) -> Double)?
    /// The probabilities with which rows are drawn, if they are not equal.
    var rowDistribution: AliasTable?
    /// The problem, if a host program computes the gradients. The work per row is then unknown, and is assumed to be
    /// the number of parameters.
    var host: HostedProblem?
    var isHosted: Bool { host != nil }
    /// Throws if the labels do not suit the loss.
    var checkLabels: (@Sendable () throws(InputError) -> Void)?
    /// Extra entries for the record of a run.
    var figures: [AlgorithmFigure] = []
}

// In the calls below, a loss of nil stands for softmax.

extension LinearProblem {
    package var capabilities: ProblemCapabilities {
        let rows = LinearRows(self, sparse: train, outputs: 1, loss: objective.loss)
        var capabilities = ProblemCapabilities(
            inPlace: self, linear: self, sparseRows: self, listedRows: self, linearRows: rows,
            steepestRow: steepestRow.of(rows),
            flippingLabels: { [self] () throws(InputError) in
                LinearProblem(objective: objective, train: try train.relabelled { -$0 })
            }, releaseRows: { [self] in train.release(rows: $0) },
            constantLoss: { [self] isOnTrain in train.constantLoss(objective.loss, on: isOnTrain ? nil : test) })
        if objective.loss != .squared {
            capabilities.checkLabels = { [self] () throws(InputError) in
                try train.requireSigns()
                try test?.requireSigns()
            }
        }
        if objective.intercept {
            capabilities.withoutIntercept = { [self] () throws(InputError) in
                LinearProblem(
                    objective: LinearObjective(loss: objective.loss, l2: objective.l2, intercept: false), train: train)
            }
        }
        return capabilities
    }
}

extension SoftmaxProblem {
    package var capabilities: ProblemCapabilities {
        let lastClass = Float(objective.classes - 1)
        var capabilities = ProblemCapabilities(
            inPlace: self, sparseRows: self, listedRows: self,
            linearRows: LinearRows(self, sparse: train, outputs: objective.classes, loss: nil),
            flippingLabels: { [self] () throws(InputError) in
                try SoftmaxProblem(
                    l2: objective.l2, intercept: objective.intercept, train: train.relabelled { lastClass - $0 })
            }, releaseRows: { [self] in train.release(rows: $0) },
            constantLoss: { [self] isOnTrain in
                train.constantLoss(nil, classes: objective.classes, on: isOnTrain ? nil : test)
            })
        if objective.intercept {
            capabilities.withoutIntercept = { [self] () throws(InputError) in
                try SoftmaxProblem(l2: objective.l2, intercept: false, train: train)
            }
        }
        return capabilities
    }
}

extension DenseProblem {
    package var capabilities: ProblemCapabilities {
        let lastClass = Float(max(0, network.classCount - 1))
        var capabilities = ProblemCapabilities(
            inPlace: self, linearRows: linearRows,
            layers: LayerSizes(widths: [network.inputs] + network.hidden + [network.outputs]),
            flippingLabels: { [self] () throws(InputError) in
                try DenseProblem(network: network, train: train.relabelled { lastClass - $0 })
            }, releaseRows: { [self] in train.release(rows: $0) },
            constantLoss: { [self] isOnTrain in
                train.constantLoss(lossKind, classes: network.classCount, on: isOnTrain ? nil : test)
            })
        capabilities.steepestRow = capabilities.linearRows.flatMap(steepestRow.of)
        if network.loss == .squared && !network.hidden.isEmpty {
            capabilities.networkCurvature = { [self] () throws(InputError) in
                try NetworkCurvature(network, LinearRows(self, dense: train, outputs: network.outputs, loss: .squared))
            }
        }
        return capabilities
    }
}

extension RatingsProblem {
    package var capabilities: ProblemCapabilities {
        ProblemCapabilities(
            inPlace: self, ratings: self, sparseRows: self, listedRows: self, steepestRow: { [self] in steepestRating },
            releaseRows: { [self] in train.release(rows: $0) },
            constantLoss: { [self] isOnTrain in train.constantLoss(.squared, on: isOnTrain ? nil : test) })
    }
}

extension MinibatchProblem {
    public var capabilities: ProblemCapabilities { ProblemCapabilities() }

    /// The floating-point operations of one row's gradient, on average (section 1.1.3 of the book).
    ///
    /// For each parameter that the row touches, a linear model does two multiplications and two additions: one pair for
    /// the prediction, and one for the gradient. On dense rows that is 4 d operations. Losses, activations and
    /// penalties are not counted.
    package var operationsPerRow: Double {
        if let known = capabilities.operationsPerRow ?? capabilities.layers?.operationsPerRow { return known }
        let rows = summary.train
        let intercept = summary.intercept ? 1.0 : 0
        let parametersPerFeature = (Double(parameterCount) / max(1, Double(rows.features) + intercept)).rounded(.up)
        return 4 * parametersPerFeature * (Double(rows.nonzeros) / Double(rows.rows) + intercept)
    }
}
