import Glibc
import Measurement
import Testing

@testable import Experiments

/// The searches of a study, on trials with scripted luck.
@Suite struct StudySearchTests {
    private let trials = Self.twoConfigs()
    private let longRows = 4 * ScriptedTrials.epochRows

    private static func twoConfigs() -> ScriptedTrials {
        ScriptedTrials([[1, 51].map { .init(workers: $0, secondsPerRow: 1e-6 / Double($0)) }])
    }

    private func rowsNeeded(_ trials: ScriptedTrials) throws -> Double {
        let race = try #require(trials.record.races[1])
        return try #require(race.own).meanRows / #require(race.single).meanRows
    }

    @Test(arguments: 0..<3, [0.0, .infinity]) func `one lucky or unlucky seed changes no rows needed`(
        seed: Int, odd: Double
    ) throws {
        trials.disturb = { loss, trial, config in
            config == 1 && trial.seed == seed && trial.place.stepSize > 1e-3 ? odd : loss
        }
        try trials.study()
        #expect(try abs(rowsNeeded(trials) - 2) < 0.05)
    }

    @Test(arguments: [0, 2, 6], [0.9, .infinity]) func `long runs take a step at which no seed diverged`(
        seed: Int, end: Double
    ) throws {
        let best = ScriptedTrials.bestStep(rows: longRows, tau: 0)
        trials.disturb = { [longRows] loss, trial, _ in
            let step = trial.place.stepSize
            return trial.place.rows == longRows && (step > best || step == best && trial.seed == seed) ? end : loss
        }
        try trials.study()
        #expect(trials.record.steps[0] == best / 2)
    }

