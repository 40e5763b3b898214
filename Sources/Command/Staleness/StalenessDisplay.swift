// Prints the results of `relaxed staleness` while its runs are made. The main thread uses this code.

import CommandOptions
import Measurement
import Planning
import Platform
import Preparation
import Reporting

/// A table with a section for each algorithm and a line for each number of workers, then the distributions of
/// tau and the findings.
final class StalenessDisplay {
    private static let screenLines = 40
    private static let mostCounts = 4

    private let running: RunningOutput?
    private let isDetailed: Bool
    private let writesRecord: Bool
    private let rows: any TrainingRows
    private let workers: [Int]
    /// The worker counts that the tables show.
    private let shown: Set<Int>
    /// The number of runs per table line, one for each seed.
    private let seeds: Int
    /// Whether some worker counts exceed the cores.
    private let marksTurns: Bool
    private var table: StalenessTable?
    private var algorithm = ""
    /// The table's lines, which `--details` holds back until the details of all runs are printed.
    private var heldBack = ""
    /// The records of the current table line, one for each seed that has finished. They have not been shown yet.
    private var pending: [RunRecord] = []

    init(_ output: OutputPlan, _ loaded: LoadedVariant, workers: [Int], marksTurns: Bool) {
        self.marksTurns = marksTurns
        running = output.running()
        isDetailed = output.isDetailed
        writesRecord = output.given.json != nil
        (rows, seeds) = (loaded.rows, loaded.request.seeds.count)
        self.workers = workers
        shown = Set(isDetailed ? workers : Self.spread(over: workers))
    }

    /// Picks evenly spaced elements of `counts`, including the first and the last.
    static func spread(over counts: [Int]) -> [Int] {
        if counts.count <= mostCounts { return counts }
        let stride = Double(counts.count - 1) / Double(mostCounts - 1)
        return (0..<mostCounts).map { counts[Int((Double($0) * stride).rounded())] }
    }

    /// Call this after each run. A line is shown when all its seeds have ended.
    func show(_ record: RunRecord) {
        if pending.last?.identity?.series != record.identity?.series { showPending() }
        pending.append(record)
        if pending.count == seeds { showPending() }
    }

    /// Shows the runs of one algorithm with one number of workers. There is one run for each seed.
    private func showPending() {
        let runs = pending
        pending = []
        guard let running, let first = runs.first else { return }
        let name = first.variantName
        if table == nil {
            let made = StalenessTable(first: first, workers: workers, marksTurns: marksTurns)
            table = made
            let size = "\(baseName(rows.name).printable): \(Quantity.grouped(rows.rowCount)) rows"
            running.show("\(size). tau: updates that a gradient missed".wrapped() + "\n")
            add(made.header)
        }
        if isDetailed {
            for run in runs {
                running.show("\n\(name), N = \(first.settings.workers), seed \(run.settings.seed)\n")
                running.show(TrainingTables.staleness(of: run))
            }
        }
        // Always show runs with one worker, because that is the only line of a serial algorithm.
        guard shown.contains(first.settings.workers) || first.settings.workers == 1 else { return }
        var batch = first.varied?[Setting.batchSize.name] == nil ? ", batch size \(first.settings.batchSize)" : ""
        if first.defaults?.hasAutomaticAlgorithm == true { batch = " as in relaxed train" }
        if name != algorithm {
            let unit = first.delayUnit.map { "; its tau counts \($0)" } ?? ""
            add("\(name)\(batch)\(epochs(of: first))\(unit)\n")
        }
        algorithm = name
        add(table?.line(runs) ?? "")
    }

    private func add(_ lines: String) { if isDetailed { heldBack += lines } else { running?.show(lines) } }

    /// A suffix such as `, 5 epochs` if the command has chosen the number of epochs itself. Empty if the user gave
    /// `--epochs`.
    private func epochs(of run: RunRecord) -> String {
        run.settings.options?[Options.run.epochs.facts.name] == nil
            ? ", " + Quantity.plural(run.settings.epochs, "epoch") : ""
    }

    /// Shows remarks, distributions and findings after all runs. `notes` is the number of screen lines that notes have
    /// already used.
    func end(_ records: [RunRecord], notes: Int) {
        showPending()
        guard let running, let first = records.first else { return }
        if isDetailed {
            running.show("\n" + ComparisonTable(.shared, first: first).rendered(records) + "\n" + heldBack)
        }
        running.show(SpeedUpTable(records, showing: shown).text + TrainingTables.warning(on: records))
        running.show(TrainingTables.remarks(on: records.filter { $0.staleness.counts == .mergeDelay }).wrapped())
        running.show((StalenessRemarks.text(on: records) + StalenessRemarks.stepSizes(of: records)).wrapped())
        running.show(
            (StalenessRemarks.batchSizes(of: records) + StalenessRemarks.tunedStepSizes(of: records)).wrapped())
        if isDetailed {
            running.show(TerminalDistributions(records).rendered(height: 3) + StalenessFindings(records).details)
            running.show(StagesTable.text())
        } else {
            let (text, isWhole) = Self.conclusions(on: records, in: Self.screenLines - notes - running.lines - 1)
            let hasDelays = records.contains { $0.staleness.delayedBy != nil }
            var hidden = hasDelays ? "who delayed whom" : "more about each run"
            if !isWhole { hidden = "all findings" }
            if shown.count < workers.count { hidden = "all \(workers.count) worker counts" }
            let saving = writesRecord ? "" : "; \(Options.output.json) saves all results"
            running.show(text + "\(Options.output.details) shows \(hidden)\(saving)\n")
        }
        running.end()
    }

    /// Renders the distributions and the findings in at most `room` lines. `isWhole` says whether all findings are
    /// included.
    private static func conclusions(on records: [RunRecord], in room: Int) -> (text: String, isWhole: Bool) {
        let (distributions, findings) = (TerminalDistributions(records), StalenessFindings(records))
        let choices = [findings.text, findings.shortText, findings.highestCost].flatMap { text in
            (1...3).reversed().map { (text: distributions.rendered(height: $0) + text, isWhole: text == findings.text) }
        }
        if let fitting = choices.first(where: { $0.text.count(where: \.isNewline) <= room }) { return fitting }
        if room < 0 {
            // The tables alone exceed a screen, so omitting findings would not make the output fit. But a sweep repeats
            // them for each of its values, which would bury the ones that matter.
            let isBrief = findings.text.count(where: \.isNewline) <= screenLines / 2
            let text = isBrief ? findings.text : findings.shortText
            return (distributions.rendered(height: 1) + text, text == findings.text)
        }
        let short = [findings.shortText, findings.highestCost].first { $0.count(where: \.isNewline) <= room } ?? ""
        return (short, short == findings.text)
    }
}
