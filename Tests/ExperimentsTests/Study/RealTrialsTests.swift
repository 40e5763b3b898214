import Measurement
import Testing

@testable import Experiments

/// For workers without a lock, a replay only guides the search for the rows needed.
@Suite struct RealTrialsTests {
    /// The replay has a tau of 10, but the real threads do as much harm as one of 31.
    private func trials() -> ScriptedTrials {
        let trials = ScriptedTrials([[.init(workers: 1, secondsPerRow: 1e-7), .init(workers: 32, secondsPerRow: 1e-7)]])
        trials.lines[1].isReplayed = true
        trials.lines[1].needsRealTrials = true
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

    @Test func `without their result, the replay stays and is marked`() throws {
        let trials = trials()
        trials.failsOnThreads = true
        try trials.study()
        let found = try rows(trials, tau: 10)
        #expect(abs(found.ratio - 1) < 0.1 && found.isReplayed)
    }

    @Test func `a padded line is planned at the speed of its padded runs`() throws {
        let trials = ScriptedTrials([[.init(workers: 1, secondsPerRow: 1e-7)]])
        trials.lines[0].isPadded = true
        try trials.study()
        #expect(trials.calls.first == "timing")
    }
}
