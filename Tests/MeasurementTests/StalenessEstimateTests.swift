import Measurement
import Testing

/// Tests the mean staleness of runs in which only a sample of the updates was stamped.
@Suite struct StalenessEstimateTests {
    /// A log of updates that take 10 ticks each, with a clock reading every 10 updates. If there is an `absence`, the
    /// worker is away for 4,000 ticks after update 105. The value says whether this interrupted an update; nil if
    /// unknown.
    private static func log(updates: UInt64, absence: Bool?...) throws -> UpdateProbe {
        let probe = try UpdateProbe(
            capacity: 1_000, thresholds: .init(absence: 1_000, logPeriod: 500),
            contextSwitches: { 0 })
        probe.begin(Self.windows, at: 0, completed: 0)
        for completed in stride(from: 10, through: updates, by: 10) {
            let isAway = !absence.isEmpty && completed > 100
            probe.look(
                at: completed * 10 + (isAway ? 4_000 : 0), completed: completed,
                interrupted: isAway && completed == 110 ? absence[0] : false)
        }
        probe.finish(at: 10_000, completed: updates)
        return probe
    }

    /// A schedule of sampling windows in which no window opens during these logs.
    private static let windows = ProbeWindows(
        start: 0, period: 1 << 40, length: 1, counted: 0..<1, updatesPerLook: 10, seed: 1)

    private static func merged(_ probes: [UpdateProbe]) -> [UpdateMerge.Result] {
        probes.indices.map { rank in
            var result = UpdateMerge.Result(workers: probes.count)
            UpdateMerge.merge(
                rank: rank, of: probes, staleness: StalenessRecorder(), readSpan: StalenessRecorder(), into: &result)
            return result
        }
    }

    /// An estimate with f = 0.5 and fe = 0.6, without an error.
    private static func estimate() -> StalenessEstimate {
        var estimate = StalenessEstimate()
        var result = UpdateMerge.Result(workers: 2)
        result.windows = (0..<2).map { .init(index: $0, ticks: (50, 100), updates: (6, 10)) }
        estimate.add(windowsOf: [result])
        return estimate
    }

    @Test func `a worker that was away made half of the updates around its absence before, and half after it`() throws {
        var applied = UpdateCountCursor(try Self.log(updates: 600, absence: true))
        let counts = [500, 1_000, 1_049, 1_050, 3_000, 5_050, 5_070, 5_100, 10_000].map { applied.count(at: $0) }
        #expect(counts == [50, 100, 104, 105, 105, 105, 107, 110, 600])
    }

    /// While worker 0 was away for 4,000 ticks, worker 1 made 400 of its 1,000 updates.
    @Test(arguments: [(true, 400.0), (nil, 200)] as [(Bool?, Double)])
    func `what others did during an absence counts in full, or by f if nobody knows where the worker was`(
        interrupted: Bool?, missed: Double
    ) throws {
        let probes = [try Self.log(updates: 600, absence: interrupted), try Self.log(updates: 1_000)]
        let (results, estimate) = (Self.merged(probes), Self.estimate())
        let parts = try #require(estimate.parts(results, logPeriod: 500))
        // There are 1,600 updates. While at work, each worker saw 600 updates of the other.
        #expect(abs(parts.concurrency.meanUpdates - 0.6 * 1_200 / 1_600) < 1e-12)
        #expect(abs(parts.interruption.meanUpdates - missed / 1_600) < 1e-12)
        #expect(estimate.delayedBy(results) == [[0, 360 + UInt64(missed)], [360, 0]])

        // During the absence of 4,000 ticks, the other worker made an update every 10 ticks.
        let interpolation = 500.0 * 400 / 4_000 * (1.0 / 6).squareRoot() / 1_600
        func root(_ errors: Double...) -> Double { errors.reduce(0) { $0 + $1 * $1 }.squareRoot() }
        let share = interrupted == nil ? 0.25 : StalenessEstimate.misplaced
        let place = share.squareRoot() * 400 / 1_600
        #expect(abs(parts.concurrency.standardErrorUpdates - root(interpolation, 0.0015 * 0.75, 0.01 * 0.45)) < 1e-9)
        let expected = root(interpolation, 0.0015, 0.005 * missed / 1_600, place)
        #expect(abs(parts.interruption.standardErrorUpdates - expected) < 1e-9)
    }

