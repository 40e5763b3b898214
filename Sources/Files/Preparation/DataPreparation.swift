// Holds the preprocessing that was fitted to the training rows, and stores it in a model's file.

package import Datasets
package import Objectives
internal import Platform

/// How a file becomes the rows of a model: its columns, categories, classes and scales.
///
/// `PreparedData` fits it to the training rows, and saves it with the model.
package struct DataPreparation: Sendable {
    package var columns: ColumnMap
    package var labels: LabelMap
    var scales: Scales
    /// The data that the model was trained on; nil for models of other programs and of earlier versions.
    var history: TrainingHistory?
    /// How the cells of these data were read.
    package var reading: ReadingRules

    package var loss: ModelLoss { labels.loss }
    package var scaling: ColumnScaling { scales.scaling }

    /// How the columns are scaled. For sparse rows, `reading` has it instead of `scales`, because it also covers the
    /// scaling within a table's encoding, and a saved model remembers it.
    var scalingOfColumns: ColumnScaling { columns.isSparse ? reading.scaling ?? .unscaled : scaling }

    /// Scales the features of raw rows like those of the training rows. The labels stay as they are.
    package func scalingFeatures(of rows: StoredRows) throws -> StoredRows {
        try Scales(inputs: scales.inputs, features: scales.features?.withoutTargets).applied(to: rows)
    }
}

extension DataPreparation {
    /// The features whose scales differ from those of `old`, which this preparation continues.
    func scaleChanges(since old: DataPreparation) -> [ScaleChange] {
        if let new = columns.encoding, let old = old.columns.encoding { return new.changes(since: old) }
        if let new = scales.inputs, let old = old.scales.inputs { return new.changes(since: old) }
        if let new = scales.features, let old = old.scales.features { return new.changes(since: old) }
        return []
    }

    /// A note that names the features of `rows` whose scales have changed; nil if there are none.
    func note(on changes: [ScaleChange], of rows: StoredRows) -> String? {
        if changes.isEmpty { return nil }
        let numeric = columns.encoding?.numericColumns
        let names = changes.prefix(5).map(\.feature).map { feature in
            if let fromZero = columns.countsFromZero { return "feature \(feature + (fromZero ? 0 : 1))" }
            return TextLines.shown(numeric?[feature] ?? rows.dense?.columns[feature].name ?? "\(feature + 1)")
        }
        let unnamed = changes.count - names.count
        let list = names.joined(separator: ", ") + (unnamed > 0 ? " and \(unnamed) more" : "")
        return "\(rows.name): outside the model's range, and rescaled without changing its predictions: \(list); "
            + "if values keep drifting, as dates do, a new model may be better without them"
            + (reading.table == nil ? "" : " (\(Setting.ignore))")
    }
}

extension DataPreparation {
    /// The keys of a dense model's notes.
    private enum Key {
        static let scaling = "standardise"
        /// The number of the first feature, 0 or 1. It exists only if the dense rows came from a sparse file.
        static let firstFeature = "first-feature"
        static let positive = "positive"
        static let joinsLabels = "joins-labels"
    }

