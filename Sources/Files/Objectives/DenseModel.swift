package import Datasets
internal import FoundationEssentials
package import Platform

/// A trained perceptron with everything needed to apply it to raw rows.
package struct DenseModel: Sendable, Equatable {
    package var network: MultilayerPerceptron
    /// The flat parameter vector, in the layout of `network`.
    package var parameters: [Float]
    /// The standardisation of the inputs; nil if rows are used unchanged.
    package var standardisation: Standardisation?
    /// The standardisation of a regression's outputs; nil if targets were used unchanged.
    package var targetStandardisation: Standardisation?
    /// The names of the classes in the order of the outputs; empty for regression.
    package var classNames: [String]
    /// The table column for each input; nil if inputs are identified by their position.
    package var columns: [DenseColumn]?
    /// The name of the label column in the training table.
    package var labelName: String?
    /// Additional metadata of the file. Keys of the format itself are left out.
    package var notes: [String: String]
    /// How sparse training rows were prepared; nil if the rows were dense.
    package var trailer: ModelTrailer?
    package var optimizerState: OptimizerState?

    /// `classNames` are 0, 1, … by default.
    package init(
        network: MultilayerPerceptron, parameters: [Float], standardisation: Standardisation? = nil,
        targetStandardisation: Standardisation? = nil, classNames: [String]? = nil, columns: [DenseColumn]? = nil,
        labelName: String? = nil, notes: [String: String] = [:]
    ) {
        let names = classNames ?? (0..<network.classCount).map(String.init)
        precondition(parameters.count == network.parameterCount, "\(parameters.count) parameters")
        precondition(names.count == network.classCount, "\(names.count) class names")
        precondition(
            standardisation.map { $0.scales.count == network.inputs } ?? true,
            "the standardisation does not match the inputs")
        precondition(columns.map { $0.count == network.inputs } ?? true, "the columns do not match the inputs")
        precondition(
            targetStandardisation.map { network.loss == .squared && $0.scales.count == network.outputs } ?? true,
            "the standardisation does not match the outputs")
        self.network = network
        self.parameters = parameters
        self.standardisation = standardisation
        self.targetStandardisation = targetStandardisation
        self.classNames = names
        self.columns = columns
        self.labelName = labelName
        self.notes = notes
    }
}

extension DenseModel {
    private static let format = "relaxed-sgd dense model"
    private static let version = "1"
    private static let kind = "multilayer-perceptron"

    private enum Key: String, CaseIterable {
        case format
        case version
        case kind
        case activation
        case loss
        case classes
        case columns
        case label
        case sparseRows = "sparse-rows"
        case objective
    }

    private enum TensorName {
        static let inputs = "standardisation"
        static let targets = "targets"
        static func weight(_ layer: Int) -> String { "layers.\(layer).weight" }
        static func bias(_ layer: Int) -> String { "layers.\(layer).bias" }
    }

