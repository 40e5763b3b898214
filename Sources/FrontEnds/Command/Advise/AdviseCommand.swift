// `relaxed advise` recommends a way to train on a network. It uses the switch model and runs in virtual time. Runs on
// the main thread.

import ArgumentParser
import Collectives
import CommandOptions
import Compression
import Datasets
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import SwitchModel
import Theory
import Training

struct AdviseCommand: VerbCommand {
    static let verb = Verb.advise
    static let configuration = described(
        "Recommend an algorithm for a given network.", usage: "[DATA] [OPTIONS]",
        "--parameters D --compute TIME [OPTIONS]",
        more: """
            It compares synchronous SGD with its relaxations: compression, gossip, asynchrony and local steps. With \
            --parameters, it compares only the time per iteration, and gives advice for each tier: exact gradients, \
            compressed gradients and local steps. With data, it also trains in modelled time until a target loss. With \
            ranges such as --bandwidth 100Mbps-100Gbps or --workers 2-1024, it shows where each relaxation wins.
            """)

    @Argument(help: .init("Data file, as for `relaxed train`. Default: flights.", valueName: "data"))
    var data: String?

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let sweep = try NetworkSweep(given)
        try check(isRange: sweep.isRange)
        if let sizes = given.vectorSizes { return try compareImplementations(sizes, sweep) }
        let algorithms = try given.algorithm.map { try Algorithm.list(parsing: $0) }
        // Before any data is read, refuse an algorithm that has no candidate, and an unknown codec.
        if let algorithms { _ = try Candidate.running(algorithms, workers: sweep.workers[0]) }
        _ = try given.codecList()
        let plan = try DataPlan(given, path: data)
        let output = try OutputPlan(given, inputs: plan.inputs)
        output.note(sweep.networks[0].notes(workers: sweep.workers.max() ?? 1, servers: 1))
        let seed = given.seed ?? 1
        let environment = console.environment(seed: seed)
        // With --parameters, there is no data, and nothing is trained.
        let loaded = given.parameters == nil ? try plan.readProblem(output) : nil
        let problem = loaded?.rows.problem
        let parameterCount = given.parameters ?? given.asParameters ?? problem?.parameterCount ?? 1
        // The trained model can be smaller than `parameterCount`. Its transfer times are then scaled up, so that its
        // messages take as long as those of the larger model. Check that the network allows this scale.
        try given.checkNetwork(
            scale: max(
                IterationCost.largestScale(parameters: parameterCount),
                Double(parameterCount) / Double(problem?.parameterCount ?? parameterCount)))
        let batchSize = try loaded?.rows.batchSize(given.batchSize, workers: sweep.workers.max() ?? 1)
        let team = try loaded?.team ?? WorkerTeam(placement: .unpinned(workers: 1))
        let codingSeconds = try codingSecondsPerMegabyte()
        let computeSeconds: Double
        if let compute = given.compute {
            computeSeconds = compute
        } else if let problem, let batchSize {
            computeSeconds = try ProblemSurvey(problem, team: team, seed: seed).computeSeconds(batchSize: batchSize)
                .roundedToStep
        } else {
            throw InputError(
                at: "\(Options.tools.parameters)",
                "needs \(Options.clock.compute), the time for one minibatch gradient, such as 40ms")
        }
        var progressLine = ProgressLine(isQuiet: output.isQuiet)
        var advice = NetworkAdvice(
            parameters: parameterCount, computeSeconds: computeSeconds, codecSecondsPerMegabyte: codingSeconds)
        let minibatches = problem.map { ($0, batchSize ?? 1) }
        if given.asParameters == nil { advice.data = minibatches }
        let codecs = AdvisedCodecs(given: given, parameters: parameterCount, data: minibatches, algorithms: algorithms)
        var advisor = Advisor(advice, straggler: given.straggler, seed: seed)
        advisor.algorithms = algorithms
        advisor.findsBreakEven = !sweep.isRange && (output.isDetailed || given.json != nil || given.csv != nil)
        advisor.trainedParameters = problem?.parameterCount
        var header = AdviceHeader(
            data: loaded?.rows.name, parameters: parameterCount, batchSize: batchSize,
            computeSeconds: computeSeconds, computeWasMeasured: given.compute == nil, straggler: given.straggler,
            latencySeconds: sweep.networks[0].latencySeconds,
            network: sweep.networks[0].links == nil ? nil : sweep.networks[0].summary,
            links: sweep.networks[0].links?.lines)
        var search = loaded.map { AdviceSearch(given, rows: $0.rows, team: team, batchSize: batchSize ?? 1) }
        var records: [AdviceRecord] = []
        let placeCount = sweep.workers.count * sweep.networks.count
        for workers in sweep.workers {
            let compressing = try codecs.candidates(workers: workers, over: sweep.networks)
            for (index, network) in sweep.networks.enumerated() {
                progressLine.update(
                    .init(label: "N = \(workers)", fraction: Double(records.count) / Double(placeCount)))
                let (rows, exact) = try advisor.rows(workers: workers, over: network, compressing: compressing[index])
                // A map compares each winner with synchronous SGD, even if the user has named other algorithms.
                let addsExact = sweep.isRange && !rows.contains { $0.candidate.relaxation == .none }
                var lines = (rows + (addsExact ? [exact] : [])).map {
                    AdviceRecord.Line(row: $0, workers: workers, batchSize: batchSize ?? 1)
                }
                try search?.complete(&lines, header, over: network, share: records.count + 1 == placeCount ? 1 : 0.5) {
                    progressLine.update($0)
                }
                header.targetLoss = search?.target
                header.seeds = search == nil ? nil : [seed]
                records.append(
                    AdviceRecord(
                        header, Array(lines.prefix(rows.count)), exact: lines.first(where: \.isSynchronous),
                        over: network,
                        listsLongPeriods: algorithms != nil || search != nil))
            }
        }
        if !sweep.isRange {
            // The recommended command can fail, for instance on the bundled data. The advice is then printed without a
            // command.
            records[0].addCommands(count: given.runs ?? 3, isRecorded: given.json != nil) { line in
                try? AdvisedRun(line, header, given, data: data, rows: loaded?.rows, team: team)
            }
        }
        progressLine.clear()
        output.note(search?.notes ?? [])
        if let alone = search?.singleSeconds, records.allSatisfy({ alone < $0.overall.best.seconds(isWithData: true) })
        {
            output.note("one worker alone reaches the loss sooner, after \(Quantity.seconds(alone))")
        }
        try sweep.isRange
            ? write(SweepRecord(header, records), environment, output) : write(records[0], environment, output)
    }

    /// The time of --codec-time; nil if the advisor is to measure each codec.
    private func codingSecondsPerMegabyte() throws -> Double? {
        switch try given.codingTime() ?? CodecTime.measured {
        case .none: return 0
        case .measured, .declared: return nil
        case .perMegabyte(let seconds): return seconds
        }
    }

    /// Gives the advice for a gradient and a model of different sizes: see `ImplementationAdvice`.
    private func compareImplementations(_ sizes: Implementation.Sizes, _ sweep: NetworkSweep) throws {
        let place = "\(Options.clock.gradientMegabytes)"
        let excluded = Self.dataOptions + [Options.output.details.facts, Options.run.algorithm.facts]
        if let other = data.map({ "the data \($0)" }) ?? excluded.first(where: given.has)?.description {
            throw InputError(at: place, "cannot be combined with \(other)")
        }
        if sweep.isRange { throw InputError(at: place, "needs one network and one number of workers, not a range") }
        guard let compute = given.compute else {
            throw InputError(
                at: place, "needs \(Options.clock.compute), the time for one minibatch gradient, such as 40ms")
        }
        let output = try OutputPlan(given)
        let advice = ImplementationAdvice(
            sizes, workers: sweep.workers[0], over: sweep.networks[0].placingServers(after: sweep.workers[0]),
            computeSeconds: compute)
        try write(advice, console.environment(seed: nil), output)
    }

    /// The options that need data.
    private static let dataOptions =
        (Options.data.options + Options.model.options).map(\.facts)
        + [
            Options.run.batchSize.facts, Options.run.targetLoss.facts, Options.run.epochs.facts,
            Options.tools.runs.facts,
        ]

    private func write(_ record: some AdviceText, _ environment: RunEnvironment, _ output: OutputPlan) throws {
        output.show(record.text(isDetailed: output.isDetailed))
        try output.writeCSV(record.lines)
        try output.writeJSON(record, environment)
    }

    /// Throws for options that cannot be combined.
    private func check(isRange: Bool) throws(InputError) {
        let tools = Options.tools
        if let data, given.parameters != nil {
            throw InputError(
                at: "\(tools.parameters)",
                "cannot be combined with the data \(data); "
                    + "\(Options.clock.asParameters) times messages as those of another model size")
        }
        if given.parameters != nil, let option = Self.dataOptions.first(where: given.has) {
            throw InputError(at: option.description, "needs data, so it cannot be combined with \(tools.parameters)")
        }
        if given.runs != nil, isRange {
            throw InputError(at: "\(tools.runs)", "needs one network and one number of workers, not a range")
        }
    }
}

/// The worker counts and networks from --workers and --bandwidth, each of which may be a range `FIRST-LAST`.
struct NetworkSweep {
    let workers: [Int]
    /// The networks, from the slowest to the fastest.
    let networks: [NetworkCost]
    /// Whether there are several worker counts or a range of bandwidths.
    let isRange: Bool

    init(_ given: GivenOptions) throws(InputError) {
        workers = try given.workerCounts(in: 2...1_024) ?? [8]
        networks = try given.networkCosts()
        isRange = workers.count > 1 || networks.count > 1
    }
}
