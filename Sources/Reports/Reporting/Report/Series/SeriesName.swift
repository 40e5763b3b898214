// Holds the parts of a series' name, and joins those that a figure or table shows.

import Measurement
import Platform

/// The name of a run's series, in parts. A figure leaves out the parts that its axes or panels show.
///
/// `SeriesNaming` compares the runs of a report, and decides which parts their names need.
struct SeriesName {
    private static let networkKeys = [Setting.latency.name, Setting.bandwidth.name, Setting.network.name]

    /// The values that a sweep can vary, by the names of their options or of the algorithm's settings.
    let values: [String: String]
    /// The keys of `values` in which the runs of the report differ.
    var differingKeys: Set<String> = []
    var showsCodec = true
    /// The parts of the run's identity that distinguish it from other runs of this name, such as `files 5b01c2`.
    var identityParts: [String] = []
    /// The record's file name, if nothing else distinguishes the run from another.
    var file: String?

    private let algorithm: String
    /// The parsed name and settings of `algorithm`.
    private let algorithmTree: SettingTree
    private let codec: String?
    /// The description of the run's network; nil if all runs have the same network.
    private let network: String?
    private let options: [RunSettings.Part]

    init(_ run: RunRecord, network: String?, options: [RunSettings.Part]) {
        values = Self.values(of: run, options: options)
        algorithm = run.settings.algorithm
        algorithmTree = Self.algorithmTree(of: run)
        codec = run.codecInName
        self.network = network
        self.options = options
    }

    /// A setting's value can have nested settings, as in `codec=qsgd:levels=4,bucket=64`. The record also stores each
    /// value separately, which tells the parser which keys are nested.
    private static func algorithmTree(of run: RunRecord) -> SettingTree {
        let settings = (run.settings.algorithmSettings ?? [:]).mapValues { SettingTree(parsing: $0) }
        let nested = settings.filter { $0.value.entries.count > 1 }
        let syntaxes = nested.mapValues { SettingSyntax(keys: [$0.name: $0.entries.map(\.key)]) }
        return SettingTree(parsing: run.settings.algorithm, SettingSyntax(parts: syntaxes))
    }

    private static func values(of run: RunRecord, options: [RunSettings.Part]) -> [String: String] {
        var values = run.settings.algorithmSettings ?? [:]
        for option in options { values[option.name] = option.value }
        values[Setting.workers.name] = run.settings.knownWorkers?.description
        values[Setting.codec.name] = run.codecInName ?? run.settings.options?[Setting.codec.name]
        values[Setting.network.name] = run.exchange?.network
        // A network file replaces the latency and the bandwidth.
        guard let exchange = run.exchange, exchange.network == nil else { return values }
        let gigabitsPerMegabyte = 8e-3
        let gigabitsPerSecond = exchange.secondsPerMegabyte.map { gigabitsPerMegabyte / $0 }
        values[Setting.transferPerMb.name] = run.varied?[Setting.transferPerMb.name]
        values[Setting.latency.name] = exchange.latencySeconds.map { "\(Quantity.shortest($0)) s" }
        values[Setting.bandwidth.name] = gigabitsPerSecond.map { "\(Quantity.shortest($0)) Gbit/s" }
        return values
    }

    /// The name without the settings `omitted`, such as `dsgd, step-size 0.1, N = 4`.
    func text(without omitted: Set<String>) -> String {
        var omitted = omitted
        // The bandwidth is the same setting in another unit.
        if omitted.contains(Setting.transferPerMb.name) { omitted.insert(Setting.bandwidth.name) }
        var text = algorithmText(without: omitted)
        if let codec, showsCodec, !omitted.contains(Setting.codec.name) { text += " " + codec }
        for part in networkParts(without: omitted) { text += ", " + part }
        for option in options where !omitted.contains(option.name) { text += option.text }
        for part in identityParts { text += ", " + part }
        if let file { text += " (\(file))" }
        if let workers = part(Setting.workers.name, without: omitted) { text += ", " + workers }
        return text
    }

    /// A setting with its value, such as `batch-size 8` or `N = 4`.
    static func text(_ key: String, _ value: String) -> String {
        key == Setting.workers.name ? "N = \(value)" : "\(key) \(value)"
    }

    private func algorithmText(without omitted: Set<String>) -> String {
        let omitsSetting = algorithmTree.entries.contains { omitted.contains($0.key) }
        return omitsSetting ? algorithmTree.filter { !omitted.contains($0.key) }.description : algorithm
    }

    /// The whole network, or its other settings if one of them is omitted.
    private func networkParts(without omitted: Set<String>) -> [String] {
        let omitsSetting = Self.networkKeys.contains { omitted.contains($0) && values[$0] != nil }
        if omitsSetting { return Self.networkKeys.compactMap { part($0, without: omitted) } }
        return [network].compactMap(\.self)
    }

    /// A setting with its value; nil if it is omitted, or if all runs agree in it.
    private func part(_ key: String, without omitted: Set<String>) -> String? {
        guard differingKeys.contains(key), !omitted.contains(key) else { return nil }
        return values[key].map { Self.text(key, $0) }
    }
}