    @Test func `the parts add up to the mean, and so do the rows of who delayed whom`() throws {
        let results = Self.merged([try Self.log(updates: 600, absence: true), try Self.log(updates: 1_000)])
        let stamped = (0..<2).map { _ in StalenessRecorder() }
        for recorder in stamped {
            recorder.record(0, count: 3)
            recorder.record(1, count: 7)
        }
        let summary = StalenessSummary(
            every: 127, Self.estimate(), results, stamped: stamped, readSpans: [], logPeriod: 500)
        let parts = try #require(summary.parts)
        #expect(parts.total.meanUpdates == summary.all.mean && summary.all.mean == 1_120.0 / 1_600)
        #expect(
            abs(parts.concurrency.meanUpdates + parts.interruption.meanUpdates - parts.total.meanUpdates) < 1e-12)
        for (worker, row) in zip(summary.perWorker, try #require(summary.delayedBy)) {
            #expect((worker.mean * Double(worker.count)).rounded() == Double(row.reduce(0, +)))
        }
        // The stamped updates stand for the 599 that were not interrupted.
        #expect(summary.perWorker[0].histogram == [[0, 180], [1, 419], [400, 1]])
        #expect(summary.all.count == 1_600 && summary.all.max == 400)
    }

    @Test func `a ratio's error follows from how the windows differ`() {
        var ratio = RatioEstimate()
        #expect(ratio.value == nil)
        for (x, y) in [(1.0, 2.0), (3, 4), (2, 4)] { ratio.add(x, over: y) }
        // The ratio is 6 / 10. The differences x - 0.6 y are -0.2, 0.6 and -0.4.
        #expect(ratio.value == 0.6)
        #expect(abs(ratio.standardError - (0.56 * 3 / 2).squareRoot() / 10) < 1e-12)
    }

    @Test func `where every update is known, those that were not interrupted say what concurrency causes`() throws {
        let parts = try #require(StalenessParts(count: 10, sum: 109, interrupted: (1, 100)))
        #expect(parts.concurrency.meanUpdates == 1 && parts.total.meanUpdates == 10.9)
        #expect(abs(parts.interruption.meanUpdates - 9.9) < 1e-12 && parts.interruptedUpdates == 1)
        #expect(StalenessParts(count: 0, sum: 0, interrupted: (0, 0)) == nil)
    }

    /// Workers that sleep now and then. In a third of the cases, they sleep between a write and the next read.
    private static func sleepers(every: Int, seed: UInt64, ticks: UInt64 = 2_000_000) throws -> SimulatedWorkers {
        var simulated = SimulatedWorkers(workers: 3)
        simulated.sleepEvery = 400
        simulated.thresholds = .init(absence: 5_000, logPeriod: 10_000)
        try simulated.run(every: every, ticks: ticks, seed: seed)
        return simulated
    }

    @Test func `the estimate is about as close to the truth as it says`() throws {
        var held = (concurrency: 0, interruption: 0, total: 0)
        for seed in 1...10 {
            let simulated = try Self.sleepers(every: 31, seed: UInt64(seed))
            var estimate = StalenessEstimate()
            estimate.add(windowsOf: simulated.results)
            let parts = try #require(estimate.parts(simulated.results, logPeriod: 10_000))
            func holds(_ mean: StalenessParts.Mean, _ truth: Double) -> Int {
                abs(mean.meanUpdates - truth) <= 2 * mean.standardErrorUpdates ? 1 : 0
            }
            let (total, interruption) = simulated.exactMeans
            #expect(interruption > 0.2 * total)
            held.concurrency += holds(parts.concurrency, total - interruption)
            held.interruption += holds(parts.interruption, interruption)
            held.total += holds(parts.total, total)
        }
        #expect(min(held.concurrency, held.interruption, held.total) >= 8, "\(held)")
    }

    @Test func `replaying updates that were all stamped gives the log of a worker that stamped a sample`() throws {
        let (all, sample) = (try Self.sleepers(every: 1, seed: 5), try Self.sleepers(every: 31, seed: 5))
        for rank in 0..<3 {
            let replayed = try all.makeProbe(ticks: 2_000_000)
            replayed.replay(all.probes[rank], in: SimulatedWorkers.windows(every: 31))
            let (found, expected) = (replayed, sample.probes[rank])
            #expect(found.count == expected.count)
            for index in 0..<min(found.count, expected.count) {
                let (a, b) = (found[index], expected[index])
                #expect((a.begin, a.readEnd, a.write, a.completed) == (b.begin, b.readEnd, b.write, b.completed))
            }
        }
    }
}
