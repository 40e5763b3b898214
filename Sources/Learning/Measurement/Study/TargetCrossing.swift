// Computes where the losses of a study's trials cross its target, and how much that depends on their seeds.

internal import Glibc
internal import Platform

/// The trials (complete runs) at two neighbouring lengths or delays, called sides. By their medians, one side misses
/// the target loss and the other reaches it.
///
/// A trial's gap is log((loss - best) / (target - best)), where `best` is the loss that very long runs would approach.
package struct TargetCrossing {
    /// The length or the delay, and the gaps to the target by step size and seed. A gap of at most 0 reaches it.
    package typealias Side = (position: Double, gaps: [[Double]])

    package static let mostSeeds = 32
    private static let resamples = 128
    /// Beyond the two sides, the gap is assumed to fall by this much from one doubling to the next. That holds if the
    /// distance to the best loss falls like 1 / sqrt(rows). Most fall faster, so this overestimates the error.
    private static let usualFall = log(2.0) / 2
    /// A resample may place the crossing this many doublings beyond the two sides.
    private static let mostDoublingsBeyond = 2.0

    private let missing: SortedSide
    private let reaching: SortedSide

    package init(missing: Side, reaching: Side) {
        self.missing = SortedSide(missing)
        self.reaching = SortedSide(reaching)
    }

    private var seedCount: Int { reaching.gaps[0].count }

    /// The length or the delay at which the median gap is 0, interpolated on a logarithmic scale.
    package var position: Double { position(seeds: Array(0..<seedCount)) }

    /// The position for each resample of the seeds. Each resample chooses its step sizes anew.
    package var resampled: [Double] { (1...Self.resamples).map { position(seeds: seeds(ofResample: $0)) } }

    /// The standard error of a delay, if the length of its trials is a multiple of the rows needed. The delay that a
    /// trial tolerates grows about in proportion to its length, so it also has the random error of these rows.
    package func standardError(withRows resampledRows: [Double]) -> Double? {
        Self.relativeError(of: zip(resampled, resampledRows).map(*), seeds: seedCount).map { $0 * position }
    }

    /// The standard error of a value's logarithm, from its resamples of `seeds` seeds.
    package static func relativeError(of resampled: [Double], seeds: Int) -> Double? {
        // The factor sqrt(resamples) turns the error of their mean into their standard deviation. The factor
        // sqrt(seeds / (seeds - 1)) corrects for the bootstrap, which underestimates the variance of a small sample.
        MeanRatio(resampled)?.logarithm.standardError.map {
            $0 * (Double(resampled.count) * Double(seeds) / Double(seeds - 1)).squareRoot()
        }
    }

    private func position(seeds: [Int]) -> Double {
        var counts = [Int](repeating: 0, count: seedCount)
        for seed in seeds { counts[seed] += 1 }
        let missingGap = missing.lowestMedian(counts: counts)
        let reachingGap = reaching.lowestMedian(counts: counts)
        // The way from `missing` (0) to `reaching` (1). In a resample, both sides can reach the target, or both can
        // miss it. The first two branches then extrapolate.
        let share =
            if missingGap <= 0 {
                max(-Self.mostDoublingsBeyond, missingGap / Self.usualFall)
            } else if reachingGap > 0 {
                1 + min(Self.mostDoublingsBeyond, reachingGap / Self.usualFall)
            } else {
                missingGap / (missingGap - reachingGap)
            }
        return missing.position * pow(reaching.position / missing.position, share)
    }

    /// Draws the seeds of one bootstrap resample. All configurations draw the same numbers, and skip the seeds that
    /// they lack. So the variation that two configurations share cancels in their ratio.
    private func seeds(ofResample number: Int) -> [Int] {
        // Fibonacci hashing of the number. Its upper 48 bits become the state of `erand48`.
        let mixed = UInt64(number) &* 0x9E37_79B9_7F4A_7C15
        var state = [16, 32, 48].map { UInt16(truncatingIfNeeded: mixed >> $0) }
        var seeds: [Int] = []
        while seeds.count < seedCount {
            let seed = unsafe Int(erand48(&state) * Double(Self.mostSeeds))
            if seed < seedCount { seeds.append(seed) }
        }
        return seeds
    }
}

/// A side whose gaps are sorted once, so that the hundreds of medians of its resamples need no sorting.
private struct SortedSide {
    let position: Double
    /// For each step size.
    let gaps: [[(seed: Int, gap: Double)]]

    init(_ side: TargetCrossing.Side) {
        position = side.position
        gaps = side.gaps.map { $0.enumerated().map { (seed: $0, gap: $1) }.sorted { $0.gap < $1.gap } }
    }

    /// The lowest median of any step size, if each seed counts as often as `counts` says. The counts add up to the
    /// number of seeds.
    func lowestMedian(counts: [Int]) -> Double {
        gaps.lazy.map { sorted in
            func gap(atRank rank: Int) -> Double {
                var seen = 0
                for (seed, gap) in sorted {
                    seen += counts[seed]
                    if seen > rank { return gap }
                }
                return .nan
            }
            return (gap(atRank: (counts.count - 1) / 2) + gap(atRank: counts.count / 2)) / 2
        }.min() ?? 0
    }
}
