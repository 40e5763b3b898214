package import Datasets
package import Platform

/// A model that `train` saved. Models for sparse rows use LIBLINEAR's text format. Perceptrons and matrix
/// factorisations use safetensors.
package enum SavedModel: Sendable {
    case linear(LinearModel)
    case softmax(SoftmaxModel)
    case dense(DenseModel)
    case ratings(RatingsModel)

    /// Whether a regular file begins like a model.
    package static func isModel(_ path: String) -> Bool {
        var beginsLikeModel = false
        // Rejecting the first bytes keeps the rest from being read.
        _ = try? TextFile(path, expected: "a model").contents { head in
            beginsLikeModel = isTensorFile(head) || head.starts(with: "solver_type".utf8)
            return false
        }
        return beginsLikeModel
    }

    /// Reads a model from a file, a pipe or, for `-`, standard input. Throws if it has none of these formats.
    ///
    /// `isContinued` also admits the optimizer's state of a sparse network as 0.10 saved it, with its padding.
    package init(contentsOf path: String, isContinued: Bool = false) throws(InputError) {
        let file = try TextFile(path, expected: "a model in LIBLINEAR's or the safetensors format")
        try self.init(
            parsing: file.contents { Self.isTensorFile($0) || Self.isText($0) }, path: path, isContinued: isContinued)
    }

    /// Parses the bytes of a model's file, which a zero byte must follow.
    package init(parsing bytes: consuming [UInt8], path: String, isContinued: Bool = false) throws(InputError) {
        let name = path == "-" ? "standard input" : path
        if Self.isTensorFile(bytes) {
            let file = try SafeTensors(parsing: bytes.dropLast(), name: name)
            // Free the bytes before the tensors are joined, so that the model exists at most twice.
            bytes = []
            self =
                file.metadata["kind"] == RatingsModel.kind
                ? .ratings(try RatingsModel(file, name: name))
                : .dense(try DenseModel(file, name: name, isContinued: isContinued))
            return
        }
        let text = try ModelText(bytes, name: path)
        // Every LIBLINEAR solver except `MCSVM_CS` trains each class against the rest. These solvers write one column
        // of weights per class, or a single column for 2 classes.
        let solver = try text.words("solver_type", 1)[0]
        let isOneVersusRest =
            if LinearModel.losses[solver]?.isClassification == true { try text.number("nr_class") > 2 } else { false }
        if solver == SoftmaxModel.solver || isOneVersusRest {
            self = .softmax(try SoftmaxModel(text))
        } else {
            self = .linear(try LinearModel(text))
        }
    }

    /// The part of the file that says how the training rows were prepared; nil unless the model is for sparse rows.
    package var trailer: ModelTrailer? {
        switch self {
        case .linear(let model): model.trailer
        case .softmax(let model): model.trailer
        case .dense(let model): model.trailer
        case .ratings: nil
        }
    }

    /// The data that the model was trained on; nil for models of other programs and of earlier versions.
    package var history: TrainingHistory? {
        switch self {
        case .linear, .softmax: trailer?.details.history
        case .dense(let model): trailer?.details.history ?? TrainingHistory(json: model.notes[TrainingHistory.key])
        case .ratings(let model): model.history
        }
    }

    /// The state of the optimizer that trained the model; nil for plain SGD, and for models of earlier versions.
    package var optimizerState: OptimizerState? {
        switch self {
        case .linear, .softmax: trailer?.optimizerState
        case .dense(let model): model.optimizerState
        case .ratings(let model): model.optimizerState
        }
    }

    /// All parameters as they are saved, apart from the intercept of a linear model.
    package var weights: [Float] {
        switch self {
        case .linear(let model): model.weights
        case .softmax(let model): model.parameters
        case .dense(let model): model.parameters
        case .ratings(let model): model.parameters
        }
    }

    /// The number of features that the model reads; 0 for ratings.
    package var featureCount: Int {
        switch self {
        case .linear(let model): model.weights.count
        case .softmax(let model): model.features
        case .dense(let model): model.network.inputs
        case .ratings: 0
        }
    }

    /// How the model's training data were read, as far as its file says.
    package var reading: ReadingRules {
        switch self {
        case .linear, .softmax: trailer?.details.reading ?? ReadingRules()
        case .ratings(let model): model.reading ?? ReadingRules(format: .ratings)
        case .dense(let model):
            model.notes[ReadingRules.key].flatMap { try? ReadingRules(json: $0, at: "") }
                ?? trailer?.details.reading ?? ReadingRules()
        }
    }

    /// The equivalent model for scaled rows, and the scales to apply. It is needed only if scoring the unscaled rows in
    /// single precision would be too inaccurate, and is nil otherwise. Only such a model has `interceptRemainders`.
    package var onScaledRows: (model: SavedModel, scales: FeatureScales)? {
        guard let remainders = trailer?.details.interceptRemainders,
            let scales = trailer?.details.scales?.withoutTargets
        else { return nil }
        switch self {
        case .linear(var model):
            guard let intercept = model.intercept else { return nil }
            model.weights = scales.unfolded(model.weights + [intercept], outputs: 1, remainders: remainders)
            model.intercept = model.weights.removeLast()
            return (.linear(model), scales)
        case .softmax(var model):
            model.parameters = scales.unfolded(model.parameters, outputs: model.labels.count, remainders: remainders)
            return (.softmax(model), scales)
        case .dense, .ratings: return nil
        }
    }

    /// Whether the first bytes are those of a safetensors file: the length of the header, whose highest byte is always
    /// 0, and then the header's opening brace.
    static func isTensorFile(_ head: [UInt8]) -> Bool { head.count > 8 && head[7] == 0 && head[8] == UInt8(ascii: "{") }

    /// Whether the first bytes may be text: none is a control character below the tab.
    static func isText(_ head: [UInt8]) -> Bool { !head.contains { $0 < UInt8(ascii: "\t") } }
}

