import Measurement
import Testing

@testable import Reporting

/// Runs that differ only in their seeds, as `report` averages them.
@Suite struct RunGroupTests {
    @Test func `an estimate has the standard deviation and the standard error of a sample`() throws {
        // The mean is 5, and the squared distances from it add up to 32.
        let estimate = try #require(Estimate(any: [2, 4, 4, 4, 5, 5, 7, 9]))
        let (deviation, error) = (estimate.standardDeviation ?? 0, estimate.standardError ?? 0)
        #expect(estimate.mean == 5 && abs(deviation - (32.0 / 7).squareRoot()) < 1e-14)
        #expect(abs(error - (32.0 / 7 / 8).squareRoot()) < 1e-14)

        let single = try #require(Estimate(any: [3]))
        #expect(single.mean == 3 && single.standardDeviation == nil && single.standardError == nil)
        #expect(Estimate(any: []) == nil)
    }

    @Test func `a curve over several seeds has a range of one standard error on either side`() throws {
        let losses = [0.25, 0.5, 0.75]
        let runs = losses.enumerated().map { seed, loss in record(losses: [1, loss], seed: UInt64(seed)) }
        let groups = try figures(runs).groups
        #expect(groups.count == 1)
        let points = groups[0].curvePoints(.epochs, \.loss)
        // The standard deviation is 1/4.
        let error = 0.25 / 3.0.squareRoot()
        let (low, high) = (points[1].low ?? 0, points[1].high ?? 0)
        #expect(points.map(\.x) == [0, 1] && points.map(\.y) == [1, 0.5])
        #expect(abs(low - (0.5 - error)) < 1e-14 && abs(high - (0.5 + error)) < 1e-14)

        let alone = try figures([runs[0]]).groups[0].curvePoints(.epochs, \.loss)
        #expect(alone.allSatisfy { $0.low == nil && $0.high == nil })
    }
}
