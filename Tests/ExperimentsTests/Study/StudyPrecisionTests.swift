import Glibc
import Measurement
import Testing

@testable import Experiments

/// Half steps, and more seeds for imprecise answers.
@Suite struct StudyPrecisionTests {
    /// One worker and 51, which need twice the rows. Their counted work allows only three seeds.
    private func twoConfigs(noise: Double, study: Int = 0) -> ScriptedTrials {
        let trials = ScriptedTrials([[1, 51].map { .init(workers: $0, secondsPerRow: 1e-6) }])
        for index in 0...1 { (trials.configs[index].work.secondsPerRun, trials.configs[index].repeatCount) = (1, 0) }
        trials.disturb = { loss, trial, config in
            0.2 + (loss - 0.2) * exp(noise * (ScriptedTrials.luck(study, config, trial.seed) - 0.5))
        }
        return trials
    }

    private func results(_ trials: ScriptedTrials) throws -> (own: RowsToTarget, single: RowsToTarget, chosen: Int?) {
        let race = try #require(trials.record.races[1])
        return (try #require(race.own), try #require(race.single), race.chosenSeeds)
    }

    @Test(arguments: [0.5, -0.5])
    func `half steps find a best step size between two powers of two`(offset: Double) throws {
        let trials = twoConfigs(noise: 0)
        (trials.offsetOfBestStep, trials.sharpness) = (offset, 1)
        try trials.study()
        let (own, single, _) = try results(trials)
        // A step size that is off by sqrt(2) needs a quarter more rows.
        #expect(abs(own.meanRows / single.meanRows - 2) < 0.05)
        let tolerated = try #require(trials.record.races[0]?.toleratedDelay).tau
        #expect(abs(tolerated / 50 - 1) < 0.1, "\(tolerated)")
    }

    @Test func `time that is left brings the error below a tenth`() throws {
        var errors: [Double] = []
        for study in 0..<12 {
            let trials = twoConfigs(noise: 0.8, study: study)
            try trials.study()
            let (own, single, chosen) = try results(trials)
            #expect(own.seeds == chosen && single.seeds == chosen && trials.record.lacking.isEmpty)
            errors.append(try #require(own.error(over: single)).relative)
        }
        #expect(errors.allSatisfy { $0 < 0.15 } && Double.mean(of: errors) < 0.1, "\(errors)")
    }

    @Test func `precise answers get no more seeds`() throws {
        let trials = twoConfigs(noise: 0.05)
        try trials.study()
        let (own, single, chosen) = try results(trials)
        #expect(own.seeds == 3 && single.seeds == 3 && chosen == 3)
    }

    @Test func `the later seeds have no say in their number`() throws {
        let trials = twoConfigs(noise: 2)
        let noisy = trials.disturb
        trials.disturb = { loss, trial, config in trial.seed < 3 ? noisy(loss, trial, config) : loss }
        try trials.study()
        #expect(try results(trials).own.seeds == 32)
    }

    @Test(arguments: [(0.05, 0.0, 8), (0.11, 0, 16), (0.2, 0, 32), (0.09, 0.06, 16), (0.03, 0.3, 8)])
    func `the seeds grow with the square of the error`(error: Double, ofSpeed: Double, expected: Int) {
        func rows(spread: Double) -> RowsToTarget {
            var rows = RowsToTarget(rows: [1], isLowerBound: false, isReplayed: false, stepSize: 1)
            rows.seeds = 8
            rows.resampledRows = (0..<128).map { exp($0.isMultiple(of: 2) ? spread : -spread) }
            return rows
        }
        let own = rows(spread: error * (7.0 / 8).squareRoot())
        #expect(Seeds.needed(for: own, over: rows(spread: 0), errorOfSpeed: ofSpeed) == expected)
    }

    /// With three seeds, an error of 7% leaves even a speed-up of 1.5 undecided.
    @Test func `few seeds with a small spread are not trusted`() {
        func rows(spread: Double) -> RowsToTarget {
            var rows = RowsToTarget(rows: [1], isLowerBound: false, isReplayed: false, stepSize: 1)
            rows.seeds = 3
            rows.resampledRows = (0..<128).map { exp($0.isMultiple(of: 2) ? spread : -spread) }
            return rows
        }
        #expect(Seeds.needed(for: rows(spread: 0.06), over: rows(spread: 0), errorOfSpeed: 0) >= Seeds.usual)
    }

    @Test func `the budget may stop the seeds early, and a resumed study completes them`() throws {
        let whole = twoConfigs(noise: 2)
        let cut = twoConfigs(noise: 2)
        for trials in [whole, cut] {
            for index in 0...1 { trials.configs[index].mayBeTimedFirst = false }
        }
        try whole.study()
        try cut.study(budget: 0.75 * whole.seconds)
        let (own, _, chosen) = try results(cut)
        #expect(chosen == 32 && own.seeds ?? 32 < 32 && cut.record.lacking == ["seeds"])
        #expect(cut.record.races[1]?.lacksSeeds == true)
        try cut.study()
        #expect(cut.record == whole.record && cut.record.races[1]?.lacksSeeds == false)
    }

    /// The loss falls to 0.2, far below these targets.
    @Test(arguments: [0.5, 0.6, 0.7]) func `the rows needed are right if the loss keeps falling fast`(loss: Double)
        throws
    {
        let trials = twoConfigs(noise: 0)
        for index in 0...1 {
            trials.configs[index].target = RaceTarget(loss: loss, isOnTestRows: true, isSample: false, isGiven: true)
        }
        try trials.study()
        let (own, single, _) = try results(trials)
        #expect(abs(single.meanRows / ScriptedTrials.rows(to: loss, tau: 0) - 1) < 0.01)
        #expect(abs(own.meanRows / ScriptedTrials.rows(to: loss, tau: 50) - 1) < 0.01)
    }

    @Test func `a stopped study chooses no seeds`() throws {
        let whole = twoConfigs(noise: 2)
        try whole.study()
        let stopped = twoConfigs(noise: 2)
        stopped.stoppingCall = try #require(whole.calls.lastIndex(of: "timing"))
        try stopped.study()
        #expect(try results(stopped).chosen == nil)
    }

    @Test func `a stored result stays until a resumed search has as many seeds`() {
        func result(seeds: Int, target: Double = 1) -> RaceResult {
            var result = RaceResult()
            result.target = RaceTarget(loss: target, isOnTestRows: true, isSample: false, isGiven: false)
            result.own = RowsToTarget(rows: [1], isLowerBound: false, isReplayed: false, stepSize: 1)
            result.own?.seeds = seeds
            return result
        }
        let found = [RaceResult(), result(seeds: 3), result(seeds: 32), result(seeds: 3, target: 2)]
        #expect(found.map { $0.mayReplace(result(seeds: 32)) } == [false, false, true, true])
    }
}
