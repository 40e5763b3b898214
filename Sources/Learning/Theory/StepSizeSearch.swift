// Searches a geometric ladder of step sizes for the best one.

/// A search for the best step size, shared by pilot runs, `--tune` and `advise`. The search widens its range until the
/// best step size is no longer at either end.
///
/// The step sizes are numbered like the rungs of a ladder, and the search starts at rung 0. The caller runs the trials
/// and says which is best.
package struct StepSizeSearch: Sendable {
    package enum Outcome: Sendable {
        case usable
        /// The run has failed, and larger step sizes would fail, too.
        case tooLarge
        /// The loss decreases, but too slowly. Smaller step sizes would be even slower.
        case tooSmall
    }

    private let rungs: ClosedRange<Int>
    private let below: Int
    private let above: Int

    /// The search ends once it has tried `below` rungs under the best one and `above` rungs over it.
    package init(rungs: ClosedRange<Int>, below: Int, above: Int) {
        self.rungs = rungs
        self.below = below
        self.above = above
    }

    /// Returns the rungs to try next, higher ones first; empty when the search is finished. `best` is nil if no trial
    /// was usable.
    package func next(after tried: [Int: Outcome], best: Int?) -> [Int] {
        guard let (lowest, outcome) = tried.min(by: { $0.key < $1.key }) else { return [0, 1].filter(rungs.contains) }
        let aboveBest: Range<Int> = if let best { (best + 1)..<(best + 1 + above) } else { 0..<0 }
        let higher: Range<Int> = aboveBest.prefix { tried[$0] != .tooLarge }
        // Without a usable trial, continue below the lowest rung, unless that was already too small.
        let start = best ?? lowest
        let isLowerFutile = best == nil && outcome == .tooSmall
        let lower: [Int] = isLowerFutile ? [] : (0..<below).map { start - 1 - $0 }
        return (Array(higher) + lower).filter { tried[$0] == nil && rungs.contains($0) }
    }

    /// Runs the trials one after the other, and returns the best rung. `isBest` marks the best trial so far.
    @discardableResult package func run(_ trial: (_ rung: Int) throws -> (Outcome, isBest: Bool)) rethrows -> Int? {
        var tried = [Int: Outcome]()
        var best = Int?.none
        while let rung = next(after: tried, best: best).first {
            let (outcome, isBest) = try trial(rung)
            tried[rung] = outcome
            if isBest { best = rung }
        }
        return best
    }
}
