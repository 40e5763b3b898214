/// A fixed tree over the rank numbers: groups of 8, 32 and 64 consecutive ranks, then four times as many at each level.
///
/// With the default placement, these are the cores of an L3 cache, a NUMA node and a socket of a typical large machine.
/// The tree does not follow the actual machine, because it also fixes the order of additions, and so the bits of sums.
package enum RankTree {
    /// The number of ranks in a full group. From level 0 on: 1, 8, 32, 64, 256, 1,024 and so on.
    @inlinable package static func span(_ level: Int) -> Int {
        level < 3 ? (level == 0 ? 1 : level == 1 ? 8 : 32) : 64 << (2 * (level - 3))
    }

    /// The lowest level, at least 1, at which all `count` ranks are in one group.
    @inlinable package static func top(_ count: Int) -> Int {
        var level = 1
        while span(level) < count { level += 1 }
        return level
    }

    /// The group of `rank` at a level. Its first rank is its leader.
    @inlinable package static func group(of rank: Int, level: Int, count: Int) -> Range<Int> {
        // Rounds down to a multiple of the span, which is a power of two.
        let first = rank & -span(level)
        return first..<min(count, first + span(level))
    }

    /// The leaders of a group's subgroups, which are one level below it.
    @inlinable package static func parts(of group: Range<Int>, level: Int) -> StrideTo<Int> {
        stride(from: group.lowerBound, to: group.upperBound, by: span(level - 1))
    }
}
