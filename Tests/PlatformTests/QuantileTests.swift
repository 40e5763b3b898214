import Platform
import Testing

@Suite struct QuantileTests {
    @Test func `of two middle values, the median is the lower one`() {
        #expect([7, 1, 3].median == 3 && [7, 1, 3, 5].median == 3 && [Int]().median == nil)
        #expect([7.0, 1, 3].midpointMedian == 3 && [7.0, 1, 3, 5].midpointMedian == 4)
        #expect([Double]().midpointMedian == nil)
    }

    @Test(arguments: [(0, 0), (0.5, 0), (0.51, 1), (0.9, 1), (0.91, 3), (0.99, 3), (1, 4)])
    func `a quantile is the first element whose weights reach the share`(share: Double, index: Int) {
        #expect([50.0, 40, 0, 9, 1].quantile(share) { $0 } == index)
        #expect([Double]().quantile(share) { $0 } == nil)
    }
}
