// Reads the saved model that `train --model-in` continues, and checks that it fits the options and the data. The main
// thread uses it.

package import Datasets
internal import Measurement
internal import Objectives
package import Platform
internal import Training

/// A model that an earlier run or another program saved, in any format that `predict` reads.
package struct StartingModel {
    package let path: String
    private let model: SavedModel
    /// Nil for ratings.
    let preparation: DataPreparation?

    /// Reads the model. Throws if it is for another kind of data than `input`.
    package init(_ path: String, for input: DataInput) throws(InputError) {
        self.path = path
        model = try SavedModel(contentsOf: path)
        preparation = DataPreparation(of: model)
        guard preparation?.columns.accepts(input.format) ?? (input.format == .ratings) else {
            let own = ratings != nil ? "ratings" : network != nil ? "dense rows" : "sparse rows"
            let wanted = input.format == .ratings ? "ratings" : input.format.isDense ? "dense rows" : "sparse rows"
            throw InputError(
                at: place, found: "a model for \(own)",
                expected: "a model for \(wanted), because the data have the format \(input.format.rawValue)")
        }
    }

    private var place: String { "\(Setting.modelIn) \(path)" }

    var network: MultilayerPerceptron? { if case .dense(let model) = model { model.network } else { nil } }
    var ratings: RatingsModel? { if case .ratings(let model) = model { model } else { nil } }

    /// Returns the initial parameters, in the order of the training problem. `seed` initialises the users and items
    /// that the model does not have.
    package func parameters(for rows: any TrainingRows, seed: UInt64) -> [Float] {
        func scaled(_ plain: [Float], outputs: Int) -> [Float] {
            preparation?.scales.features?.unfolded(plain, outputs: outputs) ?? plain
        }
        return switch model {
        case .linear(let model): scaled(model.weights + (model.intercept.map { [$0] } ?? []), outputs: 1)
        case .softmax(let model): scaled(model.parameters, outputs: model.labels.count)
        case .dense(let model): model.parameters
        case .ratings(let model): (rows as? RatingsTrainingData)?.start(from: model, seed: seed) ?? []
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
    package func check(_ data: DataPlan) throws(InputError) {
        func require(_ condition: Bool, _ found: String, _ expected: String) throws(InputError) {
            if !condition { throw InputError(at: place, found: found, expected: expected) }
        }
        if let own = preparation?.loss, let loss = network == nil ? data.loss : data.loss?.onDenseRows {
            try require(own == loss, "a model with \(own) loss", "\(loss), as \(Setting.objective) says")
        }
        if data.scaling != nil {
            throw InputError(
                at: .standardise, "cannot be combined with \(Setting.modelIn): the model has its own standardisation")
        }
        switch model {
        case .linear, .softmax:
            if let intercept = data.intercept {
                try require(
                    hasIntercept == intercept,
                    hasIntercept ? "a model with an intercept" : "a model without an intercept",
                    intercept
                        ? "an intercept, as \(Setting.intercept) says" : "no intercept, as \(Setting.noIntercept) says")
            }
        case .ratings(let model):
            try require(
                data.factors ?? model.shape.factors == model.shape.factors,
                "a model with \(model.shape.factors) factors",
                "\(data.factors ?? 0), as \(Setting.factors) says")
        case .dense(let model):
            let (hidden, activation) = try data.layers(like: model.network)
            let own = model.network.hidden.map(String.init).joined(separator: ",")
            try require(
                model.network.hidden == hidden,
                own.isEmpty ? "a model without hidden layers" : "a model with hidden layers of width \(own)",
                "\(hidden.map(String.init).joined(separator: ",")), as \(Setting.hidden) says")
            try require(
                hidden.isEmpty || model.network.activation == activation,
                "a model with \(model.network.activation.rawValue)",
                "\(activation.rawValue), as \(Setting.activation) says")
        }
    }

    /// Throws if the data do not have as many features or outputs as the model. Their classes were already checked when
    /// the data were read.
    package func check(_ rows: any TrainingRows) throws(InputError) {
        func require(_ own: String, _ found: String, _ unit: String = "") throws(InputError) {
            if own == found { return }
            throw InputError(at: place, found: "a model with \(own)\(unit)", expected: "\(found), like the data")
        }
        let features = "\(rows.problem.summary.train.features)"
        switch model {
        case .linear(let model): try require("\(model.weights.count)", features, " features")
        case .softmax(let model): try require("\(model.features)", features, " features")
        case .dense(let model):
            try require(
                "\(model.network.inputs) inputs and \(model.network.outputs) outputs",
                "\(features) inputs and \(rows.networkRecord?.outputs ?? 0) outputs")
        case .ratings: break
        }
    }
}
