// Searches a geometric grid of step sizes for the best one. Any thread may use it.

/// A search that widens its grid as long as the best step size is at the edge.
struct StepSizeSearch {
    /// The result of a run with one step size, compared with the previous ones.
    enum Trial {
        case better, worse
        /// The loss decreases, but too slowly. Smaller step sizes would be even slower.
        case slow
    }

    /// The ratio of neighbouring step sizes, a power of two.
    let factor: Double
    /// The largest ratio between a step size and the first one.
    let reach: Double

    /// Tries `size`, then larger step sizes, and smaller ones if none of these is better. The caller keeps the best.
    func run(from size: Double, _ trial: (Double) throws -> Trial) rethrows {
        var ratio = 1.0
        var found = try trial(size)
        if found == .better {
            if try climb(from: 1, by: factor, { try trial($0 * size) }) { return }
        }
        // Stale gradients may require a much smaller step size.
        while found == .worse && ratio > 1 / reach {
            ratio /= factor
            found = try trial(ratio * size)
        }
        if found == .better { _ = try climb(from: ratio, by: 1 / factor) { try trial($0 * size) } }
    }

    /// Tries the ratios after `start`. Returns whether one was better.
    private func climb(from start: Double, by step: Double, _ trial: (Double) throws -> Trial) rethrows -> Bool {
        var ratio = start * step
        while (1 / reach...reach).contains(ratio), try trial(ratio) == .better { ratio *= step }
        return ratio != start * step
    }
}
