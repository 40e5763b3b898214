// Decides which step sizes to try, and which is best. The caller makes the trials. Only one thread may use a search.

internal import Glibc
internal import Training

/// The search for a step size, which the pilot and `--tune` share.
///
/// It scans upwards from its start in factors of 4 until the loss clearly rises, and downwards while smaller steps are
/// better. Then it halves the gaps around the best step size. It repeats the scan for other variants of the run, such
/// as another schedule, as long as each is better than the one before.
struct StepSearch {
    struct Candidate: Hashable {
        var variant = 0
        /// The step size is sqrt(2) to this power, times that of the start.
        var power = 0

        var factor: Double { exp2(Double(power) / 2) }

        func moved(by powers: Int) -> Candidate { Candidate(variant: variant, power: power + powers) }
    }

    /// The outcome of a trial. Lower is better.
    struct Score: Comparable {
        /// The seconds or the updates until the target; infinite if the trial has reached none.
        var time = Double.infinity
        /// Infinite if the trial has diverged.
        var loss = Double.infinity

        static func < (a: Score, b: Score) -> Bool { (a.time, a.loss) < (b.time, b.loss) }
    }

    /// A factor of 4, in powers of sqrt(2).
    static let stride = 4
    /// The step size changes by at most a factor of 2^32, which suits features in units from 1e-4 to 1e4.
    private static let reach = 64
    /// A loss has clearly risen if it exceeds the lowest by this share of `plainLoss`.
    private static let clearRise = 0.03
    /// A trial has hardly moved the model if it has lowered the loss by less than this share.
    private static let leastProgress = 0.01
    /// A model may still be on a plateau if it has gained less than this share of `plainLoss`.
    private static let plateauGain = 0.1
    /// Equal losses differ by at most this share of what the best trial has gained.
    private static let mostForgoneGain = 0.03

    /// The step size of the power 0.
    let start: Double
    /// The search begins with variant 0, and tries the positive variants before the negative ones.
    var variants = 0...0
    /// The scan of a variant begins this many powers below the best step size so far.
    var dropOfVariant = 0
    /// Losses count as equal if they differ by at most this share.
    var tolerance = 0.0
    /// Whether a step size is ruled out if sqrt(2) times as much fails.
    var avoidsBorder = false
    /// Whether the search refines to factors of sqrt(2) everywhere. Otherwise it does so only next to a failure.
    var isFine = false
    /// A loss below this share of `plainLoss` is as good as 0, and ends the scan.
    var negligibleShare = 0.0
    /// The loss before training.
    var firstLoss = Double.infinity
    /// The loss of the best constant prediction, if that is known.
    var constantLoss = Double.infinity
    var scores: [Candidate: Score] = [:]

    func stepSize(of candidate: Candidate) -> Double { StepSize.rounded(start * candidate.factor) }

    /// The candidates to try now; empty at the end of the search.
    var next: [Candidate] {
        if hasNoEffect { return [] }
        let (best, wanted) = walkVariants()
        guard wanted.isEmpty else { return wanted }
        let aroundBest = refinements(of: best, isFine: isFine)
        return aroundBest.isEmpty ? endOfPlateau(of: best) : aroundBest
    }

    /// The smallest step size that is as good as the best one, and not at the border of stability. It is below
    /// the start only if that is clearly worse.
    var choice: Candidate {
        let tried = ladder(walkVariants().best)
        let safe = tried.filter { !isAtBorder($0) }
        guard !hasNoEffect, let best = best(of: safe) else { return Candidate() }
        let start = Candidate(variant: best.variant)
        if best.power < 0, safe.contains(start), self[start].loss < firstLoss + 2 * abs(firstLoss) {
            // If the held-out rows reward only doing nothing, they say nothing about the step size.
            let hasLearnt = self[best].loss < firstLoss - 5 * tolerance * abs(firstLoss)
            if !hasLearnt || !isClearlyBetter(best, than: start) { return start }
        }
        return safe.first { $0.power >= min(0, best.power) && !isBetter(best, than: $0) } ?? best
    }

