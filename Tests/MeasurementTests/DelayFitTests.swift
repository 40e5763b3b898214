import Measurement
import TestSupport
import Testing

/// The distributions of tau, and the choice between them.
@Suite struct DelayFitTests {
    private func summary(_ counts: [Int: Int], method: StalenessSummary.Method = .exact, every: Int = 1)
        -> StalenessSummary
    {
        let recorder = StalenessRecorder()
        for (tau, count) in counts { recorder.record(UInt64(tau), count: UInt64(count)) }
        return StalenessSummary(method: method, every: every, recorders: [recorder])
    }

    /// The expected counts of `updates` updates.
    private func counts(_ text: String, updates: Double) throws -> [Int: Int] {
        let law = try #require(DelayDistribution(parsing: text))
        return Dictionary(
            uniqueKeysWithValues: (0...law.largest).map { ($0, Int((updates * law.probability(of: $0)).rounded())) })
    }

    @Test(arguments: [
        ("constant:3", 1.0, 3.0), ("geometric:0.5", 0.0625, 1.0), ("poisson:2", 0.180_447_044_315_483_6, 2.0),
        ("negative-binomial:4:2", 0.131_687_242_798_353_9, 4.0), ("poisson:0", 0.0, 0.0),
        ("binomial:2.5:5", 0.3125, 2.5), ("binomial:3:3", 1.0, 3.0), ("binomial:1:2", 0.0, 1.0),
    ]) func `probabilities follow the formulas and add up to 1`(text: String, ofThree: Double, mean: Double) throws {
        let law = try #require(DelayDistribution(parsing: text))
        #expect(abs(law.probability(of: 3) - ofThree) < 1e-14 && law.mean == mean && "\(law)" == text)
        #expect(abs((-1...law.largest).reduce(0) { $0 + law.probability(of: $1) } - 1) < 1e-12)
    }

    @Test(arguments: [0.4, 7, 300, 50_000]) func `Conway-Maxwell-Poisson with nu 1 is Poisson`(mean: Double) throws {
        let conway = try #require(DelayDistribution(parsing: "conway-maxwell-poisson:\(mean):1"))
        let poisson = try #require(DelayDistribution(parsing: "poisson:\(mean)"))
        #expect(abs(conway.mean / mean - 1) < 1e-8)
        #expect(abs(conway.probability(of: Int(mean) + 1) / poisson.probability(of: Int(mean) + 1) - 1) < 1e-8)
    }

    @Test(arguments: [(15.5, 4.0), (30, 0.3)]) func `its parameters are found again`(centre: Double, nu: Double) throws
    {
        let all = summary(try counts("conway-maxwell-poisson:\(centre):\(nu)", updates: 1e6)).all
        let found = DelayFitter(all, every: 1).candidates([.conwayMaxwellPoisson, .poisson])
        let parameters = try #require(found[0].law).description.split(separator: ":").compactMap { Double($0) }
        #expect(abs(parameters[0] / centre - 1) < 0.01 && abs(parameters[1] / nu - 1) < 0.02)
        #expect(found[0].fits && found[0].distance < 0.005 && !found[1].fits)
    }

    /// The bulk follows the law, and 4 percent of the delays lie far above it.
    @Test(arguments: ["binomial:19.5:25", "constant:20"]) func `no law fits that misses the p99`(law: String) throws {
        let bulk = try counts(law, updates: 19_200)
        #expect(summary(bulk).fit?.law?.prefix(8) == law.prefix(8))
        let fit = try #require(summary(bulk.merging((26..<46).map { ($0, 40) }, uniquingKeysWith: +)).fit)
        #expect(fit.law == nil && fit.distance < 0.1)
    }

    @Test(arguments: [
        "", ":", "poisson", "poisson:", "poisson:-1", "poisson:nan", "poisson:1:2", "poisson:999999", "constant:1.5",
        "geometric:1", "negative-binomial:4", "negative-binomial:4:0", "negative-binomial:4:inf",
        "negative-binomial:10000:0.01", "uniform:1-2", "binomial:3", "binomial:16:0.5", "binomial:2:4.5",
        "binomial:0:0",
        "binomial:1:inf", "binomial:1:nan",
    ]) func `other texts are no distribution`(text: String) { #expect(DelayDistribution(parsing: text) == nil) }

    @Test(arguments: [
        "constant:0", "constant:5001", "geometric:0.75", "poisson:7", "negative-binomial:12:3", "binomial:7.5:15",
        "binomial:0.7:1", "binomial:40:127",
    ])
    func `a law is recovered from its own histogram`(text: String) throws {
        let fit = try #require(try summary(counts(text, updates: 1e9)).fit)
        #expect(fit.law == text && fit.distance < 1e-6)
    }

    @Test func `bars of several large values are compared with the probability of all of them`() throws {
        let fit = try #require(try summary(counts("poisson:5000", updates: 1e7)).fit)
        #expect(fit.law?.hasPrefix("poisson:") == true && fit.distance < 0.01)
    }

    @Test func `a second parameter needs more evidence than sampling noise`() throws {
        let counts = try counts("negative-binomial:8:100", updates: 1e6)
        #expect(summary(counts).fit?.law?.hasPrefix("negative-binomial:8:") == true)
        #expect(summary(counts, method: .sampled, every: 2_000).fit?.law?.hasPrefix("poisson:7.9") == true)
    }

    @Test func `a binomial has a standard error for its mean, and a few interrupted updates do not move it`() throws {
        let fit = try #require(try summary(counts("binomial:6:12", updates: 30_000).merging([9_000: 100]) { $1 }).fit)
        let estimates = try #require(fit.estimates)
        #expect(
            estimates.map(\.parameter) == ["mean", "trials"] && abs(estimates[0].value - 6) < 0.01
                && estimates[1].value == 12)
        // The plain mean has a standard error of sqrt(3 / 30,000) = 0.01.
        #expect((0.01...0.012).contains(try #require(estimates[0].standardError)))
    }

