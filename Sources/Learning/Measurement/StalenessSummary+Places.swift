// Relates the staleness of a run to the places of its workers on the machine.

package import Platform

extension StalenessSummary {
    /// The workers that share a last-level cache or a NUMA node.
    public struct Group: Codable, Sendable, Equatable {
        /// The number of the cache or of the node.
        public let number: Int
        /// The ranks of the workers in the group.
        public let ranks: [Int]
        /// The number of updates that were recorded for these workers.
        public let count: UInt64
        /// The mean tau of these updates. Nil if there are none.
        public let mean: Double?
        /// For these workers together: how many updates they missed from each group. It sums their rows of
        /// `StalenessSummary.delayedBy`.
        public let delayedBy: [UInt64]?
    }

    /// Adds the statistics that depend on where the workers ran. `places` lists the workers by rank, possibly followed
    /// by servers. `cpuCount` is the number of CPUs that the workers share if they are not pinned.
    package mutating func note(_ places: [Placement.Worker], cpuCount: Int) {
        guard method == .exact || method == .sampled, perWorker.count > 1, places.count >= perWorker.count else {
            return
        }
        let places = places.prefix(perWorker.count)
        let cpus = Set(places.compactMap(\.cpu))
        let usableCPUs = cpus.isEmpty ? cpuCount : cpus.count
        if places.count > usableCPUs { takesTurns = true }
        perCache = groups(by: places.map(\.cache))
        perNode = groups(by: places.map(\.node))
    }

    /// Summarises the workers by group. `numbers` has each worker's cache or node. Returns nil if any of them is
    /// unknown.
    private func groups(by numbers: [Int?]) -> [Group]? {
        guard !numbers.contains(nil) else { return nil }
        let groups = Dictionary(grouping: numbers.indices) { numbers[$0]! }.sorted { $0.key < $1.key }
        return groups.map { number, ranks in
            let count = ranks.reduce(0) { $0 + perWorker[$1].count }
            let sum = ranks.reduce(0) { $0 + perWorker[$1].mean * Double(perWorker[$1].count) }
            let delays = delayedBy.map { matrix in
                groups.map { _, otherRanks in Self.sum(of: matrix, rows: ranks, columns: otherRanks) }
            }
            return Group(
                number: number, ranks: ranks, count: count, mean: count > 0 ? sum / Double(count) : nil,
                delayedBy: delays)
        }
    }

    private static func sum(of matrix: [[UInt64]], rows: [Int], columns: [Int]) -> UInt64 {
        var total: UInt64 = 0
        for row in rows {
            for column in columns { total += matrix[row][column] }
        }
        return total
    }
}
