// Says which workers of a run are slowed down, and whether they need logs. The coordinator's thread uses this code.

internal import Messaging
internal import SwitchModel

extension RunPlan {
    var hasStragglers: Bool { options.clock.straggler != .none }

    /// The value of `--straggler`; nil without stragglers.
    var stragglerText: String? { hasStragglers ? options.clock.straggler.text : nil }

    /// See `ClockOptions.paddedSeconds`.
    var paddedSeconds: Double? { options.clock.paddedSeconds }

    /// Whether threads need a `ThreadLog`: for a timeline, or for a `Slowdown`.
    var needsLogs: Bool { options.keptEvents > 0 || hasStragglers || paddedSeconds != nil }

    /// The slowdown for the thread of `rank`; nil if it has its full speed, or if a modelled clock charges the extra
    /// time instead.
    func slowdown(of rank: Int, _ log: ThreadLog) -> Slowdown? {
        // A real thread cannot be sped up, so a straggler model that may shorten a computation is ignored.
        let straggler = options.clock.straggler.mayShorten ? .none : options.clock.straggler
        let isSlowed = paddedSeconds != nil || straggler.affects(rank)
        guard !options.clock.sendsMessages, rank < workers, isSlowed else { return nil }
        return Slowdown(log, paddedSeconds: paddedSeconds ?? 0) { straggler.factor(rank: rank, step: $0) }
    }
}
