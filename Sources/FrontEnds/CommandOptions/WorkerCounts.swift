// Reads --workers, which is a single count, or lists and ranges of counts.

package import Platform

extension GivenOptions {
    /// Parses --workers as counts and ranges, separated by commas. Returns nil if the option was not given.
    ///
    /// Counts double within a range: `1-16` means 1, 2, 4, 8 and 16. The upper end is always included: `3-20` means 3,
    /// 6, 12 and 20.
    package func workerCounts(in bounds: ClosedRange<Int> = 1...65_536) throws(InputError) -> [Int]? {
        guard let text = self.workers else { return nil }
        var counts: [Int] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let ends = part.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false).map {
                Int(Self.resolvingAll($0))
            }
            guard let first = ends[0], let last = ends[ends.count - 1], first <= last, bounds.contains(first),
                bounds.contains(last)
            else {
                throw InputError(
                    at: "\(Options.run.workers)", found: Int(text) == nil ? "\"\(text)\"" : text,
                    expected: "\(bounds.lowerBound) to \(bounds.upperBound), such as 2,4 or the range 2-64")
            }
            counts += Self.doubling(first...last)
        }
        // Remove duplicates, because `all` may equal a count that is also listed.
        var seen: Set<Int> = []
        return text.contains("all") ? counts.filter { seen.insert($0).inserted } : counts
    }

    /// Parses --workers for verbs that take a single count. Returns nil if the option was not given.
    package func workerCount(in bounds: ClosedRange<Int> = 1...65_536) throws(InputError) -> Int? {
        try self.workers.map { text throws(InputError) in
            try CountText.count(parsing: Self.resolvingAll(text[...]), in: bounds, at: "\(Options.run.workers)")
        }
    }

    /// Replaces `all` by the number of usable cores, and returns any other text unchanged.
    private static func resolvingAll(_ count: Substring) -> String {
        guard count == "all", let machine = try? Topology.ofThisMachine() else { return String(count) }
        return "\(machine.defaultWorkerCount)"
    }

    /// The lower bound, doubled repeatedly while it stays in the range, and then the upper bound.
    private static func doubling(_ ends: ClosedRange<Int>) -> [Int] {
        let last = ends.upperBound
        let doubled = sequence(first: ends.lowerBound) { $0 > last / 2 ? nil : 2 * $0 }
        return Array(doubled.prefix { $0 < last }) + [last]
    }
}
