// Joins the distributions of tau of several seeds.

extension StalenessSummary {
    /// Whether the run has values of tau. A run on replicas of the model records their merge delay instead.
    package var countsTau: Bool { all.count > 0 && counts == .staleness }

    /// Pools several seeds: copies the first summary, replaces its histogram with that of all seeds, and fits a
    /// distribution again.
    package init(poolingHistogramsOf seeds: [StalenessSummary]) {
        self = seeds[0]
        guard seeds.count > 1 else { return }
        all.pool(seeds.map(\.all))
        overlap?.pool(seeds.compactMap(\.overlap))
        let needsNewFit = fit != nil && !all.histogram.isEmpty
        fit = needsNewFit ? DelayFitter(all, every: every).fit : nil
    }
}

extension StalenessSummary.Distribution {
    /// Replaces the histogram and its count by the sums of those of `seeds`.
    fileprivate mutating func pool(_ seeds: [Self]) {
        var countByTau: [UInt64: UInt64] = [:]
        // Each pair is [tau, count]. The limits keep sums from overflowing, whatever a file contains.
        for pair in seeds.flatMap(\.histogram) where pair.count == 2 && pair[1] > 0 {
            countByTau[min(pair[0], 1 << 50), default: 0] += min(pair[1], 1 << 40)
        }
        histogram = countByTau.sorted { $0.key < $1.key }.map { [$0.key, $0.value] }
        count = countByTau.values.reduce(0, +)
    }
}
