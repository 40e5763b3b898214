import Measurement
import Testing
import Training

@testable import Experiments

/// For workers without a lock, a replay only guides the search for the rows needed.
@Suite struct RealTrialsTests {
    /// The replay has a tau of 10, but the real threads do as much harm as one of 31.
    private func trials() -> ScriptedTrials {
        let trials = ScriptedTrials([[.init(workers: 1, secondsPerRow: 1e-7), .init(workers: 32, secondsPerRow: 1e-7)]])
        trials.configs[1].isReplayed = true
        trials.configs[1].needsRealTrials = true
        trials.measuredDelays = [[10, 1]]
        return trials
    }

    private func rows(_ trials: ScriptedTrials, tau: Double) throws -> (ratio: Double, isReplayed: Bool) {
        let race = try #require(trials.record.races[1])
        let (own, target) = (try #require(race.own), try #require(race.target))
        return (own.meanRows / ScriptedTrials.rows(to: target.loss, tau: tau), own.isReplayed)
    }

    @Test func `the real threads decide`() throws {
        let trials = trials()
        try trials.study()
        let found = try rows(trials, tau: 31)
        #expect(abs(found.ratio - 1) < 0.1 && !found.isReplayed)
    }

    /// A timing for a speed returns no delays here, so the replay can only have the delays of another kind of timing.
    @Test func `speeds are timed apart from the delays that are replayed`() throws {
        let trials = trials()
        trials.failsOnThreads = true
        try trials.study()
        #expect(trials.timingsOfSpeed.keys.sorted() == [0, 1])
        #expect(trials.record.tables.contains { $0.delays == [[10, 1]] })
        #expect(StalenessRecording.exact.forSpeedMeasurement == .sampled(every: 127))
        #expect(StalenessRecording.sampled(every: 31).forSpeedMeasurement == .sampled(every: 31))
        #expect(StalenessRecording.off.forSpeedMeasurement == .off)
    }

    @Test func `without their result, the replay stays and is marked`() throws {
        let trials = trials()
        trials.failsOnThreads = true
        try trials.study()
        let found = try rows(trials, tau: 10)
        #expect(abs(found.ratio - 1) < 0.1 && found.isReplayed)
    }

    @Test func `a padded configuration is planned at the speed of its padded runs`() throws {
        let trials = ScriptedTrials([[.init(workers: 1, secondsPerRow: 1e-7)]])
        trials.configs[0].isPadded = true
        try trials.study()
        #expect(trials.calls.first == "timing")
    }
}