    /// `choice` for a run that is longer than its trials: up to `powers` lower, but not below the start, which suits any
    /// length. A step size that has lost a quarter of the gain is too small for the run, too.
    func choice(loweredBy powers: Int) -> Candidate {
        var chosen = choice
        // The time to a target does not depend on the length of the run.
        guard self[chosen].time.isInfinite else { return chosen }
        let mostLoss = self[chosen].loss + max(0, plainLoss - self[chosen].loss) / 4
        let least = ladder(chosen.variant).first { self[$0].loss <= mostLoss } ?? chosen
        chosen.power = max(min(0, chosen.power), least.power, chosen.power - powers)
        return chosen
    }

    /// The tried candidates, best first.
    var ranked: [Candidate] {
        scores.keys.sorted { (self[$0], $0.power, $0.variant) < (self[$1], $1.power, $1.variant) }
    }

    /// Whether the step size is being ignored: several trials have changed the loss, all to exactly the same value.
    var hasNoEffect: Bool {
        let losses = Set(scores.values.map(\.loss))
        return scores.count > 1 && losses.count == 1 && losses.isDisjoint(with: [.infinity, firstLoss])
    }

    /// Whether the step size is within the reach of the search, and a normal number in single precision.
    func mayTry(_ candidate: Candidate) -> Bool {
        scores[candidate] == nil && abs(candidate.power) <= Self.reach && Float(start * candidate.factor).isNormal
    }

    // MARK: Moves

    /// Returns the best variant so far, and the trials that are needed to get further.
    private func walkVariants() -> (best: Int, wanted: [Candidate]) {
        let first = scan(0, from: 0)
        let wanted = first.isEmpty ? refinements(of: 0, isFine: false) : first
        guard wanted.isEmpty, var leader = best(of: ladder(0)) else { return (0, wanted) }
        for direction in [1, -1] where leader.variant == 0 {
            while variants.contains(leader.variant + direction) {
                let variant = leader.variant + direction
                var wanted = scan(variant, from: leader.power - dropOfVariant)
                if wanted.isEmpty && isFine { wanted = refinements(of: variant, isFine: false) }
                guard let rival = best(of: ladder(variant)) else { return (leader.variant, wanted) }
                let wins = isClearlyBetter(rival, than: leader)
                if wins { leader = rival }
                if !wanted.isEmpty { return (leader.variant, wanted) }
                if !wins { break }
            }
        }
        return (leader.variant, [])
    }

    /// The next candidate of the scan in factors of 4; empty once the best step size lies between worse ones.
    private func scan(_ variant: Int, from power: Int) -> [Candidate] {
        let tried = ladder(variant)
        guard let lowest = tried.first, let highest = tried.last, let best = best(of: tried) else {
            return [Candidate(variant: variant, power: power)]
        }
        if !isSolved(best) && !isTooLarge(highest) && !hasRisen(highest, above: best) {
            // A model that hardly moves is far from its best step size. A refinement fills the gap if it matters.
            let isFarOff = (0..<Self.leastProgress * abs(firstLoss)).contains(firstLoss - self[highest].loss)
            let higher = highest.moved(by: isFarOff ? 2 * Self.stride : Self.stride)
            if mayTry(higher) { return [higher] }
        }
        let leads = tried.dropFirst().allSatisfy { isBetter(lowest, than: $0) }
        return leads || isTooLarge(best) ? [lowest.moved(by: -Self.stride)].filter(mayTry) : []
    }

    /// The candidates halfway between the best one of a variant and its neighbours, unless these are close.
    private func refinements(of variant: Int, isFine: Bool) -> [Candidate] {
        let tried = ladder(variant)
        guard let best = best(of: tried), !isTooLarge(best) else { return [] }
        let above = tried.first { $0.power > best.power }
        let below = tried.last { $0.power < best.power }
        let isNearFailure = above.map { fails($0, after: best) } ?? false
        let resolution = isFine || (isNearFailure && avoidsBorder) ? 1 : 2
        return [above, below].compactMap { neighbour in
            // A better step size may lie between two equal ones. But one below the start would not be chosen.
            guard let neighbour, neighbour.power >= 0 || best.power < 0 || isBetter(best, than: neighbour) else {
                return nil
            }
            let gap = neighbour.power - best.power
            return abs(gap) > resolution ? best.moved(by: gap / 2) : nil
        }
    }

