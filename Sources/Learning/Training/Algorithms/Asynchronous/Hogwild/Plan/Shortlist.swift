// Decides which worker counts and layouts a trial times, and which of them wins.

/// A number of workers with a layout, and its speed over a whole run.
struct WorkerCandidate: Equatable {
    let workers: Int
    /// Nil if the algorithm has no layout to choose.
    var layout: HogwildLayout?
    /// The estimated or measured speed; 0 if it is unknown.
    var rowsPerSecond = 0.0
}

/// The candidates for a timing trial. The trial times `starts` first, and then tries the worker counts next to the
/// winner until none is better.
struct Shortlist {
    /// A larger worker count is only chosen if it is faster by this factor. More workers have staler gradients, and
    /// take cores from other programs.
    static let minSpeedUp = 1.15
    /// The factor by which an estimate may be wrong. A candidate is not timed if its estimate trails the best one by
    /// more.
    private static let estimateError = 4.0
    /// Without an estimate, consecutive worker counts differ by about this factor at most.
    private static let maxGrowthFactor = 8

    /// Sorted by worker count.
    let candidates: [WorkerCandidate]
    /// The candidates that are timed first.
    let starts: [WorkerCandidate]
    /// Among the promising candidates, the one with the most workers. It is always timed, because the speed can drop
    /// when the workers no longer share one cache, and rise again with many more workers.
    private var largest: WorkerCandidate?

    /// Starts with the best worker count of each layout. `estimated` must be sorted by worker count.
    init(estimated: [WorkerCandidate]) {
        let minSpeed = (estimated.map(\.rowsPerSecond).max() ?? 0) / Self.estimateError
        let promising = estimated.filter { $0.rowsPerSecond >= minSpeed }
        candidates = promising
        starts = HogwildLayout.allCases.compactMap { layout in Self.winner(promising.filter { $0.layout == layout }) }
        largest = Self.winner(promising.filter { $0.workers == promising.last?.workers })
    }

    /// Starts with one worker, and goes through the counts that fill a cache, a node and a socket, up to `most`.
    init(upTo most: Int, _ distances: CoreDistances) {
        var counts = [1]
        // Skip a count that is more than two thirds of the one that it leads up to.
        func isWellBelow(_ count: Int, _ target: Int) -> Bool { 3 * count <= 2 * target }
        let targets = distances.boundaryCounts.filter { isWellBelow($0, most) } + [most]
        for target in targets {
            while isWellBelow(Self.maxGrowthFactor * counts.last!, target) {
                counts.append(Self.maxGrowthFactor * counts.last!)
            }
            if target > counts.last! { counts.append(target) }
        }
        candidates = counts.map { WorkerCandidate(workers: $0) }
        starts = [candidates[0]]
    }

    /// Returns the candidate with the fewest workers, among those whose speed is within a factor of `minSpeedUp` of the
    /// best. If several have equally few workers, the fastest wins.
    static func winner(_ speeds: [WorkerCandidate]) -> WorkerCandidate? {
        let best = speeds.map(\.rowsPerSecond).max() ?? 0
        return speeds.filter { minSpeedUp * $0.rowsPerSecond >= best }.min {
            ($0.workers, -$0.rowsPerSecond) < ($1.workers, -$1.rowsPerSecond)
        }
    }

    /// Returns the candidates that were timed, with their speeds. `speed` returns nil if a candidate cannot run.
    func search(_ speed: (WorkerCandidate) -> Double?) -> [WorkerCandidate] {
        var tried = [WorkerCandidate]()
        var timed = [WorkerCandidate]()
        func time(_ candidate: WorkerCandidate) {
            tried.append(candidate)
            guard let rate = speed(candidate) else { return }
            timed.append(WorkerCandidate(workers: candidate.workers, layout: candidate.layout, rowsPerSecond: rate))
        }
        starts.forEach(time)
        while let best = Self.winner(timed) {
            let wanted = neighbours(of: best) + [largest].compactMap(\.self)
            guard let next = wanted.first(where: { !tried.contains($0) }) else { break }
            time(next)
        }
        return timed
    }

    /// The next larger and the next smaller count with the same layout. A single worker belongs to every layout.
    private func neighbours(of middle: WorkerCandidate) -> [WorkerCandidate] {
        let sameLayout = candidates.filter { $0.layout == middle.layout || $0.workers == 1 }
        let larger = sameLayout.first { $0.workers > middle.workers }
        let smaller = sameLayout.last { $0.workers < middle.workers }
        return [larger, smaller].compactMap(\.self)
    }
}
