// Reads the saved model that `train --model-in` continues, and checks that it fits the options and the data. The main
// thread uses it.

import CommandOptions
import Datasets
import Measurement
import Objectives
import Platform
import Training

/// A model that an earlier run or another program saved, in any format that `predict` reads.
struct StartingModel {
    let path: String
    private let model: SavedModel

    /// Reads the model. Throws if it is for another kind of data than `input`.
    init(_ path: String, for input: DataInput) throws(InputError) {
        self.path = path
        model = try SavedModel(contentsOf: path)
        let own = ratings != nil ? "ratings" : dense != nil ? "dense rows" : "sparse rows"
        let wanted = input.format == .ratings ? "ratings" : input.format.isDense ? "dense rows" : "sparse rows"
        if own != wanted && !(table != nil && input.format == .csv)
            && !(dense?.countsFromZero != nil && input.format == .libsvm)
        {
            throw InputError(
                at: place, found: "a model for \(own)",
                expected: "a model for \(wanted), because the data have the format \(input.format.rawValue)")
        }
    }

    private var place: String { "\(Options.files.modelIn) \(path)" }

    var linear: LinearModel? { if case .linear(let model) = model { model } else { nil } }
    var softmax: SoftmaxModel? { if case .softmax(let model) = model { model } else { nil } }
    var table: TableEncoding? { linear?.table ?? softmax?.table }
    var dense: DenseModel? { if case .dense(let model) = model { model } else { nil } }
    var ratings: RatingsModel? { if case .ratings(let model) = model { model } else { nil } }

    /// Returns the initial parameters, in the order of the training problem. `seed` initialises the users and items
    /// that the model does not have.
    func parameters(for rows: any TrainingRows, seed: UInt64) -> [Float] {
        switch model {
        case .linear(let model): model.weights + (model.intercept.map { [$0] } ?? [])
        case .softmax(let model): model.parameters
        case .dense(let model): model.parameters
        case .ratings(let model): (rows as? RatingsTrainingData)?.start(from: model, seed: seed) ?? []
        }
    }

    /// The loss of a model of sparse rows; nil for other models.
    var sparseLoss: SparseLoss? {
        switch model {
        case .linear(let model): SparseLoss(rawValue: model.loss.rawValue)
        case .softmax: .softmax
        case .dense, .ratings: nil
        }
    }

    /// Whether a model of sparse rows has an intercept. Always true for other models.
    var hasIntercept: Bool {
        switch model {
        case .linear(let model): model.intercept != nil
        case .softmax(let model): model.intercept
        case .dense, .ratings: true
        }
    }

    /// Throws if the options ask for another kind of model, such as another loss or other hidden layers.
    func check(_ data: DataPlan) throws(InputError) {
        let options = Options.model
        func require(_ condition: Bool, _ found: String, _ expected: String) throws(InputError) {
            if !condition { throw InputError(at: place, found: found, expected: expected) }
        }
        switch model {
        case .linear, .softmax:
            if let loss = data.sparseLoss, let own = sparseLoss {
                try require(
                    own == loss, "a model with \(own.rawValue) loss", "\(loss.rawValue), as \(options.objective) says"
                )
            }
            if let intercept = data.intercept {
                try require(
                    hasIntercept == intercept,
                    hasIntercept ? "a model with an intercept" : "a model without an intercept",
                    intercept
                        ? "an intercept, as \(options.intercept) says" : "no intercept, as \(options.noIntercept) says")
            }
        case .ratings(let model):
            try require(
                data.given.factors ?? model.shape.factors == model.shape.factors,
                "a model with \(model.shape.factors) factors",
                "\(data.given.factors ?? 0), as \(options.factors) says")
        case .dense(let model):
            let (hidden, activation) = try data.layers(like: model.network)
            let loss = try data.denseLoss() ?? model.network.loss
            try require(
                model.network.loss == loss, "a model with \(model.network.loss.rawValue) loss",
                "\(loss.rawValue), as \(options.objective) says")
            let own = model.network.hidden.map(String.init).joined(separator: ",")
            try require(
                model.network.hidden == hidden,
                own.isEmpty ? "a model without hidden layers" : "a model with hidden layers of width \(own)",
                "\(data.given.hidden ?? ""), as \(options.hidden) says")
            try require(
                hidden.isEmpty || model.network.activation == activation,
                "a model with \(model.network.activation.rawValue)",
                "\(activation.rawValue), as \(options.activation) says")
            if data.given.standardise != nil {
                throw InputError(
                    at: "\(Options.data.standardise)",
                    "cannot be combined with \(Options.files.modelIn): the model has its own standardisation")
            }
        }
    }

    /// Throws if the data do not have as many features or outputs as the model. Their classes were already checked when
    /// the data were read.
    func check(_ rows: any TrainingRows) throws(InputError) {
        let (own, found): (String, String)
        switch model {
        case .linear, .softmax:
            let features = linear?.weights.count ?? softmax?.features ?? 0
            (own, found) = ("\(features) features", "\(rows.problem.summary.train.features)")
            if found == "\(features)" { return }
        case .dense(let model):
            guard let wanted = (rows as? DenseTrainingData)?.network else { return }
            func size(_ network: MultilayerPerceptron) -> String {
                "\(network.inputs) inputs and \(network.outputs) outputs"
            }
            (own, found) = (size(model.network), size(wanted))
            if own == found { return }
        case .ratings: return
        }
        throw InputError(at: place, found: "a model with \(own)", expected: "\(found), like the data")
    }
}
