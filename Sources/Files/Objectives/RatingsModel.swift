package import Datasets
internal import Kernels
internal import Platform

/// A trained matrix factorisation with the names of its users and items.
package struct RatingsModel: Sendable {
    package let shape: MatrixFactorisation
    /// The parameter vector x: the factors of the users and of the items, and then the biases of both. The last three
    /// parts begin at `shape.itemFactors`, `shape.userBiases` and `shape.itemBiases`.
    package let parameters: [Float]
    package let users: NameTable
    package let items: NameTable
    /// The lowest and the highest training rating; nil if the model's file does not have them.
    package let range: ClosedRange<Float>?
    /// The data that the model was trained on; nil for models of earlier versions, whose files also lack the deviation
    /// of the ratings.
    package var history: TrainingHistory?
    /// How these data were read; nil for models of earlier versions.
    package var reading: ReadingRules?
    package var optimizerState: OptimizerState?

    package init(
        shape: MatrixFactorisation, parameters: [Float], users: NameTable, items: NameTable,
        range: ClosedRange<Float>? = nil
    ) {
        self.range = range
        precondition(parameters.count == shape.parameterCount, "\(parameters.count) parameters")
        precondition(users.count == shape.users && items.count == shape.items, "the names do not match the shape")
        self.shape = shape
        self.parameters = parameters
        self.users = users
        self.items = items
    }

    /// Returns the `count` items with the highest predicted ratings for a user, best first, without those in `rated`.
    /// `user` is nil for an unknown user.
    package func best(_ count: Int, for user: Int?, without rated: Set<UInt32> = []) -> [(item: Int, rating: Float)] {
        let user = user.map { UInt32($0) } ?? Rating.unknown
        let ratings = predictions(shape.items) { item in (user, UInt32(item)) }
        let unrated = ratings.indices.filter { !rated.contains(UInt32($0)) }
        // Ties go to the item with the lower number.
        let ranked = unrated.sorted { a, b in ratings[a] == ratings[b] ? a < b : ratings[a] > ratings[b] }
        return ranked.prefix(count).map { (item: $0, rating: ratings[$0]) }
    }

    /// Returns the initial parameters for further training in `grown`, a shape that appends new users and items to this
    /// model's. `seed` determines the random factors.
    ///
    /// New users and items start with factors of 0, so that their predictions are the same as when they were unknown.
    /// But if both the user and the item of a rating have factors of 0, the gradient is 0. So a new user or item starts
    /// with random factors unless a rating links it to a known one (`linked`).
    package func parameters(in grown: MatrixFactorisation, linked: (users: [Int], items: [Int]), seed: UInt64)
        -> [Float]
    {
        var x = grown.initialParameters(seed: seed)
        for (numbers, start) in [(linked.users, 0), (linked.items, grown.itemFactors)] {
            for number in numbers {
                for k in 0..<grown.factors { x[start + number * grown.factors + k] = 0 }
            }
        }
        return copying(parameters, into: x, of: grown)
    }

    /// The optimizer's state in the shape `grown`. It is 0 for new users and items.
    package func optimizerState(in grown: MatrixFactorisation) -> OptimizerState? {
        optimizerState?.rearranged { copying($0, into: Array(repeating: 0, count: grown.parameterCount), of: grown) }
    }

    /// Copies a vector in this model's shape to its places in a vector of the shape `grown`.
    private func copying(_ values: [Float], into target: consuming [Float], of grown: MatrixFactorisation) -> [Float] {
        var x = target
        // Each of the four parts: its range in this model, and its start in `grown`.
        for (old, start) in [
            (0..<shape.itemFactors, 0), (shape.itemFactors..<shape.userBiases, grown.itemFactors),
            (shape.userBiases..<shape.itemBiases, grown.userBiases),
            (shape.itemBiases..<shape.parameterCount, grown.itemBiases),
        ] {
            x.replaceSubrange(start..<start + old.count, with: values[old])
        }
        return x
    }

    /// Returns the prediction y_ui for each rating, or for each pair of a user and an item.
    package func predictions(for data: RatingsDataset) -> [Float] {
        predictions(data.rowCount) { (data[$0].user, data[$0].item) }
    }

    private func predictions(_ count: Int, _ pair: (Int) -> (user: UInt32, item: UInt32)) -> [Float] {
        unsafe parameters.withUnsafeBufferPointer { x in
            let x = unsafe parameterPointer(x.baseAddress!)
            return unsafe Blocks.array(of: count, length: 1 << 13) { block, predictions in
                for i in block {
                    let pair = pair(i)
                    unsafe predictions[i] = shape.prediction(user: pair.user, item: pair.item, at: x)
                }
            }
        }
    }
}

extension RatingsModel {
    static let kind = "matrix-factorisation"
    private static let format = "relaxed-sgd ratings model"
    private static let version = "1"

