// Says how a configuration's speed changed when the host of a virtual machine moved its cores.

import Measurement

/// The timings of a configuration at the second most frequent cache-line latency.
struct OtherDistance {
    /// The cache-line latency in the usual rounds, and in these.
    let usualSeconds, seconds: Double
    let roundCount: Int
    /// The speed-up in rows per second in these rounds, over that in the usual ones.
    let factorOfSpeed: Double

    /// Nil unless there are timings at a usual latency and at another one.
    init?(_ config: StudiedConfig) {
        guard let usual = config.usualRounds, let other = config.distances?.other,
            max(usual.lineSeconds, other.lineSeconds) < StudyDistance.longestSeconds,
            let speeds = config.speeds(inRounds: other.rounds), let usualSpeedUp = config.speedUp,
            let speedUp = MeanRatio(zip(speeds.own, speeds.single).map(/))
        else { return nil }
        usualSeconds = usual.lineSeconds
        seconds = other.lineSeconds
        roundCount = other.rounds.count
        factorOfSpeed = speedUp.value / usualSpeedUp.value
    }

    /// The factor between the higher and the lower speed.
    var uncertainty: Double { max(factorOfSpeed, 1 / factorOfSpeed) }
}
