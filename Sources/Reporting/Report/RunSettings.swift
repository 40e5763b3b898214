// Lists the settings that make a run one experiment and not another. Any thread may use it.

internal import CommandOptions
import Measurement

/// The settings of a run by the names of their options, without the algorithm, its codec, N, the seed and the network.
struct RunSettings {
    /// The values that the run used. A flag has an empty value.
    private(set) var values: [String: String]
    /// The options on the command line that can change results.
    private let given: [String: String]

    /// Options that change no result, or whose effect another setting or the name of the series shows.
    private static let ignored: Set<String> = {
        let (run, clock, data, files) = (Options.run, Options.clock, Options.data, Options.files)
        let others = [
            run.algorithm.facts, run.workers.facts, run.seed.facts, run.seeds.facts, run.trainLoss.facts,
            run.gradientNorm.facts, run.measureCost.facts, Options.exchange.codec.facts, clock.latency.facts,
            clock.bandwidth.facts, clock.transferPerMb.facts, clock.network.facts, data.test.facts,
            data.cache.facts, data.cacheFile.facts, Options.model.intercept.facts,
        ]
        let outputs = (Options.output.options + files.options).map(\.facts)
        return Set((others + outputs).map(\.name)).subtracting([files.modelIn.facts.name, files.replay.facts.name])
    }()

    private init(_ run: RunRecord, in record: StoredRecord.Content) {
        given = (run.settings.options ?? [:]).filter { !Self.ignored.contains($0.key) }
        values = given.merging(run.settings.algorithmSettings ?? [:]) { option, _ in option }
        note(run)
        if let exchange = run.exchange { note(exchange) }
        values["features"] = "\(run.train.features)" + (run.test.map { " and \($0.features)" } ?? "")
        values["nonzeros"] = "\(run.train.nonzeros)" + (run.test.map { " and \($0.nonzeros)" } ?? "")
        if run.exchange?.clock != "virtual" || run.exchange?.computeWasMeasured == true {
            values["on"] = record.machine?.processor
            values["debug build"] = record.toolchain?.debug == true ? "" : nil
        }
    }

    /// The settings of each run of a record.
    ///
    /// One command can choose another default for each N or seed, such as the step size. Such runs belong together, so
    /// their setting is the option as it was given.
    static func all(of record: StoredRecord) -> [RunSettings] {
        let runs = record.runs
        var all = runs.map { RunSettings($0, in: record.content) }
        let commands = Dictionary(grouping: runs.indices.filter { runs[$0].settings.options != nil }) {
            [["": runs[$0].algorithmLabel], all[$0].given]
        }
        for members in commands.values {
            for name in differing(members.map { all[$0].values }) {
                for index in members { all[index].values[name] = all[index].given[name] ?? "default" }
            }
        }
        return all
    }

    /// The names of the settings that tell series apart, in alphabetical order. `peers` has the indices of runs with the
    /// same algorithm and N.
    ///
    /// Defaults that differ only between algorithms or worker counts are left out.
    static func distinguishing(_ all: [RunSettings], peers: [[Int]]) -> [String] {
        let chosen = differing(all.map(\.given)).intersection(differing(all.map(\.values)))
        return peers.reduce(chosen) { names, indices in names.union(differing(indices.map { all[$0].values })) }
            .sorted()
    }

    /// Those of the settings `names` that the run has, such as `, nesterov, step-size 0.1`.
    func text(of names: [String]) -> String {
        names.compactMap { name in values[name].map { ", \(name)" + ($0.isEmpty ? "" : " \($0)") } }.joined()
    }

    private static func differing(_ all: [[String: String]]) -> Set<String> {
        Set(all.flatMap(\.keys)).filter { name in all.contains { $0[name] != all[0][name] } }
    }

    /// Records of older versions and of other programs have no options, so the record's own keys come first.
    private mutating func note(_ record: RunRecord) {
        let (settings, run, model) = (record.settings, Options.run, Options.model)
        set(run.stepSize, settings.stepSize)
        set(run.batchSize, "\(settings.batchSize)")
        set(run.epochs, "\(settings.epochs)")
        set(run.order, settings.order)
        set(run.placement, record.exchange?.clock == "virtual" ? nil : settings.placement)
        set(run.targetLoss, number: settings.targetLoss)
        set(run.maxSeconds, number: settings.maxSeconds)
        set(run.earlyStop, settings.patience.map { "\($0)" })
        set(run.partition, record.partition?.name)
        set(model.l2, number: settings.l2)
        set(model.noIntercept, settings.intercept ? nil : "")
        set(Options.files.modelIn, record.modelIn)
        guard let network = record.network else { return }
        set(model.hidden, network.hidden.isEmpty ? nil : network.hidden.map { "\($0)" }.joined(separator: ","))
        set(model.activation, network.activation)
        set(Options.data.standardise, network.standardise)
        set(Options.data.label, network.label)
    }

    private mutating func note(_ exchange: RunRecord.Exchange) {
        let (run, clock) = (Options.run, Options.clock)
        set(run.momentum, number: exchange.momentum)
        set(run.nesterov, exchange.nesterov ? "" : nil)
        set(run.weightDecay, number: exchange.weightDecay)
        set(run.clipGradient, number: exchange.clipNorm)
        set(run.warmUp, number: exchange.warmUpEpochs)
        set(run.faults, exchange.faults?.name)
        set(Options.exchange.collective, exchange.collective)
        set(Options.exchange.errorFeedback, exchange.errorFeedback ? "" : nil)
        set(clock.clock, exchange.clock)
        set(clock.ports, exchange.ports)
        set(clock.straggler, exchange.straggler)
        set(clock.codecTime, exchange.codecTime)
        set(clock.asParameters, exchange.pricedParameters.map { "\($0)" })
        set(clock.compute, exchange.computeWasMeasured ? "measured" : exchange.computeSeconds.map { "\($0) s" })
    }

    /// Without a value, the option stays as it was given.
    private mutating func set<Value>(_ option: DeclaredOption<Value>, _ value: String?) {
        if let value { values[option.facts.name] = value }
    }

    /// A number of 0 switches its setting off.
    private mutating func set<Value>(_ option: DeclaredOption<Value>, number: Double?) {
        if let number { values[option.facts.name] = number == 0 ? nil : JSONOutput.number(number) }
    }
}
