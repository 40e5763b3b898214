// Writes the section of a study's output on the speeds of configurations that have no time to a target.

import Measurement
import Platform

/// The table of rows per second, and the speed-ups in time to the loss of one worker.
struct SpeedSection {
    let configs: [StudiedConfig]
    let showsTimeToLoss: Bool

    /// Empty if no configuration has a speed.
    var text: String {
        let table = StudyTable(configs, StudyColumn.ofSpeed(configs) + [.stoppedAfter]).text
        if table.isEmpty { return "" }
        return "How fast the workers train:\n" + table + speedUpsToLoss.wrapped()
    }

    /// A line for each algorithm that has enough seeds.
    private var speedUpsToLoss: String {
        guard showsTimeToLoss else { return "" }
        return configs.grouped(by: \.name).compactMap(Self.speedUpsToLoss(ofAlgorithm:)).joined()
    }

    /// The time to a loss within one run varies much more than the speed, so only its range over the seeds is shown.
    private static func speedUpsToLoss(ofAlgorithm configs: [StudiedConfig]) -> String? {
        let seeds = configs[0].runs.count
        let compared = configs.filter { $0.workers > 1 && $0.record.speedUp?.loss != nil }
        guard seeds >= StudyReport.seedsForTimeToLoss, !compared.isEmpty else { return nil }
        let ranges = compared.map { "\(rangeOverSeeds(of: $0)) at N = \($0.workers)" }
        let subject = "speed-up of \(configs[0].name) to the loss of one worker, over \(seeds) seeds"
        return "\(subject): \(ranges.joined(separator: ", "))\n"
    }

    private static func rangeOverSeeds(of config: StudiedConfig) -> String {
        if let speedUps = config.speedUpsToLoss, let least = speedUps.min(), let most = speedUps.max() {
            return "\(Quantity.number(least, digits: 2)) to \(Quantity.number(most, digits: 2))"
        }
        // A run has an `ownLoss` only if it has not reached the loss of one worker.
        let missesLoss = config.runs.contains { $0.speedUp?.ownLoss != nil || $0.status == .diverged }
        return missesLoss ? "some never reach it" : "unknown"
    }
}
