// `relaxed bench` groups the microbenchmarks. Each verb makes a `BenchmarkRequest` from its options, runs it, and prints
// the result. The main thread runs them.

import ArgumentParser
import Benchmarks
import CommandOptions
import Planning
import Platform
import Reporting
import Training

struct BenchCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure codecs, collectives or mailboxes over a sweep of sizes, and compare runs.",
        subcommands: [
            BenchCodecsCommand.self, BenchCollectivesCommand.self, BenchMailboxesCommand.self, BenchCompareCommand.self,
        ])
}

extension VerbCommand {
    /// Plans and runs the benchmark that the command line asks for, prints its result, and writes its files.
    ///
    /// `furtherInputs` are the files after the first, if a shell has expanded a pattern such as `--input w/*.npz`.
    /// Throws exit code 1 if a result is wrong or missing, or the signal's exit code after an interruption.
    func runBenchmark(of subject: BenchmarkRequest.Subject, furtherInputs: [String] = []) throws {
        let grid = try arguments.grid()
        var request = try BenchmarkRequest(subject, grid)
        if let stray = furtherInputs.first, request.inputNames.isEmpty {
            throw InputError(at: stray, "needs \(Options.sweep.input) before it")
        }
        request.inputNames += furtherInputs

        // The outputs are checked in two stages, because the request needs `keptEvents`, and only the benchmark's plan
        // knows the input files. The first stage checks that the files are writable, so the second skips that. The
        // second checks that no output would replace an input.
        let givenOptions = given
        request.timelineEvents = try OutputPlan(givenOptions).keptEvents
        let plan = try BenchmarkPlan(request, notes: grid.compared?.notes ?? [])
        let output = try OutputPlan(givenOptions, inputs: plan.inputPaths, skipsWriteCheck: true)
        output.note(plan.notes)

        // A benchmark over MPI cannot stop early, so a signal still ends it at once.
        let stop = givenOptions.processes == nil ? console.stopRequest() : StopRequest()
        let tableOutput = output.makeTableOutput()
        var progressLine = ProgressLine(isQuiet: output.isQuiet)
        let result = try plan.run(
            stop: stop, on: console.benchMachine, progress: { progressLine.update(.init(label: $0, fraction: $1)) })
        progressLine.clear()
        // Under MPI, only process 0 prints and writes.
        if Processes.isFollower { return }

        // Codecs that a host program supplies also spend time on the call into that program.
        let overheadWarnings = console.parts.callOverheadShares.sorted { $0.key < $1.key }.map {
            "\($0): its time leaves out the call into your program and our copies, which take \(Quantity.percent($1)) of the whole"
        }
        let text = result.findings + BenchmarkResult.text(ofWarnings: overheadWarnings + result.warnings)
        tableOutput?.show(console.emphasizing(BenchmarkResult.text(of: result.answer), in: text))
        // The result's notes begin with those of the plan, which are already printed.
        output.note(Array(result.notes.dropFirst(plan.notes.count)))
        try output.write(result)
        if stop.isRequested && !result.isComplete { throw Interruption.exitCode }
        if !result.isComplete || result.rows.contains(where: { $0.wrong > 0 }) { throw ExitCode(1) }
    }
}

extension OutputPlan {
    /// Writes the files of a benchmark. If one cannot be written, the others still are, and the first error is thrown.
    fileprivate func write(_ result: BenchmarkResult) throws {
        let overheadShares = console.parts.callOverheadShares
        let record = result.body.merging([
            "options": given.texts(without: (Options.output.options + Options.files.options).map(\.facts)),
            "shareOfCalls": overheadShares.isEmpty ? nil : overheadShares,
        ])
        let outcomes = [
            Result {
                try writeJSON(record, console.environment(seed: result.seed, isReproducible: result.isReproducible))
            },
            Result { try writeCSV(result.bodyRows) },
            Result {
                guard let timeline = result.timeline, let row = result.rows.first else { return }
                try write(timeline, title: row.name, workers: row.workers)
            },
            Result { if let network = result.measuredNetwork { try MeasuredNetwork.save(network) } },
        ]
        for outcome in outcomes { try outcome.get() }
    }
}
