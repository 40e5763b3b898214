// Divides the time of a command among its stages. Only the thread that runs the command uses this code.

/// Counts the real time of each stage. Every moment belongs to exactly one stage, so the times add up to the whole.
package final class StageClock: @unchecked Sendable {
    // Sendable only because task-local values must be. Other threads do not inherit the value, so only one thread uses
    // the clock.

    /// How far a stage has come.
    package struct Progress: Equatable {
        package let stage: Stage
        /// The share of the work that is done; nil if it is not known.
        package let share: Double?
        /// The seconds since the stage began.
        package let seconds: Double

        package init(stage: Stage, share: Double?, seconds: Double) {
            self.stage = stage
            self.share = share
            self.seconds = seconds
        }
    }

    /// Called with the progress of the current stage, and with nil when that stage ends or another one begins.
    package var observer: (Progress?) -> Void = { _ in }

    private static let ofThisThread = TaskLocal<StageClock?>(wrappedValue: nil)
    private let now: () -> UInt64
    /// The stages that have begun and not ended, with their starting times. The last one is the current one.
    private var openStages: [(stage: Stage, start: UInt64)]
    /// The depth of nested stages inside a stage that makes trial runs. These stages are not timed separately, and are
    /// not in `openStages`.
    private var untimedDepth = 0
    private var lastChange: UInt64
    private var nanoseconds: [Stage: UInt64] = [:]

    /// Starts the clock. `now` returns nanoseconds.
    package init(now: @escaping () -> UInt64 = monotonicNanoseconds) {
        self.now = now
        lastChange = now()
        openStages = [(.other, lastChange)]
    }

    /// The clock of the command that this thread runs.
    package static var current: StageClock? { ofThisThread.get() }

    /// Runs `body`, and times the stages that it enters on this thread with this clock.
    package func serve<Value>(_ body: () -> Value) -> Value { Self.ofThisThread.withValue(self, operation: body) }

    /// The seconds so far of each stage that has begun, in the order of `Stage.allCases`.
    package var seconds: [(stage: Stage, seconds: Double)] {
        charge()
        return Stage.allCases.compactMap { stage in nanoseconds[stage].map { (stage, Double($0) / 1e9) } }
    }

    private var innermost: (stage: Stage, start: UInt64) { openStages[openStages.count - 1] }

    func begin(_ stage: Stage) {
        if innermost.stage.makesTrials {
            untimedDepth += 1
            return
        }
        charge()
        observer(nil)
        openStages.append((stage, lastChange))
    }

    func end() {
        if untimedDepth > 0 {
            untimedDepth -= 1
            return
        }
        charge()
        observer(nil)
        openStages.removeLast()
    }

    func advance(to share: Double?) {
        let (stage, start) = innermost
        // Shows no progress outside a stage. Other output may come at any time there, and would land on the progress
        // line.
        guard stage != .other else { return }
        observer(Progress(stage: stage, share: untimedDepth > 0 ? nil : share, seconds: Double(now() - start) / 1e9))
    }

    /// Adds the time since the last change to the current stage.
    private func charge() {
        let moment = now()
        nanoseconds[innermost.stage, default: 0] += moment - lastChange
        lastChange = moment
    }
}
