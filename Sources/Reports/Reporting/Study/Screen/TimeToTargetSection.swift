// Writes the section of a study's output on the speed-up in time to the target.

import Measurement

/// The target, the table that compares all configurations with the best single worker, and the conclusions.
struct TimeToTargetSection {
    private let verdict: RaceVerdict
    private var configurations: [StudiedLine] { verdict.lines }

    init(_ verdict: RaceVerdict) { self.verdict = verdict }

    var text: String {
        let heading = Paragraphs.wrapped(["What the workers gain, against the best single worker", verdict.onTarget])
        let table = StudyTable(configurations, StudyColumn.ofGains, remarks: remarks, keepsEmptyLines: true)
        let coreLatency = Paragraphs.wrapped(StudyDistance(configurations).sentences)
        return Paragraphs.joined([heading, table.text + coreLatency, Paragraphs.wrapped(verdict.conclusions)])
    }

    private var remarks: [String] {
        var remarks: [String] = []
        let hasGivenStep = configurations.contains { $0.arrival != nil && $0.race?.isTuned == false }
        if hasGivenStep { remarks.append("These runs start with the given step size, which falls linearly to 0.") }
        if configurations.contains(where: \.hasReplicas) { remarks.append(StudiedLine.meaningOfReplicas) }
        if configurations.contains(where: \.hasReplayedRaces) { remarks.append(StudiedLine.meaningOfReplayed) }
        return remarks
    }
}
