// `relaxed train` trains a model with one algorithm, or compares several on the same data. It runs on the main thread.

import ArgumentParser
import CommandOptions
import Measurement
import Messaging
import Platform
import Reporting
import Training

struct TrainCommand: VerbCommand {
    static let verb = Verb.train
    static let configuration = described(
        "Train a model, and measure how stale the gradients were.", usage: "[DATA] [OPTIONS]",
        more: """
            --help-hidden shows all options. Ctrl-C ends a run early and keeps its results.
            """)

    @Argument(
        help: .init(
            "LIBSVM, CSV, IDX, NPY, NPZ. Default: bundled flights.",
            valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let plan = try TrainingPlan(given, data: data)
        let output = plan.output
        let workers = try given.workerCount()
        // Reading and evaluation use all cores if these are not the workers' threads: under the virtual clock, where
        // one thread runs all workers, and across processes.
        let workersRunElsewhere = given.clockKind == .virtual || given.clockKind == .mpi
        let (placement, notices) = try given.place(workers: workersRunElsewhere ? nil : workers)
        var count = workers ?? given.processes?.capacity ?? placement.workers.count
        let team = try WorkerTeam(placement: placement)
        let environment = console.environment(seed: plan.seeds[0])
        let session = try TrainingSession(plan, team: team, workers: count)
        if Processes.isFollower { return try session.follow(team: team) }
        if workers == nil, let layout = given.processes { count = try session.mostWorkers(in: layout) }
        let fitting = workers == nil && given.processes == nil ? try session.workersThatFit(cores: count) : count
        let jobs = try session.jobs(
            workers: fitting, evaluators: fitting < count ? fitting : team.count, choosesWorkers: plan.choosesWorkers())
        if fitting < count && !session.algorithms.allSatisfy(\.facts.isSerial) {
            output.note("the data have too few rows for \(count) workers, so the default is \(fitting)")
        }
        let stop = console.stopRequest()
        session.note(notices, jobs)
        let display = TrainingDisplay(
            output.running(), jobs, algorithms: session.algorithms.map(\.description),
            seeds: plan.seeds.count, isDetailed: output.isDetailed)
        display.begin(session.rows, placement, session.processLine(workers: count))

        var records: [RunRecord] = []
        var failures: [any Error] = []
        var noted: Set<String> = []
        func noteOnce(_ line: String) { if noted.insert(line).inserted { output.note(line) } }
        // The first run starts even after a stop request, so that there is always a record and a model.
        for (index, job) in jobs.enumerated() where index == 0 || !stop.isRequested {
            let own =
                job.workers == count ? team : try WorkerTeam(placement: given.place(workers: job.workers).placement)
            let trained = try job.run(
                in: session, team: own, stop: stop, after: records,
                checkpoint: session.checkpoint(environment, after: records, isList: jobs.count > 1),
                show: display.evaluations(of: job, session.rows))
            records.append(trained.record)
            for (worker, cpu) in zip(own.placement.workers, trained.record.settings.cpus)
            where cpu == nil && !workersRunElsewhere {
                if let lost = worker.cpu, count == placement.workers.count {
                    noteOnce("CPU \(lost) went offline, so worker \(worker.rank) ran on any CPU")
                }
            }
            if given.measureCost != nil && trained.record.staleness.counts == .mergeDelay {
                noteOnce(
                    "\(Options.run.measureCost) has no effect: replicas count updates when they merge, "
                        + "which costs nothing; use layout=shared"
                )
            }
            display.show(trained.record)
            // If a file cannot be written, the record and the other files are still written.
            failures += trained.write(output)
        }
        do {
            if let json = given.json.map(console.file) {
                let summary = plan.seeds.count > 1 ? display.summaries : nil
                try RunRecords(records, summary: summary, isList: jobs.count > 1).write(environment, to: json)
            }
        } catch { failures.append(error) }
        do { try output.writeCSV(PointRow.all(of: records)) } catch { failures.append(error) }
        // This comes after the files are written, because it ends the process if the reader of the tables has closed
        // the pipe.
        display.end()
        if let note = zip(jobs, records).lazy.compactMap(session.restartNote).first { output.note(note) }
        for error in failures.dropLast() { Relaxed.say(error) }
        if let last = failures.last { throw last }
        try Interruption.endOfRuns(records, stop: stop)
    }
}
