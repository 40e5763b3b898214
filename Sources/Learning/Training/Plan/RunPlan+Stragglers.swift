// Checks that a run on real threads supports the requested timeline, padding and stragglers. Runs on the
// coordinator's thread.

internal import Messaging
internal import Platform
internal import SwitchModel

extension RunPlan {
    var hasStragglers: Bool { options.clock.straggler != .none }

    /// The value of `--straggler`; nil without stragglers.
    var stragglerText: String? { hasStragglers ? options.clock.straggler.text : nil }

    /// See `ClockOptions.paddedSeconds`.
    var paddedSeconds: Double? { options.clock.paddedSeconds }

    /// Whether workers that update a model in place need logs: for a timeline, or to be slowed down.
    var logsInPlace: Bool {
        needsLogs && options.algorithm.type is any LoggedAlgorithm.Type
    }

    var needsLogs: Bool { options.keptEvents > 0 || hasStragglers || paddedSeconds != nil }

    /// The slowdown for the thread of `rank`; nil if it has its full speed, or if a modelled clock charges the extra
    /// time instead.
    func slowdown(of rank: Int, _ log: ThreadLog) -> Slowdown? {
        let straggler = options.clock.straggler.mayShorten ? .none : options.clock.straggler
        let isSlowed = paddedSeconds != nil || straggler.affects(rank)
        guard !options.clock.sendsMessages, rank < workers, isSlowed else { return nil }
        return Slowdown(log, paddedSeconds: paddedSeconds ?? 0) { straggler.factor(rank: rank, step: $0) }
    }

    /// Throws if real threads cannot follow the straggler model, or if the algorithm does not support the requested
    /// padding, stragglers or timeline.
    func checkThreads(_ mode: ExecutionMode) throws(InputError) {
        guard options.clock.isStrict else { return }
        let straggler = options.clock.straggler
        if !options.clock.sendsMessages && straggler.mayShorten {
            throw InputError(
                at: .straggler, found: "\(straggler.text), which can shorten a computation",
                expected: "factors of at least 1 (constant, factors, exponential), or \(Setting.clock) wall or virtual")
        }
        guard case .inPlace(let algorithm, _) = mode, !(algorithm is any LoggedAlgorithm) else { return }
        guard needsLogs else { return }
        let request =
            if hasStragglers { "stragglers" } else if paddedSeconds != nil { "\(Setting.compute)" } else { "timeline" }
        let clock = algorithm is any MessageAlgorithm ? "\(Setting.clock) wall or virtual, " : ""
        throw InputError(
            at: .algorithm, found: "\(options.algorithm.name), which has no \(request) in shared memory",
            expected: clock + "hogwild, or an algorithm that sends messages")
    }
}
