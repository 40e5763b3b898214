import CodecKernels
import Testing

struct NonzerosTests {
    @Test(arguments: [1, 31, 33, 4_096, 10_007])
    func `the count is exact up to its limit, and above the limit otherwise`(count: Int) {
        let cycle: [Float] = [1, 0, -0.0, .nan, 0, .leastNormalMagnitude, 0]
        let values = (0..<count).map { cycle[$0 % cycle.count] }
        let expected = values.count { $0 != 0 }
        #expect(countNonzeros(values, count: count) == expected)
        #expect(countNonzeros(values, count: count, stoppingAbove: expected) == expected)
        for limit in [-1, 0, expected / 2, expected - 1] {
            #expect(countNonzeros(values, count: count, stoppingAbove: limit) > limit)
        }
    }
}
