// Writes and reads the numbers that only further training needs: an optimizer's state, and the curvature of sparse rows.

internal import FoundationEssentials
internal import Platform

extension OptimizerState {
    /// Begins the state's line after the weights of a text model (`ModelTrailer`). The family, the steps and the
    /// vectors in base 64 follow.
    static let prefix = "# optimizer "
    /// In a safetensors file, the metadata have the family and the steps under this key. The tensors have the names
    /// `optimizer-state.0` and `optimizer-state.1`.
    static let key = "optimizer-state"

    private var familyAndSteps: String { "\(family.rawValue) \(steps)" }

    private init?(familyAndSteps words: [Substring], vectors: [[Float]]) {
        guard words.count == 2, let family = Family(rawValue: String(words[0])), let steps = Int(words[1]) else {
            return nil
        }
        self.init(family, steps: steps, vectors: vectors)
    }

    var line: String { Self.prefix + ([familyAndSteps] + vectors.map(\.base64)).joined(separator: " ") + "\n" }

    /// Parses the words after the `prefix`.
    init?(words: [ArraySlice<UInt8>]) {
        let vectors = words.dropFirst(2).compactMap([Float].init(base64:))
        guard vectors.count == words.count - 2 else { return nil }
        self.init(familyAndSteps: words.prefix(2).map { Substring(decoding: $0, as: UTF8.self) }, vectors: vectors)
    }

    func add(to file: inout SafeTensors) {
        file.metadata[Self.key] = familyAndSteps
        for (k, vector) in vectors.enumerated() {
            file.tensors["\(Self.key).\(k)"] = SafeTensors.Tensor(shape: [vector.count], floats: vector[...])
        }
    }

    /// Removes the state from `file`, whose model has this many `parameters`. Returns nil if the file has none.
    static func take(from file: inout SafeTensors, parameters: Int, name: String) throws(InputError) -> Self? {
        guard let text = file.metadata.removeValue(forKey: key) else { return nil }
        let vectors = (0..<2).compactMap { file.tensors.removeValue(forKey: "\(key).\($0)").map { Array($0.floats) } }
        guard let state = Self(familyAndSteps: text.split(separator: " "), vectors: vectors),
            state.isValid(parameters: parameters)
        else { throw InputError(at: name, found: "a damaged state of the optimizer", expected: "one that train wrote") }
        return state
    }
}

extension FeatureCurvature {
    /// Begins the line in a `ModelTrailer`. The total, the features, their sums and their squares follow.
    static let prefix = "# curvature "

    var line: String { Self.prefix + "\(total) \(features.base64) \(sums.base64) \(squares.base64)\n" }

    /// Parses the words after the `prefix`.
    init?(words: [ArraySlice<UInt8>]) {
        // Rows without any feature have three empty lists.
        let words = words.count == 1 ? words + [[], [], []] : words
        guard words.count == 4, let total = Double(String(decoding: words[0], as: UTF8.self)),
            let features = [UInt32](base64: words[1]), let sums = [Float](base64: words[2]),
            let squares = [Float](base64: words[3])
        else { return nil }
        self.init(total: total, features: features, sums: sums, squares: squares)
    }
}

// Both the file and the processor are little-endian.
extension Array where Element: BitwiseCopyable & Numeric {
    fileprivate var base64: String { unsafe withUnsafeBytes { unsafe Data($0) }.base64EncodedString() }

    fileprivate init?(base64 text: ArraySlice<UInt8>) {
        let size = MemoryLayout<Element>.size
        guard let data = Data(base64Encoded: Data(text)), data.count.isMultiple(of: size) else { return nil }
        self.init(repeating: 0, count: data.count / size)
        unsafe withUnsafeMutableBytes { target in
            unsafe data.withUnsafeBytes { unsafe target.copyMemory(from: $0) }
        }
    }
}
