// Names runs by the settings that distinguish them from the other runs of a report.

import Measurement
import Platform

/// The name of a run's series, in parts. A figure leaves out the parts that its axes or panels show.
struct SeriesName {
    /// The values that a sweep can vary, by the names of their options or of the algorithm's settings.
    private(set) var values: [String: String]
    /// The record's file name, if nothing else distinguishes the run from another.
    var file: String?
    /// The parts of the run's identity that distinguish it from other runs of this name, such as `, files 5b01c2`.
    private var distinction = ""
    private let algorithm: String
    /// The parsed name and settings of `algorithm`.
    private let tree: SettingTree
    private let codec: String?
    /// Whether the name shows the codec. The lossless default for sparse rows is hidden, unless the algorithm also ran
    /// with another codec.
    private var showsCodec = true
    /// The description of the run's network; nil if all runs have the same network.
    private let network: String?
    private let options: [RunSettings.Part]
    /// The keys of `values` that differ between the runs of the report.
    private var differing: Set<String> = []

    private static let links = [Setting.latency.name, Setting.bandwidth.name, Setting.network.name]

    private init(_ run: RunRecord, network: String?, options: [RunSettings.Part]) {
        algorithm = run.settings.algorithm
        codec = run.codecInName
        self.network = network
        self.options = options
        // A setting's value can have nested settings, as in `codec=qsgd:levels=4,bucket=64`. The record also stores
        // each value separately. Use these values to tell the parser which keys are nested.
        let parts = (run.settings.algorithmSettings ?? [:]).mapValues { SettingTree(parsing: $0) }.filter {
            $1.entries.count > 1
        }
        tree = SettingTree(
            parsing: algorithm,
            SettingSyntax(parts: parts.mapValues { SettingSyntax(keys: [$0.name: $0.entries.map(\.key)]) }))
        values = run.settings.algorithmSettings ?? [:]
        for option in options { values[option.name] = option.value }
        values[Setting.workers.name] = run.settings.knownWorkers?.description
        values[Setting.codec.name] = codec ?? run.settings.options?[Setting.codec.name]
        values[Setting.network.name] = run.exchange?.network
        guard let exchange = run.exchange, exchange.network == nil else { return }
        values[Setting.transferPerMb.name] = run.varied?[Setting.transferPerMb.name]
        values[Setting.latency.name] = exchange.latencySeconds.map { "\(Quantity.shortest($0)) s" }
        values[Setting.bandwidth.name] = exchange.secondsPerMegabyte.map { "\(Quantity.shortest(8e-3 / $0)) Gbit/s" }
    }

    /// The name of each run: its algorithm, and the settings that differ between runs.
    ///
    /// Runs with the same identity get the same name, however their options were spelled. Runs with different
    /// identities get different names.
    static func all(of runs: [RunRecord], _ settings: [RunSettings]) -> [SeriesName] {
        let firsts = firstOfSeries(runs, settings)
        var names = bySettings(firsts.map { runs[$0] }, firsts.map { settings[$0] })
        // The budget of a study can give each N its own length.
        let lengths = runs.contains { $0.defaults?.shortening != nil } ? RunIdentity.settingsOfLength : []
        let identities = runs.map { $0.identity?.series.without([.workers] + RunIdentity.followingWorkers + lengths) }
        let alike = Dictionary(grouping: runs.indices) { names[$0].text(without: [Setting.workers.name]) }
        for members in alike.values {
            let differences = RunIdentity.differences(among: members.compactMap { identities[$0] })
            for index in members {
                names[index].distinction = differences.compactMap { setting in
                    identities[index]?[setting].map { ", \(setting.name)" + ($0.isEmpty ? "" : " \($0)") }
                }.joined()
            }
        }
        return names
    }

    /// For each run, the index of the first run that differs from it only in the seed.
    private static func firstOfSeries(_ runs: [RunRecord], _ settings: [RunSettings]) -> [Int] {
        var known: [Series: (first: Int, seeds: Set<UInt64>)] = [:]
        return runs.enumerated().map { index, run in
            guard let series = Series(run, settings[index]) else { return index }
            let isNew = known[series, default: (index, [])].seeds.insert(run.settings.seed).inserted
            return isNew ? known[series]?.first ?? index : index
        }
    }

