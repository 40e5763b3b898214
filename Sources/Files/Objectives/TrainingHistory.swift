// Records which rows a saved model was trained on.

internal import FoundationEssentials
internal import Glibc

/// The data of a model's earlier training runs, which further training needs to know. Predictions do not depend on it.
///
/// A model may be trained on several files in turn, in several passes. Each run adds its rows to the model's curvature,
/// which keeps later runs from overwriting what these rows taught. A single file is represented by a history, too.
package struct TrainingHistory: Codable, Sendable, Equatable {
    /// Only the latest files are remembered, so that a model that is trained every day does not keep growing.
    private static let mostFiles = 32
    /// The key in the metadata of a safetensors file.
    package static let key = "history"

    /// The total number of rows in all files. A file that was used several times counts once.
    package private(set) var rows: Int
    /// A fingerprint of each file's training rows, the one that was used last at the end.
    private var files: [String]
    /// How many times the rows of each file count in the model's curvature; nil if all count once.
    private var weights: [Int]?
    /// True if `rows` is incomplete, because training began from a model without a history; otherwise nil.
    package private(set) var isPartial: Bool?
    /// Set if the model's last run was interrupted or has diverged. The rows of that run are not in the history.
    package private(set) var unfinished: UnfinishedRun?
    /// The optimizer of the last run; nil for plain SGD, and in models up to version 0.8.
    package var optimizer: String? {
        didSet { if optimizer != oldValue { length = nil } }
    }
    /// The penalties of the last run; nil if it had the defaults, and in models up to version 0.10.
    package var penalties: Penalties?
    /// The mean length of the runs with this optimizer. A run's length is the sum of its step sizes per row, as chosen
    /// by the short pilot runs before it.
    package private(set) var length: Double?

    package struct UnfinishedRun: Codable, Sendable, Equatable {
        /// The checksum of the model to which the run was adding a file; nil if that model knew no other files.
        package let start: String?
    }

    /// The history of a model whose run has not finished. `earlier` is that of the model which the run continued.
    package init(unfinishedAfter earlier: TrainingHistory?, isNewModel: Bool, start: String?) {
        rows = earlier?.rows ?? 0
        files = earlier?.files ?? []
        weights = earlier?.weights
        let continuesUnknownRows = earlier == nil && !isNewModel
        isPartial = continuesUnknownRows ? true : earlier?.isPartial
        optimizer = earlier?.optimizer
        length = earlier?.length
        unfinished = UnfinishedRun(start: start)
    }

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

    /// Whether a history from a file is consistent. Only a model whose first run is unfinished may have no rows.
    var isValid: Bool {
        let areWeightsValid = allWeights.count == files.count && allWeights.allSatisfy((1...1 << 20).contains)
        let leastRows = unfinished != nil && files.isEmpty ? 0 : 1
        let isLengthValid = length.map { $0 > 0 } ?? true
        return (leastRows...Int.max / 2).contains(rows) && areWeightsValid && isLengthValid
            && penalties?.isValid != false
    }

    private var allWeights: [Int] { weights ?? files.map { _ in 1 } }

    /// Adds the length of a run on `count` of the rows to the geometric mean `length`.
    package mutating func add(length new: Double, ofRows count: Int) {
        let share = min(1, Double(count) / Double(max(1, rows)))
        // The weighted geometric mean is old^(1 - share) new^share.
        let mean = length.map { old in old * pow(new / old, share) } ?? new
        if mean.isNormal { length = mean }
    }

    /// The number of complete passes over the files.
    package var passes: Int { allWeights.min() ?? 1 }

    /// Whether the model was trained on no other rows than those of `file`.
    package func hasOnly(_ file: TrainingHistory) -> Bool { files.allSatisfy(file.files.contains) && isPartial != true }

    /// The weight with which the rows of `file` are added, so that all files count about equally.
    ///
    /// A new file gets the number of passes so far, so that it catches up. A known file gets 1. It gets 0 if it was
    /// also the latest file, as in a retried job, or if it is already a pass ahead of other files.
    package func weight(adding file: TrainingHistory) -> Int {
        guard let place = files.firstIndex(where: file.files.contains) else { return passes }
        let isLatest = place == files.count - 1
        let isAhead = allWeights[place] != passes
        return isLatest || isAhead ? 0 : 1
    }

    /// Whether all files of `other` are in this history.
    package func contains(_ other: TrainingHistory) -> Bool { other.files.allSatisfy(files.contains) }

    /// Returns the history of a model that had the `earlier` history and was then trained on this history's files.
    package func following(_ earlier: TrainingHistory?) -> TrainingHistory {
        guard var joined = earlier else {
            var partial = self
            partial.isPartial = true
            return partial
        }
        joined.unfinished = nil
        var weight = joined.weight(adding: self)
        if weight == 0 { return joined }
        var weights = joined.allWeights
        if let place = joined.files.firstIndex(where: files.contains) {
            // A known file moves to the end, with the sum of its weights. Its rows are counted already.
            joined.files.remove(at: place)
            weight += weights.remove(at: place)
        } else {
            joined.rows += rows
        }
        joined.files = (joined.files + files).suffix(Self.mostFiles)
        weights = (weights + [weight]).suffix(Self.mostFiles)
        joined.weights = weights.allSatisfy { $0 == 1 } ? nil : weights
        return joined
    }
}
