// Names runs by the settings that distinguish them from the other runs of a report.

import Measurement
import Platform

/// Chooses the parts that the names of a report's series need.
enum SeriesNaming {
    /// The name of each run: its algorithm, and the settings that differ between runs.
    ///
    /// Runs with the same identity get the same name, however their options were spelled. Runs with different
    /// identities get different names.
    static func names(of runs: [RunRecord], _ settings: [RunSettings]) -> [SeriesName] {
        let firsts = firstOfSeries(runs, settings)
        var names = namesFromSettings(firsts.map { runs[$0] }, firsts.map { settings[$0] })
        addIdentityParts(to: &names, of: runs)
        return names
    }

    /// For each run, the index of the first run that differs from it only in the seed.
    private static func firstOfSeries(_ runs: [RunRecord], _ settings: [RunSettings]) -> [Int] {
        var firsts = Array(runs.indices)
        var known: [SeriesKey: (first: Int, seeds: Set<UInt64>)] = [:]
        for (index, run) in runs.enumerated() {
            guard let key = SeriesKey(run, settings[index]) else { continue }
            var series = known[key] ?? (first: index, seeds: [])
            if series.seeds.contains(run.settings.seed) { continue }
            series.seeds.insert(run.settings.seed)
            known[key] = series
            firsts[index] = series.first
        }
        return firsts
    }

    /// Builds names from the recorded settings alone, without comparing identities.
    private static func namesFromSettings(_ runs: [RunRecord], _ settings: [RunSettings]) -> [SeriesName] {
        let networks = distinguishingNetworks(of: runs)
        // The settings of a log are unknown, so they distinguish nothing.
        let trained = runs.indices.filter { !runs[$0].isOfLog }
        let peers = Dictionary(grouping: trained.indices) { index in
            let run = runs[trained[index]]
            return "\(run.algorithmLabel) \(run.settings.workers)"
        }
        let shownOptions = RunSettings.distinguishing(trained.map { settings[$0] }, peers: Array(peers.values))
        var names = runs.indices.map {
            let options = runs[$0].isOfLog ? [] : settings[$0].parts(shownOptions)
            return SeriesName(runs[$0], network: networks[$0], options: options)
        }
        let keys = Set(names.flatMap(\.values.keys))
        let differingKeys = keys.filter { key in Set(names.compactMap { $0.values[key] }).count > 1 }
        // The lossless default codec for sparse rows is hidden, unless the algorithm also ran with another codec.
        let algorithmsWithOtherCodec = Set(runs.filter { !$0.has(.omitsZeros) }.map(\.settings.algorithm))
        for index in names.indices {
            names[index].differingKeys = differingKeys.intersection(names[index].values.keys)
            names[index].showsCodec = algorithmsWithOtherCodec.contains(runs[index].settings.algorithm)
        }
        return names
    }

    /// The description of each run's network. All are nil if the networks do not differ.
    private static func distinguishingNetworks(of runs: [RunRecord]) -> [String?] {
        let exact = runs.map { network(of: $0) { "\($0) s" } }
        let rounded = runs.map { network(of: $0, formatSeconds: Quantity.seconds) }
        let roundingHidesDifference = Set(rounded).count != Set(exact).count
        let networks = roundingHidesDifference ? exact : rounded
        let networksDiffer = Set(networks.compactMap(\.self)).count > 1
        return networksDiffer ? networks : runs.map { _ in nil }
    }

    /// The network's file, or its latency and time per megabyte; nil if the run has no modelled network.
    private static func network(of run: RunRecord, formatSeconds: (Double) -> String) -> String? {
        guard let exchange = run.exchange else { return nil }
        if let file = exchange.network { return file }
        guard let latency = exchange.latencySeconds, let transfer = exchange.secondsPerMegabyte else { return nil }
        return "\(formatSeconds(latency)) + \(formatSeconds(transfer))/MB"
    }

    /// Tells runs apart that have the same name but different identities.
    private static func addIdentityParts(to names: inout [SeriesName], of runs: [RunRecord]) {
        var ignored: [Setting] = [.workers] + RunIdentity.followingWorkers
        // The budget of a study can give each N its own length.
        let hasShortenedRun = runs.contains { $0.defaults?.shortening != nil }
        if hasShortenedRun { ignored += RunIdentity.settingsOfLength }
        let identities = runs.map { $0.identity?.series.without(ignored) }
        let byName = Dictionary(grouping: runs.indices) { names[$0].text(without: [Setting.workers.name]) }
        for namesakes in byName.values {
            let differences = RunIdentity.differences(among: namesakes.compactMap { identities[$0] })
            for index in namesakes {
                names[index].identityParts = differences.compactMap { setting in
                    guard let value = identities[index]?[setting] else { return nil }
                    return value.isEmpty ? setting.name : "\(setting.name) \(value)"
                }
            }
        }
    }
}
