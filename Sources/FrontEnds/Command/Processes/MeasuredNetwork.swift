// Keeps the network that `bench collectives --clock mpi --fit` has measured, for `--network measured`. The main thread
// uses this code.

import CommandOptions
import FoundationEssentials
import Platform
import SwitchModel

/// The file with the latency and the bandwidth that were last measured.
enum MeasuredNetwork {
    /// The value of `--network` that stands for this network.
    static let name = "measured"

    /// The path of the saved network file, in the user's XDG state folder.
    static var path: String {
        let environment = ProcessInfo.processInfo.environment
        let stateFolder = environment["XDG_STATE_HOME"].flatMap { $0.hasPrefix("/") ? $0 : nil }
        return (stateFolder ?? (environment["HOME"] ?? URL.homeDirectory.path) + "/.local/state")
            + "/relaxed/measured-network"
    }

    /// Saves a latency and a bandwidth as the options take them, such as `62.1us` and `95.6Mbps`.
    static func save(_ network: (latency: String, bandwidth: String)) throws {
        // Ignore a failure here, because the following write then fails and reports it.
        try? FileManager.default.createDirectory(
            at: URL(fileURLWithPath: path).deletingLastPathComponent(), withIntermediateDirectories: true)
        try AtomicFile.write(
            "between \(network.latency) \(network.bandwidth)\n", to: path, option: "\(Options.sweep.fit)")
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
