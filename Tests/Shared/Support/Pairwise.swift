import Foundation

/// Combinations of values in which each value of one list meets each value of every other list at least once.
///
/// With `RELAXED_ALL_CASES=1` in the environment it returns all combinations.
public func pairwise<A, B, C>(_ a: [A], _ b: [B], _ c: [C]) -> [(A, B, C)] {
    Combinations.chosen(of: [a.count, b.count, c.count]).map { (a[$0[0]], b[$0[1]], c[$0[2]]) }
}

public func pairwise<A, B, C, D>(_ a: [A], _ b: [B], _ c: [C], _ d: [D]) -> [(A, B, C, D)] {
    Combinations.chosen(of: [a.count, b.count, c.count, d.count]).map { (a[$0[0]], b[$0[1]], c[$0[2]], d[$0[3]]) }
}

/// Combinations of indices, with one index for each of several lists. `sizes` are the lengths of the lists.
package enum Combinations {
    package static func chosen(
        of sizes: [Int], environment: [String: String] = ProcessInfo.processInfo.environment
    ) -> [[Int]] {
        precondition(sizes.count >= 2 && !sizes.contains(0), "lists of lengths \(sizes)")
        return environment["RELAXED_ALL_CASES"] == "1" ? all(of: sizes) : coveringPairs(of: sizes)
    }

    private static func all(of sizes: [Int]) -> [[Int]] {
        sizes.reduce([[]]) { heads, size in heads.flatMap { head in (0..<size).map { head + [$0] } } }
    }

    private struct Choice: Hashable {
        let list: Int
        let index: Int
    }

    /// Starts a combination from each pair that is still missing. The other lists add the indices that cover the most
    /// new pairs.
    private static func coveringPairs(of sizes: [Int]) -> [[Int]] {
        // The longest lists come first, because each of their pairs needs a combination anyway.
        let lists = sizes.indices.sorted { (sizes[$1], $0) < (sizes[$0], $1) }
            .map { list in (0..<sizes[list]).map { Choice(list: list, index: $0) } }
        var covered: Set<[Choice]> = []
        var found: [[Int]] = []
        func complete(_ pair: [Choice]) {
            var chosen = pair
            for list in lists where !pair.contains(where: { $0.list == list[0].list }) {
                func gain(_ choice: Choice) -> Int { chosen.count { !covered.contains([$0, choice]) } }
                // The rotation makes equally good values take turns.
                let start = found.count % list.count
                chosen.append((list[start...] + list[..<start]).max { gain($0) < gain($1) }!)
            }
            for one in chosen { for other in chosen { covered.insert([one, other]) } }
            found.append(chosen.sorted { $0.list < $1.list }.map(\.index))
        }
        for (place, list) in lists.enumerated() {
            for others in lists.dropFirst(place + 1) {
                for one in list {
                    for other in others where !covered.contains([one, other]) { complete([one, other]) }
                }
            }
        }
        return found
    }
}
