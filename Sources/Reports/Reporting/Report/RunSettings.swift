// Lists the settings of a run that can appear in the name of its series.

import Measurement
import Platform
import Writers

/// The settings of a run, by the names of their options. The algorithm, its codec, N, the seed and the network are not
/// included.
///
/// Some records have no `RunIdentity`. For them, these settings also decide which runs are seeds of one
/// series.
struct RunSettings {
    /// The values that the run used. A flag has an empty value.
    private(set) var values: [String: String]
    /// The options on the command line that can change results.
    private let given: [String: String]
    /// The names of the algorithm's own settings.
    private let algorithmSettings: Set<String>

    /// A setting in the name of a series.
    struct Part {
        let name: String
        /// The value as it appears on the axis of a sweep.
        let value: String
        /// The text for the series name, such as `, step-size 0.1`; empty if the run does not have the setting.
        let text: String
    }

    /// Settings whose defaults follow from other options.
    private static let derived: Set<String> = [Setting.stepSize.name, Setting.epochs.name]

    /// Options that never appear in names. They change no result, or another setting or the series name already shows
    /// their effect.
    private static let ignored: Set<Setting> = [
        .algorithm, .workers, .seed, .seeds, .trainLoss, .gradientNorm, .measureCost, .codec, .latency, .bandwidth,
        .transferPerMb, .network, .test, .cache, .cacheFile, .intercept, .json, .csv, .quiet, .details, .out, .modelOut,
        .gradientOut, .updateLog, .stalenessOut, .recordOrder, .computeTrace, .svg, .trace, "outer-optimizer",
    ]

    private init(_ run: RunRecord, in record: StoredRecord.Content) {
        given = (run.settings.options ?? [:]).filter { !Self.ignored.contains(Setting($0.key)) }
        algorithmSettings = Set((run.settings.algorithmSettings ?? [:]).keys)
        values = given.merging(run.settings.algorithmSettings ?? [:]) { option, _ in option }
        collect(from: run)
        if let exchange = run.exchange { collect(from: exchange) }
        values["features"] = "\(run.train.features)" + (run.test.map { " and \($0.features)" } ?? "")
        values["nonzeros"] = "\(run.train.nonzeros)" + (run.test.map { " and \($0.nonzeros)" } ?? "")
        let dependsOnMachine = run.exchange?.clock != "virtual" || run.exchange?.computeWasMeasured == true
        if dependsOnMachine {
            values["on"] = record.machine?.processor
            values["debug build"] = record.toolchain?.debug == true ? "" : nil
        }
    }

    /// The processor (named as in `on Xeon`) and the kind of build, if they affect the run's times.
    var machine: [String?] { [values["on"], values["debug build"]] }

    /// The settings of each run of a record.
    ///
    /// One command can choose a different default, such as the step size, for each N or seed. These runs still belong
    /// to one series. So the differing values are replaced by the text that the user typed, or by "default".
    static func all(of record: StoredRecord) -> [RunSettings] {
        let runs = record.runs
        var all = runs.map { RunSettings($0, in: record.content) }
        // Group by the algorithm and the given options. Both are dictionaries, so that one array can be the key.
        let byCommand = Dictionary(grouping: runs.indices.filter { runs[$0].settings.options != nil }) {
            [["": runs[$0].algorithmLabel], all[$0].given]
        }
        for members in byCommand.values {
            for name in differing(members.map { all[$0].values }) {
                for index in members { all[index].values[name] = all[index].given[name] ?? "default" }
            }
        }
        return all
    }

    /// The names of the settings that distinguish the series, in alphabetical order. Each element of `peers` has the
    /// indices of runs with the same algorithm and N.
    ///
    /// Two kinds of differences are ignored:
    /// - Defaults that differ only between algorithms or worker counts.
    /// - Step sizes and epoch counts that the user did not give, if they differ only because other options differ.
    static func distinguishing(_ all: [RunSettings], peers: [[Int]]) -> [String] {
        var names = differing(all.map(\.given)).intersection(differing(all.map(\.values)))
        for indices in peers {
            let members = indices.map { all[$0] }
            names.formUnion(differing(members.map(\.values)).subtracting(derived))
            for alike in Dictionary(grouping: members, by: \.given).values {
                names.formUnion(differing(alike.map(\.values)))
            }
        }
        // A run without messages records no clock, but has the native one.
        if all.allSatisfy({ $0.values[Setting.clock.name, default: "native"] == "native" }) {
            names.remove(Setting.clock.name)
        }
        // The clock is enough to tell a real run from its simulation, so drop the settings that follow from the clock.
        let byClock = Dictionary(grouping: all.map(\.values)) { $0[Setting.clock.name] }
        if byClock["mpi"] != nil && names.contains(Setting.clock.name) {
            let implied = Set(ModelCheck.clockSettings.filter { $0 != .clock }.map(\.name) + ["on", "tune"])
            let differingOnOneClock = byClock.values.flatMap(differing)
            names.subtract(implied.subtracting(differingOnOneClock))
        }
        return names.sorted()
    }

