// Computes the gradients of a rank's minibatches. The rank's thread uses this while the run advances, and the
// coordinator between runs.

internal import Collectives
internal import Losses
internal import Messaging
internal import Platform

/// The minibatches that one rank computes in a step, and their gradient.
final class Minibatches {
    /// One sampler for each worker whose minibatches this rank computes; none for a server.
    let samplers: [RowSampler]
    /// A factor for each sampler's gradient, in addition to the sampler's weight. Empty if all factors are 1.
    var factors: [Float] = []
    /// The seconds of each gradient computation, if the run records them.
    private(set) var seconds: [Double] = []
    /// The number of passes over all parameters: dense gradients, and dense exchanges between sparse steps.
    var passes = 0
    /// Computes dense gradients; nil for a server or a federated client. An algorithm may replace it before the run.
    var source: (any MinibatchGradients)?
    /// `source`, if the gradients come from a model written in C or Python.
    private let hosted: HostedGradients?
    /// The sum of the gradients, if there are several samplers.
    private let sum: Vector
    private let clipNorm: Double?
    /// The maximum number of computations whose time is recorded.
    private let mostTimed: Int

    init(_ samplers: [RowSampler], _ plan: RankPlan) throws(InputError) {
        let run = plan.run
        self.samplers = samplers
        if !samplers.isEmpty && plan.federation == nil {
            source = try run.makeGradients(batchSize: run.options.batchSize, isBeforePenalty: plan.penaltyAfterSum != 0)
        }
        hosted = source?.hosted
        sum = try Vector(count: samplers.count > 1 ? run.problem.parameterCount : 0)
        clipNorm = run.options.stepRule.clipNorm
        mostTimed = plan.recording.timedComputations
    }

    /// Chooses the next rows without computing anything.
    func skip() { for sampler in samplers { sampler.advance() } }

    /// Like `gradient`, but also records the duration if the run asks for that.
    func timedGradient(at x: Vector, into g: Vector) -> Bool {
        timed { gradient(at: x, into: g) }
    }

    /// Runs `body`, which computes the rank's gradient in any form. Records its duration if the run asks for that.
    @inline(__always) func timed(_ body: () -> Bool) -> Bool {
        if seconds.count >= mostTimed { return body() }
        let start = monotonicNanoseconds()
        let isFinite = body()
        seconds.append(Double(monotonicNanoseconds() - start) / 1e9 / Double(samplers.count))
        return isFinite
    }

    /// Computes the rank's gradient g. Each sampler contributes the mean gradient of its next rows, which is clipped
    /// and then multiplied by the sampler's weight and factor. g is the sum of these contributions. Returns false if
    /// any of them is not finite.
    func gradient(at x: Vector, into g: Vector) -> Bool {
        var isFinite = true
        for (i, sampler) in samplers.enumerated() {
            isFinite =
                weightedGradient(of: sampler, factor: factors.isEmpty ? 1 : factors[i], at: x, into: g) && isFinite
            if samplers.count == 1 { return isFinite }
            if i == 0 { sum.copy(from: g) } else { sum.add(times: g) }
        }
        g.copy(from: sum)
        return isFinite
    }

    /// Computes the contribution of one sampler to `gradient`. Returns whether it is finite.
    func weightedGradient(of sampler: RowSampler, factor: Float = 1, at x: Vector, into g: Vector) -> Bool {
        let isFinite = nextGradient(of: sampler, at: x, into: g)
        passes &+= 1
        clip(g)
        // Weight by partition size, so that the mean over the workers equals the mean over the rows.
        let weight = Float(sampler.weight) * factor
        if weight != 1 { g.scale(by: weight) }
        return isFinite
    }

    /// Computes the mean gradient over the next rows of `sampler`. Returns whether it is finite.
    func nextGradient(of sampler: RowSampler, at x: Vector, into g: Vector) -> Bool {
        sampler.advance()
        hosted?.announce(sampler.minibatch)
        let chosen = sampler.chosen
        return x.withSpan { x in
            g.withMutableSpan { source!.gradient(at: x, chosen: chosen.span, into: &$0) }
        }
    }

    /// Computes the mean gradient of the next `rows` rows with the given `source`, and clips it. No weight is applied.
    /// Returns whether the gradient is finite.
    func nextGradient(rows: Int, by source: any MinibatchGradients, at x: Vector, into g: Vector) -> Bool {
        samplers[0].advance(rows: rows)
        return gradientOfChosenRows(by: source, at: x, into: g)
    }

    /// Like `nextGradient(rows:by:at:into:)`, but for the rows that were chosen last.
    func gradientOfChosenRows(by source: any MinibatchGradients, at x: Vector, into g: Vector) -> Bool {
        source.hosted?.announce(samplers[0].minibatch)
        let chosen = samplers[0].chosen
        let isFinite = x.withSpan { x in g.withMutableSpan { source.gradient(at: x, chosen: chosen.span, into: &$0) } }
        passes &+= 1
        clip(g)
        return isFinite
    }

    /// Gradient clipping: scales g down to the norm `clipNorm` if it is longer.
    private func clip(_ g: Vector) {
        guard let clipNorm else { return }
        let norm = g.sumOfSquares.squareRoot()
        if norm > clipNorm { g.scale(by: Float(clipNorm / norm)) }
    }
}
