// Chooses the target of a study, and finds the trials that enclose it. One thread uses this code.

import Glibc
import Measurement
import Platform

/// The loss of a good model, to which the configurations on one problem and one clock race.
///
/// The **floor** is the loss that very long runs would approach. The **gap** of a loss is
/// log((loss - floor) / (target - floor)), so a gap of at most 0 reaches the target.
struct Target {
    /// Thrown with the reason why there is nothing to race for.
    struct Missing: Error, CustomStringConvertible { let description: String }

    /// The target lies this share of the way from a model that has learnt nothing to the best of one worker.
    private static let shareOfGain = 0.95
    /// A gain below this share of the loss is too small to race for.
    private static let leastGain = 0.01
    /// Except on a plateau, trials of twice the rows needed end at this gap or below.
    private static let gapOfTwiceTheRows = -0.25
    /// The floor lies this many times as far below the target as the best loss does, because longer runs would end
    /// below that loss.
    private static let depthOfFloor = 1.33
    /// The same for a given target, as a share of the way to it: 1.33 x 0.05 / 0.95.
    private static let depthOfFloorOfGivenTarget = 0.07
    /// The floor lies at least this share of the loss below the target, so that rounding cannot dominate a gap.
    private static let leastDepthOfFloor = 1e-3
    /// Lucky trials may end below the floor. They count as this share of the target's distance to it.
    private static let leastDistance = 0.1
    /// For a program's own model, the target is at most the loss after 1/32 of a run. While it is still above twice the
    /// best loss, the longer parts lower it further.
    private static let partsOfOwnModel = [32.0, 16, 8, 4, 2]
    /// A single worker with a larger gap needs several doublings to reach the target.
    private static let farGap = 1.0

    private(set) var record: RaceTarget
    /// The loss of a model that has learnt nothing.
    private let start: Double
    /// The distance from the target down to the floor, a loss that very long runs would approach.
    private var scale: Double
    /// The length of the longest trials that set the target.
    private let rows: Double
    /// How far trials may miss the target and still count as reaching it: see `eased`.
    private var allowedGap = 0.0

    /// `singles` are the configurations of one worker that set the target. Each keeps its own length. Otherwise a slow
    /// worker that the budget has cut would ease the target for all.
    init(of singles: [Config], _ search: LossSearch) throws {
        let plan = singles[0].plan
        let reference = plan.constantLoss != nil && !plan.continuesModel ? "a constant prediction" : "the first model"
        start = try search.firstLoss(of: singles[0])
        record = plan.target
        rows = singles.map(\.rows).max() ?? 0
        if record.isGiven {
            guard start.isFinite, start > record.loss else {
                throw Missing(description: "\(reference) meets the target")
            }
            scale = Self.depthOfFloorOfGivenTarget * (start - record.loss)
            return
        }
        let best = try singles.map { try search.tuning(of: $0, rows: $0.rows).loss }.min() ?? start
        guard start.isFinite, start - best > Self.leastGain * abs(start) else {
            throw Missing(description: "one worker hardly beats \(reference)")
        }
        var loss = start - Self.shareOfGain * (start - best)
        // Without a constant, the first loss can be so high that a few steps make most of the gain.
        for single in singles where plan.constantLoss == nil {
            // Above twice the best loss, a short trial may still be learning the mean of the labels.
            for parts in Self.partsOfOwnModel where parts == Self.partsOfOwnModel[0] || loss - best > abs(best) {
                let rows = max(single.rows / parts, single.plan.fewestRows)
                loss = min(loss, try search.tuning(of: single, rows: rows).loss)
            }
        }
        scale = max(Self.depthOfFloor * (loss - best), Self.leastDepthOfFloor * abs(loss), .leastNormalMagnitude)
        record = RaceTarget(loss: loss, isOnTestRows: record.isOnTestRows, isSample: record.isSample, isGiven: false)
        record.isShortened = singles.contains { $0.rows < $0.plannedRows } ? true : nil
    }

    /// The gap of a loss. The distance to the floor falls about like a power of the rows, so the gap is about linear in
    /// their logarithm. A trial that has diverged counts as one that has learnt nothing.
    private func gap(of loss: Double) -> Double {
        let relativeDistance = 1 + (min(loss, start) - record.loss) / scale
        return log(max(Self.leastDistance, relativeDistance)) - allowedGap
    }

    /// The target for delayed trials. `fresh` has twice the rows needed and no delays, and the same seeds as they have.
    ///
    /// Suppose that the shorter trials have `reached` a gap of -0.1, and `fresh` ends at +0.2 although it is longer.
    /// Then its seeds are unlucky by at least 0.3, and the delayed trials may miss the target by as much.
    /// If `reached` ends below `gapOfTwiceTheRows`, that may be its own luck, so it counts only as that gap.
    func eased(for fresh: Rung, after reached: Rung) -> Target {
        var eased = self
        eased.allowedGap = max(0, fresh.gap - max(reached.gap, Self.gapOfTwiceTheRows))
        return eased
    }

