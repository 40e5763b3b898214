import Glibc
import Measurement
import Testing

@testable import Experiments

/// How a study shares its time and its cores among its configurations.
@Suite struct StudyOnManyCoresTests {
    /// Configurations on the virtual clock, whose trials each need one thread.
    private func virtual(_ algorithms: [[ScriptedTrials.Script]], cores: Int) -> ScriptedTrials {
        let trials = ScriptedTrials(algorithms, cores: cores)
        for index in trials.configs.indices {
            trials.configs[index].isModelled = true
            trials.configs[index].isVirtual = true
            trials.configs[index].width = cores
            trials.configs[index].lengths = [trials.configs[index].lengths[0]]
        }
        return trials
    }

    @Test func `idle cores take the trials of other configurations, and change no result`() throws {
        let studies = try [1, 2, 32].map { cores in
            let trials = virtual([(1...12).map { .init(workers: $0, secondsPerRow: 1e-6) }], cores: cores)
            trials.disturb = { loss, trial, config in
                0.2 + (loss - 0.2) * exp(ScriptedTrials.luck(config, trial.seed, Int(trial.place.rows)) - 0.5)
            }
            try trials.study()
            return trials
        }
        #expect(studies[0].record == studies[1].record && studies[0].record == studies[2].record)
        // The first run begins when all configurations are tuned.
        let tuning = try studies.map { try #require($0.events.first { $0.name == "run 0" }).seconds }
        #expect(tuning[1] < 0.6 * tuning[0] && tuning[2] < tuning[1] / 4, "\(tuning)")
    }

    /// One configuration whose best step size is seven moves away from `auto`, and whose trials have a core each.
    private func farFromItsStep(cores: Int) -> ScriptedTrials {
        let trials = virtual([[.init(workers: 1, secondsPerRow: 1e-6)]], cores: cores)
        trials.configs[0].automaticStep = ScriptedTrials.bestStep(rows: 16_384, tau: 0) / 128
        return trials
    }

    @Test func `idle cores try the next step sizes, and the table gets only those that are asked for`() throws {
        let near = farFromItsStep(cores: 64)
        near.configs[0].automaticStep *= 128
        let many = farFromItsStep(cores: 64)
        let alone = farFromItsStep(cores: 1)
        for trials in [near, many, alone] { try trials.study() }
        // Without spare trials, each of the seven moves would take a batch.
        #expect(many.calls.count - near.calls.count == 1)
        #expect(many.record == alone.record)
    }

    @Test func `no spare trial has to wait for a core`() throws {
        let small = farFromItsStep(cores: 2)
        let crowded = farFromItsStep(cores: 96)
        crowded.usableCores = 2
        for trials in [small, crowded] { try trials.study() }
        #expect(abs(crowded.seconds / small.seconds - 1) < 1e-9)
    }

    @Test func `a spare trial that fails does not end its configuration`() throws {
        let whole = farFromItsStep(cores: 1)
        try whole.study()
        let asked = whole.record.tables[0]
        let trials = farFromItsStep(cores: 64)
        var failures = 0
        trials.fails = { trial, _ in
            let isSpare = trial.place.stepSize > 8 * ScriptedTrials.bestStep(rows: trial.place.rows, tau: 0)
            guard isSpare, asked[trial.place].losses.isEmpty else { return false }
            failures += 1
            return true
        }
        try trials.study()
        #expect(failures > 0 && trials.record == whole.record)
    }

    @Test func `the free cores follow the processor time that threads get`() {
        var free = FreeCores()
        free.note(seconds: 1, wanted: 30, received: 29)
        free.note(seconds: 0.001, wanted: 0.03, received: 0.002)
        #expect(free.count == .infinity)
        free.note(seconds: 2, wanted: 100, received: 8)
        #expect(free.count == 4)
        free.note(seconds: 1, wanted: 20, received: 20)
        #expect(free.count == 22)
        for _ in 0..<10 { free.note(seconds: 1, wanted: 2, received: 2) }
        #expect(free.count > 50)
    }

    @Test(arguments: [0, 1]) func `a slow simulated configuration keeps no quick one from its answer`(place: Int) throws
    {
        var algorithms: [[ScriptedTrials.Script]] = [[1, 256].map { .init(workers: $0, secondsPerRow: 1e-7) }]
        algorithms.insert(
            [.init(workers: 1, secondsPerRow: 1e-7), .init(workers: 256, secondsPerRow: 1e-3)], at: place)
        let trials = virtual(algorithms, cores: 2)
        #expect(try trials.study(budget: 20))
        let (quick, slow) = (3 - 2 * place, 1 + 2 * place)
        #expect(try #require(trials.secondsOfAnswers[quick]) < 30)
        #expect(trials.record.races[quick]?.own?.isLowerBound == false && trials.record.repeats[quick] == 4)
        // The budget does not change a run on the virtual clock.
        #expect(trials.record.lengths[slow] == 4 * ScriptedTrials.epochRows && trials.record.steps[slow] != nil)
    }

    @Test(arguments: [(1.0, true), (3, true), (40, false)])
    func `the configurations of one algorithm are equally long, unless one is far slower`(
        slowness: Double, areEqual: Bool
    )
        throws
    {
        let trials = ScriptedTrials([
            [.init(workers: 1, secondsPerRow: slowness * 1e-5), .init(workers: 2, secondsPerRow: 1e-5)]
        ])
        // With a given step size, the single worker alone pays for the trials behind the target.
        for index in 0...1 { (trials.configs[index].isTuned, trials.configs[index].hasGivenStep) = (false, true) }
        try trials.study(budget: 20)
        let lengths = try [0, 1].map { try #require(trials.record.lengths[$0]) }
        #expect(lengths[0] < 4 * ScriptedTrials.epochRows && (lengths[0] == lengths[1]) == areEqual, "\(lengths)")
    }

    @Test func `on 128 cores, all get their answers within a minute, and Hogwild its controls and repeats`() throws {
        let counts = [1, 2, 4, 8, 16, 32, 64, 128]
        let millions = [[8.4, 5, 5, 5, 3, 2, 1.2, 0.75], [27, 13, 13, 13, 8, 6, 5, 4]]
        let script = millions.map {
            zip(counts, $0).map { ScriptedTrials.Script(workers: $0, secondsPerRow: 1e-6 / $1) }
        }
        let trials = ScriptedTrials(script, cores: 128)
        // The flights have five epochs of 263,000 rows. Setting up 128 threads takes some milliseconds.
        trials.secondsOfSetUp = 0.005
        for index in trials.configs.indices {
            trials.configs[index].lengths = (0...8).map { (nil, 20 * ScriptedTrials.epochRows / exp2(Double($0))) }
        }
        #expect(try !trials.study(budget: 60) && trials.seconds < 61)
        #expect(trials.record.lengths.count == 16 && trials.record.races.allSatisfy { $0?.own != nil })
        #expect(trials.record.controls.contains(15) && trials.record.repeats[15] ?? 0 >= 2)
    }

    @Test(arguments: [0, 1]) func `repeats that do not fit are skipped, and cheaper ones are made`(place: Int) throws {
        let trials = ScriptedTrials([0, 1].map { _ in [1, 8].map { .init(workers: $0, secondsPerRow: 1e-7) } })
        trials.configs[1 + 2 * place].runCount = 1_000
        for index in 0..<4 { trials.configs[index].mayBeTimedFirst = false }
        try trials.study(budget: 30)
        #expect(trials.record.repeats == [3 - 2 * place: 4] && trials.record.lacking == ["repeats"])
    }

    @Test(arguments: [([4.0, 12, 9, 5.8], [32, 64]), ([2, 3, 5, 9], [64, 128]), ([7, 3, 5, 1], [8, 64])])
    func `an alternative is timed at each N, and searched for at the fastest two`(speedUps: [Double], searched: [Int])
        throws
    {
        let counts = [8, 32, 64, 128]
        let shared = ([1] + counts).map { ScriptedTrials.Script(workers: $0, secondsPerRow: 1e-7) }
        let copies = zip(counts, speedUps).map { ScriptedTrials.Script(workers: $0, secondsPerRow: 1e-7 / $1) }
        let trials = ScriptedTrials([shared + copies], cores: 128)
        for index in 5..<9 {
            (trials.configs[index].alternativeTo, trials.configs[index].runCount) = (index - 4, 0)
            trials.configs[index].algorithm = "copies"
        }
        try trials.study()
        let races = try trials.record.races.suffix(4).map { try #require($0) }
        #expect(zip(races, speedUps).allSatisfy { abs(($0.ownSpeeds?.first ?? 0) / 1e7 - $1) < 1e-9 })
        #expect(zip(counts, races).filter { $1.own != nil }.map(\.0) == searched)
        #expect(races.allSatisfy { $0.own != nil || $0.omission == RaceResult.notFastest })
    }

    @Test func `a resumed study finishes its quick configurations before it returns to the slow one`() throws {
        func study() -> ScriptedTrials {
            virtual(
                [1e-7, 1e-3].map { [.init(workers: 1, secondsPerRow: 1e-7), .init(workers: 256, secondsPerRow: $0)] },
                cores: 2)
        }
        let whole = study()
        try whole.study(budget: 20)
        let stopped = study()
        stopped.stoppingCall = try #require(whole.calls.firstIndex(of: "more seeds"))
        try stopped.study(budget: 20)
        let resumed = study()
        resumed.record = stopped.record
        try resumed.study(budget: 20)
        #expect(try #require(resumed.events.first { $0.name == "repeats 1" }).seconds < 20)
        #expect(resumed.record == whole.record)
    }
}