    /// The content of the model file.
    ///
    /// - Layers: the tensors `layers.K.weight` (outputs x inputs) and `layers.K.bias`.
    /// - Standardisation: the 64-bit vectors `standardisation.offset`, `.scale`, `.fill` and `.logarithm`. The last has
    ///   a 1 for each column whose logarithm is taken. The targets of a regression use the prefix `targets.` instead.
    /// - Metadata: the format and its version, the kind of model, the activation, the loss and the label column. The
    ///   names of the classes and of the columns are JSON arrays. A network on sparse rows also has the lines of its
    ///   `ModelTrailer`.
    /// - For further training, the tensors under `optimizer-state` have the optimizer's state.
    ///
    /// A logistic model is saved `asSoftmax`, with the key `objective`. Its optimizer's state is that of one score.
    package func safeTensors() throws -> SafeTensors {
        guard network.loss != .logistic else {
            var file = try asSoftmax.safeTensors()
            file.metadata[Key.objective.rawValue] = OutputLoss.logistic.rawValue
            optimizerState?.add(to: &file)
            return file
        }
        var file = SafeTensors(metadata: notes)
        // `layer.weights` and `layer.biases` are offsets in `parameters`.
        for (k, layer) in network.layers.enumerated() {
            let end = layer.biases + layer.outputs
            file.tensors[TensorName.weight(k)] = SafeTensors.Tensor(
                shape: [layer.outputs, layer.inputs], floats: parameters[layer.weights..<layer.biases])
            file.tensors[TensorName.bias(k)] = SafeTensors.Tensor(parameters[layer.biases..<end].map(Double.init))
        }
        for (prefix, scaling) in [(TensorName.inputs, standardisation), (TensorName.targets, targetStandardisation)] {
            guard let scaling else { continue }
            file.tensors["\(prefix).offset"] = SafeTensors.Tensor(scaling.offsets, type: .double)
            file.tensors["\(prefix).scale"] = SafeTensors.Tensor(scaling.scales, type: .double)
            file.tensors["\(prefix).fill"] = SafeTensors.Tensor(scaling.fills, type: .double)
            let logarithmic = Set(scaling.logarithmicColumns)
            if !logarithmic.isEmpty {
                let flags: [Double] = scaling.scales.indices.map { logarithmic.contains($0) ? 1 : 0 }
                file.tensors["\(prefix).logarithm"] = SafeTensors.Tensor(flags)
            }
        }
        func set(_ key: Key, _ text: String) { file.metadata[key.rawValue] = text }
        set(.format, Self.format)
        set(.version, Self.version)
        set(.kind, Self.kind)
        set(.activation, network.activation.rawValue)
        set(.loss, network.loss.rawValue)
        if !classNames.isEmpty { set(.classes, try Self.json(classNames)) }
        if let columns { set(.columns, try Self.json(columns)) }
        if let labelName { set(.label, labelName) }
        if let trailer { set(.sparseRows, try trailer.text()) }
        // The padding of a network on sparse rows is not saved: see `SparseNetwork`.
        optimizerState?.rearranged { Array($0.prefix(network.parameterCount)) }.add(to: &file)
        return file
    }

