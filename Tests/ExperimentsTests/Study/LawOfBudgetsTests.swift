import Glibc
import Measurement
import Testing

@testable import Experiments

/// A budget buys precision, and changes no comparison.
@Suite struct LawOfBudgetsTests {
    /// Checks that each value is right, and returns the names of the answers.
    private func answers(of trials: ScriptedTrials, _ comment: Comment) throws -> Set<String> {
        let record = trials.record
        var names: Set<String> = []
        for (index, config) in trials.script.enumerated() {
            let length = try #require(record.lengths[index], comment)
            if let step = record.steps[index] {
                names.insert("loss \(index)")
                #expect(step == ScriptedTrials.bestStep(rows: length, tau: config.tau), comment)
            }
            if record.repeats[index] != nil {
                names.insert("excess loss \(index)")
                #expect(record.steps[index] != nil, comment)
                #expect(record.baselineSteps[index] == ScriptedTrials.bestStep(rows: length, tau: 0), comment)
            }
            let race = try #require(record.races[index], comment)
            #expect((race.own == nil) == (race.omission == RaceResult.noTime), comment)
            guard let own = race.own, let target = race.target, let ofTarget = record.lengths[0] else { continue }
            #expect(abs(target.loss - (0.05 + 0.95 * (0.2 + 800 / ofTarget))) < 1e-9, comment)
            #expect((target.isShortened == true) == (ofTarget < 4 * ScriptedTrials.epochRows), comment)
            #expect(own.seeds ?? 0 >= 3 && race.ownSpeeds?.count ?? 0 >= 3, comment)
            let share = own.meanRows / ScriptedTrials.rows(to: target.loss, tau: config.tau)
            // Interpolating is less exact if a short run has set the target.
            let tolerance = target.isShortened == true ? 0.15 : 0.02
            #expect(
                own.isLowerBound ? share < 1 : abs(share - 1) < tolerance,
                comment)
            if !own.isLowerBound { names.insert("speed-up \(index)") }
            if let tolerated = race.toleratedDelay {
                names.insert("tau \(index)")
                #expect(abs(tolerated.tau / ScriptedTrials.toleratedTau - 1) < 3 * tolerance, comment)
            }
        }
        return names
    }

    /// More time keeps all losses and times to the target. It may lose an excess loss or a tolerated tau, but only to
    /// such an answer of a slow configuration, which was skipped before and now fits.
    private func isNoWorse(_ names: Set<String>, than earlier: Set<String>) -> Bool {
        func first(_ names: Set<String>) -> Set<String> {
            names.filter { $0.hasPrefix("loss") || $0.hasPrefix("speed-up") }
        }
        return names.isSuperset(of: earlier) || first(names).isStrictSuperset(of: first(earlier))
    }

    @Test(arguments: [2, 128]) func `each value is right or absent, and a larger budget loses no answer`(
        cores: Int
    ) throws {
        var found: [Set<String>] = []
        var lengths: [Int: Double] = [:]
        for budget in (0...16).map({ pow(1_000, Double($0) / 16) }) {
            let trials = ScriptedTrials(cores: cores)
            let hasWarned = try trials.study(budget: budget)
            #expect(hasWarned || trials.seconds <= 1.3 * budget, "\(budget)")
            let names = try answers(of: trials, "\(budget) s")
            // The repeats of longer runs cost more.
            let lengthened = lengths.filter { trials.record.lengths[$0.key] != $0.value }.map {
                "excess loss \($0.key)"
            }
            #expect(isNoWorse(names, than: (found.last ?? []).subtracting(lengthened)), "\(budget) s")
            lengths = trials.record.lengths
            found.append(names)
            if budget > 999 { #expect(trials.record.lacking.isEmpty && trials.seconds < 0.9 * budget) }
        }
        #expect(Set(found).count >= 4 && found.last?.count == (cores == 2 ? 12 : 20))
    }

    @Test(arguments: [2, 128], [20.0, 1e6]) func `a study can be stopped and resumed at every stage`(
        cores: Int, budget: Double
    )
        throws
    {
        let whole = ScriptedTrials(cores: cores)
        try whole.study(budget: budget)
        let expected = try answers(of: whole, "undisturbed")
        let calls = whole.calls
        let stops = Set(calls.flatMap { [calls.firstIndex(of: $0), calls.lastIndex(of: $0)] }).compactMap(\.self)
        #expect(Set(calls).count == 7)
        for stop in stops + [(calls.firstIndex(of: "run") ?? 0) - 5] {
            let stopped = ScriptedTrials(cores: cores)
            stopped.stoppingCall = stop + 1
            try stopped.study(budget: budget)
            let resumed = ScriptedTrials(cores: cores)
            resumed.record = stopped.record
            try resumed.study(budget: budget)
            #expect(try isNoWorse(answers(of: resumed, "\(calls[stop])"), than: expected), "\(calls[stop])")
            #expect(resumed.record.lengths == whole.record.lengths)
            guard budget > 100 else { continue }
            #expect(resumed.record == whole.record, "\(calls[stop])")
            #expect(stopped.seconds + resumed.seconds < 1.05 * whole.seconds, "\(calls[stop])")
        }
    }

    @Test func `a larger budget extends a study, and a smaller one keeps it`() throws {
        let trials = ScriptedTrials(cores: 2)
        try trials.study(budget: 20)
        let first = trials.record
        try trials.study(budget: 1e-9)
        #expect(trials.record == first && first.lacking == ["trials", "repeats"])
        try trials.study()
        #expect(trials.record.lacking.isEmpty && trials.record.lengths == first.lengths)
        let calls = trials.calls.count
        try trials.study()
        #expect(trials.calls.count == calls)
    }

    @Test func `the answer comes first, then the largest N gets its excess loss, and then come more seeds`() throws {
        let trials = ScriptedTrials(cores: 2)
        try trials.study()
        let firsts = ["run", "timing", "controls", "repeats", "more seeds", "tolerance"].compactMap(
            trials.calls.firstIndex)
        #expect(firsts.count == 6 && firsts == firsts.sorted())
        let stopped = ScriptedTrials(cores: 2)
        stopped.stoppingCall = firsts[2] + 1
        try stopped.study()
        #expect(stopped.record.races.allSatisfy { $0?.own?.seeds == 3 })
    }

    /// The search of the last configuration would take more than the whole budget.
    @Test(arguments: [75.0, 178]) func `an endless search leaves the quick configurations their repeats`(budget: Double)
        throws
    {
        let trials = ScriptedTrials(cores: 128)
        try trials.study(budget: budget)
        #expect(trials.record.races[5]?.own?.isLowerBound == true)
        #expect((1...3).allSatisfy { trials.record.repeats[$0] ?? 0 >= 2 }, "\(trials.record.repeats)")
    }

    @Test func `a slow configuration is cut alone`() throws {
        let trials = ScriptedTrials(cores: 2)
        try trials.study(budget: 30)
        let epochs = (0..<4).map { (trials.record.lengths[$0] ?? 0) / ScriptedTrials.epochRows }
        #expect(epochs[0] == 4 && epochs[1] == 4 && epochs[2] < 1 && epochs[3] < 1)
        #expect(
            trials.record.races[1]?.own?.isLowerBound == false && trials.record.races[1]?.target?.isShortened == nil)
    }

    /// The first stage of the searches has 3.4 s, and three rounds of the slow configurations take 5.8 s.
    @Test(arguments: [0, 1]) func `timing a slow algorithm does not take the answer of a quick one`(place: Int) throws {
        var algorithms: [[ScriptedTrials.Script]] = [[1, 2].map { .init(workers: $0, secondsPerRow: 1e-7) }]
        algorithms.insert([1, 2].map { .init(workers: $0, secondsPerRow: 0.01, passOverRows: 1e5) }, at: place)
        let trials = ScriptedTrials(algorithms)
        try trials.study(budget: 15)
        #expect(trials.record.races[3 - 2 * place]?.own?.isLowerBound == false)
        #expect(trials.record.races[1 + 2 * place]?.omission == RaceResult.noTime)
    }

    @Test func `a simulated alternative that is too slow for the budget leaves the others their answers`() throws {
        let paces = [1e-6, 1e-3]
        let trials = ScriptedTrials(
            paces.map { [.init(workers: 1, secondsPerRow: 1e-6), .init(workers: 8, secondsPerRow: $0)] })
        for config in 0..<4 { trials.configs[config].isModelled = true }
        trials.configs[3].alternativeTo = 1
        for config in 2..<4 { trials.configs[config].runCount = 0 }
        trials.configs[3].work.secondsPerRow = 1e-4
        try trials.study(budget: 60)
        let race = try #require(trials.record.races[1])
        #expect(race.own?.seeds == 8 && race.toleratedDelay != nil)
        #expect(trials.record.races[3]?.omission == RaceResult.noTime)
    }

    @Test(arguments: [false, true]) func `a single worker that is cut does not ease the target`(isFirst: Bool) throws {
        let paces = isFirst ? [4e-5, 1e-6] : [1e-6, 4e-5]
        let trials = ScriptedTrials(paces.map { [.init(workers: 1, secondsPerRow: $0)] })
        try trials.study(budget: 30)
        let lengths = trials.record.lengths.values.sorted()
        #expect(lengths[0] < ScriptedTrials.epochRows && lengths[1] == 4 * ScriptedTrials.epochRows)
        let target = try #require(trials.record.races[0]?.target)
        #expect(abs(target.loss - (0.05 + 0.95 * (0.2 + 800 / lengths[1]))) < 1e-9 && target.isShortened == true)
    }

    @Test(arguments: [(1, 60.0), (2, 0.008), (4, 0.012)])
    func `a long pause of the machine, or a few waits for a core, shorten no run`(count: Int, seconds: Double) throws {
        for call in 1...16 {
            let trials = ScriptedTrials([[1, 2].map { .init(workers: $0, secondsPerRow: 1e-6) }])
            trials.pauses = (call..<call + count, seconds)
            try trials.study(budget: 200)
            #expect(
                Set(trials.record.lengths.values) == [4 * ScriptedTrials.epochRows] && trials.record.lacking.isEmpty)
        }
    }

    /// Many workers take long to set up. During these pauses, that takes up to 3.6 times as long.
    @Test(arguments: [2, 5], [0.07, 0.13])
    func `a slow set-up is not taken for slow training`(count: Int, seconds: Double) throws {
        for call in 1...16 {
            let trials = ScriptedTrials([[1, 2].map { .init(workers: $0, secondsPerRow: 1e-6) }])
            trials.secondsOfSetUp = 0.05
            trials.pauses = (call..<call + count, seconds)
            #expect(try !trials.study(budget: 200))
            #expect(Set(trials.record.lengths.values) == [4 * ScriptedTrials.epochRows], "from call \(call)")
        }
    }

    /// Trials that run side by side suffer most if other programs take the cores.
    @Test(arguments: [10.0, 20, 40]) func `a machine that becomes slower keeps within 1.5 budgets`(budget: Double)
        throws
    {
        let trials = ScriptedTrials([(1...32).map { .init(workers: $0, secondsPerRow: 2e-6) }])
        for index in trials.configs.indices { trials.configs[index].width = 128 }
        trials.slowdown = (ofTrials: 8, ofOthers: 2.5)
        #expect(try !trials.study(budget: budget) && trials.seconds < 1.5 * budget)
        #expect(try answers(of: trials, "slower").contains { $0.hasPrefix("loss") })
    }

    @Test(arguments: [false, true]) func `without time, only given repeats are made, and they are tuned`(areGiven: Bool)
        throws
    {
        let trials = ScriptedTrials(cores: 2)
        trials.configs[1].hasGivenRepeats = areGiven
        #expect(try trials.study(budget: 1e-3))
        #expect(try answers(of: trials, "no time") == (areGiven ? ["loss 1", "excess loss 1"] : []))
        #expect(trials.record.repeats[1] == (areGiven ? 4 : nil))
    }
}
