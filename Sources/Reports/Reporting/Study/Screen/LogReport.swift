// Shows the staleness in the log of another program.

package import Measurement
import Platform

/// The output of `relaxed staleness --log`.
package struct LogReport {
    private let record: RunRecord

    package init(_ record: RunRecord) { self.record = record }

    /// The default output: the distribution of tau. A histogram of shares does not count updates.
    package func text(countsUpdates: Bool) -> String {
        let size = countsUpdates ? ["The log has \(Quantity.grouped(record.updates)) updates."] : []
        let table = TauTable([StudiedConfig([record])], showsNames: false)
        return Paragraphs.joined([
            Paragraphs.wrapped([TauTable.title] + size), table.text(), Paragraphs.wrapped(onTimes),
        ])
    }

    /// What only time stamps tell.
    private var onTimes: [String] {
        let age = record.staleness.meanSecondsUnderWay.map {
            "The mean age of a gradient, from its read to its write, is \(Quantity.seconds($0))."
        }
        let together = record.staleness.shareTogether.flatMap { share in
            share < 0.9
                ? "An average pair of workers trained together for only \(Quantity.percent(share)) of their time, "
                    + "because they began or ended at different times. That lowers tau." : nil
        }
        let turns =
            "Most updates miss none, and a few miss very many. So the workers may have taken turns on the cores. "
            + "Give each a free core, or tau shows the scheduler's time slices."
        return [age, together, age != nil && suggestsTurns ? turns : nil].compactMap(\.self)
    }

    /// A worker that has a core to itself for a whole time slice misses nothing, and then the slices of all others.
    private var suggestsTurns: Bool {
        let all = record.staleness.all
        return all.p90 == 0 && all.max > 10 * UInt64(record.settings.workers)
    }

    /// How well probability distributions fit tau, after an empty line. Empty if none was fitted.
    package var fits: String {
        let table = StudyTable(lawsOf: [StudiedConfig([record])]).text
        return table.isEmpty ? "" : "\n\(StudyTable.titleOfLaws)\n\n\(table)"
    }
}

extension RunRecord {
    /// The record of another program's run, from its log of updates. Only the staleness is known.
    package init(log: String, _ staleness: StalenessSummary) {
        let updates = staleness.all.count
        self.init(
            settings: Settings(
                algorithm: baseName(log), objective: "unknown", l2: 0, intercept: false,
                workers: staleness.perWorker.count, placement: "unknown", cpus: [], order: "unknown", batchSize: 1,
                stepSize: "unknown", epochs: 0, seed: 0, targetLoss: nil, maxSeconds: nil, patience: nil),
            train: Data(name: log, rows: 0, features: 0, nonzeros: 0), test: nil, variesBy: .threads,
            status: .completed,
            points: [
                TrainingPoint(
                    epoch: 0, updates: updates, seconds: 0, loss: .nan, accuracy: nil, auc: nil, r2: nil,
                    trainLoss: nil, objective: nil, gradientNormSquared: nil)
            ], keptPoint: 0, updates: updates, samples: updates, seconds: 0, orderSeconds: 0, staleness: staleness)
    }

    /// Whether the record comes from a log, and so has neither data nor losses.
    var isOfLog: Bool { settings.objective == "unknown" && train.rows == 0 }
}
