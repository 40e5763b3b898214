// Chooses the target of a study's runs, and finds what single workers need to reach it. The main thread uses this code.

import Glibc
import Measurement
import Platform
import Reporting
import Training

/// Makes the `Race` of some runs that have the same problem and clock.
struct RacePlanner {
    /// The target lies this share of the way from a model that has learnt nothing to the best of one worker.
    private static let shareOfGain = 0.95
    /// A gain below this share of the loss is too small to race for.
    private static let leastGain = 0.01
    /// If the logarithm of the rows needed has a larger standard deviation on the test rows, the training rows are
    /// tried, too. They judge if they halve it.
    private static let tolerableSpread = 0.35

    /// The single worker of each run, with its complete runs.
    private var singles: [(run: PreparedRun, runs: CompleteRuns)] = []
    private let problem: any MinibatchProblem
    private let givenLoss: Double?
    private let limits: SearchLimits

    /// `runs` must not be empty.
    init(_ runs: [PreparedRun], singles known: SingleWorkers, _ limits: SearchLimits) {
        problem = runs[0].problem
        givenLoss = runs[0].options.targetLoss
        self.limits = limits
        var seen: Set<RunIdentity> = []
        for single in runs.map(\.single) where single.mayAnneal && seen.insert(single.identity.series).inserted {
            singles.append((single, known.runs(of: single, limits)))
        }
    }

    /// Throws if a stop is requested.
    func race() throws -> Race {
        if singles.isEmpty { return Race(omission: RaceResult.noCompleteRuns) }
        do {
            var race = try race(by: Judge(of: problem, maySample: givenLoss == nil))
            if let precise = try? preciseRace(besides: race) { race = precise }
            try complete(&race)
            return race
        } catch is SearchLimits.OutOfTime {
            return Race(omission: RaceResult.noTime)
        } catch let error as InputError where !limits.stop.isRequested {
            return Race(omission: "\(error)")
        }
    }

    private func race(by judge: Judge, mostRows: Double = .infinity) throws -> Race {
        let start = try firstLoss(by: judge)
        let bests = givenLoss == nil ? try singles.map { try best(of: $0.runs, measuredBy: judge) } : []
        let gain = start - (givenLoss ?? bests.map(\.loss).min() ?? start)
        guard start.isFinite, gain > (givenLoss == nil ? Self.leastGain * abs(start) : 0) else {
            let isConstant = problem is any SampledProblem && singles[0].run.options.startParameters == nil
            let reference = isConstant ? "a constant prediction" : "the first model"
            return Race(
                omission: givenLoss == nil ? "one worker hardly beats \(reference)" : "\(reference) meets the target")
        }
        let goal = Goal(judge: judge, loss: givenLoss ?? start - Self.shareOfGain * gain, start: start)
        var race = Race()
        for (index, (run, runs)) in singles.enumerated() {
            let planned = runs.contestant.plannedRows
            let step = bests.isEmpty ? runs.contestant.firstStep : bests[index].step
            let search = RowsSearch(runs, for: goal, step: step, mostRows: min(mostRows, 8 * planned))
            guard let rows = try search.result(near: planned / 16) else { throw SearchLimits.OutOfTime() }
            if rows.isLowerBound && search.ranOutOfTime { throw SearchLimits.OutOfTime() }
            race.singles[run.identity.series] = rows
        }
        guard race.singles.values.contains(where: { !$0.isLowerBound }) else {
            return Race(omission: "no single worker was seen to reach the target")
        }
        race.goal = goal
        race.common.target = RaceTarget(
            loss: goal.loss, isOnTestRows: judge.isOnTestRows, isSample: judge.isSample, isGiven: givenLoss != nil)
        return race
    }

    /// The best run of a single worker, and its loss by `judge`. The test rows always choose that run, because the lowest
    /// training loss would be that of a model that has learnt its rows by heart.
    private func best(of runs: CompleteRuns, measuredBy judge: Judge) throws -> (step: Double, loss: Double) {
        let step = try SingleWorkers.bestStep(of: runs)
        // The run that chose the step size may have been lucky. Runs of a host program are too slow to repeat.
        let trials = (0...(runs.contestant.callsHost ? 0 : 2)).map {
            CompleteRuns.Trial(rows: runs.contestant.plannedRows, step: step, number: $0)
        }
        return (step, try runs.ends(of: trials, by: judge).map(\.loss).median ?? .infinity)
    }

    /// The loss of the best constant prediction, or of the first model if that is lower.
    private func firstLoss(by judge: Judge) throws -> Double {
        let sampled = problem as? any SampledProblem
        let constant = (judge.isOnTestRows ? sampled?.constantLoss : sampled?.constantTrainingLoss) ?? .infinity
        if constant.isFinite && singles[0].run.options.startParameters == nil { return constant }
        let runs = singles[0].runs
        let standstill = CompleteRuns.Trial(rows: runs.contestant.fewestRows, step: 1e-30, number: 0)
        return min(constant, try runs.ends(of: [standstill], by: judge)[0].loss)
    }

    /// The race on the training rows, if that is far more precise; otherwise nil. It must end within an epoch, because
    /// a model can learn the rows that it has seen by heart.
    private func preciseRace(besides onTestRows: Race) throws -> Race? {
        func spread(_ race: Race) -> Double? {
            guard let fewest = race.singles.values.filter({ !$0.isLowerBound }).min(by: { $0.meanRows < $1.meanRows }),
                fewest.meanRows < Double(problem.rowCount)
            else { return nil }
            return MeanRatio(fewest.rows)?.logarithm.standardError.map { $0 * Double(fewest.rows.count).squareRoot() }
        }
        guard givenLoss == nil, onTestRows.goal?.judge.isOnTestRows == true, problem is any SampledProblem,
            let usual = spread(onTestRows), usual > Self.tolerableSpread
        else { return nil }
        let other = try race(by: Judge(of: problem, prefersTestRows: false), mostRows: Double(problem.rowCount))
        return spread(other) ?? .infinity < usual / 2 ? other : nil
    }

    /// Adds the time of the baseline, and the tolerated delay.
    private func complete(_ race: inout Race) throws {
        guard let goal = race.goal else { return }
        let arrived = singles.compactMap { run, runs in
            race.singles[run.identity.series].flatMap { $0.isLowerBound ? nil : (run: run, runs: runs, rows: $0) }
        }
        var unlimited = limits
        unlimited.deadline = nil
        race.secondsOfBaseline =
            try arrived.map { single in
                let rows = single.rows.meanRows
                let timed = try CompleteRuns(Contestant(single.run), unlimited).timed(rows: rows / 4)
                return rows * timed.seconds / timed.rows
            }.min() ?? 0
        let plain = arrived.filter { $0.run.mayReplay && !$0.run.hasGivenStep }
        guard let single = plain.min(by: { $0.rows.meanRows < $1.rows.meanRows }) else { return }
        race.common.toleratedDelay = try ToleranceSearch(
            of: single.runs.contestant, single.rows, for: goal, limits.share(0.5)
        )
        .result()
    }
}