    private static func json(_ value: some Encodable) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(value), as: UTF8.self)
    }

    /// Writes the file, replacing any file at `path`. `option` is the argument that named it, for errors.
    package func write(to path: String, option: String? = nil) throws {
        try safeTensors().write(to: path, option: option)
    }

    /// Makes a model from the content of its file. `name` is for messages.
    package init(_ file: SafeTensors, name: String, isContinued: Bool = false) throws(InputError) {
        func text(_ key: Key, _ expected: String) throws(InputError) -> String {
            try file.text(key.rawValue, expected, name)
        }
        func choice<Choice: RawRepresentable<String> & CaseIterable>(_ key: Key) throws(InputError) -> Choice {
            let expected = Choice.allCases.map(\.rawValue).joined(separator: ", ")
            let found = try text(key, expected)
            guard let choice = Choice(rawValue: found) else {
                throw InputError(at: name, found: "the \(key.rawValue) \(found.debugDescription)", expected: expected)
            }
            return choice
        }
        func list<Element: Decodable>(_ key: Key, _ text: String, _ count: Int) throws(InputError) -> [Element] {
            if let list = try? JSONDecoder().decode([Element].self, from: Data(text.utf8)), list.count == count {
                return list
            }
            throw InputError(
                at: name, found: "the \(key.rawValue) \(text.prefix(80).debugDescription)",
                expected: "a JSON array of \(count) values")
        }
        try file.check(format: Self.format, version: Self.version, kind: Self.kind, name)
        let activation: Activation = try choice(.activation)
        let loss: OutputLoss = try choice(.loss)

        var unread = file.tensors
        let (widths, parameters) = try Self.takeLayers(from: &unread, name)
        let network: MultilayerPerceptron
        do {
            network = try MultilayerPerceptron(
                inputs: widths[0], hidden: Array(widths[1..<widths.count - 1]), outputs: widths.last!,
                activation: activation, loss: loss)
        } catch { throw InputError(at: name, found: error.found, expected: error.expected) }
        let inputs = try Self.takeStandardisation(TensorName.inputs, count: network.inputs, from: &unread, name)
        var targets: Standardisation?
        var names: [String] = []
        switch loss {
        case .softmax, .logistic:
            let count = network.classCount
            names = try list(.classes, try text(.classes, "the names of \(count) classes"), count)
            guard Set(names).count == names.count else {
                throw InputError(at: name, found: "two classes with the same name", expected: "different names")
            }
        case .squared:
            targets = try Self.takeStandardisation(TensorName.targets, count: network.outputs, from: &unread, name)
        }
        var others = SafeTensors(metadata: file.metadata.filter { Key(rawValue: $0.key) == nil }, tensors: unread)
        let isLogistic = file.metadata[Key.objective.rawValue] == OutputLoss.logistic.rawValue
        let hasSparseRows = file.metadata[Key.sparseRows.rawValue] != nil
        // The optimizer's state has the layout of training, which can differ from that of the file.
        let savedCount = isLogistic ? network.inputs + 1 : network.parameterCount
        let padding = hasSparseRows && !network.hidden.isEmpty ? try SparseNetwork(network).padding : 0
        let isPadded = isContinued && others.tensors["\(OptimizerState.key).0"]?.shape == [savedCount + padding]
        let state = try OptimizerState.take(
            from: &others, parameters: savedCount + (isPadded ? padding : 0), name: name)?
            .rearranged { $0 + repeatElement(0, count: isPadded ? 0 : padding) }
        if let extra = others.tensors.keys.min() {
            throw InputError(
                at: name, found: "an unknown tensor \(extra.debugDescription)", expected: "only tensors of this format")
        }
        let columns: [DenseColumn]? = try file.metadata[Key.columns.rawValue].map { text throws(InputError) in
            try list(.columns, text, network.inputs)
        }
        if let rules = file.metadata[ReadingRules.key] { _ = try ReadingRules(json: rules, at: name) }
        self.init(
            network: network, parameters: parameters, standardisation: inputs, targetStandardisation: targets,
            classNames: names, columns: columns, labelName: file.metadata[Key.label.rawValue],
            notes: others.metadata)
        if isLogistic { self = try asLogistic(name) }
        optimizerState = state
        guard let lines = file.metadata[Key.sparseRows.rawValue] else { return }
        trailer = try ModelTrailer(lines, features: network.inputs, at: name)
        // A network on sparse rows has hidden layers, and predicts either numbered classes or one target.
        guard !network.hidden.isEmpty, network.loss == .softmax || network.outputs == 1,
            names.allSatisfy({ Label(parsing: $0) != nil })
        else { throw InputError(at: name, found: "a damaged network on sparse rows", expected: "one that train wrote") }
    }

    /// Removes the weights and biases from `tensors`, and joins them into the parameter vector. `widths` has the number
    /// of inputs, and then the outputs of each layer.
    private static func takeLayers(from tensors: inout [String: SafeTensors.Tensor], _ name: String)
        throws(InputError) -> (widths: [Int], parameters: [Float])
    {
        var parameters: [Float] = []
        let count = tensors.values.reduce(0) { $0 + $1.shape.reduce(1, *) }
        try MemoryEstimate.requireRoomForModel(of: count, at: name)
        parameters.reserveCapacity(count)
        var widths: [Int] = []
        var layer = 0
        while let weight = tensors.removeValue(forKey: TensorName.weight(layer)) {
            let place = "\(name), tensor \(TensorName.weight(layer))"
            guard weight.shape.count == 2, layer == 0 || weight.shape[1] == widths.last else {
                throw InputError(
                    at: place, found: "the shape \(weight.shape)",
                    expected: "[outputs, \(widths.last.map { "\($0)" } ?? "inputs")]")
            }
            if layer == 0 { widths.append(weight.shape[1]) }
            widths.append(weight.shape[0])
            let bias = try takeVector(TensorName.bias(layer), count: weight.shape[0], from: &tensors, name)
            let weights = weight.floats
            try checkFinite(weights, place)
            parameters += weights
            parameters += bias.map { Float($0) }
            layer += 1
        }
        guard layer > 0 else {
            throw InputError(
                at: name, found: "no tensor \(TensorName.weight(0))", expected: "the layers of a perceptron")
        }
        return (widths, parameters)
    }

    /// Removes the tensors of a standardisation from `tensors`, and returns it; nil if there are none.
    private static func takeStandardisation(
        _ prefix: String, count: Int, from tensors: inout [String: SafeTensors.Tensor], _ name: String
    ) throws(InputError) -> Standardisation? {
        guard tensors.keys.contains(where: { $0.hasPrefix("\(prefix).") }) else { return nil }
        let offsets = try takeVector("\(prefix).offset", count: count, from: &tensors, name)
        let scales = try takeVector("\(prefix).scale", count: count, from: &tensors, name)
        let fills = try takeVector("\(prefix).fill", count: count, from: &tensors, name)
        if let bad = scales.first(where: { $0 <= 0 }) {
            throw InputError(at: "\(name), tensor \(prefix).scale", found: "\(bad)", expected: "positive scales")
        }
        var found = Standardisation(offsets: offsets, scales: scales, fills: fills)
        if prefix == TensorName.inputs, tensors["\(prefix).logarithm"] != nil {
            let flags = try takeVector("\(prefix).logarithm", count: count, from: &tensors, name)
            found.logarithmicColumns = flags.indices.filter { flags[$0] != 0 }
        }
        return found
    }

    /// Removes a vector of `count` finite numbers from `tensors`, and returns it.
    private static func takeVector(
        _ key: String, count: Int, from tensors: inout [String: SafeTensors.Tensor], _ name: String
    ) throws(InputError) -> [Double] {
        guard let tensor = tensors.removeValue(forKey: key) else {
            throw InputError(at: name, found: "no tensor \(key)", expected: "a tensor of \(count) numbers")
        }
        guard tensor.shape == [count] else {
            throw InputError(
                at: "\(name), tensor \(key)", found: "the shape \(tensor.shape)", expected: "[\(count)]")
        }
        let values = tensor.values
        try checkFinite(values[...], "\(name), tensor \(key)")
        return values
    }

    private static func checkFinite(_ values: ArraySlice<some FloatingPoint>, _ place: String) throws(InputError) {
        if let index = values.firstIndex(where: { !$0.isFinite }) {
            throw InputError(at: place, found: "\(values[index]) at \(index)", expected: "finite numbers")
        }
    }
}

