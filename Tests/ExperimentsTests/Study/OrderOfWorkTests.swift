import Measurement
import Testing

@testable import Experiments

/// What a study does first, what it does last, and how it divides its budget.
@Suite struct OrderOfWorkTests {
    /// One algorithm for each pace, with 1 and 2 workers. Two workers have runs that only measure tau.
    private func withTauRuns(paces: [Double], rows: Double) -> ScriptedTrials {
        let trials = ScriptedTrials(paces.map { pace in [1, 2].map { .init(workers: $0, secondsPerRow: pace) } })
        for index in trials.configs.indices where index % 2 == 1 { trials.configs[index].rowsOfTauRun = rows }
        return trials
    }

    @Test(arguments: [(1e6, 1e6), (1e3, 4 * ScriptedTrials.epochRows)])
    func `the distributions come first, and are never shorter than the long runs`(wanted: Double, made: Double) throws {
        let trials = withTauRuns(paces: [1e-6, 1e-6], rows: wanted)
        try trials.study(budget: 60)
        #expect(trials.record.rowsOfTauRuns == [1: made, 3: made])
        let lastTauRun = try #require(trials.events.last { $0.name.hasPrefix("tau") })
        #expect(trials.secondsOfTrials.values.allSatisfy { $0.lowerBound >= lastTauRun.seconds })
    }

    @Test func `the distributions take a quarter of the budget, and a quick one leaves time to slow ones`() throws {
        let paces = [2e-6, 1e-7, 2e-6]
        let trials = withTauRuns(paces: paces, rows: 1e7)
        #expect(try !trials.study(budget: 60) && trials.seconds < 61)
        let seconds = paces.indices.map { paces[$0] * (trials.record.rowsOfTauRuns[2 * $0 + 1] ?? 0) }
        #expect(zip(seconds, [7, 1, 7]).allSatisfy { abs($0 - $1) < 0.2 }, "\(seconds)")
        #expect(trials.record.races.allSatisfy { $0?.own != nil })
    }

    @Test func `a distribution that takes far longer than predicted leaves time to the others`() throws {
        let trials = withTauRuns(paces: [1e-6, 1e-6, 1e-6], rows: 1e7)
        trials.slowdown = (ofTrials: 1, ofOthers: 3)
        try trials.study(budget: 60)
        #expect(trials.record.rowsOfTauRuns.count == 3 && trials.seconds < 1.5 * 60)
    }

    @Test func `a budget that the long runs exceed has no time for further distributions`() throws {
        let trials = withTauRuns(paces: [1e-3], rows: 1e7)
        #expect(try trials.study(budget: 1) && trials.record.rowsOfTauRuns.isEmpty)
    }

    @Test func `on the virtual clock, the machine changes neither the lengths nor what is tuned`() throws {
        let records = try [1e-8, 1e-5].map { pace in
            let trials = withTauRuns(paces: [pace, pace], rows: 1e7)
            for index in trials.configs.indices {
                trials.configs[index].isVirtual = true
                trials.configs[index].hasOpenLength = true
            }
            // Even at its shortest length, tuning this configuration would take 5 s of counted work.
            trials.configs[3].workOfRun.secondsPerRow = 1e-4
            trials.configs[3].work = trials.configs[3].workOfRun
            try trials.study(budget: 8)
            return trials.record
        }
        #expect(records[0].lengths == records[1].lengths && records[0].steps == records[1].steps)
        #expect(records[0].rowsOfTauRuns == records[1].rowsOfTauRuns && records[0].rowsOfTauRuns[1] != nil)
        #expect(records[0].steps.keys.sorted() == [0, 1, 2])
    }

    /// Two algorithms with seven worker counts. The budget is too small for all answers.
    @Test func `with many worker counts, the middle one and the largest get their answers first`() throws {
        let counts = [1, 2, 4, 8, 16, 32, 64]
        let trials = ScriptedTrials([0, 1].map { _ in counts.map { .init(workers: $0, secondsPerRow: 1e-5) } })
        #expect(try !trials.study(budget: 60) && trials.seconds < 66)
        let few = [0, 3, 6, 7, 10, 13]
        #expect(few.allSatisfy { trials.record.races[$0]?.own?.isLowerBound == false })
        let lastOfFew = few.compactMap { trials.secondsOfTrials[$0]?.lowerBound }.reduce(0, max)
        #expect(trials.secondsOfTrials.allSatisfy { few.contains($0.key) || $0.value.lowerBound > lastOfFew })
        #expect(trials.record.races.allSatisfy { $0?.ownSpeeds?.count ?? 0 >= Timings.firstRounds })
        #expect(trials.record.lengths.count == 14)
    }

    /// Setting up a run takes so long that three rounds of all timings would take a third of the budget.
    @Test func `the first answers do not wait for slow timings of the other worker counts`() throws {
        let trials = ScriptedTrials([(1...64).map { .init(workers: $0, secondsPerRow: 1e-7) }])
        trials.secondsOfSetUp = 0.1
        for index in trials.configs.indices { trials.configs[index].mayBeTimedFirst = false }
        try trials.study(budget: 60)
        let firstOfOthers = try #require(trials.events.first { $0.name == "run 1" }).seconds
        let timed = trials.events.filter { $0.name.hasPrefix("timing") && $0.seconds < firstOfOthers }
        #expect(Set(timed.map(\.name)) == ["timing 0", "timing 32", "timing 63"])
    }

    /// One timing of 64 workers takes 8 s, as if they had to share a few cores.
    @Test func `a largest N that is very slow leaves the middle one its answer`() throws {
        let counts = [1, 2, 4, 8, 16, 32, 64]
        let trials = ScriptedTrials([counts.map { .init(workers: $0, secondsPerRow: $0 < 64 ? 1e-6 : 2e-3) }])
        try trials.study(budget: 30)
        #expect(trials.record.races[3]?.own?.isLowerBound == false && trials.seconds < 45)
    }

    @Test func `an alternative is searched for last`() throws {
        let trials = ScriptedTrials([[1, 8, 8].map { .init(workers: $0, secondsPerRow: 1e-6) }])
        trials.configs[2].alternativeTo = 1
        trials.configs[2].runCount = 0
        try trials.study()
        let first = try #require(trials.secondsOfTrials[2]).lowerBound
        #expect(trials.events.allSatisfy { $0.seconds <= first } && trials.record.races[2]?.own?.seeds == 8)
        #expect(try #require(trials.secondsOfTrials[1]).upperBound < first)
    }

    @Test func `a configuration that is only timed has short runs and no trials`() throws {
        let trials = withTauRuns(paces: [1e-6, 1e-5], rows: 1e5)
        for index in 2...3 {
            trials.configs[index].isOnlyTimed = true
            trials.configs[index].isQuick = true
            trials.configs[index].hasTrials = false
            trials.configs[index].isTuned = false
            trials.configs[index].repeatCount = 0
            trials.configs[index].hasControls = false
        }
        try trials.study(budget: 60)
        let race = try #require(trials.record.races[3])
        #expect(race.own == nil && race.omission == nil && race.ownSpeeds?.count == Timings.allRounds)
        #expect(trials.secondsOfTrials.keys.sorted() == [0, 1] && trials.record.rowsOfTauRuns[3] == 1e5)
        #expect(trials.record.lengths[3] == ScriptedTrials.epochRows / 2)
    }
}
