// Says how far apart the cores were while a study timed its workers. The host of a virtual machine can move them.

import Measurement
import Platform

/// The sentences on the cache-line latency between the cores at which a study measured its speeds.
struct StudyDistance {
    /// No cache line takes this long, even between sockets. A probe that does has waited for a core.
    private static let longestSeconds = 5e-6

    /// For each algorithm, the configuration with the most workers that has timed a cache line.
    private let configs: [StudiedConfig]

    init(_ all: [StudiedConfig]) {
        configs = all.filter { $0.workers > 1 && $0.race?.lineSpans != nil }.grouped(by: \.name).compactMap(\.last)
    }

    /// Empty if no cache line was timed.
    var sentences: [String] {
        func spans(of config: StudiedConfig) -> [LineSpan] { config.race?.lineSpans ?? [] }
        guard let mostTimed = configs.max(by: { spans(of: $0).count < spans(of: $1).count }) else { return [] }
        let probes = spans(of: mostTimed).flatMap { [$0.beforeSeconds, $0.afterSeconds] }
        let times = probes.filter { $0 < Self.longestSeconds }.sorted()
        guard let least = times.first, let most = times.last else { return [] }
        guard let usual = mostTimed.usualRounds, usual.lineSeconds < Self.longestSeconds else {
            // No plausible latency occurred in enough rounds to count as the usual one.
            let range = [least, most].map(Self.text).distinct.joined(separator: " to ")
            let mix = most >= 2 * least ? " The speeds mix these distances." : ""
            return ["The cache-line latency between the cores was \(range).\(mix)"]
        }
        let onUsual =
            "These speeds are for a cache-line latency of \(Self.text(usual.lineSeconds)) between the cores."
        guard let other = mostTimed.distances?.other, other.lineSeconds < Self.longestSeconds else { return [onUsual] }
        return [onUsual + onOther(other)]
    }

    private static func text(_ seconds: Double) -> String { Quantity.rounded(1e9 * seconds, digits: 2) + " ns" }

    /// The sentences on the timings at another latency than the usual one, and on how it changed the speeds.
    private func onOther(_ other: DistanceStates.State) -> String {
        let sharesN = configs.allSatisfy { $0.workers == configs[0].workers }
        let factors = configs.compactMap { config -> String? in
            guard let rounds = config.distances?.other?.rounds, let speeds = config.speeds(inRounds: rounds),
                let moved = MeanRatio(zip(speeds.own, speeds.single).map(/)), let usual = config.speedUp
            else { return nil }
            let name = config.label + (sharesN ? "" : ", N = \(config.workers)")
            return "\(Quantity.rounded(moved.value / usual.value, digits: 2)) (\(name))"
        }
        return " In \(Quantity.plural(other.rounds.count, "other timing")), it was \(Self.text(other.lineSeconds)). "
            + "That multiplied the speed\(sharesN ? " at N = \(configs[0].workers)" : "") by \(factors.listed("and"))."
    }
}
