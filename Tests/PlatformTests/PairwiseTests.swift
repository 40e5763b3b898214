import TestSupport
import Testing

/// The helper with which other tests choose their cases.
@Suite struct PairwiseTests {
    @Test(arguments: [[1, 1, 1], [2, 2, 2], [3, 9, 2], [1, 4, 4], [7, 3, 15, 2], [3, 3, 3, 3]])
    func `every pair of values occurs, in few combinations`(sizes: [Int]) {
        let found = Combinations.chosen(of: sizes, environment: [:])
        #expect(found.allSatisfy { zip($0, sizes).allSatisfy { (0..<$1).contains($0) } })
        for one in sizes.indices {
            for other in 0..<one {
                #expect(Set(found.map { [$0[one], $0[other]] }).count == sizes[one] * sizes[other])
            }
        }
        let least = sizes.sorted().suffix(2).reduce(1, *)
        #expect(found.count <= 3 * least / 2 && Set(found).count == found.count)
    }

    @Test func `RELAXED_ALL_CASES gives every combination`() {
        let found = Combinations.chosen(of: [2, 3, 4], environment: ["RELAXED_ALL_CASES": "1"])
        #expect(found.count == 24 && Set(found).count == 24)
    }

    @Test func `the values come from their lists`() {
        let found = pairwise([1, 2], ["a", "b", "c"], [true], [0.5, 1.5])
        #expect(Set(found.map { "\($0.0)\($0.1)" }) == ["1a", "1b", "1c", "2a", "2b", "2c"])
        #expect(Set(pairwise([1], ["a", "b"], [true, false]).map { "\($0.1) \($0.2)" }).count == 4)
    }
}