    /// The trials of one length and delay, at their best step size and its neighbours.
    struct Rung {
        let best: LossTable.Place
        /// The rows or the delay of these trials, and their gaps by step size and seed.
        let side: TargetCrossing.Side
        /// The median gap of the best step size.
        let gap: Double
        /// The losses by step size and seed.
        let losses: [[Double]]
        /// Whether `gap` is below the gap of a model that has learnt nothing.
        let hasLearnt: Bool

        var reaches: Bool { gap <= 0 }
        var missesWithAllSeeds: Bool { side.gaps.joined().allSatisfy { $0 > 0 } }
    }

    /// The rung with the length and the delay of `place`. The search for its step size begins at that of `place`.
    func rung(
        of config: Config, near place: LossTable.Place, seeds: Int, on grid: LossSearch.Grid, _ search: LossSearch
    )
        throws -> Rung
    {
        let places = try search.bestSteps(of: config, from: place, seeds: seeds, on: grid)
        let losses = try search.losses(of: config, at: places, seeds: seeds)
        let gaps = losses.map { $0.map(gap) }
        let lowest = gaps.compactMap(\.midpointMedian).min() ?? 0
        // Trials use whole minibatches. `usedRows` is 0 if all of them have diverged.
        let usedRows = config.losses.table[places[0]].usedRows
        let position = place.tau.map { Double($0) } ?? (usedRows > 0 ? usedRows : place.rows)
        return Rung(
            best: places[0], side: (position, gaps), gap: lowest, losses: losses, hasLearnt: lowest < gap(of: start))
    }

    /// Where the loss crosses the target between two rungs.
    ///
    /// Twice the rows at best halve the distance to the floor. If the loss has fallen further, the floor must be lower
    /// than was assumed. Without this correction, the rows needed would come out up to a sixth too few.
    private func crossing(of config: Config, missing: Rung, reaching: Rung) -> TargetCrossing {
        func loss(of rung: Rung) -> Double { min(start, rung.losses.compactMap(\.midpointMedian).min() ?? start) }
        var fitted = self
        if missing.best.tau == nil {
            // This solves loss(reaching) - floor = (loss(missing) - floor) / 2.
            let floor = 2 * loss(of: reaching) - loss(of: missing)
            fitted.scale = max(scale, record.loss - floor)
            // The loss of a built-in model is never negative. A lower floor would give too many rows.
            if config.plan.constantLoss != nil && record.loss > 0 { fitted.scale = min(fitted.scale, record.loss) }
        }
        func side(of rung: Rung) -> TargetCrossing.Side { (rung.side.position, rung.losses.map { $0.map(fitted.gap) }) }
        return TargetCrossing(missing: side(of: missing), reaching: side(of: reaching))
    }

    /// A place near the target, for a single worker that has set it. One seed is enough to skip far shorter lengths.
    func approach(for config: Config, _ search: LossSearch) throws -> LossTable.Place {
        var place = try search.firstPlace(of: config)
        while 2 * place.rows < rows, try gap(of: search.median(of: config, at: place, seeds: 1)) > Self.farGap {
            place.rows *= 2
        }
        return place
    }

    /// Moves from rung to rung, until one misses the target and its neighbour reaches it. `next` returns a harder place
    /// for a rung that reaches the target, and an easier one otherwise. It returns nil at the end of the ladder.
    ///
    /// Powers of two lead near the target, unless `start` is already there. Half steps then give the result.
    func enclose(
        for config: Config, from start: LossTable.Place, isNear: Bool, seeds: Int, _ search: LossSearch,
        next: (Rung) -> LossTable.Place?
    ) throws -> (last: Rung, crossing: TargetCrossing?) {
        func walk(from start: LossTable.Place, on grid: LossSearch.Grid) throws -> (Rung, TargetCrossing?) {
            var current = try rung(of: config, near: start, seeds: seeds, on: grid, search)
            while let place = next(current) {
                let neighbour = try rung(of: config, near: place, seeds: seeds, on: grid, search)
                if neighbour.reaches != current.reaches {
                    let (missing, reaching) = current.reaches ? (neighbour, current) : (current, neighbour)
                    return (reaching, self.crossing(of: config, missing: missing, reaching: reaching))
                }
                current = neighbour
            }
            return (current, nil)
        }
        if isNear { return try walk(from: start, on: .halfSteps) }
        let (last, crossing) = try walk(from: start, on: .powersOfTwo)
        return crossing != nil ? try walk(from: last.best, on: .halfSteps) : (last, crossing)
    }
}
