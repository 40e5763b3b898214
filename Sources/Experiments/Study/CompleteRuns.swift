// Makes and remembers the complete runs of one contestant, and finds their best step size. One thread uses this code,
// and it starts the threads for concurrent runs.

import Glibc
import Losses
import Measurement
import Platform
import Training

/// What a search may use.
struct SearchLimits: Sendable {
    /// Thrown instead of starting runs that would end after the deadline.
    struct OutOfTime: Error {}

    /// Nil for no limit.
    var deadline: Deadline?
    /// The most runs at the same time.
    let mostAtOnce: Int
    let stop: StopRequest

    /// The same limits with `share` of the time that is left.
    func share(_ share: Double) -> SearchLimits {
        SearchLimits(deadline: deadline?.share(share), mostAtOnce: mostAtOnce, stop: stop)
    }
}

/// The final losses of one contestant, by length, step size and repeat. Each run is made when it is first asked for.
final class CompleteRuns {
    struct Trial: Hashable, Sendable {
        let rows: Double
        let step: Double
        /// The repeats from 1 to 8 measure, and the others tune the step size.
        let number: Int
    }

    /// The rows that a run has really used, and its loss, which is infinite if it has diverged.
    typealias End = (rows: Double, loss: Double)

    /// The most times that a search halves or doubles its step size.
    private static let mostMoves = 30
    private static let fewUpdates = 1_024.0
    /// A run is started only if one of at least this share of its length has shown the speed.
    private static let timedShare = 1.0 / 16

    let contestant: Contestant
    var limits: SearchLimits
    private var ends: [Judge: [Trial: End]] = [:]
    /// The real time of the longest run so far.
    private var longest: (rows: Double, seconds: Double) = (0, 0)
    private var teams: (team: WorkerTeam, ranks: WorkerTeam?)?

    init(_ contestant: Contestant, _ limits: SearchLimits) {
        self.contestant = contestant
        self.limits = limits
    }

    /// How many runs can be made at the same time.
    private(set) lazy var width: Int =
        contestant.threads != nil || contestant.callsHost
        ? 1 : RunScheduler.width(limits.mostAtOnce, bytes: contestant.bytes, workers: contestant.workers)

    func ends(of trials: [Trial], by judge: Judge) throws -> [End] {
        let missing = trials.filter { ends[judge]?[$0] == nil }
        if let rows = missing.map(\.rows).max() {
            // After a long run, the training loss costs little, and a race may still decide to use it.
            let problem = contestant.problem
            let hasBoth = rows >= contestant.plannedRows && judge.isOnTestRows && problem is any SampledProblem
            let judges = hasBoth ? [judge, Judge(of: problem, prefersTestRows: false)] : [judge]
            let runs = missing.map { contestant.complete(rows: $0.rows, step: $0.step, repeat: $0.number) }
            let results = try make(runs, rows: rows, evaluating: judges.reduce([]) { $0.union($1.figures) })
            for (trial, result) in zip(missing, results) {
                for judge in judges { ends[judge, default: [:]][trial] = (result.rows, judge.loss(of: result)) }
            }
        }
        return trials.compactMap { ends[judge]?[$0] }
    }

    /// The step size with the lowest final loss after `rows`, and that loss. The search halves or doubles `start`, so
    /// all step sizes that it tries are powers of 2.
    /// Step sizes above `limit` are not tried.
    func bestStep(rows: Double, from start: Double, upTo limit: Double = .infinity, by judge: Judge) throws -> (
        step: Double, end: End
    ) {
        func ends(_ steps: [Double]) throws -> [End] {
            let numbers = tuningNumbers(rows: rows)
            let trials = steps.flatMap { step in numbers.map { Trial(rows: rows, step: step, number: $0) } }
            _ = try self.ends(of: trials, by: judge)
            return steps.compactMap { meanEnd(rows: rows, step: $0, by: judge) }
        }
        if contestant.hasGivenStep { return (contestant.firstStep, try ends([contestant.firstStep])[0]) }
        var step = exp2(min(90, max(-90, log2(start).rounded())))
        for _ in 0..<Self.mostMoves {
            let losses = try ends([step / 2, step] + (2 * step <= limit ? [2 * step] : [])).map(\.loss) + [.infinity]
            if losses[0] < min(losses[1], losses[2]) || losses[1] == .infinity {
                step /= 2
            } else if losses[2] < losses[1] {
                step *= 2
            } else {
                break
            }
        }
        return (step, try ends([step])[0])
    }