    @Test func `workers that nearly always take turns have a constant delay`() {
        #expect(summary([30: 2_000, 31: 98_000]).fit?.law == "constant:31")
    }

    @Test func `a few interrupted updates do not move the law`() throws {
        let staleness = try summary(counts("poisson:6", updates: 99_500).merging([40_000: 500]) { $1 })
        let law = try #require(staleness.fit?.law.flatMap(DelayDistribution.init(parsing:)))
        #expect(staleness.all.mean > 200 && "\(law)".hasPrefix("poisson:") && abs(law.mean - 6) < 0.05)
        #expect(abs(try #require(staleness.fit).distance - 0.005) < 1e-3)
    }

    @Test(arguments: [(2, 60, 0.5), (0, 1_000, 0.5), (5, 50, 0.2), (3, 1 << 50, 0.3)], [20, 100_000])
    func `no law fits two distant spikes`(spikes: (low: Int, high: Int, share: Double), updates: Int) throws {
        let high = Int(spikes.share * Double(updates))
        let fit = try #require(summary([spikes.low: updates - high, spikes.high: high]).fit)
        #expect(fit.law == nil && abs(fit.distance - spikes.share) < 0.01)
    }

    @Test func `pooled seeds have all their updates, and a law of their own`() {
        let pooled = StalenessSummary(poolingHistogramsOf: [summary([0: 250, 1: 250]), summary([1: 250, 2: 250])])
        #expect(pooled.all.histogram == [[0, 250], [1, 500], [2, 250]] && pooled.fit?.law == "binomial:1:2")
    }

    @Test func `only a measured tau has a fit`() {
        var merged = summary([3: 10])
        #expect(merged.fit == StalenessSummary.Fit(law: "constant:3", distance: 0))
        merged.counts = .mergeDelay
        #expect(merged.fit == nil && summary([:]).fit == nil && summary([0: 5], method: .serial).fit == nil)
    }

    /// Draws from a law by its cumulative probabilities.
    private func draws(_ text: String, count: Int, using random: inout SplitMix) throws -> [Int: Int] {
        let law = try #require(DelayDistribution(parsing: text))
        var counts = [Int: Int]()
        var tau = 0
        var sum = law.probability(of: 0)
        for share in (0..<count).map({ _ in Double.random(in: 0..<1, using: &random) }).sorted() {
            while sum < share { (tau, sum) = (tau + 1, sum + law.probability(of: tau + 1)) }
            counts[tau, default: 0] += 1
        }
        return counts
    }

    @Test(arguments: [
        ("negative-binomial:12:3", ["mean", "shape"], [12.0, 3]), ("poisson:7", ["mean"], [7]),
        ("geometric:0.98", ["ratio"], [0.98]),
    ])
    func `estimates scatter around the truth by their standard errors`(text: String, names: [String], truth: [Double])
        throws
    {
        var random = SplitMix(seed: 3)
        // In a smaller sample, the p99 is often off by more than a law may be.
        let fits = try (0..<40).compactMap { _ in try summary(draws(text, count: 8_000, using: &random)).fit?.estimates
        }
        .filter { $0.map(\.parameter) == names }
        try #require(fits.count >= 38)
        for k in truth.indices {
            let scores = try fits.map { try ($0[k].value - truth[k]) / #require($0[k].standardError) }
            let n = Double(scores.count)
            let (mean, square) = (scores.reduce(0, +) / n, scores.map { $0 * $0 }.reduce(0, +) / n)
            #expect(abs(mean) < 0.5 && square > 0.5 && square < 1.8)
        }
    }

    /// The mixture is not a true negative binomial, so different estimation methods would disagree on its shape.
    @Test(arguments: ["poisson:40", "geometric:0.97", "constant:0"])
    func `histograms of one process have one shape, whatever their size`(other: String) throws {
        let shapes = try [2e3, 2e4, 1e7].map { updates in
            let all = try counts("negative-binomial:15:8", updates: 0.995 * updates)
                .merging(counts(other, updates: 0.005 * updates), uniquingKeysWith: +)
            return try #require(summary(all).fit?.estimates?.last)
        }
        for shape in shapes {
            #expect(
                try shape.parameter == "shape"
                    && abs(shape.value - shapes[2].value) <= 2 * #require(shape.standardError))
        }
    }
}