    /// The preparation that a model was saved with; nil for ratings.
    package init?(of model: SavedModel) {
        let reading = model.reading
        switch model {
        case .ratings: return nil
        case .linear(let model):
            let positive = model.trailer.details.positive
            let loss: ModelLoss =
                switch model.loss {
                case .squared: .squared
                case .hinge: .hinge
                case .logistic: .logistic
                }
            let labels = LabelMap(
                loss: loss,
                classes: model.loss == .squared ? [] : [model.negativeLabel.text, model.positiveLabel.text],
                positive: positive, joinsLabels: positive != nil)
            self.init(model.trailer, features: model.weights.count, labels)
        case .softmax(let model):
            self.init(
                model.trailer, features: model.features, LabelMap(loss: .softmax, classes: model.labels.map(\.text)))
        case .dense(let model) where model.trailer != nil:
            // A network on sparse rows. Its preparation is in the trailer, like that of a linear model.
            let trailer = model.trailer ?? ModelTrailer()
            let classes = model.classNames
            let loss: ModelLoss =
                switch classes.count {
                case 0: .squared
                case 2: .logistic
                default: .softmax
                }
            let labels = LabelMap(
                loss: loss, classes: classes,
                positive: trailer.details.positive, joinsLabels: trailer.details.positive != nil)
            self.init(trailer, features: model.network.inputs, labels)
            scales.targets = model.targetStandardisation
        case .dense(let model):
            // A network on dense rows. Its preparation is in the notes, as `model(_:_:data:)` wrote them.
            let notes = model.notes
            let network = model.network
            let positive = notes[Key.positive]?.split(separator: ",").map(String.init)
            let columns: ColumnMap =
                if let firstFeature = notes[Key.firstFeature] {
                    .denseFeatures(fromZero: firstFeature == "0", count: network.inputs)
                } else {
                    .dense(columns: model.columns, inFile: reading.table?.columns, label: model.labelName)
                }
            let labels = LabelMap(
                loss: ModelLoss(network.loss), classes: model.classNames, positive: positive,
                joinsLabels: notes[Key.joinsLabels].flatMap { Bool($0) } ?? model.joinsLabels(positive))
            let scaling: ColumnScaling = notes[Key.scaling].flatMap(ColumnScaling.init) ?? .byKind
            self.init(
                columns: columns, labels: labels,
                scales: Scales(scaling: scaling, inputs: model.standardisation, targets: model.targetStandardisation),
                history: TrainingHistory(json: notes[TrainingHistory.key]), reading: reading)
        }
    }

    private init(_ trailer: ModelTrailer, features: Int, _ labels: LabelMap) {
        let withoutTable: ColumnMap =
            trailer.details.isArray == true
            ? .sparseArray(count: features) : .features(fromZero: trailer.countsFromZero)
        self.init(
            columns: trailer.table.map { .sparseTable($0) } ?? withoutTable, labels: labels,
            scales: Scales(features: trailer.details.scales), history: trailer.details.history,
            reading: trailer.details.reading ?? ReadingRules())
    }

    /// The lines that follow the weights in the file of a sparse model.
    var trailer: ModelTrailer {
        var trailer = ModelTrailer()
        trailer.countsFromZero = columns.countsFromZero ?? false
        trailer.table = columns.encoding
        trailer.details.positive = labels.positive
        trailer.details.scales = scales.features
        trailer.details.history = history
        trailer.details.reading = reading == ReadingRules() ? nil : reading
        if case .sparseArray = columns { trailer.details.isArray = true }
        return trailer
    }

    /// Makes the saved form of a neural network. `data` is the name of its training file.
    func model(_ network: MultilayerPerceptron, _ parameters: [Float], data: String) -> DenseModel {
        var model = DenseModel(
            network: network, parameters: parameters, standardisation: scales.inputs,
            targetStandardisation: scales.targets, classNames: labels.classes,
            notes: ["data": data, Key.scaling: scales.scaling.rawValue])
        // The trailer has the rest for sparse rows.
        if columns.isSparse {
            model.notes[Key.scaling] = nil
            return model
        }
        // Save the column names, so that the model can read tables whose columns are in another order.
        if case .dense(let columns, let namesInTable, let label) = columns, namesInTable != nil {
            model.columns = columns
            model.labelName = label
        }
        model.notes[Key.firstFeature] = columns.countsFromZero.map { $0 ? "0" : "1" }
        model.notes[Key.positive] = labels.positive?.joined(separator: ",")
        model.notes[Key.joinsLabels] = labels.positive == nil ? nil : "\(labels.joinsLabels)"
        model.notes[TrainingHistory.key] = history?.json
        model.notes[ReadingRules.key] = reading.json
        return model
    }
}

extension DenseModel {
    /// Whether the model merged several labels into one class, for a file that lacks the key `joins-labels`. The
    /// positive labels show it, or a first class named "not X".
    fileprivate func joinsLabels(_ positive: [String]?) -> Bool {
        guard let positive, classNames.count == 2 else { return false }
        return positive.count > 1 || classNames[0] == "not \(classNames[1])"
    }
}
