// Names the keys that place a run within an experiment, and reads runs back from a file. Any thread may use it.

package import Measurement
package import Platform

extension RunRecord {
    /// The run's swept values, and the options that only its algorithm got, by name; nil if there are none.
    package var varied: [String: String]? {
        get { figures["varied"] }
        set { figures["varied"] = newValue }
    }

    /// The algorithm, followed by the values in `varied` that are not among its settings: `asgd, batch-size 8`.
    package var variantName: String {
        let values = (varied ?? [:]).filter {
            settings.options?[$0.key] != nil || settings.algorithmSettings?[$0.key] == nil
        }
        return (settings.algorithm + values.sorted { $0.key < $1.key }.map { ", \($0) \($1)" }.joined()).printable
    }

    /// What `--resume` compares to find this run among those of a command.
    package var identity: [String: String]? {
        get { figures["identity"] }
        set { figures["identity"] = newValue }
    }

    /// Whether the run was to stop at a loss or an accuracy.
    var hasTarget: Bool { settings.targetLoss != nil || figures.all.contains { $0.name == "targetAccuracy" } }
}

extension RunRecords {
    /// The runs in the record at `path`. Throws if it is not a record of runs.
    package static func runs(in path: String) throws(InputError) -> [RunRecord] {
        let runs = try StoredRecord(readingFrom: path).runs
        guard !runs.isEmpty, runs.allSatisfy({ $0.points.indices.contains($0.keptPoint) }) else {
            throw InputError(at: path, found: "a record without complete runs", expected: "a record of training runs")
        }
        return runs
    }
}
