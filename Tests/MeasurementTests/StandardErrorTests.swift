import Measurement
import Testing

/// Standard errors of inputs in which no two quantities are equal, and none is 0 or 1.
@Suite struct StandardErrorTests {
    @Test func `each term of the errors of sampled staleness has its own factor`() throws {
        var result = UpdateMerge.Result(workers: 2)
        // f = 60 / 200 = 0.3, and fe = 6 / 10 = 0.6. The differences x - fe y are -0.2, 0.6 and -0.4.
        result.windows = [
            .init(index: 0, ticks: (10, 50), updates: (1, 2)), .init(index: 1, ticks: (20, 70), updates: (3, 4)),
            .init(index: 2, ticks: (30, 80), updates: (2, 4)),
        ]
        (result.logged.updates, result.logged.peerUpdates) = (1_000, [0, 7_800])
        (result.logged.missedInUpdate, result.logged.missedAtUnknownPlace) = ([0, 450], [0, 200])
        result.logged.missedBetweenUpdates = [0, 150]
        (result.logged.absences, result.logged.absentTicks) = (24, 5_000)
        (result.logged.squaresAtKnownPlace, result.logged.squaresAtUnknownPlace) = (90_000, 16_000)
        result.logged.stalenessInUpdate.record(90, count: 5)
        result.logged.stalenessAtUnknownPlace.record(20, count: 10)
        var estimate = StalenessEstimate()
        estimate.add(windowsOf: [result])
        let parts = try #require(estimate.parts([result], logPeriod: 250))

        // C = (7,800 - 800) / 1,000 = 7, so concurrency is 4.2. Interruption is (450 + 0.3 * 200) / 1,000 = 0.51.
        #expect(abs(parts.concurrency.meanUpdates - 4.2) < 1e-12 && abs(parts.interruption.meanUpdates - 0.51) < 1e-12)
        #expect(abs(parts.total.meanUpdates - 4.71) < 1e-12 && parts.interruptedUpdates == 8)
        // The variance of fe is 0.56 * 3 / 2 / 100 = 0.0084, and C^2 times that is 0.4116. Interpolation has the error
        // 250 * 800 / 5,000 * sqrt(24 / 6) / 1,000 = 0.08. The other errors are 0.0015 C and 0.01 * 4.2.
        let concurrency = [0.4116, 0.0064, 0.00011025, 0.001764].reduce(0, +)
        // The places of absences have the variance (0.3 * 0.7 * 16,000 + 0.012 * 90,000) / 1,000^2 = 0.00444. The other
        // errors are 0.08, 0.0015 and 0.005 * 0.51.
        let interruption = [0.00444, 0.0064, 0.00000225, 0.0000065025].reduce(0, +)
        #expect(abs(parts.concurrency.standardErrorUpdates - concurrency.squareRoot()) < 1e-12)
        #expect(abs(parts.interruption.standardErrorUpdates - interruption.squareRoot()) < 1e-12)
        #expect(abs(parts.total.standardErrorUpdates - (concurrency + interruption).squareRoot()) < 1e-12)
    }

    @Test func `the cost of recording has its median, both quartiles and their error`() {
        let shares = [0.09, 0.01, 0.2, 0.04, 0.02, 0.15, 0.06, 0.03, 0.3]
        let cost = MeasurementCost(secondsWith: shares.map { _ in 2 }, secondsWithout: shares.map { 2 * (1 - $0) })
        let found = [cost.lowerQuartile, cost.shareOfThroughput, cost.upperQuartile, cost.standardError]
        #expect(zip(found, [0.03, 0.06, 0.15, 0.0372]).allSatisfy { abs($0 - $1) < 1e-12 } && cost.pairs == 9)
    }

    @Test func `a constant from several draws has the standard error of their mean`() {
        // The squared distances from 5 add up to 56.
        let constant = EstimatedConstant(meanOf: [1, 3, 5, 11])
        #expect(constant.value == 5 && abs(constant.standardError - (56.0 / 3 / 4).squareRoot()) < 1e-12)
    }
}
