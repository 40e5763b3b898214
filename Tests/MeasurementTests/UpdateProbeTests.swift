import Measurement
import Testing

/// Compares the staleness that follows from the stamps in windows with the true staleness.
@Suite struct UpdateProbeTests {
    @Test(arguments: [2, 3, 5], [0, 300] as [UInt64])
    func `where all updates are stamped, staleness and who delayed whom are what happened`(
        workers: Int, sleepEvery: UInt64
    ) throws {
        var simulated = SimulatedWorkers(workers: workers)
        simulated.sleepEvery = sleepEvery
        try simulated.run(every: 1, ticks: 200_000, seed: 7)
        for rank in 0..<workers {
            let exact = simulated.exactStaleness(of: rank)
            #expect(simulated.recorders[rank].count == UInt64(exact.count))
            #expect(simulated.recorders[rank].sum == exact.reduce(0) { $0 + $1.reduce(0, +) })
            #expect(simulated.recorders[rank].maximum == exact.map { $0.reduce(0, +) }.max())
            for peer in 0..<workers {
                #expect(simulated.results[rank].delayedBy[peer] == exact.reduce(0) { $0 + $1[peer] })
            }
            #expect(simulated.readSpans[rank].sum <= simulated.recorders[rank].sum)
        }
    }

    @Test(arguments: [1, 7]) func `within a given time, only the updates of that time count`(every: Int) throws {
        var simulated = SimulatedWorkers(workers: 3)
        try simulated.run(every: every, ticks: 400_000, seed: 7)
        let together = try #require(UpdateMerge.timeTogether(simulated.probes))
        #expect(together.lowerBound == simulated.truth.map { $0[0].begin }.max())
        #expect(together.upperBound == simulated.truth.map { $0.last!.end }.min())

        let time: ClosedRange<UInt64> = 1_100_000...1_200_000
        let recorder = StalenessRecorder()
        var result = UpdateMerge.Result(workers: 3)
        UpdateMerge.merge(
            rank: 0, of: simulated.probes, during: time, staleness: recorder, readSpan: StalenessRecorder(),
            into: &result)
        let exact = zip(simulated.truth[0], simulated.exactStaleness(of: 0)).filter { time.contains($0.0.begin) }
        if every == 1 {
            #expect(recorder.count == exact.count && recorder.sum == exact.flatMap(\.1).reduce(0, +))
        } else {
            // The log is interpolated between its entries.
            let passed = simulated.applied(by: 1, at: time.upperBound) - simulated.applied(by: 1, at: time.lowerBound)
            #expect(
                abs(Int(result.logged.updates) - exact.count) < 25
                    && abs(Int(result.logged.peerUpdates[1]) - Int(passed)) < 25)
        }
    }

    /// The reported mean agrees with the true mean of workers that stamp hardly any update.
    @Test(arguments: [1, 2, 7, 61, 1_009])
    func `the mean does not depend on how many updates are looked at, nor on what stamping them costs`(every: Int)
        throws
    {
        var free = SimulatedWorkers(workers: 3)
        try free.run(every: 1 << 20, ticks: 1_000_000, seed: 3)
        var simulated = SimulatedWorkers(workers: 3)
        simulated.stampTicks = 20
        try simulated.run(every: every, ticks: every > 100 ? 20_000_000 : 2_000_000, seed: 4)
        let all = simulated.summary.all
        #expect(all.count > 200)
        #expect(abs(all.mean / free.exactMean - 1) < 0.05, "\(all.mean) for \(free.exactMean)")
        // If workers are always busy, the mean is N - 1 times the share of their time between read and write.
        let share =
            simulated.results.reduce(0) { $0 + $1.inFlightTicks } / simulated.results.reduce(0) { $0 + $1.updateTicks }
        #expect(abs(all.mean / (2 * share) - 1) < 0.05)
    }

    /// At both ends of a window, some workers do not stamp their updates. They are faster, so more of their updates
    /// fall into a stamped update of a peer.
    @Test(arguments: [3, 7, 61])
    func `the mean in windows is that of stamping all updates, however long that makes them`(every: Int) throws {
        var all = SimulatedWorkers(workers: 2)
        all.stampTicks = 40
        try all.run(every: 1, ticks: 2_000_000, seed: 5)
        var simulated = SimulatedWorkers(workers: 2)
        simulated.stampTicks = 40
        try simulated.run(every: every, ticks: 2_000_000 * UInt64(every), seed: 6)
        #expect(simulated.summary.all.count > 10_000)
        let (mean, expected) = (simulated.summary.all.mean, all.summary.all.mean)
        #expect(abs(mean / expected - 1) < 0.03, "\(mean) for \(expected)")
    }

    @Test func `the share of time together leaves out what one worker works alone`() throws {
        let probes = try (0..<2).map { _ in try UpdateProbe(capacity: 20) }
        let windows = ProbeWindows(start: 0, period: 1, length: 1, updatesPerLook: 1)
        for (probe, work) in zip(probes, [100...500, 200...700] as [ClosedRange<UInt64>]) {
            probe.begin(windows, at: work.lowerBound, completed: 0)
            probe.finish(at: work.upperBound, completed: 3)
        }
        for (rank, expected) in [(400.0, 300.0), (500, 300)].enumerated() {
            var result = UpdateMerge.Result(workers: 2)
            UpdateMerge.merge(
                rank: rank, of: probes, staleness: StalenessRecorder(), readSpan: StalenessRecorder(), into: &result)
            #expect((result.workTicks, result.togetherTicks) == expected)
        }
    }

    @Test func `an update during which its worker slept counts in full, wherever it ends`() throws {
        var simulated = SimulatedWorkers(workers: 4)
        simulated.sleepEvery = 200
        try simulated.run(every: 7, ticks: 5_000_000, seed: 11)
        // The tolerance is wide because a few updates dominate the sum, and their number in the sample varies.
        let (mean, exact) = (simulated.summary.all.mean, simulated.exactMean)
        #expect(simulated.summary.all.max > 300)
        #expect(abs(mean / exact - 1) < 0.2, "\(mean) for \(exact)")
    }

    @Test(arguments: [2, 7, 61, 1_009]) func `about one update in so many is looked at`(every: Int) throws {
        var simulated = SimulatedWorkers(workers: 2)
        try simulated.run(every: every, ticks: every > 100 ? 20_000_000 : 2_000_000, seed: 5)
        let share = Double(simulated.truth.reduce(0) { $0 + $1.count }) / Double(simulated.summary.all.count)
        #expect(share > 0.7 * Double(every) && share < 1.6 * Double(every), "one in \(share)")
    }

    @Test func `each period has one window for stamps`() {
        for every in [2, 3, 4, 61] {
            let windows = ProbeWindows(start: 1_000, period: UInt64(10 * every), length: 10, updatesPerLook: 1)
            var ticks: [UpdateProbe.Mode: Int] = [:]
            for now in 1_000..<1_000 + UInt64(40 * every) {
                let (mode, until, _) = windows.phase(at: now)
                #expect(
                    until > now && windows.phase(at: until - 1).mode == mode && windows.phase(at: until).mode != mode)
                ticks[mode, default: 0] += 1
            }
            #expect(ticks == [.stamping: 40, .away: 40 * (every - 1)])
        }
    }

    @Test func `a full log leaves the rest of the segment alone and keeps its last moment`() throws {
        let probe = try UpdateProbe(capacity: 20)
        let windows = ProbeWindows(start: 0, period: 1, length: 1, updatesPerLook: 1)
        probe.begin(windows, at: 10, completed: 0)
        var (now, completed) = (UInt64(10), UInt64(0))
        while completed < 1_000 {
            if probe.mode == .stamping {
                var window = probe.window()
                while window.isOpen(at: now) {
                    window.record(begin: now, readEnd: now + 1, write: now + 2, completed: completed)
                    now += 3
                    completed += 1
                }
                probe.leave(window, at: now, completed: completed)
            } else {
                now += 3
                completed += 1
                probe.look(at: now, completed: completed)
            }
        }
        probe.finish(at: now, completed: completed)
        #expect(probe.count <= 28)
        #expect(probe[probe.count - 1].completed == 1_000 && probe[probe.count - 1].begin == now)
    }
}
