// Joins the distributions of tau of several seeds.

extension StalenessSummary {
    /// Whether the run has values of tau. Replicas have a merge delay instead.
    package var countsTau: Bool { all.count > 0 && counts == .staleness }

    /// Pools several seeds: copies the first summary, replaces its histogram with that of all seeds, and fits a
    /// distribution again.
    package init(poolingHistogramsOf seeds: [StalenessSummary]) {
        self = seeds[0]
        guard seeds.count > 1 else { return }
        var counts: [UInt64: UInt64] = [:]
        // The limits keep sums from overflowing, whatever a file contains.
        for pair in seeds.flatMap(\.all.histogram) where pair.count == 2 && pair[1] > 0 {
            counts[min(pair[0], 1 << 50), default: 0] += min(pair[1], 1 << 40)
        }
        all.histogram = counts.sorted { $0.key < $1.key }.map { [$0.key, $0.value] }
        all.count = counts.values.reduce(0, +)
        fit = fit == nil || counts.isEmpty ? nil : DelayFitter(all, every: every).fit
    }
}
