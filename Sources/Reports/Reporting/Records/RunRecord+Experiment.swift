// Names a run within an experiment, and reads runs back from JSON.

import FoundationEssentials
package import Measurement
package import Platform

extension RunRecord {
    /// The algorithm, followed by the values in `varied` that are not among its settings: `asgd, batch-size 8`.
    package var variantName: String { variantName(of: settings.algorithm) }

    /// The same name without the values of some options.
    func variantName(without omitted: Set<String>) -> String { variantName(of: settings.algorithm, without: omitted) }

    /// The same name for another algorithm with these values.
    func variantName(of algorithm: String, without omitted: Set<String> = []) -> String {
        let values = (varied ?? [:]).filter { name, _ in
            let isPartOfAlgorithm = settings.options?[name] == nil && settings.algorithmSettings?[name] != nil
            return !omitted.contains(name) && !isPartOfAlgorithm
        }
        return (algorithm + values.sorted { $0.key < $1.key }.map { ", \($0) \($1)" }.joined()).printable
    }

    /// The mean and the maximum of a gossip algorithm's own count; nil if the run counted something else.
    var remarkOnCountOfGossip: String? {
        let all = staleness.all
        guard [.neighbourAge, .averagings].contains(staleness.counts), all.count > 0 else { return nil }
        return "\(staleness.counts.name) \(Quantity.number(all.mean)) on average, at most \(Quantity.grouped(all.max)) "
            + "(in \(staleness.counts.unit)); tau was not counted"
    }

    /// Whether the run was to stop at a loss or an accuracy.
    var hasTarget: Bool { settings.targetLoss != nil || targetAccuracy != nil }

    /// The prefix "< " if the time to the target is only an upper bound; otherwise empty.
    var targetMark: String { targetCrossing?.isBound == true ? "< " : "" }

    /// The evaluation of the model that the run returned: with early stopping the best, otherwise the last finite one.
    var kept: TrainingPoint { points[keptPoint] }
}

extension RunRecord.Settings {
    /// The algorithm without its settings.
    var algorithmName: String { SettingTree(parsing: algorithm).name }
}

extension RunRecords {
    /// Decodes JSON that contains run records. `runs` extracts them from the decoded value. Throws unless all are
    /// complete.
    package static func decode<Value: Decodable>(_ json: String, runs: (Value) -> [RunRecord]) throws(InputError)
        -> Value
    {
        guard let value = try? JSONDecoder().decode(Value.self, from: Data(json.utf8)),
            runs(value).allSatisfy({ $0.points.indices.contains($0.keptPoint) })
        else { throw InputError(at: "records", found: "other text", expected: "JSON with records of training runs") }
        return value
    }
}