    /// The step sizes that were tried with this length, in increasing order.
    func tried(rows: Double, by judge: Judge) -> [(step: Double, loss: Double)] {
        Set(ends[judge, default: [:]].keys.map(\.step)).sorted().compactMap { step in
            meanEnd(rows: rows, step: step, by: judge).map { (step, $0.loss) }
        }
    }

    /// The repeats that tune a step size. In a run of few updates, a far too long step can be lucky. That would spoil
    /// the study's own runs, so their length gets three repeats.
    private func tuningNumbers(rows: Double) -> [Int] {
        let isShort = rows <= Self.fewUpdates * Double(contestant.options.rowsPerUpdate)
        return rows == contestant.plannedRows && isShort && !contestant.callsHost && !contestant.hasGivenStep
            ? [0, 100, 101] : [0]
    }

    /// The mean over the tuning repeats; nil unless all have been made.
    private func meanEnd(rows: Double, step: Double, by judge: Judge) -> End? {
        let numbers = tuningNumbers(rows: rows)
        let found = numbers.compactMap { ends[judge]?[Trial(rows: rows, step: step, number: $0)] }
        return found.count == numbers.count ? (found[0].rows, Double.mean(of: found.map(\.loss))) : nil
    }

    /// Makes a run with the study's own settings, to see its speed and its delays.
    func timed(rows: Double) throws -> TrialResult {
        try make([contestant.timed(rows: rows)], rows: rows, evaluating: [])[0]
    }

    // MARK: Making runs in time

    private func make(_ runs: [TrainingOptions], rows: Double, evaluating figures: EvaluationFigures) throws
        -> [TrialResult]
    {
        guard let deadline = limits.deadline else { return try makeNow(runs, evaluating: figures) }
        let shorter = Self.timedShare * rows
        if longest.rows < shorter && shorter >= contestant.fewestRows { _ = try timed(rows: shorter) }
        let turns = (Double(runs.count) / Double(width)).rounded(.up)
        let left = deadline.secondsLeft
        let expected = longest.rows > 0 ? turns * longest.seconds * rows / longest.rows : 0
        guard expected < left else { throw SearchLimits.OutOfTime() }
        let results = try makeNow(runs, evaluating: figures)
        if rows >= longest.rows { longest = (rows, (left - deadline.secondsLeft) / turns) }
        return results
    }

    private func makeNow(_ runs: [TrainingOptions], evaluating figures: EvaluationFigures) throws -> [TrialResult] {
        let problem = contestant.problem
        let workers = contestant.workers
        let stop = limits.stop
        if stop.isRequested { throw CancellationError() }
        guard runs.count > 1, width > 1 else {
            let (team, ranks) = try teams ?? contestant.teams()
            teams = (team, ranks)
            return try runs.map {
                try TrialResult(
                    problem, workers: workers, $0, evaluating: figures, team: team, ranks: ranks, stop: stop)
            }
        }
        var results: [Int: TrialResult] = [:]
        try runs.makeSideBySide(width: width, stop: stop) { run, team, stop in
            try TrialResult(problem, workers: workers, run, evaluating: figures, team: team, ranks: nil, stop: stop)
        } _: { ended in
            for (index, result) in ended { results[index] = result }
        }
        guard results.count == runs.count else { throw CancellationError() }
        return runs.indices.compactMap { results[$0] }
    }
}