    /// Builds names from the recorded settings alone, without comparing identities.
    private static func bySettings(_ runs: [RunRecord], _ settings: [RunSettings]) -> [SeriesName] {
        let exact = runs.map { $0.network { "\($0) s" } }
        let rounded = runs.map { $0.network(Quantity.seconds) }
        let networks = Set(rounded).count == Set(exact).count ? rounded : exact
        let showsNetwork = Set(networks.compactMap(\.self)).count > 1
        let peers = Dictionary(grouping: runs.indices) { "\(runs[$0].algorithmLabel) \(runs[$0].settings.workers)" }
        let shown = RunSettings.distinguishing(settings, peers: Array(peers.values))
        var names = runs.indices.map {
            SeriesName(runs[$0], network: showsNetwork ? networks[$0] : nil, options: settings[$0].parts(shown))
        }
        let keys = Set(names.flatMap(\.values.keys))
        let differing = keys.filter { key in Set(names.compactMap { $0.values[key] }).count > 1 }
        let varied = Set(runs.filter { !$0.has(.omitsZeros) }.map(\.settings.algorithm))
        for index in names.indices {
            names[index].differing = differing
            names[index].showsCodec = varied.contains(names[index].algorithm)
        }
        return names
    }

    /// The keys of `values` in which runs differ.
    var differingKeys: Set<String> { differing.intersection(values.keys) }

    /// The name without the settings `omitted`, such as `dsgd, step-size 0.1, N = 4`.
    func text(without omitted: Set<String>) -> String {
        let omitted = omitted.union(omitted.contains(Setting.transferPerMb.name) ? [Setting.bandwidth.name] : [])
        var text =
            tree.entries.contains { omitted.contains($0.key) }
            ? tree.filter { !omitted.contains($0.key) }.description : algorithm
        if let codec, showsCodec, !omitted.contains(Setting.codec.name) { text += " " + codec }
        func part(_ key: String) -> String {
            differing.contains(key) && !omitted.contains(key) ? values[key].map { ", " + Self.text(key, $0) } ?? "" : ""
        }
        let hasLinkOnAxis = Self.links.contains { omitted.contains($0) && values[$0] != nil }
        text += hasLinkOnAxis ? Self.links.map(part).joined() : network.map { ", " + $0 } ?? ""
        text += options.filter { !omitted.contains($0.name) }.map(\.text).joined()
        return text + distinction + (file.map { " (\($0))" } ?? "") + part(Setting.workers.name)
    }

    /// A setting with its value, such as `batch-size 8` or `N = 4`.
    static func text(_ key: String, _ value: String) -> String {
        (key == Setting.workers.name ? "N =" : key) + " " + value
    }
}

/// The key that runs share if they differ only in their seeds.
struct Series: Hashable {
    private let identity: RunIdentity
    private let workers: Int
    private let machine: [String?]

    /// Returns nil unless the run has an identity.
    init?(_ run: RunRecord, _ settings: RunSettings) {
        guard let identity = run.identity else { return nil }
        self.identity = identity.series
        workers = run.settings.workers
        machine = settings.machine
    }

    /// The series of a run without an identity. Such runs belong to one series if their names and N are equal.
    init(named name: String, workers: Int) {
        identity = RunIdentity(values: ["name": name])
        self.workers = workers
        machine = []
    }
}

extension RunRecord {
    /// The algorithm with its settings, and the codec.
    var algorithmLabel: String { settings.algorithm + (codecInName.map { " " + $0 } ?? "") }

    /// The codec, unless it only comes with the chosen collective, which can change along a curve.
    fileprivate var codecInName: String? { has(.choosesCollective) && has(.omitsZeros) ? nil : exchange?.codec }

    fileprivate func network(_ seconds: (Double) -> String) -> String? {
        if let file = exchange?.network { return file }
        guard let latency = exchange?.latencySeconds, let transfer = exchange?.secondsPerMegabyte else { return nil }
        return "\(seconds(latency)) + \(seconds(transfer))/MB"
    }
}
