// Decides which collectives compete with each other.

import Platform
import Reporting

extension Contest {
    /// A contest among the collectives that make the workers agree. Gossip competes by its time to reduce their
    /// disagreement tenfold. A codec competes only if its error is within the limit.
    package init(ofCollectives rows: [CollectiveRow]) {
        let namesWorkers = Set(rows.map(\.workers)).count > 1
        let namesDensity = Set(rows.compactMap(\.algorithm.density)).count > 1
        let hasGossip = rows.contains { $0.mixing != nil && $0.exchangesToTenth != nil }
        self.init(
            rows.map { row in
                guard var entry = row.entry else { return nil }
                let parts = [
                    hasGossip ? " in mixing" : nil,
                    namesDensity ? row.algorithm.density.map { " at density \(Quantity.plain($0))" } : nil,
                    namesWorkers ? " at N = \(row.workers)" : nil,
                    row.network.map { " at \($0)" },
                    row.compared.map { " at \($0.rule)" },
                ]
                entry.field = parts.compactMap(\.self).joined()
                entry.isInAnswer = row.compared == nil
                return entry
            })
    }
}

extension CollectiveRow {
    /// The row as a contestant; nil if it does not compete.
    package var entry: Contest.Entry? {
        let isAccurateEnough = algorithm.codec == nil || isWithinErrorLimit == true
        return isAccurateEnough ? timing : nil
    }

    /// The row's time to reduce the workers' disagreement tenfold, whatever the codec's error.
    package var timing: Contest.Entry? {
        guard let exchanges = exchangesToTenth.map(Double.init) else { return nil }
        var entry = Contest.Entry(
            name: algorithm.label, bytes: bytes, roundSeconds: samples.map { exchanges * $0 }, seconds: secondsToTenth)
        entry.measuredShare = measuredShare
        entry.isComparable = isComparable
        entry.isWrong = (wrong ?? 0) > 0
        return entry
    }
}
