// `relaxed train` trains a model with one algorithm, or compares several on the same data. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Datasets
import Experiments
import Measurement
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import Training

struct TrainCommand: VerbCommand {
    static let verb = Verb.train
    static let configuration = described(
        "Train a model, and measure how stale the gradients were.", usage: "[DATA] [OPTIONS] [@FILE of options]",
        more: """
            Examples:
            relaxed train houses.csv --label price --hold-out 5 --model-out model
            relaxed train --algorithm asgd,dsgd --workers 16 --clock virtual --compute 1ms

            Ctrl-C ends a run early and keeps its results.
            """)

    @Argument(
        help: .init(
            "The training rows, as a LIBSVM, CSV, IDX, NPY or NPZ file. Default: the bundled data on late flights.",
            valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let grid = try arguments.grid()
        let (requests, output) = try grid.requests(data: data, purpose: .training)
        let seeds = requests[0].seeds
        let environment = console.environment(seed: seeds[0])
        // The other processes of MPI only join the runs, and then get nil.
        guard var plan = try ExperimentRun.plan(requests, output) else { return }
        // A series has the runs that differ only in their seeds.
        let series = plan.series
        if output.given.modelOut != nil {
            let rows = series[0].loaded.rows
            // An optimizer's state has up to two vectors, and a text file encodes them in several stages.
            let copies = rows.copiesForSaving + (series[0].runs[0].options.attached.returnsOptimizerState ? 8 : 0)
            try MemoryEstimate.requireRoomForModel(
                of: rows.problem.parameterCount, copies: copies, at: "\(Options.files.modelOut)")
        }
        // The JSON is either a list of runs, or the record of the only run.
        let isList = series.count > 1 || seeds.count > 1 || !grid.swept.isEmpty
        // Warn about too few updates only for a single series. A comparison prints this warning with its verdict.
        let fewUpdates = series.count == 1 ? series[0].loaded.fewUpdates(in: series[0].runs[0]) : nil
        if let fewUpdates { plan.series[0].runs[0].origin.notes.append(fewUpdates) }
        let execution = try ExperimentRun(grid, plan, output, environment: environment) { groups in
            let summary = seeds.count > 1 ? groups.compactMap(RunSummary.init(of:)) : nil
            var records = RunRecords(groups.flatMap(\.self), summary: summary, isList: isList)
            records.verdict = RunVerdict(of: groups)
            return records
        }
        let display = TrainingDisplay(output.makeTableOutput(), grid, series.map(\.runs), isDetailed: output.isDetailed)
        display.begin(
            series[0].loaded.rows, plan.team.placement,
            plan.head + (fewUpdates.map { $0.description.wrapped() + "\n" } ?? ""))

        try execution.run(
            evaluated: display.evaluations(of: series[0].runs[0], series[0].loaded.rows),
            trained: { $0.write(output) },
            show: display.show)
        try execution.handOver(execution.records)
        execution.save()
        execution.attempt { try output.writeCSV(PointRow.all(of: execution.records)) }
        display.end(execution.experiment)
        // A model that was trained further may have forgotten its earlier rows. One such warning is enough.
        let warnings = execution.experiment.series.lazy.compactMap { index, records in
            series[index].loaded.forgettingWarning(records[0])
        }
        if let note = warnings.first { output.note([note]) }
        if let missing = execution.records.first?.unfinished { output.note([Note(warning: missing)]) }
        try execution.end()
    }
}
