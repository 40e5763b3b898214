// Tells a host program how a report groups and names runs.

import Measurement
import Platform

/// One series of a report: runs that differ only in their seeds.
package struct NamedSeries: Encodable {
    let name: String
    /// The indices of the series' runs among all runs.
    let runs: [Int]
    /// What the staleness of each of these runs counts. An old record may not say so itself.
    let counts: [StalenessSummary.Counted]

    /// The series in a record.
    package static func all(in record: StoredRecord) -> [NamedSeries] {
        RunGroup.all([record]).map { group in
            NamedSeries(
                name: group.name.text(without: []), runs: group.runIndices,
                counts: group.runIndices.map { record.runs[$0].staleness.counts })
        }
    }
}
