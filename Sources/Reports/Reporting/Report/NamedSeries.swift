// Tells a host program how a report groups and names runs.

import Measurement
import Platform

/// One series of a report: runs that differ only in their seeds.
package struct NamedSeries: Encodable {
    let name: String
    /// The indices of the series' runs among all runs.
    let runs: [Int]

    /// The series in a record.
    package static func all(in record: StoredRecord) -> [NamedSeries] {
        RunGroup.all([record]).map { NamedSeries(name: $0.name.text(without: []), runs: $0.runIndices) }
    }
}
