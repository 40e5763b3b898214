// Says how far apart the cores were while a study timed its workers. The host of a virtual machine can move them.

import Measurement
import Platform

/// The sentences on the cache-line latency between the cores at which a study measured its speeds.
struct StudyDistance {
    /// No cache line takes this long, even between sockets. A probe that does has waited for a core.
    static let longestSeconds = 5e-6

    /// For each algorithm, the configuration with the most workers that has timed a cache line.
    private let configs: [StudiedConfig]

    init(_ all: [StudiedConfig]) {
        configs = all.filter { $0.workers > 1 && $0.race?.lineSpans != nil }.grouped(by: \.name).compactMap(\.last)
    }

    /// Empty if no cache line was timed.
    var sentences: [String] {
        func rounds(of config: StudiedConfig) -> Int { config.race?.lineSpans?.count ?? 0 }
        guard let mostTimed = configs.max(by: { rounds(of: $0) < rounds(of: $1) }),
            let latencies = Self.latencies(in: mostTimed)
        else { return [] }
        guard let usual = mostTimed.usualRounds, usual.lineSeconds < Self.longestSeconds else {
            // No plausible latency occurred in enough rounds to count as the usual one.
            let range = [latencies.lowerBound, latencies.upperBound].map(Self.text).distinct.joined(separator: " to ")
            let mix = Self.areMixed(in: mostTimed) ? " The speeds mix these distances." : ""
            return ["The cache-line latency between the cores was \(range).\(mix)"]
        }
        let onUsual =
            "These speeds are for a cache-line latency of \(Self.text(usual.lineSeconds)) between the cores."
        return [onUsual + (OtherDistance(mostTimed).map(onOther) ?? "")]
    }

    /// The range of the plausible latencies around the timings of a configuration.
    private static func latencies(in config: StudiedConfig) -> ClosedRange<Double>? {
        let probes = (config.race?.lineSpans ?? []).flatMap { [$0.beforeSeconds, $0.afterSeconds] }
        let times = probes.filter { $0 < longestSeconds }
        guard let least = times.min(), let most = times.max() else { return nil }
        return least...most
    }

    /// Whether a configuration's speed comes from timings whose latencies differ at least twofold.
    static func areMixed(in config: StudiedConfig) -> Bool {
        guard config.usualRounds == nil, let latencies = latencies(in: config) else { return false }
        return latencies.upperBound >= 2 * latencies.lowerBound
    }

    static func text(_ seconds: Double) -> String { Quantity.rounded(1e9 * seconds, digits: 2) + " ns" }

    /// The sentences on the timings at another latency than the usual one, and on how it changed the speeds.
    private func onOther(_ other: OtherDistance) -> String {
        let sharesN = configs.allSatisfy { $0.workers == configs[0].workers }
        let factors = configs.compactMap { config -> String? in
            let name = config.label + (sharesN ? "" : ", N = \(config.workers)")
            return OtherDistance(config).map { "\(Quantity.rounded($0.factorOfSpeed, digits: 2)) (\(name))" }
        }
        return " In \(Quantity.plural(other.roundCount, "other timing")), it was \(Self.text(other.seconds)). "
            + "That multiplied the speed\(sharesN ? " at N = \(configs[0].workers)" : "") by \(factors.listed("and"))."
    }
}
