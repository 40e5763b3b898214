// Writes the section of a study's output on the speed-up in time to the target.

import Measurement

/// The target, the table that compares all configurations with the best single worker, and the conclusions.
struct TimeToTargetSection {
    private let verdict: RaceVerdict
    private var configs: [StudiedConfig] { verdict.configs }

    init(_ verdict: RaceVerdict) { self.verdict = verdict }

    var text: String {
        let heading = Paragraphs.wrapped(["What the workers gain, against the best single worker", verdict.onTarget])
        let table = StudyTable(configs, StudyColumn.ofGains, remarks: remarks, keepsEmptyRows: true)
        let coreLatency = Paragraphs.wrapped(StudyDistance(configs).sentences)
        return Paragraphs.joined([heading, table.text + coreLatency, Paragraphs.wrapped(verdict.conclusions)])
    }

    private var remarks: [String?] {
        let hasGivenStep = configs.contains { $0.timeToTarget != nil && $0.race?.isTuned == false }
        let onStep = hasGivenStep ? "These runs start with the given step size, which falls linearly to 0." : nil
        return [onStep] + StudyColumn.remarks(onGainsOf: configs)
    }
}
