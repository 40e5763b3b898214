// Chooses among exchanges or codecs by their times and errors. The main thread uses this code.

import Measurement
import Platform
import Reporting

/// The rule by which both benchmarks recommend a codec. No cheap measure ranks codecs as training does, so a gain of a
/// few percent is not worth a larger error.
struct Recommendation<Contestant> {
    /// The contestant with the smallest error among those within 5 percent of the fastest.
    let best: Contestant
    /// The excluded contestant with the smallest error among those that are more than 5 percent faster.
    let fasterExcluded: Contestant?

    /// Times within this factor are a tie.
    static var tie: Double { 1 + TimeRatio.usualTolerance }

    /// Nil if no contestant is allowed.
    init?(
        among allowed: [Contestant], excluded: [Contestant], seconds: (Contestant) -> Double,
        error: (Contestant) -> Double
    ) {
        func mostAccurate(_ all: [Contestant]) -> Contestant? {
            all.min { (error($0), seconds($0)) < (error($1), seconds($1)) }
        }
        guard let least = allowed.map(seconds).min(),
            let best = mostAccurate(allowed.filter { seconds($0) <= Self.tie * least })
        else { return nil }
        self.best = best
        fasterExcluded = mostAccurate(excluded.filter { Self.tie * seconds($0) < least })
    }

    /// The sentences that name an excluded codec. `place` says where it takes `seconds`.
    static func remark(onExcluded codec: String, seconds: Double, place: String) -> String {
        "\(codec) is faster (\(Quantity.seconds(seconds))\(place)), but above the error limit. To try it in training, use "
            + "rs.train with target_loss, or:\n  relaxed advise DATA \(Setting.codec) \(codec)"
    }
}
