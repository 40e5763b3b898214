// Warns when a comparison of times is skewed by different defaults for messages.

import Measurement
import Platform

/// Finds the runs of a comparison that send their messages more slowly than the others only because their defaults
/// differ.
struct UnlikeMessages {
    /// Messages are ignored if they take less than this share of a run's time.
    private static let smallestShare = 0.1

    /// The runs with several workers on a modelled network.
    private let runs: [RunRecord]
    /// The runs that spend much of their time on sending dense vectors.
    private let dense: [RunRecord]

    init(of runs: [RunRecord]) {
        self.runs = runs.filter { $0.settings.workers > 1 && $0.exchange?.secondsPerMegabyte != nil }
        dense = self.runs.filter {
            $0.exchange?.codec == nil && !$0.has(.omitsZeros) && Self.shareOfSending($0) >= Self.smallestShare
        }
    }

    /// A sentence on the differences, with the options that remove them; nil if there are none.
    var text: String? {
        let parts = [onZeros, onServer].compactMap(\.self)
        if parts.isEmpty { return nil }
        return "unequal messages: " + parts.map(\.fact).joined(separator: "; ") + "; try "
            + parts.map(\.option).listed("and")
    }

    /// The warning that one algorithm omits zeros from its messages, and others do not.
    private var onZeros: (fact: String, option: String)? {
        let names = Set(dense.map(\.settings.algorithmName))
        // Look for sparse messages only in other algorithms. Within a sweep of one algorithm, the table already shows
        // the codec.
        let sparse = runs.filter { $0.has(.omitsZeros) && !names.contains($0.settings.algorithmName) }
        guard !dense.isEmpty, let name = sparse.map(\.settings.algorithmName).min() else { return nil }
        let others = names.count > 2 ? "\(names.count) others" : names.sorted().listed("and")
        return ("\(name) omits zeros, unlike \(others)", "\(Setting.denseMessages)")
    }

    /// The warning that an algorithm used a single server, although it can divide its model among several.
    private var onServer: (fact: String, option: String)? {
        func servers(_ run: RunRecord) -> String? { run.settings.algorithmSettings?["servers"] }
        func sendsMessages(_ run: RunRecord) -> Bool { (run.exchange?.messagesPerIteration ?? 0) > 0 }
        let noneHasSeveralServers = runs.compactMap(servers).allSatisfy { $0 == "1" }
        let hasServerlessRun = runs.contains { !$0.has(.hasServer) && sendsMessages($0) }
        let served = dense.filter { servers($0) != nil }.map(\.settings)
        guard noneHasSeveralServers, hasServerlessRun, let largest = served.max(by: { $0.workers < $1.workers }) else {
            return nil
        }
        let name = largest.algorithmName
        return ("\(name) sends everything through one server", "\(name):servers=\(largest.workers)")
    }

    /// The share of the run's time that a sending port is busy. With one server, the server's port sends half of all
    /// bytes.
    private static func shareOfSending(_ run: RunRecord) -> Double {
        guard let exchange = run.exchange, let perMegabyte = exchange.secondsPerMegabyte,
            exchange.secondsPerIteration > 0
        else { return 0 }
        let senders = run.has(.hasServer) ? 2 : run.settings.workers
        let secondsOfAllPorts = perMegabyte * exchange.bytesPerIteration / 1e6
        return secondsOfAllPorts / Double(senders) / exchange.secondsPerIteration
    }
}