    @Test func `resampling the seeds gives the spread between studies`() throws {
        var found: [Double] = []
        var errors: [Double] = []
        for study in 0..<24 {
            let trials = Self.twoConfigs()
            trials.configs[0].longestDelay = 0
            trials.disturb = { loss, trial, config in
                0.2 + (loss - 0.2)
                    * exp(0.6 * ScriptedTrials.luck(study, config, trial.seed, Int(trial.place.rows)) - 0.3)
            }
            try trials.study()
            let own = try #require(trials.record.races[1]?.own)
            found.append(own.meanRows)
            errors.append(try deviation(#require(own.resampledRows)))
        }
        #expect(try abs(log(Double.mean(of: errors) / deviation(found))) < log(1.4))
    }

    private func deviation(_ values: [Double]) throws -> Double {
        try #require(MeanRatio(values)?.logarithm.standardError) * Double(values.count).squareRoot()
    }

    @Test(arguments: [(1e-6, 32), (0.02, 8), (1, 3)]) func `counted work fixes the seeds`(work: Double, seeds: Int)
        throws
    {
        trials.configs[0].work.secondsPerRun = work
        try trials.study()
        #expect(trials.record.races[0]?.own?.seeds == seeds)
    }

    @Test func `only the cells near the best step and the target get all seeds`() throws {
        try trials.study()
        let places = trials.record.tables[1].cells.filter { $0.losses.count > 3 }.map(\.place)
        #expect(places.allSatisfy { abs(log2($0.stepSize / ScriptedTrials.bestStep(rows: $0.rows, tau: 50))) <= 2 })
        #expect(Set(places.map(\.rows)) == [32_768, 65_536])
    }

    /// The cores are moved during one round, so that round and all before it do not count.
    @Test(arguments: [(0, 12), (1, 13), (3, 15), (6, 18)])
    func `rounds at another distance are replaced`(nearProbes: Int, rounds: Int) throws {
        trials.lineNanoseconds = Array(repeating: 26, count: nearProbes) + Array(repeating: 117, count: 20)
        try trials.study()
        #expect(trials.record.races.allSatisfy { $0?.ownSpeeds?.count == rounds && $0?.lineSpans?.count == rounds })
    }

    @Test func `a configuration that never reaches the target gets a bound`() throws {
        trials.disturb = { loss, _, config in loss + 0.1 * Double(config) }
        try trials.study()
        let own = try #require(trials.record.races[1]?.own)
        #expect(try own.isLowerBound && own.seeds == 3 && rowsNeeded(trials) > 51)
    }

    /// Close to the best loss, twice the rows gain very little.
    @Test(arguments: [0.205, 0.21, 0.25]) func `the tolerated tau is right for a given target`(loss: Double) throws {
        for config in 0...1 {
            trials.configs[config].target = RaceTarget(loss: loss, isOnTestRows: true, isSample: false, isGiven: true)
        }
        try trials.study()
        let tolerated = try #require(trials.record.races[0]?.toleratedDelay)
        #expect(!tolerated.isLowerBound && abs(tolerated.tau / ScriptedTrials.toleratedTau - 1) < 0.2)
    }

    /// After a quick start, the loss falls so slowly that the default target lies on a plateau.
    @Test func `the tolerated tau is right on a plateau`() throws {
        trials.disturb = { loss, trial, _ in loss.isFinite ? 0.2 + 0.006 * log(1 + 1e3 * (loss - 0.2)) : loss }
        try trials.study()
        let tolerated = try #require(trials.record.races[0]?.toleratedDelay)
        #expect(!tolerated.isLowerBound && abs(tolerated.tau / ScriptedTrials.toleratedTau - 1) < 0.2)
    }

    /// Low losses at one length can only lower the rows needed. Twice these rows then tolerate less delay, not more.
    @Test(arguments: [0.25, 0.5]) func `a lucky length does not raise the tolerated tau`(share: Double) throws {
        var lengths: [Double] = []
        trials.disturb = { loss, trial, _ in
            if trial.seed > 2 { lengths.append(trial.place.rows) }
            return loss
        }
        try trials.study()
        let needed = try #require(trials.record.races[0]?.own?.meanRows)
        let reaching = try #require(lengths.filter { $0 > needed }.min())
        let lucky = ScriptedTrials([[.init(workers: 1, secondsPerRow: 1e-6)]])
        lucky.disturb = { loss, trial, _ in trial.place.rows == reaching ? 0.2 + share * (loss - 0.2) : loss }
        try lucky.study()
        let tolerated = try #require(lucky.record.races[0]?.toleratedDelay)
        #expect(!tolerated.isLowerBound && (0.5...1.2).contains(tolerated.tau / ScriptedTrials.toleratedTau))
    }

    @Test func `the error of the tolerated tau covers the luck of the delayed trials`() throws {
        try expectTrueErrorsOfToleratedTau { study, loss, trial in
            trial.place.tau == nil ? loss : loss + 0.02 * (ScriptedTrials.luck(study, trial.seed) - 0.5)
        }
    }

    /// As on real data, small delays do little harm here. The tolerated tau stays the same.
    @Test func `the error of the tolerated tau covers the luck of the rows needed`() throws {
        try expectTrueErrorsOfToleratedTau { study, loss, trial in
            if let tau = trial.place.tau {
                let share = Double(tau) / ScriptedTrials.toleratedTau
                return 0.2 + (loss - 0.2) * (1 + share * share) / (1 + share)
            }
            let luck = ScriptedTrials.luck(study, trial.seed)
            return 0.2 + (loss - 0.2) * exp(luck - 0.5)
        }
    }

    private func expectTrueErrorsOfToleratedTau(
        _ disturb: @escaping (_ study: Int, _ loss: Double, ScriptedTrials.Trial) -> Double
    ) throws {
        let found = try (1...30).map { study in
            let trials = ScriptedTrials([[.init(workers: 1, secondsPerRow: 1e-6)]])
            trials.disturb = { loss, trial, _ in disturb(study, loss, trial) }
            try trials.study()
            return try #require(trials.record.races[0]?.toleratedDelay)
        }
        let actual = found.map { pow($0.tau - ScriptedTrials.toleratedTau, 2) }.reduce(0, +)
        let stated = found.map { pow($0.standardError ?? 0, 2) }.reduce(0, +)
        #expect((0.7...1.5).contains((stated / actual).squareRoot()))
    }

    @Test(arguments: [100.0, 1e4]) func `a high first loss does not make an own model's target easy`(first: Double)
        throws
    {
        for config in 0...1 { trials.configs[config].constantLoss = nil }
        trials.disturb = { loss, trial, _ in trial.place.stepSize < 1e-20 ? first : loss }
        try trials.study()
        #expect(trials.record.races[0]?.target?.loss == 0.2 + 800 / (longRows / 32))
    }

    @Test(arguments: [(16.0, 16.0), (8, 8), (4, 4), (2, 2), (1, 2)])
    func `an own model that starts slowly gets its target from longer trials`(parts: Double, expected: Double) throws {
        for config in 0...1 { trials.configs[config].constantLoss = nil }
        let slowRows = longRows / parts
        trials.disturb = { loss, trial, _ in
            trial.place.stepSize < 1e-20 ? 900 : loss + (trial.place.rows < slowRows ? 1 : 0)
        }
        try trials.study()
        #expect(trials.record.races[0]?.target?.loss == 0.2 + 800 / (longRows / expected) + (parts < 2 ? 1 : 0))
    }

    @Test(arguments: [(0.0, 0.1), (39, 0)]) func `a single worker with far more work does not set the target`(
        passes: Double, gain: Double
    ) throws {
        let trials = ScriptedTrials([0, passes].map { [.init(workers: 1, secondsPerRow: 1e-6, passOverRows: $0)] })
        trials.disturb = { loss, _, config in loss - 0.1 * Double(config) }
        try trials.study()
        let target = try #require(trials.record.races[0]?.target)
        #expect(abs(target.loss - (0.05 + 0.95 * (0.2 - gain + 800 / longRows))) < 1e-9)
    }
}