extension DenseModel {
    /// The inputs that do not affect any prediction, because all their weights are 0.
    package var unusedInputs: Set<Int> {
        let first = network.layers[0]
        let unused = (0..<first.inputs).filter { input in
            (0..<first.outputs).allSatisfy { parameters[$0 * first.inputs + input] == 0 }
        }
        return Set(unused)
    }

    /// The model with new inputs, whose weights are 0. Its `standardisation`, `columns` and `trailer` do not grow.
    package func grown(by growth: FeatureGrowth) throws(InputError) -> DenseModel {
        /// Inserts zeros into each row of the first layer's weight matrix, with which the parameters begin.
        func spread(_ values: [Float]) -> [Float] {
            growth.spread(values, tables: network.layers[0].outputs, filling: 0)
        }
        var grown = self
        grown.network = try MultilayerPerceptron(
            inputs: growth.count, hidden: network.hidden, outputs: network.outputs, activation: network.activation,
            loss: network.loss)
        grown.parameters = spread(parameters)
        grown.optimizerState = optimizerState?.rearranged(by: spread)
        return grown
    }

    /// The parameters that give the same predictions after the scales of the inputs have changed.
    package func parameters(after changes: [ScaleChange]) -> [Float] {
        let first = network.layers[0]
        var changed = parameters
        for change in changes {
            for output in 0..<first.outputs {
                change.compensate(
                    in: &changed, weight: output * first.inputs + change.feature, bias: first.biases + output)
            }
        }
        return changed
    }
}

