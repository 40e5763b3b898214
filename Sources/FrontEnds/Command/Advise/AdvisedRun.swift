// Builds the `relaxed train` command that `relaxed advise` recommends, and measures its time. The main thread uses this
// code.

import CommandOptions
import Compression
import Experiments
import Measurement
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import SwitchModel
import Theory
import Training

/// A complete `relaxed train` command. `init` runs it once to measure its time.
struct AdvisedRun {
    let command: ShellCommand
    /// The virtual time until the target loss. If the user gave no data, this is the time of one iteration.
    let seconds: Double
    /// The updates until the target loss; nil without data.
    let updates: UInt64?

    /// The time of an iteration is measured over at least this many iterations.
    private static let fewestIterations = 64
    /// With more workers and no data, a run would take longer than all the advice, so its price stands for it.
    private static let mostTimedWorkers = 128
    /// The rows needed are a median of seeds. If the command's seed misses the target, these factors on its steps and its
    /// step size are tried in turn.
    private static let attempts = [(1, 1), (1.1, 1), (1.25, 1), (1.5, 0.85), (2, 0.7), (4, 0.5), (8, 0.35)]
    /// The number of training rows in the bundled flights data set. The command trains on that data set if the user
    /// gave no data.
    private static var bundledRows: Int { standIn?.rows ?? 263_149 }
    /// A small data file that tests use instead of the bundled flights data set, because a debug build takes seconds to
    /// read the flights.
    @TaskLocal static var standIn: (path: String, rows: Int)?

    /// Returns nil if there is no run to recommend, or if the run does not reach the target loss. `data` is the DATA
    /// argument as the user typed it; nil for the bundled flights.
    init?(
        _ line: AdviceRecord.Line, _ header: AdviceHeader, _ given: GivenOptions, data: String?,
        rows: (any TrainingRows)?, team: WorkerTeam
    ) throws {
        var options = RunOptions(given, header, line)
        let run = Options.run
        let workers = line.workers
        let algorithm = line.row.candidate.algorithm
        func train() throws -> RunRecord {
            let plan = try VariantRequest(options.given(for: .train), data: data ?? Self.standIn?.path)
            let machine = try Topology.ofThisMachine()
            let loaded =
                try rows.map { VariantData(plan, on: machine, rows: $0) } ?? VariantData(plan, on: machine, team: team)
            return try loaded.series(workers: workers, team: team.placement)[0][0].make(team: team, stop: StopRequest())
                .record
        }
        var record: RunRecord?
        if let target = header.targetLoss {
            guard let needed = line.needed, !needed.isLowerBound else { return nil }
            options.set(run.epochs, nil)
            options.set(run.order, "shuffled")
            options.set(run.targetLoss, Quantity.plain(target, digits: 6))
            for (longer, smaller) in Self.attempts where record?.secondsToTarget == nil {
                let steps = "\(Int(line.steps(ofRows: longer * needed.meanRows)))"
                options.set(run.stepSize, Quantity.plain(smaller * needed.stepSize, digits: 4) + "*linear")
                options.set(run.steps, steps)
                options.set(run.evaluateEvery, steps)
                record = try train()
            }
        } else {
            let iterations = max(Self.fewestIterations, 2 * (line.row.candidate.longPeriod ?? 0))
            let neededRows = iterations * workers * algorithm.facts.batchSize
            options.set(run.epochs, "\((neededRows + Self.bundledRows - 1) / Self.bundledRows)")
            let limit = try Self.timeLimit(algorithm, workers: workers, secondsPerUpdate: line.row.price.seconds)
            options.set(run.maxSeconds, limit.map { Quantity.typedSeconds($0) })
            // A pilot would take longer than the run, whose model is of no interest.
            options.set(run.stepSize, "auto")
            if workers <= Self.mostTimedWorkers { record = try train() }
        }
        let perIteration = record.map(\.exchange?.secondsPerIteration) ?? line.row.price.seconds
        guard let measured = header.isWithData ? record?.secondsToTarget : perIteration else { return nil }
        command = ShellCommand(["relaxed", "train"] + (data.map { [$0] } ?? []), options.texts)
        seconds = measured
        updates = record?.updatesToTarget
    }

    /// A limit on virtual time that keeps a run with parameter servers short. The run then ends after about
    /// `IterationCost.mostMessages` messages. Nil if an epoch on the bundled data needs fewer messages anyway.
    static func timeLimit(_ algorithm: Algorithm, workers: Int, secondsPerUpdate: Double) throws -> Double? {
        let hasModelOnServer = algorithm.facts.evaluates == .window
        guard hasModelOnServer else { return nil }
        // Forecast a run on a small model and a free network, only to learn the number of servers.
        var options = TrainingOptions(algorithm)
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        let forecast = try TrainingRun.forecast(
            problem: ModelSize(parameters: 1 << 10), workers: workers, options: options)
        // An update takes one message to each server, and one back.
        let updates = IterationCost.mostMessages / (2 * max(1, forecast.servers))
        guard updates < bundledRows / algorithm.facts.batchSize else { return nil }
        let limits = (shortest: 1e-6, longest: 1e9)
        return max(limits.shortest, min(limits.longest, Double(updates) * secondsPerUpdate))
    }
}
