// Puts the output of a staleness study together: one table, the distributions of tau, and the answer.

package import Measurement
import Platform

/// The results of a staleness study, as the command, a Swift program and Python show them.
package struct StudyReport {
    /// The fewest seeds whose times to a loss within one run show how much these vary.
    package static let seedsForTimeToLoss = 3

    private let records: [RunRecord]
    private let series: [StudiedSeries]
    private let findings: StalenessFindings

    /// `records` must have their speed-ups.
    package init(_ records: [RunRecord]) {
        self.records = records
        series = StudiedSeries.all(of: records)
        findings = StalenessFindings(records)
    }

    package var rows: [StudyRow] { series.filter { !$0.isRival }.map(StudyRow.init) }
    package var rivals: [StudyRow] { series.filter(\.isRival).map(StudyRow.init) }

    /// The table of all worker counts, the distributions and the answer.
    package var text: String {
        table { _ in true } + distributions.rendered(height: 2) + Self.text(findings.brief(isShortest: false))
    }

    /// The worker counts that reach a target first.
    package var bestWorkerCounts: [Int] { findings.races.compactMap(\.ranked.first?.series.workers) }

    /// The rows and the text of the study in a record file's JSON. There are no rows if its runs are no study.
    package static func json(ofRecord json: String) throws -> String {
        let stored = try RunRecords.decode(json) { (record: StoredRecord) in record.runs }.runs
        let isStudy = stored.areOfStudy
        let report = StudyReport(isStudy ? StalenessSpeedUps(stored).runs : [])
        let content: JSONObject = ["rows": report.rows, "rivals": report.rivals, "text": isStudy ? report.text : ""]
        return try JSONOutput.text(of: content)
    }

    // MARK: The table

    /// The title, the table and the remarks on it. The table has one worker, and the worker counts that `isShown`
    /// accepts.
    package func table(_ isShown: (_ workers: Int) -> Bool) -> String {
        let shown = series.filter { $0.workers == 1 || $0.isRival || isShown($0.workers) }
        guard let first = shown.first?.runs[0] else { return "" }
        let clock = records.allSatisfy(\.isSimulated) ? "; times and tau are simulated, on the virtual clock" : ""
        let title = "\(baseName(first.train.name).printable): \(Quantity.grouped(first.train.rows)) rows\(clock)"
        let remarks = [
            timesToLoss(shown), TrainingTables.remarks(on: records.filter { $0.staleness.counts == .mergeDelay }),
            StalenessRemarks.text(on: records), StalenessRemarks.stepSizes(of: records),
            StalenessRemarks.batchSizes(of: records), StalenessRemarks.tunedStepSizes(of: records),
        ]
        let unfinished = records.lazy.compactMap(\.unfinished).first.map {
            Note(warning: $0).description.printable.wrapped() + "\n"
        }
        return (unfinished ?? "") + title.wrapped() + "\n" + StudyTable(series: shown).text
            + TrainingTables.warning(on: records)
            + remarks.joined().wrapped()
    }

    /// The time to a loss within one run varies much more than the speed, so it is shown only as a range over the seeds,
    /// and only where no search has found how much sooner the workers arrive.
    private func timesToLoss(_ series: [StudiedSeries]) -> String {
        series.grouped(by: \.name).map { own in
            guard own.allSatisfy({ $0.arrival == nil }), own[0].runs.count >= Self.seedsForTimeToLoss else { return "" }
            let ranges = own.filter { $0.workers > 1 && $0.runs[0].speedUp?.loss != nil }.map { one -> String in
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

    // MARK: What follows the table

    /// The step size hardly changes tau, so a list of step sizes shows it only for the smallest.
    private var distributions: TerminalDistributions {
        let repeated = Set(findings.bestSteps.flatMap { $0.series.dropFirst() }.map(\.name))
        return TerminalDistributions(records.filter { !repeated.contains($0.variantName) })
    }

    /// The distributions and the answer in at most `room` lines, and if possible in `wantedRoom`. If the table alone
    /// exceeds a screen, `room` is negative.
    package func conclusions(in room: Int, wantedRoom: Int) -> String {
        func lineCount(_ text: String) -> Int { text.count(where: \.isNewline) }
        let distributions = distributions
        let answers = [false, true].map { Self.text(findings.brief(isShortest: $0)) }
        let histograms = (1...3).reversed().map { distributions.rendered(height: $0) }
        if room < 0 {
            // Nothing would make the output fit. But a sweep has an answer for each of its values, and many would bury
            // the ones that matter.
            return histograms[2] + answers[lineCount(answers[0]) <= 20 ? 0 : 1]
        }
        let whole = histograms.map { $0 + answers[0] }
        let last = findings.races.count == 1 ? Self.text(findings.races.map(\.text)) : answers[1]
        // The default study gives up a small price first, and then its histogram.
        let small = (findings.arePricesSmall ? [histograms[2] + Self.text(findings.onRaces)] : []) + [answers[0], last]
        let wanted = whole + (rivals.count == 1 && wantedRoom < room ? small : [])
        let choices = [whole[2], histograms[2] + answers[1]] + answers
        return wanted.first { lineCount($0) <= wantedRoom } ?? choices.first { lineCount($0) <= room } ?? last
    }

    /// The trials at the target, the prices, the distributions, the percentiles of tau, the control runs and all findings.
    package var details: String {
        let trials =
            series.contains { $0.arrival != nil } ? "\n" + StudyTable(series: series, content: .trials).text : ""
        let series = series.filter { !$0.isRival }
        var table = StalenessTable(
            first: records.first, workers: series.map(\.workers),
            marksTurns: records.contains(where: \.workersTookTurns))
        let hasPrices = series.contains { $0.price != nil || !$0.pairs.isEmpty }
        var text =
            trials + (hasPrices ? "\n" + StudyTable(series: series, content: .price).text : "") + "\n" + table.header
        for own in series.grouped(by: \.name) {
            let steps = own.map(\.runs[0].settings.stepSize).distinct.joined(separator: ", ")
            text +=
                "\(own[0].name); step size \(steps)".printable.wrapped() + "\n"
                + own.map { table.line($0.runs) }.joined()
        }
        return text + TerminalDistributions(records).rendered(height: 3) + findings.controlsTable
            + Self.text(findings.sentences)
    }

    private static func text(_ findings: [String]) -> String {
        findings.isEmpty ? "" : "\n" + findings.map { $0.printable.wrapped() + "\n" }.joined()
    }
}