/// A reader of LIBLINEAR's text format: header lines such as `nr_class 2`, the line `w`, and then the weights.
struct ModelText: ~Copyable {
    static let expectedFile = "a model in LIBLINEAR's format"
    private static let keys = ["solver_type", "nr_class", "label", "nr_feature", "bias"]

    let name: String
    /// What `readWeights` has found after the weights.
    private(set) var trailer = ModelTrailer()
    /// The text, followed by a zero byte.
    private let bytes: [UInt8]
    private var position = 0
    /// The number of the line that was read last, from 1.
    private var line = 0
    /// For each key of the header, its line and the words after it.
    private var header: [String: (line: Int, words: [String])] = [:]
    /// The position of the final zero byte.
    private var textEnd: Int { bytes.count - 1 }

    /// Reads the header, up to the line `w`. A zero byte must end the text.
    init(_ bytes: [UInt8], name: String) throws(InputError) {
        self.bytes = bytes
        self.name = name
        position = try ByteOrderMark.length(in: bytes, name: name)
        try readHeader()
    }

    private mutating func readHeader() throws(InputError) {
        while let words = nextLine() {
            guard let key = words.first else { continue }
            if words == ["w"] { return }
            guard words.count >= 2, Self.keys.contains(key), header[key] == nil else {
                throw refusal(line, words, expected: "a header line of a model in LIBLINEAR's format")
            }
            header[key] = (line, Array(words.dropFirst()))
        }
        throw InputError(at: name, found: "no line w", expected: Self.expectedFile)
    }

    /// Reads the lines after the header, each with `columns` weights.
    ///
    /// There is one line for each feature. If the header's `bias` is not negative, one more line follows. Its numbers
    /// times `bias` are the intercepts.
    mutating func readWeights(columns: Int) throws(InputError) -> (weights: [Float], hasIntercept: Bool) {
        let bias = try number("bias")
        let hasIntercept = bias >= 0
        guard let features = Int(try words("nr_feature", 1)[0]), (0...Int(UInt32.max)).contains(features) else {
            throw refusal("nr_feature", expected: "nr_feature and a count up to \(UInt32.max)")
        }
        let expected = columns * (features + (hasIntercept ? 1 : 0))
        var weights = try readLines(columns: columns, features: features, reserving: expected)
        guard weights.count == expected else {
            throw InputError(
                at: name, found: "\(weights.count) weights", expected: "\(expected), as nr_feature and bias say")
        }
        if let count = trailer.table?.featureCount, count != features {
            throw refusal("nr_feature", expected: "nr_feature \(count), as the list of columns says")
        }
        let scalesFit = trailer.details.scales?.fit(featureCount: features, hasIntercept: hasIntercept) ?? true
        let remaindersFit = trailer.details.interceptRemainders.map { $0.count == columns } ?? true
        guard scalesFit, remaindersFit else {
            throw InputError(
                at: name, found: "scales that do not fit the weights", expected: "the line that train wrote")
        }
        if !hasIntercept { return (weights, false) }
        for k in weights.indices.suffix(columns) {
            weights[k] *= bias
            if !weights[k].isFinite {
                throw refusal("bias", expected: "a bias whose product with the last weight is finite")
            }
        }
        return (weights, true)
    }

