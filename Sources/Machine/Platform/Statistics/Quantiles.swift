// Finds medians and weighted quantiles.

extension Collection where Element: Comparable {
    /// The middle element in ascending order; nil without elements. Of two middle elements it is the lower one, like the
    /// weighted `quantile` at 0.5.
    package var median: Element? { isEmpty ? nil : sorted()[(count - 1) / 2] }
}

extension Collection<Double> {
    /// The mean of the two middle values; nil without values. Unlike `median`, it favours neither side, which
    /// matters for a few seeds and for changes between two benchmarks.
    package var midpointMedian: Double? {
        let sorted = sorted()
        return isEmpty ? nil : (sorted[(count - 1) / 2] + sorted[count / 2]) / 2
    }
}

extension BidirectionalCollection {
    /// The index of the first element at which the sum of the weights reaches `share` of their total, such as 0.5 for
    /// the median. The elements must be in ascending order. Nil without elements.
    @inlinable package func quantile(_ share: Double, weight: (Element) -> Double) -> Index? {
        let wanted = share * reduce(0) { $0 + weight($1) }
        var sum = 0.0
        let place = firstIndex {
            sum += weight($0)
            return sum >= wanted
        }
        return place ?? indices.last
    }
}
