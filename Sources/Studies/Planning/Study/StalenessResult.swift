// Turns the finished runs of a study into its result, for every front end. The main thread uses this code.

package import Experiments
public import Measurement
import Platform
public import Reporting
import Training

/// The runs of a staleness study, and what follows from them. Its description is what `relaxed staleness` prints.
public struct StalenessResult: Sendable, CustomStringConvertible {
    /// One record for each algorithm, N and seed, with the distribution of tau.
    public let records: [RunRecord]
    /// What the plan has chosen or shortened, and what the runs have left out.
    public let notes: [String]
    /// The content of the record file.
    package let file: RunRecords

    package init(_ experiment: Experiment, wasStopped: Bool) {
        self.init(experiment.series.map(\.records), of: experiment.runs, wasStopped: wasStopped)
    }

    /// `series` has the records so far of the `planned` runs.
    package init(_ series: [[RunRecord]], of planned: [PreparedRun], wasStopped: Bool) {
        var runs = StalenessSpeedUps(series.flatMap(\.self)).runs
        let unfinished = Self.unfinished(runs, of: planned, wasStopped: wasStopped)
        for index in runs.indices { runs[index].unfinished = unfinished }
        let hasSeeds = Set(planned.map(\.options.seed)).count > 1
        records = runs
        notes = (planned.flatMap(\.origin.notes) + runs.flatMap(\.notes)).filter { !$0.isWarning }.map(\.text).distinct
        file = RunRecords(byWorkers: runs, summary: hasSeeds ? series.compactMap(RunSummary.init(of:)) : nil)
    }

    /// A sentence on what is missing; nil if the study is complete.
    private static func unfinished(_ runs: [RunRecord], of planned: [PreparedRun], wasStopped: Bool) -> String? {
        let made = Set(runs.compactMap(\.identity))
        let missing = runs.count < planned.count ? planned.filter { !made.contains($0.identity) } : []
        var parts = runs.filter { $0.status == .interrupted }.prefix(2).map { run in
            let epochs = Quantity.plain(run.points.last?.epoch ?? 0, digits: 3)
            return "\(run.variantName) at N = \(run.settings.workers) stopped after \(epochs) of "
                + Quantity.plural(run.settings.epochs, "epoch")
        }
        if !missing.isEmpty { parts.append(missing.describedAsMissing(of: planned.count)) }
        if wasStopped {
            parts.append("trials and repeats may be missing; the same command with \(Setting("resume")) continues it")
        }
        if parts.isEmpty { return nil }
        return "the study \(wasStopped ? "was interrupted" : "is incomplete"): " + parts.joined(separator: "; ")
    }

    /// The rows of the study's table: one for each algorithm and N, with its tau, its speed-up, how much sooner it
    /// reaches the target, and its excess loss.
    public var rows: [StudyRow] { StudyReport(records).rows }

    /// The row of the best alternative use of the same cores, for each point of a sweep. Empty if the algorithms were
    /// named.
    public var rivals: [StudyRow] { StudyReport(records).alternatives }

    /// Sentences on which N reaches the target first, on the excess loss and its parts, and on where the time went.
    public var verdicts: [String] { StalenessFindings(records).sentences }

    public var description: String {
        if records.isEmpty { return "nothing was run\n" }
        return StudyReport(records).text + notes.map { Note($0).description.wrapped() + "\n" }.joined()
    }

    /// The tables that `--details` adds: the step sizes, the losses, the excess losses and the control runs.
    public var details: String { StudyDetails(StudyReport(records)).tables }

    /// Saves the record that `relaxed staleness --json` writes, from which `relaxed report` draws figures.
    public func write(to path: String) throws {
        try file.write(RunEnvironment(seed: records.first?.settings.seed), to: path)
    }
}
