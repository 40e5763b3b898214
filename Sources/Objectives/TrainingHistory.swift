// Records which rows a saved model was trained on.

internal import FoundationEssentials

/// The data of a model's earlier training runs, which further training needs to know. Predictions do not depend on it.
package struct TrainingHistory: Codable, Sendable, Equatable {
    /// Only the latest files are remembered, so that a model that is trained every day does not keep growing.
    private static let mostFiles = 32
    /// The key in the metadata of a safetensors file.
    package static let key = "history"

    /// The total number of rows in all files. A file that was used several times counts once.
    package private(set) var rows: Int
    /// A fingerprint of each file's training rows, the oldest first.
    private var files: [String]
    /// True if `rows` is incomplete, because training began from a model without a history; otherwise nil.
    package private(set) var isPartial: Bool?

    /// The history of a new model.
    package init(rows: Int, fingerprint: UInt64) {
        self.rows = rows
        files = [String(fingerprint, radix: 16)]
    }

    /// Parses a history. Returns nil if `json` is nil or invalid.
    package init?(json: String?) {
        guard let json, let found = try? JSONDecoder().decode(Self.self, from: Data(json.utf8)), found.isValid else {
            return nil
        }
        self = found
    }

    package var json: String? {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return (try? encoder.encode(self)).map { String(decoding: $0, as: UTF8.self) }
    }

    var isValid: Bool { (1...Int.max / 2).contains(rows) }

    /// Whether all files of `other` are in this history.
    package func contains(_ other: TrainingHistory) -> Bool { other.files.allSatisfy(files.contains) }

    /// Returns the history of a model that had the `earlier` history and was then trained on this history's files.
    package func following(_ earlier: TrainingHistory?) -> TrainingHistory {
        guard var all = earlier else {
            var own = self
            own.isPartial = true
            return own
        }
        if all.contains(self) { return all }
        all.rows += rows
        all.files = (all.files + files).suffix(Self.mostFiles)
        return all
    }
}
