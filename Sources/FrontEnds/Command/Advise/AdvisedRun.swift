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
    /// Says that plain lists of nonzeros would be shorter than the codec's messages on the user's data; otherwise nil.
    let remarkOnLists: String?

    /// The time of an iteration is measured over at least this many iterations.
    private static let fewestIterations = 64
    /// The number of training rows in the bundled flights data set. The command trains on that data set if the user
    /// gave no data.
    private static var bundledRows: Int { standIn?.rows ?? 263_149 }
    /// A small data file that tests use instead of the bundled flights data set, because a debug build takes seconds to
    /// read the flights.
    @TaskLocal static var standIn: (path: String, rows: Int)?

    /// Returns nil if there is no run to recommend, or if the run does not reach the target loss. `data` is the DATA
    /// argument as the user typed it; nil for the bundled flights.
    init?(
        _ row: Advisor.Row, _ header: AdviceHeader, workers: Int, _ given: GivenOptions, data: String?,
        rows: (any TrainingRows)?, team: WorkerTeam
    ) throws {
        // Start from the user's options that `train` also accepts, without those for output.
        // `texts` maps option names to values. A flag has the value "", and setting nil removes an option.
        var texts: [String: String] = [:]
        for (option, text) in given.all where option.verbs.contains(.train) { texts[option.name] = text }
        let output = Options.output.options.map(\.facts.name)
        texts = texts.filter { !output.contains($0.key) }
        func set(_ option: DeclaredOption<some Sendable>, _ text: String?) { texts[option.facts.name] = text }
        let run = Options.run
        let candidate = row.candidate
        set(run.algorithm, candidate.algorithm.description)
        set(Options.exchange.collective, candidate.collective)
        set(Options.exchange.codec, candidate.codec?.description)
        set(run.workers, "\(workers)")
        set(Options.clock.clock, "virtual")
        set(Options.clock.compute, Quantity.typedSeconds(header.computeSeconds))
        set(Options.clock.codecTime, row.codingSeconds.map { Quantity.typedSeconds($0) })
        let problem = rows?.problem
        set(Options.clock.asParameters, header.parameters == problem?.parameterCount ? nil : "\(header.parameters)")
        // With data, the command trains until the target loss. Without, it runs long enough to time an iteration.
        // `tuned` has the step size that was found in runs where messages take no time.
        if let target = header.targetLoss, let tuned = row.free?.progress, let batchSize = header.batchSize {
            set(run.batchSize, "\(batchSize)")
            set(run.stepSize, Quantity.plain(tuned.stepSize, digits: 4))
            set(run.order, "shuffled")
            set(run.seed, "\((row.measured ?? tuned).seed)")
            set(run.epochs, "\(4 * (given.epochs ?? 2))")
            set(run.targetLoss, Quantity.plain(target, digits: 6))
            set(run.evaluationsPerEpoch, "\(tuned.evaluationsPerEpoch)")
            if candidate.exchangeOptions.sendsZeros && problem?.hasSparseGradients == true {
                set(Options.exchange.denseMessages, "")
            }
        } else if header.targetLoss != nil {
            return nil
        } else {
            let iterations = max(Self.fewestIterations, 2 * (candidate.longPeriod ?? 0))
            let neededRows = iterations * workers * candidate.algorithm.facts.batchSize
            let epochsRoundedUp = (neededRows + Self.bundledRows - 1) / Self.bundledRows
            set(run.epochs, "\(max(1, epochsRoundedUp))")
            if candidate.algorithm.facts.options.contains(.denseMessages) { set(Options.exchange.denseMessages, "") }
            let limit = try Self.timeLimit(candidate.algorithm, workers: workers, secondsPerUpdate: row.price.seconds)
            set(run.maxSeconds, limit.map { Quantity.typedSeconds($0) })
        }
        command = ShellCommand(["relaxed", "train"] + (data.map { [$0] } ?? []), texts)

        // Run the command in this process, without output, to measure its time.
        set(Options.output.quiet, "")
        let plan = try VariantRequest(GivenOptions(texts, for: .train), data: data ?? Self.standIn?.path)
        let machine = try Topology.ofThisMachine()
        let loaded =
            try rows.map { VariantData(plan, on: machine, rows: $0) }
            ?? VariantData(plan, on: machine, team: team)
        guard let prepared = try loaded.series(workers: workers, team: team.placement).first?.first else { return nil }
        let record = try prepared.make(team: team, stop: StopRequest()).record
        let measuredSeconds = header.targetLoss == nil ? record.exchange?.secondsPerIteration : record.secondsToTarget
        guard let measuredSeconds else { return nil }
        seconds = measuredSeconds
        let isOwnModel = header.parameters == problem?.parameterCount
        let lists = record.allFigures.first { $0.name == "listBytesPerIteration" }
        remarkOnLists = isOwnModel ? lists?.text.map(TrainingTables.text) : nil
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
