import Foundation
import Measurement
import Testing

/// Means with their errors, against values from a table of Student's t.
@Suite struct SampleMeanTests {
    @Test(arguments: [(1.0, 12.706), (2, 4.303), (3, 3.182), (15, 2.131), (1_000, 1.960)])
    func `the quantiles are those of the table`(freedom: Double, quantile: Double) {
        #expect(abs(StudentT.quantile(above: 0.025, freedom: freedom) - quantile) < 1e-3)
    }

    @Test func `an interval is the mean plus or minus t standard errors`() throws {
        let mean = try #require(SampleMean([1, 2, 3, 6]))
        let error = (14.0 / 3 / 4).squareRoot()
        #expect(try mean.value == 3 && abs(try #require(mean.standardError) - error) < 1e-12)
        #expect(abs(try #require(mean.interval).upperBound - 3 - 3.182 * error) < 1e-3)
    }

    @Test func `one value has no error, equal values have none to speak of, and no value has no mean`() {
        #expect(SampleMean([5])?.standardError == nil && SampleMean([0.1, 0.1, 0.1])?.standardError == 0)
        #expect(SampleMean([]) == nil && SampleMean([1, .nan]) == nil && MeanRatio([1, 0]) == nil)
    }

    @Test func `ratios have their geometric mean`() throws {
        #expect(abs(try #require(MeanRatio([0.5, 8])).value - 2) < 1e-12)
    }
}
