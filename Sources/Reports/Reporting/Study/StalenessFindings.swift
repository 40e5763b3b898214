// Says what N workers gained and lost, and where their time went. The terminal, the record, the page and the survey all
// use these sentences.

package import Measurement
import Platform

/// The findings of a study. Each names the algorithm and the N on which it rests, and has one or a few sentences.
package struct StalenessFindings {
    static let meaningOfGradientError =
        "The gradient error is the distance between a stale gradient and the fresh one, over the fresh one's length."

    private let races: [RaceVerdict]
    /// The sentences on why configurations have no time to the target.
    let omissions: [String]
    private let excessLosses: [ExcessLossVerdict]
    let bestSteps: [BestSteps]
    /// For each algorithm, the configuration with the most workers that has control runs or a gradient error.
    private let explained: [StudiedConfig]
    /// Whether other programs kept the machine busy during any run.
    private let wasBusy: Bool

    package init(_ records: [RunRecord]) {
        // Sort by name, because the terminal and the record list their runs in different orders.
        let all = StudiedConfig.all(of: records).sorted { ($0.name, $0.workers) < ($1.name, $1.workers) }
        races = RaceVerdict.all(of: all)
        omissions = RaceVerdict.omissions(in: all)
        excessLosses = records.areOfStudy ? all.compactMap(ExcessLossVerdict.init) : []
        bestSteps = BestSteps.all(of: all)
        // A resumed record may also contain explained runs of an earlier command, with fewer workers.
        explained = all.filter { $0.runs.contains { $0.gradientError != nil || $0.controls != nil } }
            .grouped(by: \.name).compactMap(\.last)
        wasBusy = RunWarnings.wasBusy(duringAnyOf: records)
    }

    /// All findings.
    package var sentences: [String] { bestSteps.map(\.text) + excessLosses.map(\.text) + explanations + onRaces }

    /// The sentences on the times to the target.
    var onRaces: [String] { races.flatMap(\.sentences) + omissions }

    /// The answer to the study's question. It gives each algorithm's excess loss only at its largest N, because the
    /// table has the others. A list of step sizes is summed up by the best ones.
    var answer: [String] { onRaces + bestSteps.map(\.text) + excessLossesAtLargestN.map(\.text) }

    /// What the default output says about the loss: divergences, and the best of a list of step sizes. The highest
    /// excess loss appears only if there is no answer on the time to the target.
    var onLoss: [String] {
        let highest = excessLossesAtLargestN.max { $0.severity < $1.severity }
        let isOnlyAnswer = races.allSatisfy(\.answer.isEmpty) && highest?.config.repeats.isEmpty == false
        let hasDiverged = (highest?.config.divergedRuns ?? 0) > 0
        let isNeeded = isOnlyAnswer || hasDiverged
        return bestSteps.map(\.text) + [isNeeded ? highest?.brief : nil].compactMap(\.self)
    }

    /// The findings that only the details show.
    var furtherSentences: [String] { excessLosses.map(\.text).filter { !onLoss.contains($0) } }

    /// Leaves out the configurations of step-size sweeps, which `bestSteps` sums up.
    private var excessLossesAtLargestN: [ExcessLossVerdict] {
        let summedUp = Set(bestSteps.flatMap(\.configs).map(\.name))
        return excessLosses.filter { !summedUp.contains($0.config.name) }.grouped(by: \.config.name).compactMap(\.last)
    }

    // MARK: Control runs

    private var times: [TimeVerdict] { explained.compactMap(TimeVerdict.init) }

    /// What the control runs and the gradient error have shown.
    var explanations: [String] {
        times.flatMap { $0.sentences(wasBusy: wasBusy) } + [gradientErrors].compactMap(\.self)
    }

    /// A table of the control runs' times, with its legend. Empty if there were none.
    var controlsTable: String {
        if times.isEmpty { return "" }
        var table = TextTable(
            [.text("time of an update")]
                + ["alone", "private models", "measuring tau", "shared", "run"].map { .number($0) })
        var cacheLines = ""
        for time in times {
            let mean = time.mean
            let seconds = [
                mean.aloneSeconds, mean.privateSeconds, mean.measuringSeconds, mean.sharedSeconds, mean.runSeconds,
            ]
            table.append([time.config.name] + seconds.map { $0.map(Quantity.seconds) ?? "-" })
            if let shared = time.config.record.cacheLines {
                cacheLines += "\(time.config.name): \(shared.text)".printable.wrapped() + "\n"
            }
        }
        let legend =
            "Each column is a short control run that adds one cost: one worker alone, N workers with private models, "
            + "the same while they measure tau, and the same on one shared model. The last is the run itself."
        return table.rendered() + legend.wrapped() + "\n" + cacheLines
    }

    private var gradientErrors: String? {
        let errors = explained.compactMap { config in config.gradientError.map { (name: config.name, error: $0) } }
        if errors.isEmpty { return nil }
        let texts = errors.map { "\(Quantity.estimate($1.value, $1.standardError)) for \($0)" }
        let separator = errors.contains { $0.name.contains(",") } ? "; " : ", "
        let doubt = explained.contains(where: \.lackedCores) ? " while workers lacked cores" : ""
        return "Gradient error\(doubt): \(texts.joined(separator: separator))."
    }
}

extension [RunRecord] {
    /// Whether `relaxed staleness` has compared these runs with one worker.
    var areOfStudy: Bool { contains { $0.speedUp != nil || !$0.repeats.isEmpty || $0.race != nil } }
}