    /// The name parts for the settings `names`. If the algorithm has a setting with the same name as an option, the
    /// option is shown as `option-NAME`.
    func parts(_ names: [String]) -> [Part] {
        names.map { name in
            // The record has the time of --compute in seconds, whatever unit was typed.
            let value = (name == Setting.compute.name ? nil : given[name]) ?? values[name] ?? "none"
            return Part(
                name: given[name] != nil && algorithmSettings.contains(name) ? "option-" + name : name,
                value: value.isEmpty ? "yes" : value,
                text: values[name].map { ", \(name)" + ($0.isEmpty ? "" : " \($0)") } ?? "")
        }
    }

    /// The names whose values are not the same in all dictionaries.
    private static func differing(_ all: [[String: String]]) -> Set<String> {
        Set(all.flatMap(\.keys)).filter { name in all.contains { $0[name] != all[0][name] } }
    }

    /// Collects the settings from the record's own fields. These fields take precedence over the record's list of
    /// options, because the records of Swift programs have no such list.
    private mutating func collect(from record: RunRecord) {
        let settings = record.settings
        set(.stepSize, settings.stepSize)
        set(.batchSize, "\(settings.batchSize)")
        set(.epochs, record.rounds == nil && given["steps"] == nil ? "\(settings.epochs)" : nil)
        set("rounds", record.rounds.map { "\($0)" })
        set(.order, settings.order)
        set(.placement, record.exchange?.clock == "virtual" ? nil : settings.placement)
        set(.targetLoss, number: settings.targetLoss)
        set(.maxSeconds, number: settings.maxSeconds)
        set(.earlyStop, settings.patience.map { "\($0)" })
        set(.partition, record.partition?.name)
        set(.l2, number: settings.l2)
        set(.noIntercept, settings.intercept ? nil : "")
        set(.modelIn, record.modelIn)
        set(.compute, record.identity?[.compute].flatMap(Double.init).map { "\($0) s" })
        guard let network = record.network else { return }
        set(.hidden, network.hidden.isEmpty ? nil : network.hidden.map { "\($0)" }.joined(separator: ","))
        set(.activation, network.activation)
        set(.denseShare, record.denseShare.map { "\($0)" })
        set(.standardise, network.standardise)
        set(.label, network.label)
    }

    private mutating func collect(from exchange: RunRecord.Exchange) {
        set(.momentum, number: exchange.momentum)
        set(.nesterov, exchange.nesterov ? "" : nil)
        set(.weightDecay, number: exchange.weightDecay)
        set(.clipGradient, number: exchange.clipNorm)
        set(.warmUp, number: exchange.warmUpEpochs)
        set(.faults, exchange.faults?.name)
        set(.collective, exchange.collective)
        set(.errorFeedback, exchange.errorFeedback ? "" : nil)
        set(.clock, exchange.clock)
        set(.ports, exchange.ports)
        set(.straggler, exchange.straggler)
        set(.codecTime, exchange.codecTime)
        set(.asParameters, exchange.pricedParameters.map { "\($0)" })
        set(.compute, exchange.computeWasMeasured ? "measured" : exchange.computeSeconds.map { "\($0) s" })
    }

    /// Stores the value of a setting. If `value` is nil, the setting is left unchanged.
    private mutating func set(_ setting: Setting, _ value: String?) {
        if let value { values[setting.name] = value }
    }

    /// Stores a numeric setting. 0 means that the setting is off, so it is removed.
    private mutating func set(_ setting: Setting, number: Double?) {
        if let number { values[setting.name] = number == 0 ? nil : NumberText.exact(number) }
    }
}
