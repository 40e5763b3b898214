// Measures both sides of Lemma 4.2.1 of the book in a run of delayed-sgd. The rank's thread keeps models during the
// run, and the coordinator computes full gradients at them afterwards.

internal import Kernels
internal import Measurement
internal import Messaging
internal import Platform

/// Compares norm(f'(x_t) - f'(x_D(t)))^2 with its bound, as means over some evenly spaced steps t. D(t) is the version
/// of the model that step t reads, and tau_t = t - D(t).
///
/// The bound is 2 L^2 sum_s gamma_s^2 (sigma_s^2 + tau_t norm(f'(x_D(s)))^2) over D(t) <= s < t. sigma_s^2 is the
/// squared error of step s's own gradient, and L is the largest curvature at x_0. The lemma bounds an expectation, so
/// a single step may exceed it.
final class DelayProbe: @unchecked Sendable {
    // Sendable: the probe belongs to one `RankWorker`. The rank's thread and the coordinator use it, but never at the
    // same time.

    private static let mostModels = 10_000
    private static let blockRows = 1_024

    private let probedSteps: [UInt64]
    /// Returns D(t), the version of the model that step t reads.
    private let versionRead: (UInt64) -> UInt64
    private let plan: RunPlan
    private let source: any MinibatchGradients
    private let shiftedModel: Vector
    private let blockGradient: Vector
    /// x_s and gamma_s for the steps that the probes need.
    private var models: [UInt64: Vector] = [:]
    private var stepSizes: [UInt64: Double] = [:]
    /// The number of steps that the run has made so far.
    private var stepsMade: UInt64 = 0

    /// Prepares to measure at `count` of the run's `steps`. `read` returns D(t), the version that step t reads.
    init(count: Int, steps: Int, read: @escaping (UInt64) -> UInt64, _ plan: RunPlan) throws(InputError) {
        let d = plan.problem.parameterCount
        let count = min(count, steps)
        // Count back from the last step.
        probedSteps = (0..<count).map { UInt64(steps - 1 - $0 * (steps / count)) }
        versionRead = read
        self.plan = plan
        source = try plan.makeGradients(batchSize: Self.blockRows)
        shiftedModel = try Vector(count: d)
        blockGradient = try Vector(count: d)
        var needed: Set<UInt64> = [0]
        for t in probedSteps {
            for s in read(t)...t {
                needed.formUnion([s, read(s)])
                guard needed.count <= Self.mostModels else {
                    throw InputError(
                        at: .algorithm,
                        found: "probes that need more than \(Self.mostModels) past models",
                        expected: "fewer probes or shorter delays")
                }
            }
        }
        for s in needed { models[s] = try Vector(count: d) }
        // Count the memory for four full gradients in double precision.
        try MemoryCount.add(4 * MemoryLayout<Double>.stride, times: d)
    }

    /// Call this with x_s and gamma_s before each step s.
    func note(_ x: Vector, stepSize: Float) {
        if let model = models[stepsMade] {
            model.copy(from: x)
            stepSizes[stepsMade] = Double(stepSize)
        }
        stepsMade += 1
    }

    /// Both sides of the lemma; nil if the run ended before the first probe.
    var sides: DelayedSGD.Report? {
        let reached = probedSteps.filter { $0 < stepsMade }
        if reached.isEmpty { return nil }
        var errorSum = 0.0
        var boundSum = 0.0
        for t in reached {
            errorSum += squaredDistance(gradient(at: models[t]!), gradient(at: models[versionRead(t)]!))
            for s in versionRead(t)..<t {
                let full = gradient(at: models[versionRead(s)]!)
                let gamma = stepSizes[s]!
                let before = models[s]!
                let after = models[s + 1]!
                for j in full.indices {
                    // The step with the full gradient, and by how much the actual step differed from it.
                    let exact = gamma * full[j]
                    let noise = Double(before[j]) - Double(after[j]) - exact
                    boundSum += noise * noise + Double(t - versionRead(t)) * exact * exact
                }
            }
        }
        let lipschitz = curvature(at: models[0]!)
        let mean = errorSum / Double(reached.count)
        let bound = 2 * lipschitz * lipschitz * boundSum / Double(reached.count)
        return mean.isFinite && bound.isFinite ? (mean, bound, lipschitz, reached.count) : nil
    }

    static func figures(of sides: DelayedSGD.Report) -> [AlgorithmFigure] {
        let (mean, bound, lipschitz, steps) = sides
        return [
            AlgorithmFigure(
                "delayError", mean,
                text: "|f'(x_t) - f'(x_D(t))|^2 is \(.number(mean, digits: 3)), the mean of \(steps) steps"),
            AlgorithmFigure(
                "delayErrorBound", bound,
                text: "Lemma 4.2.1 bounds it by \(.number(bound, digits: 3)), with L = \(.number(lipschitz, digits: 3))"
            ),
        ]
    }

    /// f'(x), over all rows.
    private func gradient(at x: Vector) -> [Double] {
        let rows = plan.problem.rowCount
        var sum = [Double](repeating: 0, count: x.count)
        for first in stride(from: 0, to: rows, by: Self.blockRows) {
            let chosen = Array(first..<min(rows, first + Self.blockRows))
            _ = x.withSpan { x in
                blockGradient.withMutableSpan { source.gradient(at: x, chosen: chosen.span, into: &$0) }
            }
            let share = Double(chosen.count) / Double(rows)
            for j in sum.indices { sum[j] += share * Double(blockGradient[j]) }
        }
        return sum
    }

    /// The largest eigenvalue modulus of the Hessian at x, by power iteration on differences of gradients.
    private func curvature(at x: Vector) -> Double {
        // The Hessian times a unit vector v is about (f'(x + length v) - f'(x)) / length.
        // A step of this length changes the prediction of a typical row by 0.02 at most.
        let length = 0.01 * plan.problem.automaticStepSize.squareRoot()
        let base = gradient(at: x)
        var stream = RandomStream(seed: plan.options.seed, for: .theory)
        var direction = base.map { _ in stream.nextNormal() }
        var norm = direction.reduce(0) { $0 + $1 * $1 }.squareRoot()
        var iterations = 0
        var previous = 0.0
        // Make at least 30 iterations, and continue while the estimate grows by over 0.1 percent. It never exceeds the
        // eigenvalue, so this loop ends.
        while norm > 0 && (iterations < 30 || norm > 1.001 * previous) {
            iterations += 1
            previous = norm
            for j in direction.indices { shiftedModel[j] = x[j] + Float(length * direction[j] / norm) }
            direction = zip(gradient(at: shiftedModel), base).map { ($0 - $1) / length }
            norm = direction.reduce(0) { $0 + $1 * $1 }.squareRoot()
        }
        return norm
    }

    private func squaredDistance(_ a: [Double], _ b: [Double]) -> Double {
        zip(a, b).reduce(0) { sum, pair in
            let difference = pair.0 - pair.1
            return sum + difference * difference
        }
    }
}