    /// Returns the weights, of which the header announces `count`. Stores the lines that follow them in `trailer`.
    private mutating func readLines(columns: Int, features: Int, reserving count: Int) throws(InputError) -> [Float] {
        // A weight takes at least two bytes. The file may have fewer weights than its header claims.
        let most = min(count, bytes.count / 2)
        try MemoryEstimate.requireRoomForModel(of: most, at: name)
        var (weights, end) = WeightLines.read(bytes, from: position, columns: columns, most: most)
        position = end
        line += weights.count / columns
        // The loop handles what the fast parser left: the trailer, blank lines, unusual numbers and errors.
        while position < textEnd {
            let start = position
            if bytes[start...].starts(with: ModelTrailer.tablePrefix.utf8) {
                // The table's JSON takes the rest of the file.
                let json = bytes[start..<textEnd].dropFirst(ModelTrailer.tablePrefix.utf8.count)
                trailer.table = try TableEncoding(json: json, at: "\(name):\(line + 1)")
                break
            }
            let text = nextLineBytes()
            if try trailer.read(numbers: text, features: features, parameters: count, at: "\(name):\(line)") {
                continue
            }
            let words = Self.words(in: text)
            if words.isEmpty { continue }
            if try trailer.read(words.joined(separator: " "), at: "\(name):\(line)") { continue }
            let numbers = words.compactMap { Float($0) }.filter(\.isFinite)
            guard words.count == columns, numbers.count == columns else {
                throw refusal(
                    line, words,
                    expected: columns == 1 ? "one weight, a finite number" : "\(columns) weights, finite numbers")
            }
            weights += numbers
        }
        return weights
    }

    func words(_ key: String) throws(InputError) -> [String] {
        guard let words = header[key]?.words else {
            throw InputError(at: name, found: "no line \(key)", expected: Self.expectedFile)
        }
        return words
    }

    /// Returns the words after a key of the header. Throws unless there are `count`.
    func words(_ key: String, _ count: Int) throws(InputError) -> [String] {
        let words = try words(key)
        if words.count != count { throw refusal(key, expected: count == 1 ? "one value" : "\(count) values") }
        return words
    }

    /// Returns the single, finite number after a key of the header.
    func number(_ key: String) throws(InputError) -> Float {
        guard let number = Float(try words(key, 1)[0]), number.isFinite else {
            throw refusal(key, expected: "\(key) and a finite number")
        }
        return number
    }

    func refusal(_ key: String, expected: String) -> InputError {
        refusal(header[key]?.line ?? 0, [key] + (header[key]?.words ?? []), expected: expected)
    }

    private func refusal(_ line: Int, _ words: [String], expected: String) -> InputError {
        let text = words.joined(separator: " ").prefix(40)
        return InputError(at: "\(name):\(line)", found: "\"\(text)\"", expected: expected)
    }

    /// Returns the words of the next line; nil at the end.
    private mutating func nextLine() -> [String]? {
        position < textEnd ? Self.words(in: nextLineBytes()) : nil
    }

    /// Returns the next line without the blanks at its end.
    private mutating func nextLineBytes() -> ArraySlice<UInt8> {
        var content = bytes[position..<textEnd].prefix { $0 != UInt8(ascii: "\n") }
        position = min(content.endIndex + 1, textEnd)
        line += 1
        while content.last.map(Self.isBlank) == true { content.removeLast() }
        return content
    }

    private static func words(in line: ArraySlice<UInt8>) -> [String] {
        line.split(whereSeparator: isBlank).map { String(decoding: $0, as: UTF8.self) }
    }

    static func isBlank(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") || byte == UInt8(ascii: "\r")
    }
}
