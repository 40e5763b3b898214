// Keeps the time of a study, and says what the budget still allows. One thread uses this code.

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

    let budget: Double
    unowned let trials: any StudyTrials
    let now: BudgetClock
    private let start: Double
    private var end: Double
    private var endOfStage = Double.infinity
    private(set) var hasRefused = false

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

    /// Does `work`, unless the budget or a stop request ends it. Later work should still be attempted, because the
    /// tables of a resumed study may hold all its trials.
    func attempt(_ work: () throws -> Void) throws {
        do { try work() } catch  where error is OutOfTime || trials.isStopped {}
    }
}
