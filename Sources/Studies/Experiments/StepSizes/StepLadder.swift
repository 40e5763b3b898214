// Makes the trials of a pilot on one sample. The main thread uses this code.

internal import Measurement
internal import Platform
internal import Training

/// Computes the held-out loss for a ladder of step sizes. Rung k has the step size 2^k times `auto`, the default.
/// Each trial runs when a rule first asks for its loss.
///
/// Spare cores run the next trials speculatively. Trials that no rule asks for do not affect the result.
final class StepLadder {
    static let upwards = 1...14
    static let downwards = (-6...(-1)).reversed()
    /// The lowest rung to which diverging trials can drive the search: about a millionth of `auto`.
    private static let lowest = -20
    /// With bounded gradients or a decaying step size, a model can blow up and yet stay finite. So a trial has also
    /// diverged if it ends at this multiple of `constantLoss`. `auto` is safe for plain SGD, so there a smaller
    /// excess is overfitting or noise. It is not safe for every optimizer.
    private static let blownUp = (plain: 3.0, withOptimizer: 1.25)
    /// The maximum number of concurrent trials. Few searches need more than this in total.
    private static let mostAtOnce = 8
    /// A step size counts as better only if it lowers the loss by this share of `constantLoss`.
    static let leastGain = 0.001
    /// A search stops when the loss exceeds the lowest one by this share of `constantLoss`.
    private static let clearRise = 0.01

    private let baseRun: PreparedRun
    private let momentum: Double?
    private let order: [Int]
    /// The number of trials that run concurrently.
    private let width: Int
    private let stop: StopRequest
    private let sampleRows: Int
    /// The losses of the finished trials, by rung. That of a diverged trial is nil.
    private var losses: [Int: Double?] = [:]
    private var askedRungs: [Int] = []
    /// The held-out loss of the best constant prediction. If that is infinite, a loss from the first trial replaces it.
    private(set) var constantLoss: Double

    /// Spare cores try the rungs in the given `order`. Returns nil if the sample is too small for the run.
    init?(_ setup: PilotSetup, on sample: any SampledProblem, momentum: Double? = nil, order: [Int] = [0] + upwards) {
        var request = setup.request
        request.problem = sample
        guard let baseRun = try? PreparedRun.all(of: request, on: setup.machine)[0] else { return nil }
        self.baseRun = baseRun
        self.momentum = momentum
        self.order = order
        // Two runs, because the width of a single run is always 1.
        width = [baseRun, baseRun].width(most: min(setup.mostAtOnce, Self.mostAtOnce))
        stop = setup.stop
        sampleRows = sample.rowCount + (sample.summary.test?.rows ?? 0)
        constantLoss = sample.constantLoss
    }

    /// The held-out loss at the end of the trial for `rung`. Nil if the trial has diverged, or if a stop is requested.
    func loss(at rung: Int) throws -> Double? {
        if !askedRungs.contains(rung) { askedRungs.append(rung) }
        func isUntried(_ rung: Int) -> Bool { losses.index(forKey: rung) == nil }
        if isUntried(rung) {
            let later = order.drop { $0 != rung }.dropFirst().filter(isUntried)
            let rungs = [rung] + later.prefix(max(0, width - 1))
            let trials = rungs.map { baseRun.starting(at: stepSize(at: $0), momentum: momentum) }
            try SideBySide().make(trials, width: width, stop: stop, by: Self.losses) { ended in
                for (index, trialLosses) in ended {
                    losses[rungs[index]] = .some(trialLosses?.end)
                    if rungs[index] == 0, !constantLoss.isFinite, let trialLosses {
                        constantLoss = trialLosses.start ?? trialLosses.end
                    }
                }
            }
        }
        return losses[rung] ?? nil
    }

    /// Walks from rung 0 along `rungs` until the loss is clearly above the lowest, and returns the best rung. With
    /// `whileImproving`, it stops at the first rung that is worse, but walks on downwards while all trials diverge.
    func best(along rungs: some Sequence<Int>, whileImproving: Bool = false) throws -> Int {
        var best = 0
        var least = try loss(at: 0) ?? .greatestFiniteMagnitude
        for rung in rungs {
            guard let loss = try loss(at: rung) else {
                let haveAllDiverged = least == .greatestFiniteMagnitude
                if whileImproving && rung < 0 && haveAllDiverged { continue }
                break
            }
            guard loss <= least + (whileImproving ? 0 : Self.clearRise * constantLoss) else { break }
            if loss < least - Self.leastGain * constantLoss {
                best = rung
                least = loss
            }
        }
        return best
    }

    /// Walks from `rung` by `step`, as long as each rung lowers the loss by the share `margin` of `constantLoss`.
    func lastGain(from rung: Int, by step: Int, margin: Double = StepLadder.leastGain) throws -> Int {
        var rung = rung
        while (Self.lowest...Self.upwards.upperBound).contains(rung + step), let current = try loss(at: rung),
            let next = try loss(at: rung + step), next < current - margin * constantLoss
        { rung += step }
        return rung
    }

    /// `rung` itself, unless its trial diverges. The search then walks down to the first trial that does not, and takes
    /// at least one more rung, because the run makes more updates than a trial. It continues while the loss improves.
    func stable(atMost rung: Int) throws -> Int {
        let limit = baseRun.options.optimizerWithState == nil ? Self.blownUp.plain : Self.blownUp.withOptimizer
        func hasDiverged(_ rung: Int) throws -> Bool {
            guard let loss = try loss(at: rung) else { return true }
            return constantLoss > 0 && loss > limit * constantLoss
        }
        guard try hasDiverged(rung) else { return rung }
        var lower = rung - 1
        while lower > Self.lowest, try hasDiverged(lower) || hasDiverged(lower + 1) { lower -= 1 }
        return try lastGain(from: lower, by: -1)
    }

    /// The result of the pilot: the step size of the stable rung at or below `wanted`, and the trials that were asked
    /// for.
    func result(choosing wanted: Int) throws -> PilotResult {
        let rung = try stable(atMost: wanted)
        var result = PilotResult()
        result.trials = askedRungs.map { PilotResult.Trial(stepSize: stepSize(at: $0), heldOutLoss: losses[$0] ?? nil) }
        result.rows = sampleRows
        result.stepSize = rung == 0 ? nil : stepSize(at: rung)
        result.momentum = momentum
        return result
    }

    private func stepSize(at rung: Int) -> Double {
        StepSize.rounded(Double(sign: .plus, exponent: rung, significand: baseRun.needs.stepSize))
    }

    @Sendable private static func losses(
        of trial: PreparedRun, team: WorkerTeam, stop: StopRequest
    ) throws -> (start: Double?, end: Double)? {
        try trial.training(trial.options, team: team, stop: stop).runAsTrial()
    }
}
