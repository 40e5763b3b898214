// Compares the delays that a run on real threads was asked for with those that it had. Runs on the coordinator's
// thread.

internal import Measurement
internal import Platform

/// The effect of `--compute` and `--straggler` on real threads. The first pads each gradient to a given time, and the
/// second stretches it by a factor. For both, the worker stalls after the gradient: see `Slowdown`.
struct RealDelays {
    /// The output gives a real value if it differs from the requested one by more than this share.
    private static let tolerance = 0.2
    /// In shorter computations, reading the clock takes too large a share to tell their usual time.
    private static let shortestTimedSeconds = 1e-6

    /// What was measured on one worker.
    struct Worker {
        /// Nil if the worker has no `Slowdown`.
        var tally: Slowdown.Tally?
        /// The mean time of a minibatch, in a unit that is the same for all workers; nil if it was not measured.
        var time: Double?

        /// The mean factor that the worker was asked for; 1 if it never stalled.
        fileprivate var factor: Double { perMinibatch(\.factors) ?? 1 }
        /// The mean time of a minibatch without that factor, as the worker's own stalls have timed it.
        fileprivate var usualSeconds: Double? { perMinibatch(\.usualSeconds) }
        /// The mean time of a minibatch, including its stall.
        fileprivate var stalledSeconds: Double? { perMinibatch(\.seconds) }

        private func perMinibatch(_ sum: (Slowdown.Tally) -> Double) -> Double? {
            guard let tally, tally.minibatches > 0 else { return nil }
            return sum(tally) / tally.minibatches
        }
    }

    /// The value of `--compute`; nil if gradients are not padded.
    let paddedSeconds: Double?
    let workers: [Worker]

    var figures: [AlgorithmFigure] { [padding, straggler].compactMap(\.self) }

    /// The time that a padded gradient really took, with a remark if that differs from `--compute`.
    private var padding: AlgorithmFigure? {
        guard let paddedSeconds else { return nil }
        let times = workers.compactMap { worker in worker.stalledSeconds.map { $0 / worker.factor } }
        guard let real = Self.median(times) else { return nil }
        let isOff = Self.differs(real, from: paddedSeconds)
        let text: FigureText =
            isOff
            ? "a gradient took \(.seconds(real)), not the \(.seconds(paddedSeconds)) of \(Setting.compute.description)"
            : "each gradient is padded to \(.seconds(paddedSeconds))"
        return AlgorithmFigure("paddedGradientSeconds", real, text: text, isRemark: isOff)
    }

    /// The real slowdown factor of the straggler that deviates most from its requested factor.
    private var straggler: AlgorithmFigure? {
        let stragglers = workers.indices.filter { workers[$0].factor > 1 }
        if stragglers.isEmpty { return nil }
        let timeOfOthers = Self.median(workers.filter { $0.factor == 1 }.compactMap(\.time))
        let measured = stragglers.compactMap { rank in
            Self.realFactor(of: workers[rank], timeOfOthers: timeOfOthers).map {
                (rank: rank, real: $0, asked: workers[rank].factor)
            }
        }
        func deviation(_ real: Double, _ asked: Double) -> Double { abs(real / asked - 1) }
        guard let worst = measured.max(by: { deviation($0.real, $0.asked) < deviation($1.real, $1.asked) }) else {
            let text: FigureText = "gradients are too short to slow them by an exact factor\(advice)"
            return AlgorithmFigure("stragglerIsInexact", true, text: text, isRemark: true)
        }
        guard Self.differs(worst.real, from: worst.asked) else { return AlgorithmFigure("stragglerFactor", worst.real) }
        let real = FigureText.Part.number(worst.real, digits: 2)
        let asked = FigureText.Part.number(worst.asked, digits: 2)
        let text: FigureText = "worker \(worst.rank) really had a straggler factor of \(real), not \(asked)\(advice)"
        return AlgorithmFigure("stragglerFactor", worst.real, text: text, isRemark: true)
    }

    /// Longer gradients only help if reading the clock is the cause.
    private var advice: String {
        let areShort = workers.compactMap(\.usualSeconds).contains { $0 < Self.shortestTimedSeconds }
        return areShort ? "; lengthen the gradients with \(Setting.compute) 20us" : ""
    }

    /// Compares a straggler with the other workers, or else with its own computations.
    private static func realFactor(of worker: Worker, timeOfOthers: Double?) -> Double? {
        if let timeOfOthers, let own = worker.time { return own / timeOfOthers }
        guard let usual = worker.usualSeconds, usual >= shortestTimedSeconds else { return nil }
        return worker.stalledSeconds.map { $0 / usual }
    }

    private static func differs(_ real: Double, from asked: Double) -> Bool { abs(real - asked) > tolerance * asked }

    /// The lower median, because interruptions only lengthen a time.
    private static func median(_ times: [Double]) -> Double? {
        times.isEmpty ? nil : times.sorted()[(times.count - 1) / 2]
    }
}

extension RealDelays.Worker {
    /// A worker whose time is that of its stalls, or else `otherwise`.
    init(_ slowdown: Slowdown?, otherwise: Double? = nil) {
        self.init(tally: slowdown?.tally)
        time = slowdown == nil ? otherwise : stalledSeconds
    }
}
