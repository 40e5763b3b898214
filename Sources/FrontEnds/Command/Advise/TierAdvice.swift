// Chooses a candidate in each tier for `relaxed advise`, and formats the choice. The main thread uses this code.

import Reporting
import Theory

/// The candidates of one tier, such as all that compress their gradients, and the candidate that is recommended.
struct TierAdvice: JSONRecord {
    let tier: Tier
    /// The tier's candidates, with the mildest relaxation first.
    let lines: [AdviceRecord.Line]
    /// The index in `lines` of the recommended candidate; nil if none reaches the target loss.
    private let advised: Int?
    /// The best candidate that suits Adam; nil if the recommended one does.
    let forAdam: AdviceRecord.Line?

    /// Chooses the recommended candidate of a tier. Returns nil if the tier has no candidate in `all`.
    init?(_ tier: Tier, among all: [AdviceRecord.Line], isWithData: Bool) {
        self.tier = tier
        lines = all.filter { Tier($0.row.candidate.relaxation) == tier }
        if lines.isEmpty { return nil }
        let choice = AdviceRecord.Line.choice(among: lines, isWithData: isWithData)
        advised = lines[choice.index].seconds(isWithData: isWithData).isFinite ? choice.index : nil
        forAdam = choice.forAdam
    }

    var chosen: AdviceRecord.Line? { advised.map { lines[$0] } }
    var json: JSONObject {
        ["tier": tier, "candidates": lines, "advised": advised, "adamArguments": forAdam?.arguments]
    }
}