    /// The candidates around the end of a plateau, if the model has learnt little and larger steps blow it up. The factors
    /// of ratings may start to learn only there.
    private func endOfPlateau(of variant: Int) -> [Candidate] {
        let tried = ladder(variant)
        let scanned = tried.filter { ($0.power - tried[0].power).isMultiple(of: Self.stride) }
        guard let best = best(of: tried), plainLoss - self[best].loss < Self.plateauGain * abs(plainLoss),
            let last = scanned.last(where: { !hasRisen($0, above: best) }),
            let next = scanned.first(where: { $0.power > last.power }), self[next].loss > firstLoss + abs(firstLoss)
        else { return [] }
        return [2, -2, 1, -1].map(last.moved).filter(mayTry)
    }

    // MARK: Judging

    private subscript(candidate: Candidate) -> Score { scores[candidate] ?? Score() }

    /// The loss that needs no training.
    private var plainLoss: Double { min(firstLoss, constantLoss) }

    /// The tried candidates of a variant, in ascending order.
    private func ladder(_ variant: Int) -> [Candidate] {
        scores.keys.filter { $0.variant == variant }.sorted { $0.power < $1.power }
    }

    /// The first of the candidates with the lowest score.
    private func best(of candidates: [Candidate]) -> Candidate? { candidates.min { self[$0] < self[$1] } }

    private func isBetter(_ a: Candidate, than b: Candidate) -> Bool {
        guard self[a].time.isInfinite && self[b].time.isInfinite else { return self[a] < self[b] }
        if isSolved(b) { return false }
        let loss = self[a].loss
        let gain = max(0, plainLoss - loss, abs(loss) / 100)
        return loss + min(tolerance * abs(loss), Self.mostForgoneGain * gain) < self[b].loss
    }

    /// Whether the lead is too large to be noise. It must be, to leave a default that is known to work.
    private func isClearlyBetter(_ a: Candidate, than b: Candidate) -> Bool {
        isBetter(a, than: b)
            && (self[a].time.isFinite || self[a].loss + 5 * tolerance * abs(self[a].loss) < self[b].loss)
    }

    private func isSolved(_ candidate: Candidate) -> Bool {
        let score = self[candidate]
        return score.time.isInfinite && score.loss >= 0 && plainLoss.isFinite
            && score.loss < negligibleShare * plainLoss
    }

    /// Whether the trial has diverged, or has ended clearly worse than it began.
    private func isTooLarge(_ candidate: Candidate) -> Bool {
        let loss = self[candidate].loss
        return loss.isInfinite || loss > firstLoss + Self.clearRise * abs(plainLoss)
    }

    private func hasRisen(_ candidate: Candidate, above best: Candidate) -> Bool {
        if self[best].time.isFinite { return self[candidate].time > 1.5 * self[best].time }
        return self[candidate].loss > self[best].loss + Self.clearRise * abs(plainLoss)
    }

    /// Whether the trial is too large, or has lost half of what `smaller` has gained.
    private func fails(_ candidate: Candidate, after smaller: Candidate) -> Bool {
        let halfway = (plainLoss + self[smaller].loss) / 2
        return isTooLarge(candidate) || (hasRisen(candidate, above: smaller) && self[candidate].loss > halfway)
    }

    /// Whether a slightly larger step size fails. The run has more rows and another seed, and so might fail, too.
    func isAtBorder(_ candidate: Candidate) -> Bool {
        let larger = candidate.moved(by: 1)
        return avoidsBorder && scores[larger] != nil && fails(larger, after: candidate)
    }
}
