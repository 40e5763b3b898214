// Tells apart the modelled networks on which runs were made.

import Measurement
import Platform

/// The modelled network of a run. Runs compete only if theirs are equal.
struct RunNetwork: Hashable {
    /// Phrases for `name`, such as `latency 50 us`; nil if they do not apply. `pricedModel` is `--as-parameters`.
    private let latency, bandwidth, ports, file, pricedModel: String?
    private let links: [String]?

    /// Nil if the run had no modelled network.
    init?(of run: RunRecord) {
        guard let exchange = run.exchange, let seconds = exchange.latencySeconds,
            let secondsPerMegabyte = exchange.secondsPerMegabyte
        else { return nil }
        let isUniform = exchange.network == nil
        let bitsPerMegabyte = 8e6
        let rate = secondsPerMegabyte > 0 ? Quantity.bitRate(bitsPerMegabyte / secondsPerMegabyte) : "unlimited"
        latency = isUniform ? "latency \(Quantity.seconds(seconds))" : nil
        bandwidth = isUniform ? "bandwidth \(rate)" : nil
        ports = exchange.ports.map { "\($0) ports" }
        file = exchange.network.map { "the links in \($0.printable)" }
        pricedModel = exchange.pricedParameters.map { "messages of \(Quantity.grouped($0)) parameters" }
        links = exchange.links
    }

    private var properties: [String?] { [file, bandwidth, latency, ports, pricedModel] }

    /// The properties in which `all` networks differ, such as `bandwidth 1.00 Gbps`.
    func name(among all: [RunNetwork]) -> String {
        let ownProperties = properties
        let differing = ownProperties.indices
            .filter { index in all.contains { $0.properties[index] != ownProperties[index] } }
            .compactMap { ownProperties[$0] }
        return (differing.isEmpty ? ownProperties.compactMap(\.self) : differing).joined(separator: " and ")
    }

    /// The names of the options that describe a network; empty unless `runs` have several networks.
    static func settings(differingAmong runs: [RunRecord]) -> Set<String> {
        let settings: [Setting] = [.latency, .bandwidth, .transferPerMb, .ports, .network, .asParameters]
        return Set(runs.compactMap(RunNetwork.init)).count > 1 ? Set(settings.map(\.name)) : []
    }
}
