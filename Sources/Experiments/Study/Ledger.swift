// Keeps the time of a study: what its work will take, and what the budget still allows. One thread uses this code.

import Measurement
import Platform

/// Returns the seconds since any fixed moment. Tests supply a clock of their own.
package typealias BudgetClock = @Sendable () -> Double

package let realClock: BudgetClock = { Double(monotonicNanoseconds()) / 1e9 }

/// The only part of a study that reads a clock.
///
/// Work is asked for in an order that does not depend on the budget, and the first refusal ends its stage. Such a stage
/// is charged its whole share. So a larger budget never leaves less time for a later stage.
final class Ledger {
    struct OutOfTime: Error {}

    private typealias Pace = (secondsPerRow: Double, secondsPerRun: Double)

    /// A shorter timing would mostly show noise.
    private static let shortestSeconds = 0.005
    /// On a busy machine, several runs in a row may wait this long for a core. Shorter timings get more repeats.
    private static let secondsOfWait = 0.02
    /// A timing must last this many times as long as setting up a run. Load can double the time of that alone, and a
    /// long run would then seem to take a hundred times as long as it does.
    private static let leastSetUps = 4.0

    let budget: Double
    private let lines: [StudyLine]
    private unowned let trials: any StudyTrials
    private let now: BudgetClock
    private let start: Double
    private var end: Double
    private var endOfStage = Double.infinity
    private(set) var hasRefused = false
    private var pacesOfRuns: [Int: Pace] = [:]
    private var pacesOfTrials: [RunIdentity: Pace] = [:]

    init(budget: Double, for lines: [StudyLine], _ trials: any StudyTrials, on clock: @escaping BudgetClock) {
        self.budget = budget
        self.lines = lines
        self.trials = trials
        now = clock
        start = clock()
        end = start + budget
    }

    var secondsUsed: Double { now() - start }

    var secondsLeft: Double {
        get { end - now() }
        set { end = now() + newValue }
    }

    /// Lets `work` take `share` of the time that is left.
    func stage(share: Double, _ work: () throws -> Void) rethrows {
        let left = max(0, secondsLeft)
        endOfStage = now() + share * left
        hasRefused = false
        try work()
        if hasRefused { secondsLeft = min(secondsLeft, (1 - share) * left) }
        endOfStage = .infinity
    }

    /// Throws unless work of this length may begin. Outside a stage, only a stop request prevents it.
    func allow(_ seconds: @autoclosure () -> Double) throws(OutOfTime) {
        if trials.isStopped { throw OutOfTime() }
        guard endOfStage.isFinite else { return }
        hasRefused = hasRefused || now() >= endOfStage || seconds() > endOfStage - now()
        if hasRefused { throw OutOfTime() }
    }

    // MARK: Estimates

    func seconds(ofTrials count: Int, of line: Int, rows: Double) -> Double {
        let pace = paceOfTrials(line)
        let turns = (Double(count) / Double(lines[line].width)).rounded(.up)
        return turns * (pace.secondsPerRun + rows * pace.secondsPerRow)
    }

    func secondsOfTraining(_ line: Int, rows: Double) -> Double {
        min(lines[line].mostSeconds, rows * paceOfRuns(line).secondsPerRow)
    }

    func secondsOfRun(_ line: Int, rows: Double) -> Double {
        paceOfRuns(line).secondsPerRun + secondsOfTraining(line, rows: rows)
    }

    /// A repeat repeats each run, and trains one worker about twice.
    func seconds(ofRepeats count: Int, of line: Int, rows: Double) -> Double {
        let one = secondsOfRun(line, rows: rows) + 2.2 * secondsOfRun(lines[line].single, rows: rows)
        return Double(count * lines[line].runCount) * one
    }

    private func paceOfRuns(_ line: Int) -> Pace {
        if lines[line].hasTrials && !lines[line].isReplayed { return paceOfTrials(line) }
        let pace = pacesOfRuns[line] ?? measure(line) { try trials.time(line, rows: $0, seconds: nil).rows }
        pacesOfRuns[line] = pace
        return pace
    }

    private func paceOfTrials(_ index: Int) -> Pace {
        let line = lines[index]
        let key = line.isReplayed ? lines[line.single].identity : line.identity
        if let known = pacesOfTrials[key] { return known }
        let pace = measure(index) { rows in
            // A trial that diverges would end early.
            let place = LossTable.Place(rows: rows, stepSize: line.automaticStep / 16)
            return try trials.make([(place, 0)], of: index, delays: line.isReplayed ? [[0, 1]] : nil)[0].rows
        }
        pacesOfTrials[key] = pace
        return pace
    }

    /// Times ever longer runs, until training outweighs setting them up. A pause of the machine can spoil a timing, so
    /// the last one is repeated. A line that fails here counts as free: its real work will report the error.
    private func measure(_ index: Int, _ train: (_ rows: Double) throws -> Double) -> Pace {
        var setUp = Double.infinity
        func time(_ rows: Double) throws -> (rows: Double, seconds: Double) {
            let begin = now()
            let used = try train(rows)
            let seconds = now() - begin
            setUp = min(setUp, seconds)
            return (max(1, used), seconds)
        }
        let line = lines[index]
        let mostRows = max(2 * line.fewestRows, min(line.lengths[0].rows / 8, 4 * line.epochRows))
        var rows = line.fewestRows
        var growth = 8.0
        var enough: Double { Self.shortestSeconds + Self.leastSetUps * setUp }
        func isEnough(_ seconds: Double) -> Bool { rows == mostRows || seconds > enough }
        guard let first = try? time(rows) else { return (0, 0) }
        while true {
            rows = min(mostRows, growth * rows)
            guard var last = try? time(rows) else { return (0, 0) }
            for retry in 0..<4 where isEnough(last.seconds) && (retry == 0 || last.seconds < Self.secondsOfWait) {
                if let again = try? time(rows) { last.seconds = min(last.seconds, again.seconds) }
            }
            if isEnough(last.seconds) {
                let added = max(last.seconds - setUp, last.seconds / 4)
                return (added / max(last.rows - first.rows, last.rows / 2), setUp)
            }
            growth = min(8, max(2, (enough / (last.seconds - setUp)).rounded(.up)))
        }
    }
}