extension DenseModel {
    /// Standardises raw rows in the same way as the training rows. Labels do not change.
    ///
    /// Throws if the number of columns is wrong.
    package func standardised(_ rows: DenseDataset) throws(InputError) -> DenseDataset {
        if let standardisation { return try standardisation.applied(to: rows) }
        guard rows.columnCount == network.inputs else {
            throw InputError(
                at: rows.name, found: "\(rows.columnCount) columns", expected: "\(network.inputs), as the model has")
        }
        return try rows.narrowed()
    }

    /// Returns `network.outputs` predictions for each of `rows`, which must be standardised.
    ///
    /// For a classifier, they are the scores before the softmax. For a regression, they are values in the unit of the
    /// targets, which may need double precision. Labels are not read. The result has the same bits with any number of
    /// workers.
    ///
    /// - Precondition: there are as many columns as inputs.
    package func predictions(for rows: DenseDataset, team: WorkerTeam) throws(InputError) -> [Double] {
        precondition(rows.columnCount == network.inputs, "\(rows.columnCount) columns for \(network.inputs) inputs")
        let rowCount = rows.rowCount
        let outputs = network.outputs
        let blockRows = 256
        var made: [any DenseWorkspace] = []
        for _ in 0..<team.count { made.append(try network.makeWorkspace(maximumRows: blockRows)) }
        let workspaces = made
        var predictions: [Float] = unsafe Blocks.array(of: rowCount * outputs) { block, start in
            unsafe (start + block.lowerBound).initialize(repeating: 0, count: block.count)
        }
        unsafe predictions.withUnsafeMutableBufferPointer { predictions in
            guard let base = predictions.baseAddress else { return }
            let target = unsafe SendablePointer(base)
            let workers = team.count
            _ = team.run { rank in
                let view = unsafe LabelledRows(packed: rows)
                for start in stride(from: rank * blockRows, to: rowCount, by: workers * blockRows) {
                    let range = start..<min(rowCount, start + blockRows)
                    var span = unsafe MutableSpan(
                        _unsafeStart: target.pointer + start * outputs, count: range.count * outputs)
                    unsafe workspaces[rank].predict(at: parameters.span, for: view, in: range, into: &span)
                }
            }
        }
        withExtendedLifetime(rows) {}
        return inUnitOfTargets(predictions)
    }

    /// Converts the outputs of a regression to the unit of its targets. Other scores stay as they are.
    package func inUnitOfTargets(_ scores: [Float]) -> [Double] {
        let outputs = network.outputs
        return unsafe Blocks.array(of: scores.count) { block, values in
            for i in block { unsafe values[i] = Double(scores[i]) }
            guard let targets = targetStandardisation else { return }
            for i in block { unsafe values[i] = values[i] * targets.scales[i % outputs] + targets.offsets[i % outputs] }
        }
    }

    /// Returns loss and accuracy, or R2, on `rows`, which must be standardised and have labels: indices of the model's
    /// classes, or targets in their own unit. The loss of a regression is computed on standardised targets, as in
    /// training.
    package func evaluate(_ rows: DenseDataset, team: WorkerTeam) throws(InputError) -> Evaluation {
        let rows = try targetStandardisation?.applied(toLabelsOf: rows) ?? rows
        defer { withExtendedLifetime(rows) {} }
        let evaluator = unsafe try DenseEvaluator(
            objective: network, rows: LabelledRows(packed: rows), name: rows.name, team: team)
        return evaluator.evaluate(parameters.span, figures: .auc)
    }
}
