// Reads the saved model that `train --model-in` continues, and checks that it fits the options and the data. The main
// thread uses this code.

package import Datasets
internal import Measurement
package import Objectives
package import Platform
internal import Reporting
internal import Training

/// A model that an earlier run or another program saved, in any format that `predict` reads.
///
/// Further training keeps the model's feature numbers, classes and hashing. New categories, numbered features, users
/// and items are added. Scales widen if values are out of range, and the parameters make up for that.
package struct StartingModel {
    package let path: String
    /// The path of the unfinished model that this one stands in for: see `retrying`.
    private var replaced: String?
    private var model: SavedModel
    /// How the model's training rows were prepared; nil for ratings.
    private(set) var preparation: DataPreparation?
    /// The sparse features that never varied in the model's rows.
    private(set) var constants: ConstantFeatures?
    /// The curvature of a linear model's loss on its earlier rows: `moments` if they were dense, else `curvature`.
    private var moments: InputMoments?
    private var curvature: FeatureCurvature?
    /// In the layout of `sparseWeights`, or of the model.
    private var optimizerState: OptimizerState?
    /// The inputs that `grown` has added to a model for dense rows.
    private var addedInputs: [Int] = []

    /// Nil unless the model is for sparse rows.
    private var sparseWeights: SparseWeights?

    /// The parameters of a model for sparse rows: `outputs` weights for each feature, and then the intercepts or the
    /// rest of a network. For a network, `outputs` is the width of the first layer.
    private typealias SparseWeights = (parameters: [Float], features: Int, outputs: Int)

    /// How the model's training data were read.
    package var reading: ReadingRules { model.reading }

    package init(_ path: String) throws(InputError) {
        try self.init(SavedModel(contentsOf: path, isContinued: true), at: path)
    }

    /// Reads the model at `path`. If its last run was adding a file and did not finish, returns the copy of the model
    /// from which that run began. Otherwise a second attempt would count a part of that file twice.
    package static func retrying(_ path: String) throws(InputError) -> StartingModel {
        let model = try SavedModel(contentsOf: path, isContinued: true)
        let copy = FinishedModel.path(beside: path)
        guard let checksum = model.history?.unfinished?.start,
            let finished = try? SavedModel(contentsOf: copy, isContinued: true),
            RunIdentity.checksum(of: finished.weights) == checksum
        else { return try StartingModel(model, at: path) }
        var start = try StartingModel(finished, at: copy)
        start.replaced = path
        return start
    }

    /// A note if the last run of the model that the user has named did not finish.
    var retryNote: String? {
        if let replaced { return "the last run of \(replaced) did not finish, so training starts again from \(path)" }
        return model.history?.unfinished.map { _ in
            "the last run of \(path) did not finish, so that run does not count as training on its file"
        }
    }

    /// The optimizer whose state the model has, as `--optimizer` names it.
    package var optimizer: String? { optimizerState == nil ? nil : model.history?.optimizer }

    /// The penalties with which the model was trained.
    package var penalties: Penalties { model.history?.penalties ?? Penalties() }

    /// The widths of the model's hidden layers; nil if it has none.
    package var hiddenLayers: [Int]? { network.flatMap { $0.hidden.isEmpty ? nil : $0.hidden } }

    package var isForRatings: Bool { ratings != nil }

    /// Whether the model has Adagrad's sums.
    package var hasSumsOfSquares: Bool { optimizerState?.family == .adagrad }

    /// The history of a model whose run from `start` on `file` does not finish.
    static func unfinishedHistory(from start: StartingModel?, on file: TrainingHistory) -> TrainingHistory {
        let earlier = start?.model.history
        // A retry goes back to `start`, unless the model knows only this file. More epochs on it keep their progress.
        let retryFrom = earlier?.hasOnly(file) == true ? nil : start
        return TrainingHistory(
            unfinishedAfter: earlier, isNewModel: start == nil,
            start: retryFrom.map { RunIdentity.checksum(of: $0.model.weights) })
    }

    private init(_ model: SavedModel, at path: String) throws(InputError) {
        self.path = path
        self.model = model
        preparation = DataPreparation(of: model)
        constants = model.trailer?.details.constants
        curvature = model.trailer?.curvature
        optimizerState = model.optimizerState
        // The layout for training is a copy, and `newShare` makes another. Every run needs more than that.
        try MemoryEstimate.requireRoomForModel(of: model.weights.count, copies: 2, at: path)
        switch model {
        case .linear(let model):
            // Appending the intercept would double the capacity of the array.
            var parameters = model.weights.inserting(zeros: model.intercept == nil ? 0 : 1, beforeLast: 0)
            if let intercept = model.intercept { parameters[model.weights.count] = intercept }
            sparseWeights = (parameters, model.weights.count, 1)
        case .softmax(let model): sparseWeights = (model.parameters, model.features, model.labels.count)
        case .dense(let model) where model.trailer != nil:
            // `.dense` is the file format of all networks. Only a network for sparse rows has a trailer.
            let network = try SparseNetwork(model.network)
            sparseWeights = (network.parameters(fromDense: model.parameters), network.features, network.width)
        case .dense(let model) where model.network.hidden.isEmpty:
            moments = InputMoments(
                json: model.notes[InputMoments.key], inputs: model.network.inputs, outputs: model.network.outputs)
        case .dense, .ratings: break
        }
    }

    /// The model with a feature for each new category in `columns`, or with the new inputs of a network. Their weights
    /// are 0, so no prediction changes.
    func grown(to columns: ColumnMap, at name: String) throws(InputError) -> StartingModel {
        guard let old = preparation?.columns.featureCounts,
            let growth = FeatureGrowth(from: old, to: columns.featureCounts)
        else { return self }
        let weightsPerFeature = sparseWeights?.outputs ?? network?.layers[0].outputs ?? 1
        try MemoryEstimate.requireRoomForModel(of: growth.count * weightsPerFeature, copies: 3, at: name)
        var grown = self
        grown.preparation?.scales.inputs = preparation?.scales.inputs?.grown(by: growth)
        grown.preparation?.scales.features = preparation?.scales.features?.grown(by: growth)
        if let parameters = sparseWeights?.parameters {
            func spread(_ values: [Float]) -> [Float] { growth.spread(values, width: weightsPerFeature, filling: 0) }
            grown.sparseWeights = (spread(parameters), growth.count, weightsPerFeature)
            grown.optimizerState = optimizerState?.rearranged(by: spread)
            grown.constants = constants?.grown(by: growth)
            grown.curvature?.features = growth.places(of: curvature?.features ?? [])
        } else if case .dense(let saved) = model {
            grown.model = .dense(try saved.grown(by: growth))
            grown.optimizerState = grown.model.optimizerState
            let places = growth.places(of: Array(0..<UInt32(saved.network.inputs)))
            grown.moments = moments?.grown(to: growth.count, places: places.map { Int($0) })
            grown.addedInputs = growth.added
        }
        return grown
    }

    /// Throws if the model is for another kind of data than `input`.
    package func check(_ input: DataInput) throws(InputError) {
        // Only a model for ratings has no preparation.
        let isAccepted = preparation?.columns.accepts(input) ?? (input.format == .ratings)
        guard isAccepted else {
            if let kind = input.kindOfArray {
                throw InputError(at: input.path, found: kind, expected: "a table, like the data of the model \(path)")
            }
            let modelKind =
                if ratings != nil { "ratings" } else if sparseWeights == nil { "dense rows" } else { "sparse rows" }
            let dataKind =
                if input.format == .ratings {
                    "ratings"
                } else if input.format.isDense {
                    "dense rows"
                } else {
                    "sparse rows"
                }
            throw InputError(
                at: errorPlace, found: "a model for \(modelKind)",
                expected: "a model for \(dataKind), because the data have the format \(input.format.rawValue)")
        }
    }

    private var errorPlace: String { "\(Setting.modelIn) \(path)" }

    var network: MultilayerPerceptron? { if case .dense(let model) = model { model.network } else { nil } }

    /// The dense inputs that have never varied. An added input is not among them, because it was 0 in the earlier rows.
    var unusedInputs: Set<Int> {
        guard case .dense(let model) = model, sparseWeights == nil else { return [] }
        return model.unusedInputs.subtracting(addedInputs)
    }

    var ratings: RatingsModel? { if case .ratings(let model) = model { model } else { nil } }

    /// The saved curvature of a linear model for dense rows, converted to the scales after `changes`. `rows` are the
    /// new training rows.
    func moments(after changes: [ScaleChange], for rows: StoredRows) -> InputMoments? {
        guard var moments else { return nil }
        for change in changes { moments.rescale(change.feature, shift: change.shift, stretch: change.stretch) }
        let unused = unusedInputs
        guard !unused.isEmpty, let statistics = rows.dense?.columnStatistics(), statistics.count == network?.inputs
        else { return moments }
        // An input that is still constant must stay without effect. If one begins to vary, the earlier rows lie at its
        // old value. A value far from all new ones probably was a placeholder, as in an empty column.
        let largestScaledValue = 6.0
        for input in unused {
            let isStillConstant = statistics[input].deviation == 0
            if isStillConstant || !(abs(moments.mean(of: input)) <= largestScaledValue) { moments.clear(input) }
        }
        return moments
    }

    /// The saved curvature of a linear model for sparse rows, converted to the scales after `changes`.
    func curvature(after changes: [ScaleChange]) -> FeatureCurvature? {
        var changed = curvature
        changed?.rescale(Dictionary(uniqueKeysWithValues: changes.map { ($0.feature, ($0.shift, $0.stretch)) }))
        return changed
    }

    /// The optimizer's state, in the order of the training problem. It is 0 for new parameters.
    ///
    /// Wider scales leave it as it is, because they bring the new values to the size that the old ones had.
    package func optimizerState(for rows: any TrainingRows) -> OptimizerState? {
        if let ratings { return (rows as? RatingsTrainingData)?.optimizerState(from: ratings) }
        return optimizerState?.rearranged { withNewFeatures($0, of: rows) }
    }

    /// Inserts zeros for the numbered features that sparse `rows` add. They come before the intercepts.
    private func withNewFeatures(_ values: [Float], of rows: any TrainingRows) -> [Float] {
        guard let (_, features, outputs) = sparseWeights else { return values }
        let added = max(0, rows.problem.parameterCount - values.count)
        return values.inserting(zeros: added, beforeLast: values.count - features * outputs)
    }

    /// Throws unless there is room for the initial parameters of all `runs`. Each run needs its own copy if the
    /// saved parameters must be scaled or extended.
    package func requireRoom(for rows: any TrainingRows, runs: Int) throws(InputError) {
        let count = rows.problem.parameterCount
        let keepsScales = (rows as? PreparedData)?.scaleChanges.isEmpty == true && preparation?.scales.features == nil
        let keepsSize = sparseWeights.map { $0.parameters.count == count } ?? true
        if keepsScales && keepsSize { return }
        try MemoryEstimate.requireRoomForModel(of: count, copies: runs + 2, at: errorPlace)
    }

    /// Returns the initial parameters, in the order of the training problem. `seed` initialises the users and items
    /// that the model does not have.
    package func parameters(for rows: any TrainingRows, seed: UInt64) -> [Float] {
        let changes = (rows as? PreparedData)?.scaleChanges ?? []
        if case .dense(let model) = model, sparseWeights == nil { return model.parameters(after: changes) }
        if let ratings { return (rows as? RatingsTrainingData)?.start(from: ratings, seed: seed) ?? [] }
        guard let (saved, features, outputs) = sparseWeights else { return [] }
        let extended = withNewFeatures(saved, of: rows)
        let added = extended.count - saved.count
        let remainders = model.trailer?.details.interceptRemainders
        // A linear model is saved with its scales folded into the weights, but training needs weights for scaled rows.
        let foldedScales = network == nil ? preparation?.scales.features : nil
        var scaled = foldedScales?.unfolded(extended, outputs: outputs, remainders: remainders) ?? extended
        // A model without intercepts has no centred features, so `compensate` does not use this index for it.
        let firstBias = hasIntercept ? features * outputs + added : scaled.count - outputs
        for change in changes {
            for output in 0..<outputs {
                change.compensate(in: &scaled, weight: change.feature * outputs + output, bias: firstBias + output)
            }
        }
        return scaled
    }

    /// Whether a model of sparse rows has an intercept. Always true for other models.
    var hasIntercept: Bool {
        switch model {
        case .linear(let model): model.intercept != nil
        case .softmax(let model): model.intercept
        case .dense, .ratings: true
        }
    }

    /// The scaling that the model was first trained with; nil if its file does not say, as in earlier versions.
    private var scaling: ColumnScaling? {
        guard let preparation, sparseWeights != nil else { return preparation?.scaling }
        let hasScales = preparation.columns.encoding != nil || preparation.scales.features?.features.isEmpty == false
        return reading.scaling ?? (hasScales ? nil : .unscaled)
    }

    /// Throws if the options ask for another kind of model, such as another loss or other hidden layers.
    package func check(_ data: DataPlan) throws(InputError) {
        // A network trains the logistic loss as a softmax of two classes. Up to version 0.10, so did all dense rows.
        func asTrained(_ loss: ModelLoss?) -> ModelLoss? {
            network?.loss == .softmax && loss == .logistic ? .softmax : loss
        }
        if let modelLoss = asTrained(preparation?.loss), let loss = asTrained(data.loss) {
            try require(modelLoss == loss, "a model with \(modelLoss) loss", "\(loss), as \(Setting.objective) says")
        }
        if let asked = data.scaling, let scaling, asked != scaling {
            throw InputError(
                at: .standardise,
                "cannot be combined with \(Setting.modelIn) unless it is \(scaling.rawValue), as in the model")
        }
        try checkSparseOptions(of: data)
        try checkShape(of: data)
    }

    private func require(_ condition: Bool, _ found: String, _ expected: String) throws(InputError) {
        if !condition { throw InputError(at: errorPlace, found: found, expected: expected) }
    }

    private func checkSparseOptions(of data: DataPlan) throws(InputError) {
        let table = preparation?.columns.encoding
        let isSparseNetwork = network != nil && sparseWeights != nil
        // `checkShape` refuses a linear model in this case, with a better message.
        let lacksRequestedLayers = network == nil && data.hidden != nil
        let allowsSparse = table != nil || isSparseNetwork || lacksRequestedLayers
        try require(!data.isSparse || allowsSparse, "a model for dense rows", "sparse rows, as \(Setting.sparse) says")
        if let asked = data.hashedFeatures {
            try require(
                table?.hashedFeatures == asked,
                table?.hashedFeatures.map { "a model with \($0) hashed features" } ?? "a model without hashing",
                "\(asked) hashed features, as \(Setting.hash) says")
        }
    }

    /// Throws if the options ask for other layers, another intercept or another number of factors.
    private func checkShape(of data: DataPlan) throws(InputError) {
        switch model {
        case .linear, .softmax:
            try require(data.hidden == nil, "a model without hidden layers", "a network, as \(Setting.hidden) says")
            if let intercept = data.intercept {
                try require(
                    hasIntercept == intercept,
                    hasIntercept ? "a model with an intercept" : "a model without an intercept",
                    intercept
                        ? "an intercept, as \(Setting.intercept) says" : "no intercept, as \(Setting.noIntercept) says")
            }
        case .ratings(let model):
            try require(
                data.factors == nil || data.factors == model.shape.factors,
                "a model with \(model.shape.factors) factors", "\(data.factors ?? 0), as \(Setting.factors) says")
        case .dense(let model):
            let (hidden, activation) = try data.layers(like: model.network)
            let modelWidths = model.network.hidden.map(String.init).joined(separator: ",")
            try require(
                model.network.hidden == hidden,
                modelWidths.isEmpty
                    ? "a model without hidden layers" : "a model with hidden layers of width \(modelWidths)",
                "\(hidden.map(String.init).joined(separator: ",")), as \(Setting.hidden) says")
            try require(
                hidden.isEmpty || model.network.activation == activation,
                "a model with \(model.network.activation.rawValue)",
                "\(activation.rawValue), as \(Setting.activation) says")
        }
    }

    /// Throws if dense rows do not have as many inputs or outputs as the network. Their classes were already checked
    /// when the data were read.
    package func check(_ rows: any TrainingRows) throws(InputError) {
        guard let network, sparseWeights == nil else { return }
        let inputs = rows.problem.summary.train.features
        let outputs = rows.networkRecord?.outputs ?? 0
        if inputs == network.inputs && outputs == network.outputs { return }
        throw InputError(
            at: errorPlace, found: "a model with \(network.inputs) inputs and \(network.outputs) outputs",
            expected: "\(inputs) inputs and \(outputs) outputs, like the data")
    }

    // MARK: New features

    /// The share of the nonzeros that belong to features which the model lacks or has never trained, such as the hashes
    /// of new ids.
    func newShare(of rows: StoredRows) -> Double {
        if let rows = rows.dense { return newShare(ofDense: rows) }
        guard let rows = rows.sparse, case (var weights, let features, let outputs)? = sparseWeights else { return 0 }
        // A weight of 0 marks an untrained feature. Constant features also have 0 but are not new, so the copy gets 1.
        for feature in constants?.features ?? [] where feature < features { weights[feature * outputs] = 1 }
        // Without a full history, zeros prove nothing: another program may have set them, as an L1 penalty does.
        let hasFullHistory = preparation?.history != nil && preparation?.history?.isPartial != true
        let count = rows.nonzeroCount(beyond: features, orZeroIn: hasFullHistory ? weights : nil, outputs: outputs)
        return Double(count) / Double(max(1, rows.nonzeroCount))
    }

    private func newShare(ofDense rows: DenseDataset) -> Double {
        guard rows.columnCount == network?.inputs else { return 0 }
        func isIndicator(_ input: Int) -> Bool { if case .indicator = rows.columns[input].kind { true } else { false } }
        // An unfinished run may have added categories that none of the model's rows had.
        let unseenCategories = rows.columns.indices.filter { isIndicator($0) && moments?.mean(of: $0) == 0 }
        if unseenCategories.isEmpty && addedInputs.isEmpty { return 0 }
        let statistics = rows.columnStatistics()
        // The mean of a 0/1 indicator is the share of rows in which it is nonzero. Other columns count in every row.
        let nonzerosPerRow = statistics.indices.map { isIndicator($0) ? statistics[$0].mean : 1 }
        let newInputs = Set(addedInputs).union(unseenCategories.filter { statistics[$0].deviation > 0 })
        return newInputs.sorted().reduce(0) { $0 + nonzerosPerRow[$1] } / max(1, nonzerosPerRow.reduce(0, +))
    }

    /// Widens sparse rows to all features of the model. Throws if the file numbers its features differently from the
    /// model, or if the grown model does not fit into memory.
    func giveFeatures(to file: inout DataReader.File, of input: DataInput, _ reader: DataReader) throws(InputError) {
        guard let rows = file.rows.sparse, let (_, count, outputs) = sparseWeights, let columns = preparation?.columns
        else { return }
        if reader.plan.scaling != nil && scaling == nil {
            reader.notes.append(
                "the model keeps its own scales, and its file is too old to compare them with \(Setting.standardise)")
        }
        if case .features(let fromZero) = columns {
            try reader.checkWidth(of: file, features: max(count, rows.featureCount))
            if !input.isArray { try checkNumbering(of: rows, fromZero: fromZero, count: count, reader) }
            if let note = model.noteOnNumbering(of: rows, isArray: input.isArray) { reader.add([note], on: rows.name) }
            // Reject a file that lacks a feature which was always far from 0 in the model's data. Reading it as 0 would
            // cause a large error in every row, and training would then erase the feature's weight.
            if let absent = try preparation?.scales.features?.neededFeature(absentFrom: rows) {
                throw InputError(
                    at: rows.name, found: "no row with feature \(Int(absent) + (fromZero ? 0 : 1))",
                    expected: "its values, because they were far from 0 in the rows of the model \(path)")
            }
            if rows.featureCount > count {
                // The parameters exist as saved, as scaled and as trained.
                var memory = MemoryEstimate()
                memory.add(rows.featureCount * outputs, times: 3 * MemoryLayout<Float>.size)
                try memory.requireFit(at: rows.name, "a model of \(rows.featureCount) features")
            }
        } else if rows.featureCount > count {
            throw InputError(
                at: rows.name, found: "\(rows.featureCount) features",
                expected: "at most \(count), because the model \(path) was trained on \(columns.source)")
        }
        file.rows = .sparse(rows.widened(to: max(count, rows.featureCount)))
        if file.columns.encoding == nil { file.columns = columns }
    }

    /// Throws if the file and the model disagree on whether features count from 0 or from 1. `fromZero` and `count`
    /// describe the model's features.
    private func checkNumbering(of rows: SparseDataset, fromZero: Bool, count: Int, _ reader: DataReader)
        throws(InputError)
    {
        if rows.countsFromZero && !fromZero {
            throw InputError(
                at: rows.name, found: "features that count from 0",
                expected:
                    "features from 1, as in the model \(path); if its files counted from 0, too, train it again with \(Setting.zeroBased)"
            )
        }
        // If no row has feature 0, the file may count from 0 or from 1. We reject it only if its last feature is
        // exactly one beyond the model's.
        guard fromZero, !reader.plan.countsFromZero, !rows.usesFirstFeature else { return }
        if rows.featureCount == count + 1 {
            throw InputError(
                at: rows.name, found: "no feature 0, but a feature \(count), as if they count from 1",
                expected: "features from 0, as in the model \(path) (\(Setting.zeroBased) says that they do)")
        }
        reader.add(["no row has feature 0; features are taken to count from 0, as in the model"], on: rows.name)
    }
}
