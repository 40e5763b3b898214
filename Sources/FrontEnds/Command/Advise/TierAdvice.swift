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
    ///
    /// Without data, all candidates that are about as fast as the fastest qualify, and the mildest relaxation among
    /// them wins. With data, the shortest predicted time to the target loss wins.
    init?(_ tier: Tier, among all: [AdviceRecord.Line], isWithData: Bool) {
        self.tier = tier
        lines = all.filter { Tier($0.row.candidate.relaxation) == tier }
        if lines.isEmpty { return nil }
        let seconds = lines.map { isWithData ? $0.row.predictedSeconds ?? .infinity : $0.row.price.secondsPerGradient }
        let candidates = lines.map(\.row.candidate)
        func choose(_ seconds: [Double]) -> Int {
            isWithData ? NetworkAdvice.fastest(seconds) : Candidate.choice(among: candidates, seconds: seconds)
        }
        let best = choose(seconds)
        advised = seconds[best].isFinite ? best : nil
        let other = Candidate.forAdam(insteadOf: best, among: candidates, seconds: seconds, by: choose)
        forAdam = other.map { [lines] in lines[$0] }
    }

    var chosen: AdviceRecord.Line? { advised.map { lines[$0] } }
    var json: JSONObject {
        ["tier": tier, "candidates": lines, "advised": advised, "adamArguments": forAdam?.arguments]
    }
}
