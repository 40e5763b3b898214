// Chooses some of the runs in records, for `relaxed report --select`.

import Measurement
package import Platform

/// Conditions such as `workers=8,32;algorithm=asgd`. A run must have one of the values of each.
package struct RunSelection {
    private let conditions: [(name: String, values: [String])]
    /// The option that errors name.
    private let place: String

    package init(parsing text: String, at place: String) throws(InputError) {
        self.place = place
        conditions = try text.split(separator: ";", omittingEmptySubsequences: false).map { part throws(InputError) in
            let sides = part.split(separator: "=", maxSplits: 1).map { String($0.trimmingPrefix(" ")) }
            guard sides.count == 2 else {
                throw InputError(at: place, found: "\"\(part)\"", expected: "NAME=VALUES, such as workers=8,32")
            }
            return (sides[0], sides[1].split(separator: ",").map { String($0.trimmingPrefix(" ")) })
        }
    }

    /// The records with only the chosen runs. Throws if no run has one of the values, or if none is left.
    package func apply(to records: [StoredRecord]) throws(InputError) -> [StoredRecord] {
        let valuesByRun = records.flatMap(\.runs).map(Self.values)
        for (name, wanted) in conditions {
            let present = valuesByRun.flatMap { $0[name] ?? [] }.distinct
            if present.isEmpty {
                throw InputError(at: place, unknown: name, expected: Set(valuesByRun.flatMap(\.keys)).sorted())
            }
            if let missing = wanted.first(where: { !present.contains($0) }) {
                throw InputError(at: place, found: "\(name)=\(missing)", expected: present.listed("or"))
            }
        }
        let chosen = records.map { record in
            var record = record
            record.runs = record.runs.filter(matches)
            return record
        }.filter { !$0.runs.isEmpty }
        if chosen.isEmpty { throw InputError(at: place, "leaves no run") }
        return chosen
    }

    private func matches(_ run: RunRecord) -> Bool {
        let runValues = Self.values(of: run)
        return conditions.allSatisfy { name, wanted in runValues[name, default: []].contains { wanted.contains($0) } }
    }

    /// The values by which a run can be selected. An algorithm matches by its name alone, or with its settings.
    private static func values(of run: RunRecord) -> [String: [String]] {
        let settings = run.settings
        let basic = [
            "algorithm": [settings.algorithmName, settings.algorithm], "workers": ["\(settings.workers)"],
            "seed": ["\(settings.seed)"],
        ]
        return basic.merging((run.varied ?? [:]).mapValues { [$0] }) { basic, _ in basic }
    }
}
