// Puts the output of a staleness study together: the distribution of tau, what the workers gain, and the answer.

package import Measurement
import Platform

/// The results of a staleness study, as the command, a Swift program and Python show them.
package struct StudyReport {
    /// The fewest seeds whose times to a loss within one run show how much these vary.
    package static let seedsForTimeToLoss = 3

    let records: [RunRecord]
    let lines: [StudiedLine]
    let findings: StalenessFindings

    /// `records` must have their speed-ups.
    package init(_ records: [RunRecord]) {
        self.records = records
        lines = StudiedLine.all(of: records)
        findings = StalenessFindings(records)
    }

    package var rows: [StudyRow] { lines.filter { !$0.isRival }.map(StudyRow.init) }
    package var rivals: [StudyRow] { lines.filter(\.isRival).map(StudyRow.init) }

    /// The rows and the texts of the study in a record. There are no rows if its runs are no study.
    package static func json(of record: StoredRecord) throws -> String {
        let stored = record.runs
        let report = StudyReport(stored.areOfStudy ? StalenessSpeedUps(stored).runs : [])
        let content: JSONObject = [
            "rows": report.rows, "rivals": report.rivals, "text": report.text, "details": StudyDetails(report).tables,
        ]
        return try JSONOutput.text(of: content)
    }

    /// The default output. No part of it is left out for lack of room.
    package var text: String {
        if records.isEmpty { return "" }
        let races = RaceVerdict.all(of: lines)
        let ending = divergences + findings.onLoss + findings.omissions
        let parts = [warnings, onTau] + races.flatMap(onGains) + [onSpeeds(besides: races), Self.wrapped(ending)]
        return Self.paragraphs(parts)
    }

    /// The tables of a quick study, for the progress of a full one.
    package var preview: String { records.isEmpty ? "" : Self.paragraphs([onTau, onSpeeds(besides: [])]) }

    /// The output for the log of another program.
    package static func text(ofLog record: RunRecord) -> String {
        let table = TauTable([StudiedLine([record])], showsNames: false)
        return paragraphs([
            wrapped([TauTable.title, "The log has \(Quantity.grouped(record.updates)) updates."]), table.text(),
        ])
    }

    /// The test of the laws for the log of another program, after an empty line.
    package static func laws(ofLog record: RunRecord) -> String {
        let table = StudyTable(lawsOf: [StudiedLine([record])]).text
        return table.isEmpty ? "" : "\n\(StudyTable.titleOfLaws)\n\n\(table)"
    }

    /// Each text, wrapped, on lines of its own.
    static func wrapped(_ texts: [String]) -> String { texts.map { $0.printable.wrapped() + "\n" }.joined() }

    static func paragraphs(_ texts: [String]) -> String { texts.filter { !$0.isEmpty }.joined(separator: "\n") }

    // MARK: The head

    /// Short untuned runs say nothing about the loss.
    private var isQuick: Bool { lines.contains { $0.race?.omission == RaceResult.onlySpeeds } }

    /// The reasons why the results cannot support a conclusion.
    private var warnings: String {
        let texts = [records.lazy.compactMap(\.unfinished).first, StalenessRemarks.busyMachine(during: records)]
        return Self.wrapped(texts.compactMap { $0.map { Note(warning: $0).description } })
            + (isQuick ? "" : TrainingTables.warning(on: records))
    }

    /// The data, and the settings that the study may have chosen.
    private var onData: String {
        let first = records[0]
        let heldOut = first.identity?[.holdOut].flatMap { rule in
            first.test.map {
                ", and \(Quantity.grouped($0.rows)) held out\(rule.hasSuffix("%") ? " at random" : "") for testing"
            }
        }
        let named = lines.filter { $0.record.varied?[Setting.batchSize.name] == nil }.grouped(by: \.label).map {
            $0[0]
        }
        let bySize = named.grouped(by: \.record.settings.batchSize)
        let sizes = bySize.map { own in
            "\(own[0].record.settings.batchSize)" + (bySize.count > 1 ? " for " + own.map(\.label).listed("and") : "")
        }
        let parts = [
            "\(baseName(first.train.name)): \(Quantity.grouped(first.train.rows)) rows\(heldOut ?? "")",
            sizes.isEmpty ? nil : "batch size " + sizes.joined(separator: ", "),
            records.allSatisfy(\.isSimulated) ? "times and tau are simulated, on the virtual clock" : nil,
        ]
        return parts.compactMap(\.self).joined(separator: "; ")
    }

    // MARK: The two tables

    /// The remarks that a straggler or a padded gradient was not as slow as requested, at each algorithm's largest N.
    private var onRealDelays: String {
        let names = ["stragglerFactor", "stragglerIsInexact", "paddedGradientSeconds"]
        let largest = lines.filter { $0.runs.contains { $0.staleness.counts != .mergeDelay } }.grouped(by: \.name)
        return largest.compactMap(\.last).flatMap { one in
            one.record.allFigures.filter { $0.isRemark && names.contains($0.name) }.compactMap(\.text)
                .map { "\(one.title): \(TrainingTables.text($0))\n" }
        }.joined()
    }

    private var onTau: String {
        let remarks = [
            TrainingTables.remarks(on: records.filter { $0.staleness.counts == .mergeDelay }),
            onRealDelays, StalenessRemarks.onTau(of: records), StalenessRemarks.batchSizes(of: records),
        ]
        return Self.paragraphs([
            Self.wrapped([TauTable.title, onData]), TauTable(lines).text() + remarks.joined().wrapped(),
        ])
    }

    private func onGains(_ race: RaceVerdict) -> [String] {
        let hasGivenStep = race.lines.contains { $0.arrival != nil && $0.race?.isTuned == false }
        let remarks = [
            hasGivenStep ? "These runs start with the given step size, which falls linearly to 0." : nil,
            race.lines.contains(where: \.hasReplicas) ? StudiedLine.meaningOfReplicas : nil,
            race.lines.contains(where: \.hasReplayedRaces) ? StudiedLine.meaningOfReplayed : nil,
        ]
        let table = StudyTable(race.lines, StudyColumn.ofGains, remarks: remarks, keepsEmptyLines: true)
        let distance = Self.wrapped(StudyDistance(race.lines).sentences)
        return [
            Self.wrapped(["What the workers gain, against the best single worker", race.onTarget]),
            table.text + distance,
            Self.wrapped(race.conclusions),
        ]
    }

    /// The speeds of the lines that have no table of gains.
    private func onSpeeds(besides races: [RaceVerdict]) -> String {
        let keys = races.map(\.lines[0].raceKey)
        let others = lines.filter { !keys.contains($0.raceKey) }
        let table = StudyTable(others, StudyColumn.ofSpeed(others) + [.stoppedAfter]).text
        return table.isEmpty
            ? ""
            : Self.paragraphs([
                "How fast the workers train\n",
                table + Self.wrapped(StudyDistance(others).sentences) + timesToLoss(others).wrapped(),
            ])
    }

    /// The time to a loss within one run varies much more than the speed, so it is shown only as a range over the seeds,
    /// and only where no search has found how much sooner the workers arrive.
    private func timesToLoss(_ lines: [StudiedLine]) -> String {
        lines.grouped(by: \.name).map { own in
            guard own[0].runs.count >= Self.seedsForTimeToLoss, !isQuick else { return "" }
            let ranges = own.filter { $0.workers > 1 && $0.record.speedUp?.loss != nil }.map { one -> String in
                guard let gains = one.speedUpsToLoss, let least = gains.min(), let most = gains.max() else {
                    let misses = one.runs.contains { $0.speedUp?.ownLoss != nil || $0.status == .diverged }
                    return "\(misses ? "some never reach it" : "unknown") at N = \(one.workers)"
                }
                return
                    "\(Quantity.number(least, digits: 2)) to \(Quantity.number(most, digits: 2)) at N = \(one.workers)"
            }
            if ranges.isEmpty { return "" }
            let subject = "speed-up of \(own[0].name) to the loss of one worker, over \(own[0].runs.count) seeds"
            return "\(subject): \(ranges.joined(separator: ", "))\n"
        }.joined()
    }

    /// The lines with diverged runs that no other sentence names.
    private var divergences: [String] {
        let summedUp = findings.bestSteps.flatMap(\.lines).map(\.title)
        let diverged = lines.filter { $0.runs.contains { $0.status == .diverged } }
            .filter { !summedUp.contains($0.title) }
        if diverged.isEmpty || diverged.count == 1 && PriceVerdict(diverged[0])?.line.divergedRuns ?? 0 > 0 {
            return []
        }
        return ["Runs diverged for \(diverged.titles(among: lines).joined(separator: "; "))."]
    }
}