    /// The content of the model file.
    ///
    /// - Tensors: the matrices `users.factors` and `items.factors`, with one row per user or item, and the vectors
    ///   `users.bias` and `items.bias`.
    /// - Metadata: the format and its version, the kind, the mean of the ratings, their range if known, and the names
    ///   of `users` and `items`, one per line. For further training, it also has the deviation of the ratings and the
    ///   model's history. The rules by which the ratings were read are under `reading`.
    func safeTensors() -> SafeTensors {
        func tensor(_ shape: [Int], from start: Int) -> SafeTensors.Tensor {
            let end = start + shape.reduce(1, *)
            return SafeTensors.Tensor(shape: shape, floats: parameters[start..<end])
        }
        var metadata = [
            "format": Self.format, "version": Self.version, "kind": Self.kind, "mean": "\(shape.mean)",
            "users": users.lines, "items": items.lines,
        ]
        if let range {
            metadata["least"] = "\(range.lowerBound)"
            metadata["greatest"] = "\(range.upperBound)"
        }
        metadata[ReadingRules.key] = reading?.json
        if let history {
            metadata[TrainingHistory.key] = history.json
            metadata["deviation"] = "\(shape.deviation)"
        }
        var file = SafeTensors(
            metadata: metadata,
            tensors: [
                "users.factors": tensor([shape.users, shape.factors], from: 0),
                "items.factors": tensor([shape.items, shape.factors], from: shape.itemFactors),
                "users.bias": tensor([shape.users], from: shape.userBiases),
                "items.bias": tensor([shape.items], from: shape.itemBiases),
            ])
        optimizerState?.add(to: &file)
        return file
    }

    /// Writes the file, replacing any file at `path`. `option` is the argument that named it, for errors.
    package func write(to path: String, option: String? = nil) throws {
        try safeTensors().write(to: path, option: option)
    }

    /// Makes a model from the content of its file. `name` is for messages.
    init(_ file: SafeTensors, name: String) throws(InputError) {
        try file.check(format: Self.format, version: Self.version, kind: Self.kind, name)
        func names(_ key: String) throws(InputError) -> NameTable {
            guard let table = NameTable(lines: try file.text(key, "a name on each line", name)) else {
                throw InputError(at: name, found: "a repeated name among the \(key)", expected: "different names")
            }
            return table
        }
        let users = try names("users")
        let items = try names("items")
        guard let mean = Float(try file.text("mean", "the mean of the ratings", name)), mean.isFinite else {
            throw InputError(at: name, found: "a mean that is not a finite number", expected: "the mean of the ratings")
        }
        let factors = file.tensors["users.factors"]?.shape.last ?? 0
        var parts: [ArraySlice<Float>] = []
        for (key, shape) in [
            ("users.factors", [users.count, factors]), ("items.factors", [items.count, factors]),
            ("users.bias", [users.count]), ("items.bias", [items.count]),
        ] {
            guard let tensor = file.tensors[key], tensor.shape == shape, factors > 0 else {
                throw InputError(
                    at: name, found: file.tensors[key].map { "\(key) of shape \($0.shape)" } ?? "no tensor \(key)",
                    expected: "a tensor of shape \(shape)")
            }
            let values = tensor.floats
            let nonFiniteCount = Blocks.sum(of: values.count) { block in
                block.count { !values[values.startIndex + $0].isFinite }
            }
            guard nonFiniteCount == 0 else {
                throw InputError(
                    at: "\(name), tensor \(key)", found: "a value that is not finite", expected: "finite numbers")
            }
            parts.append(values)
        }
        try MemoryEstimate.requireRoomForModel(of: parts.reduce(0) { $0 + $1.count }, at: name)
        // Only further training needs the deviation. A file without a usable one counts as having no history.
        let deviation = file.metadata["deviation"].flatMap(Float.init).flatMap { $0.isNormal && $0 > 0 ? $0 : nil }
        self.init(
            shape: try MatrixFactorisation(
                users: users.count, items: items.count, factors: factors, mean: mean, deviation: deviation ?? 1),
            parameters: Self.concatenating(parts), users: users, items: items, range: Self.range(in: file))
        if let rules = file.metadata[ReadingRules.key] { reading = try ReadingRules(json: rules, at: name) }
        if deviation != nil { history = TrainingHistory(json: file.metadata[TrainingHistory.key]) }
        var rest = file
        optimizerState = try OptimizerState.take(from: &rest, parameters: parameters.count, name: name)
    }

    private static func concatenating(_ parts: [ArraySlice<Float>]) -> [Float] {
        unsafe Blocks.array(of: parts.reduce(0) { $0 + $1.count }) { block, floats in
            var start = 0
            for part in parts {
                for j in block.clamped(to: start..<start + part.count) {
                    unsafe floats[j] = part[part.startIndex + j - start]
                }
                start += part.count
            }
        }
    }

    /// The range of the training ratings; nil for models of earlier versions, which do not have it.
    private static func range(in file: SafeTensors) -> ClosedRange<Float>? {
        guard let least = file.metadata["least"].flatMap(Float.init),
            let greatest = file.metadata["greatest"].flatMap(Float.init),
            least <= greatest
        else { return nil }
        return least...greatest
    }
}
