// Keeps the network that `bench collectives --clock mpi --fit` has measured, for `--network measured`. The main thread
// uses this code.

import CommandOptions
import FoundationEssentials
import Platform
import Reporting
import SwitchModel

enum MeasuredNetwork {
    /// The value of `--network` that stands for this network.
    static let name = "measured"

    /// The path of the saved network file, in the user's XDG state folder.
    static var path: String {
        let environment = ProcessInfo.processInfo.environment
        let own = environment["XDG_STATE_HOME"].flatMap { $0.hasPrefix("/") ? $0 : nil }
        return (own ?? (environment["HOME"] ?? URL.homeDirectory.path) + "/.local/state") + "/relaxed/measured-network"
    }

    /// The latency and the bandwidth as the options take them, such as `62.1us` and `95.6Mbps`.
    static func texts(of fit: NetworkFit) -> (latency: String, bandwidth: String) {
        let bits = 8e6 / fit.secondsPerMegabyte
        let (unit, name) = bits < 1e9 ? (1e6, "Mbps") : (1e9, "Gbps")
        return (
            Quantity.plain(max(0, fit.latencySeconds) * 1e6, digits: 3) + "us",
            Quantity.plain(bits / unit, digits: 3) + name
        )
    }

    static func save(_ fit: NetworkFit) throws {
        let (latency, bandwidth) = texts(of: fit)
        // Ignore a failure here, because the following write then fails and reports it.
        try? FileManager.default.createDirectory(
            at: URL(fileURLWithPath: path).deletingLastPathComponent(), withIntermediateDirectories: true)
        try AtomicFile.write("between \(latency) \(bandwidth)\n", to: path, option: "\(Options.sweep.fit)")
    }

    static func read() throws(InputError) -> NetworkLinks.Link {
        guard FileManager.default.fileExists(atPath: path) else {
            throw InputError(
                at: "\(Options.clock.network) \(name)",
                "needs a measurement first: mpirun -np 2 relaxed bench collectives --clock mpi --fit")
        }
        return try NetworkLinks(reading: path).between
    }
}
