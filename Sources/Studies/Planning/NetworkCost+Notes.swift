// Describes a modelled network in words.

internal import Platform
internal import Reporting
package import SwitchModel

extension NetworkCost {
    /// The network in a few words, such as `10 Gbps, latency 50 us`. A `transfer` is in seconds per megabyte.
    package var summary: String {
        func bandwidth(_ secondsPerMegabyte: Double) -> String { Quantity.bitRate(8e6 / secondsPerMegabyte) }
        func text(_ latency: Double, _ transfer: Double) -> String {
            "\(bandwidth(transfer)), latency \(Quantity.seconds(latency))"
        }
        let others = text(latencySeconds, secondsPerMegabyte)
        // Only a network file gives `links`: groups of ranks, single pairs, and the access rates of single ranks.
        guard let links else { return others }
        let within = text(links.within.latencySeconds, links.within.secondsPerMegabyte)
        func rates(_ transfers: [Double]) -> String {
            let slowest = transfers.max() ?? 0
            let fastest = transfers.min() ?? 0
            return bandwidth(slowest) + (slowest == fastest ? "" : " to \(bandwidth(fastest))")
        }
        let access = links.accesses
        let parts: [String?] = [
            links.groups.isEmpty ? nil : "\(within) within \(Quantity.plural(links.groups.count, "group"))",
            links.pairCount == 0 ? nil : "\(Quantity.plural(links.pairCount, "one-way link")) of their own",
            "\(others) otherwise",
            links.site.map { "each group shares \(bandwidth($0)) to the outside" },
            access.isEmpty
                ? nil
                : "\(Quantity.plural(access.count, "rank")) with \(rates(access.map(\.up))) up and "
                    + "\(rates(access.map(\.down))) down",
        ]
        return "\(baseName(links.name)) (\(parts.compactMap(\.self).joined(separator: "; ")))"
    }

    /// Notes on mismatches between a network file and a run: the file omits the servers, counts ranks from 1, or names
    /// ranks that the run does not have.
    package func notes(workers: Int, servers: Int) -> [String] {
        guard let links = placingServers(after: workers).links else { return [] }
        let name = baseName(links.name)
        let named = links.namedRanks
        var notes: [String] = []
        if let link = links.serverLink, !named.isSuperset(of: workers..<workers + servers) {
            notes.append(
                "servers that \(name) does not name get the commonest link of the workers: "
                    + "\(Quantity.bitRate(8e6 / link.secondsPerMegabyte)), latency \(Quantity.seconds(link.latencySeconds))"
            )
        }
        if named == Set(1..<workers + 1) {
            notes.append("\(name) names ranks 1 to \(workers), but the workers are ranks 0 to \(workers - 1)")
        } else if let last = named.max(), last >= workers + servers {
            notes.append(
                "\(name) names ranks up to \(last), but the run has \(Quantity.plural(workers, "worker"))"
                    + (servers == 0 ? "" : "; servers take the ranks from \(workers) on"))
        }
        // Warn only if a server has the same rates as a worker. Different rates were clearly intended.
        let ofWorkers = Set((0..<workers).compactMap(links.rates))
        func hasWorkersRates(_ rank: Int) -> Bool { links.rates(of: rank).map(ofWorkers.contains) ?? false }
        if let server = (workers..<workers + servers).first(where: hasWorkersRates) {
            notes.append(
                "an access line of \(name) covers the server (rank \(server)), so it is as slow as a worker; "
                    + "to avoid that, end the line's ranks at \(workers - 1)")
        }
        return notes
    }
}
