// Keeps the time of a study, and says what the budget still allows. One thread uses this code.

import Measurement
import Platform

/// Returns the seconds since any fixed moment. Tests supply a clock of their own.
package typealias BudgetClock = @Sendable () -> Double

package let realClock: BudgetClock = { Double(monotonicNanoseconds()) / 1e9 }

/// The time budget of a study. No other part of a study uses the clock to decide which work is done.
///
/// The study asks for the most important work first. A piece that does not fit is skipped; later ones may still fit.
final class Ledger {
    struct OutOfTime: Error {}

    let budget: Double
    unowned let trials: any StudyTrials
    let now: BudgetClock
    private let start: Double
    private var end: Double
    /// Infinite outside `stage`.
    private var endOfStage = Double.infinity
    /// How often `allow` has refused work for lack of time.
    private var refusals = 0

    init(budget: Double, _ trials: any StudyTrials, on clock: @escaping BudgetClock) {
        self.budget = budget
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

    /// Lets `work` take `share` of the time that is left. Returns whether all its pieces have fitted.
    @discardableResult func stage(share: Double, _ work: () throws -> Void) rethrows -> Bool {
        let before = refusals
        endOfStage = now() + share * max(0, secondsLeft)
        defer { endOfStage = .infinity }
        try work()
        return refusals == before
    }

    /// Whether work of this length would end within its stage. Outside a stage, there is time for all work.
    func hasTime(for seconds: @autoclosure () -> Double) -> Bool {
        guard endOfStage.isFinite else { return true }
        return now() < endOfStage && seconds() <= endOfStage - now()
    }

    /// Throws unless work of this length may begin.
    func allow(_ seconds: @autoclosure () -> Double) throws(OutOfTime) {
        if trials.isStopped { throw OutOfTime() }
        if hasTime(for: seconds()) { return }
        refusals += 1
        throw OutOfTime()
    }

    /// Does `work`, unless the budget or a stop request ends it.
    func attempt(_ work: () throws -> Void) throws {
        do { try work() } catch  where error is OutOfTime || trials.isStopped {}
    }
}
