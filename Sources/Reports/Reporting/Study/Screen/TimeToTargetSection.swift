// Writes the section of a study's output on the speed-up in time to the target.

import Measurement

/// The target, and the table that compares all configurations with the best single worker.
struct TimeToTargetSection {
    private let verdict: RaceVerdict
    private var configs: [StudiedConfig] { verdict.configs }

    init(_ verdict: RaceVerdict) { self.verdict = verdict }

    /// The hints are the tolerated tau, and what to try next.
    func text(withHints: Bool) -> String {
        let hasGivenStep = configs.contains { $0.timeToTarget != nil && $0.race?.isTuned == false }
        let remarks = [
            hasGivenStep ? "These runs start with the given step size, which falls linearly to 0." : nil,
            configs.contains(where: \.hasReplayedRaces) ? StudiedConfig.meaningOfReplayed : nil,
        ]
        let table = StudyTable(configs, StudyColumn.ofGains, remarks: remarks, keepsEmptyRows: true)
        return Paragraphs.wrapped([verdict.heading]) + table.text + Paragraphs.wrapped(withHints ? verdict.hints : [])
    }
}
