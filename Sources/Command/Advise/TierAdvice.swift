// Chooses a candidate in each tier for `relaxed advise`, and formats the choice. The main thread uses this code.

import Reporting
import Theory

/// The candidates of one tier, and the advised one among them.
struct TierAdvice: JSONRecord {
    let tier: Tier
    /// The tier's candidates, with the mildest relaxation first.
    let lines: [AdviceRecord.Line]
    /// The index in `lines` of the recommended candidate; nil if none reaches the target loss.
    private let advised: Int?

    /// Chooses the recommended candidate of a tier. Returns nil if the tier has no candidate in `all`.
    ///
    /// Without data, it picks the mildest candidate that is about as fast as the fastest. With data, it picks the one
    /// with the shortest predicted time to the target loss.
    init?(_ tier: Tier, among all: [AdviceRecord.Line], isWithData: Bool) {
        self.tier = tier
        lines = all.filter { Tier($0.row.candidate.relaxation) == tier }
        if lines.isEmpty { return nil }
        let seconds = lines.map { isWithData ? $0.row.predictedSeconds ?? .infinity : $0.row.price.secondsPerGradient }
        let best = isWithData ? NetworkAdvice.fastest(seconds) : NetworkAdvice.choice(seconds)
        advised = seconds[best].isFinite ? best : nil
    }

    var chosen: AdviceRecord.Line? { advised.map { lines[$0] } }
    var json: JSONObject { ["tier": tier, "candidates": lines, "advised": advised] }
}
