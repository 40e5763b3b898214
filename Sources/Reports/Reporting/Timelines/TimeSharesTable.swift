// Formats where the workers of a run spent their time.

package import Measurement
import SwitchModel

/// The shares of computing, waiting and transfer, with a line for each worker.
package enum TimeSharesTable {
    /// The maximum number of workers in the table without `--details`.
    private static let mostWorkers = 8

    /// The table after an empty line; empty if the run has kept no timeline.
    package static func text(of record: RunRecord, isDetailed: Bool) -> String {
        guard let shares = record.timeShares else { return "" }
        var shown = Array(shares.indices)
        var footnote = ""
        if !isDetailed && shares.count > mostWorkers {
            let ordered = shown.sorted { shares[$0].waiting < shares[$1].waiting }
            let half = mostWorkers / 2
            shown = (ordered.prefix(half) + ordered.suffix(half)).sorted()
            footnote = "the \(half) workers that wait least and the \(half) that wait most; --details shows all\n"
        }
        var table = TextTable([.number("worker")] + Activity.allCases.map { .number($0.name) })
        for worker in shown {
            let share = shares[worker]
            table.append(["\(worker)"] + [share.computing, share.waiting, share.transfer].map(TrainingTables.percent))
        }
        return "\n" + table.rendered() + footnote
    }
}

extension RunRecord {
    /// How each worker spent its time; nil if the run has kept no timeline.
    fileprivate var timeShares: [TimeShares]? { figures[TimeShares.key] }
}
