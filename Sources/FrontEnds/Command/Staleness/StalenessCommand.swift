// `relaxed staleness` measures staleness by algorithm and number of workers. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Experiments
import Measurement
import Planning
import Platform
import Preparation
import Reporting
import Training

struct StalenessCommand: VerbCommand {
    static let verb = Verb.staleness
    static let configuration = described(
        "Measure how stale gradients are, and how much sooner N workers reach a good model.",
        usage: "[DATA] [OPTIONS] [@FILE of options]",
        more: """
            Examples:
            relaxed staleness --json study.json
            relaxed staleness rows.libsvm --algorithm asgd,hogwild --workers 1,8,32

            The staleness tau of a gradient is the number of updates that the model received between the worker's read \
            and its write. If there are more workers than cores, they take turns, and tau is not that of N real cores.
            """)

    @Argument(help: .init("Data file, as for `relaxed train`. Default: the bundled flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        if let log = given.log { return try show(log: log) }
        let grid = try arguments.grid()
        let (requests, output) = try grid.requests(data: data, purpose: .staleness)
        let environment = console.environment(seed: requests[0].seeds[0])
        guard let plan = try ExperimentRun.plan(requests, output) else { return }
        let stop = console.stopRequest()
        let preview = ExperimentRun.showsProgress(output) ? plan.preview(stop: stop) : nil
        // The closure arranges the record file at each save. It reads `runs` and `wasCutShort`, which are set below.
        // While the runs are in progress, `wasCutShort` is nil.
        var runs: [PreparedRun] = []
        var wasCutShort: Bool?
        let execution = try ExperimentRun(grid, plan, output, environment: environment) { recordsBySeries in
            StalenessResult(recordsBySeries, of: runs, wasStopped: wasCutShort ?? stop.isRequested).file
        }
        runs = execution.experiment.runs
        let display = StalenessDisplay(output)
        try execution.run(preview: preview.map { "A preview from short runs:\n\n" + $0 }) { _ in }

        wasCutShort = execution.wasCutShort
        let result = StalenessResult(execution.experiment, wasStopped: execution.wasCutShort)
        try execution.handOver(result.records)
        execution.save()
        execution.attempt { try output.writeCSV(StalenessRow.all(of: result.file.runs)) }
        if let path = given.stalenessOut {
            execution.attempt { try StalenessFile.write(RunRecords(byWorkers: result.records), to: path) }
        }
        display.end(result.records)
        try execution.end()
    }

    /// Shows the staleness of another program's run, from its log of updates.
    private func show(log: String) throws {
        let allowed =
            Options.output.options.map(\.facts.name) + [Options.data.log.facts.name, Options.data.encoding.facts.name]
        let refusedOption = given.all.map(\.option).first { !allowed.contains($0.name) }
        if let other = data ?? refusedOption?.description {
            throw InputError(at: "\(Options.data.log)", "cannot be combined with \(other)")
        }
        let files = try LogFiles(named: log)
        let output = try OutputPlan(given, inputs: files.paths)
        var notes: [String] = []
        let (staleness, hasShares) = try files.staleness(encoding: given.encoding, notes: &notes)
        output.note(notes)
        var record = RunRecord(log: files.name, staleness)
        record.notes = notes.map { Note($0) }
        if output.showsTables {
            output.show(LogReport(record).text(countsUpdates: !hasShares))
            if output.isDetailed {
                output.show(LogReport(record).fits + "\n" + TrainingTables.staleness(of: record))
            }
        }
        try output.writeCSV(StalenessRow.all(of: [record]))
        let file = RunRecords([record], isList: true)
        let environment = console.environment(seed: nil)
        try console.host?.finish([(0, record)], file: file, environment)
        if let json = given.json { try file.write(environment, to: console.file(json)) }
    }
}
