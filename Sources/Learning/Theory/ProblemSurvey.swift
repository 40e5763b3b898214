package import Compression
internal import Glibc
internal import Kernels
internal import Losses
package import Measurement
package import Platform
package import Training

/// Measures the constants of a problem that convergence theorems need, such as L and sigma. It measures them at two
/// points: the starting point x_1, and the point that gradient descent reaches from there.
///
/// L is the Lipschitz constant of the gradient. sigma^2 is the variance of the gradient between rows, and varsigma^2
/// that between workers. Each kind of measurement has its own random stream, which the stream's `rank` selects.
package final class ProblemSurvey {
    let problem: any MinibatchProblem
    let team: WorkerTeam
    let seed: UInt64
    package let start: [Float]
    private let evaluator: any ProblemEvaluator
    /// A random sample of the rows, for measurements that take many gradients; nil to use all rows.
    private let sample: [Int]?
    private let gradients: any MinibatchGradients
    /// The maximum number of full gradients (over all rows, or over the sample) for one descent or one power iteration.
    private let passes: Int
    private var cachedLandmarks: Landmarks?
    private var cachedSpreads = Cache<EstimatedConstant>()
    private var cachedErrors = Cache<ProblemConstants.CodecErrors>()

    /// The number of multiplications that the gradient descent may use. This many take a few seconds.
    private static let budget = 6e9
    /// The number of single-row gradients that fit into `budget`.
    let affordableRows: Double
    /// The relative error that is stated for rounding, where a result has no error from sampling.
    private static let roundingError = 1e-6
    /// The lower and the upper limit of `passes`.
    private static let passLimits = 20...200
    /// The maximum number of rows that are drawn to estimate a mean over rows. For a mean over minibatches, at most
    /// `mostDraws` / 4 minibatches are drawn.
    let mostDraws: Int

    /// `start` is x_1, by default the problem's initial parameters for this seed. Throws if there is not enough memory.
    package init(
        _ problem: any MinibatchProblem, team: WorkerTeam, start: [Float]? = nil, seed: UInt64 = 1,
        mostDraws: Int = 4_096
    ) throws(InputError) {
        self.mostDraws = mostDraws
        self.start = start ?? problem.initialParameters(seed: seed)
        self.problem = problem
        self.team = team
        self.seed = seed
        evaluator = try problem.makeEvaluator(team: team)
        let size = problem.summary.train
        // A neural network multiplies each feature by several parameters, whereas a linear model multiplies it by one.
        let parametersPerFeature = max(1, Double(problem.parameterCount) / Double(max(1, size.features)))
        let rowWork = max(1, Double(size.nonzeros) / Double(max(1, problem.rowCount)) * parametersPerFeature)
        affordableRows = Self.budget / rowWork
        let mostRowsPerPass = affordableRows / Double(Self.passLimits.lowerBound)
        var sample: [Int]?
        if mostRowsPerPass < Double(problem.rowCount) {
            var stream = RandomStream(seed: seed, for: .theory)
            sample = (0..<max(256, Int(mostRowsPerPass))).map { _ in
                Int(stream.next(upperBound: UInt64(problem.rowCount)))
            }
        }
        self.sample = sample
        gradients = try problem.makeGradients(batchSize: sample?.count ?? 1)
        let rows = Double(sample?.count ?? problem.rowCount)
        passes = min(Self.passLimits.upperBound, max(Self.passLimits.lowerBound, Int(Self.budget / rowWork / rows)))
    }

    /// Measures all constants. Results of earlier calls are reused.
    ///
    /// - Parameters:
    ///   - partitions: the rows of each worker, for varsigma; empty to leave it out.
    ///   - batchSize: the rows per gradient, for the errors of codecs.
    ///   - codecs: the codecs whose errors to measure.
    package func constants(
        partitions: [[Range<Int>]] = [], batchSize: Int = 1, codecs: [CodecConfiguration] = []
    ) throws(InputError) -> ProblemConstants {
        let landmarks = try landmarks()
        let places = try landmarks.points.map { point throws(InputError) in
            var place = point.place
            if partitions.count > 1 {
                place.spreadVariance = try cachedSpreads.value(for: [place.name, "\(partitions.hashValue)"]) {
                    () throws(InputError) in
                    try spreadVariance(at: point.x, partitions)
                }
            }
            place.codecs = try codecs.map { codec throws(InputError) in
                try cachedErrors.value(for: [place.name, codec.description, "\(batchSize)"]) { () throws(InputError) in
                    try errors(of: codec, at: point.x, batchSize: batchSize)
                }
            }
            return place
        }
        return ProblemConstants(
            places: places, gap: landmarks.gap, lipschitzMethod: problem.hasHessian ? .hessian : .ratio,
            workers: max(1, partitions.count), batchSize: batchSize, sampledRows: sample?.count)
    }

    /// The starting point and the end point of the gradient descent, with the constants measured there. Constants that
    /// depend on workers or codecs are not included.
    private struct Landmarks {
        let points: [(x: [Float], place: ProblemConstants.Place)]
        /// f(x_1) - f*, the distance from the initial to the optimal loss.
        let gap: EstimatedConstant
    }

    private func landmarks() throws(InputError) -> Landmarks {
        if let cachedLandmarks { return cachedLandmarks }
        let lipschitzAtStart = problem.hasHessian ? try lipschitz(at: start) : nil
        let descent = try descend(from: start, stepSize: lipschitzAtStart.map { 1 / max($0.value, 1e-30) })
        // Without a Hessian, L is estimated as the largest ratio of the gradient's change to the distance moved in the
        // descent. The standard error of this estimate is unknown, so it is given as 0.
        let ratio = EstimatedConstant(descent.largestRatio, standardError: 0)
        func place(
            _ name: String, _ x: [Float], _ lipschitz: EstimatedConstant
        ) throws(InputError) -> (x: [Float], place: ProblemConstants.Place) {
            let gradient = try fullGradient(at: x)
            return (
                x,
                ProblemConstants.Place(
                    name: name, lipschitz: lipschitz, gradientNormSquared: gradient.reduce(0) { $0 + $1 * $1 },
                    noiseVariance: try noiseVariance(at: x, gradient), spreadVariance: nil, codecs: [])
            )
        }
        let lipschitzAtEnd = problem.hasHessian ? try lipschitz(at: descent.end) : ratio
        let landmarks = Landmarks(
            points: [
                try place("start", start, lipschitzAtStart ?? ratio), try place("end", descent.end, lipschitzAtEnd),
            ], gap: descent.gap)
        cachedLandmarks = landmarks
        return landmarks
    }

    /// Measures the seconds for a gradient of `batchSize` rows on this machine: the median of 11 gradients at x_1.
    package func computeSeconds(batchSize: Int) throws(InputError) -> Double {
        let source = try problem.makeGradients(batchSize: batchSize)
        var stream = RandomStream(seed: seed, for: .theory, rank: 4)
        var gradient = [Float](repeating: 0, count: start.count)
        let times = (0..<11).map { _ in
            let rows = (0..<batchSize).map { _ in Int(stream.next(upperBound: UInt64(problem.rowCount))) }
            let begin = monotonicNanoseconds()
            source.write(rows, at: start, into: &gradient)
            return Double(monotonicNanoseconds() - begin) / 1e9
        }
        return times.median!
    }

    // MARK: Gradients

    func fullGradient(at x: [Float]) throws(InputError) -> [Double] {
        var gradient = [Double](repeating: 0, count: x.count)
        _ = try evaluator.evaluate(x.span, .gradient, gradient: &gradient)
        return gradient
    }

    /// The gradient over all rows, or over the sample if there is one.
    private func gradient(at x: [Float]) throws(InputError) -> [Double] {
        guard let sample else { return try fullGradient(at: x) }
        var gradient = [Float](repeating: 0, count: x.count)
        gradients.write(sample, at: x, into: &gradient)
        return gradient.map { Double($0) }
    }

    func loss(at x: [Float]) throws(InputError) -> Double {
        var none: [Double] = []
        let figures = try evaluator.evaluate(x.span, .training, gradient: &none)
        return (figures.train?.loss ?? .nan) + figures.penalty
    }

    // MARK: L

    /// Measures the largest modulus of the Hessian's eigenvalues at x, by power iteration.
    ///
    /// The standard error is norm(H v - lambda v): H has an eigenvalue within this distance of lambda.
    package func lipschitz(at x: [Float]) throws(InputError) -> EstimatedConstant {
        var stream = RandomStream(seed: seed, for: .theory, rank: 1)
        var v = x.map { _ in stream.nextNormal() }
        scale(&v, by: 1 / norm(v))
        let longestStep = 1e-3 * max(1, norm(x.map { Double($0) }))
        // The estimate of the eigenvalue's modulus; 0 before the first pass.
        var modulus = 0.0
        var residual = Double.infinity
        for _ in 0..<passes {
            // The step of the central difference. It is large enough to keep rounding errors small, and small enough
            // for the gradient to be nearly linear.
            let step = modulus > 0 ? min(longestStep, 1e-2 / modulus.squareRoot()) : longestStep
            let product = try hessian(at: x, times: v, step: step)
            // The Rayleigh quotient, because v has length 1.
            let lambda: Double = zip(product, v).reduce(0) { $0 + $1.0 * $1.1 }
            residual = distance(product, v.map { lambda * $0 })
            let hasConverged = abs(abs(lambda) - modulus) < 1e-5 * modulus || residual < 1e-3 * abs(lambda)
            modulus = abs(lambda)
            let length = norm(product)
            if length == 0 || hasConverged { break }
            v = product
            scale(&v, by: 1 / length)
        }
        return EstimatedConstant(modulus, standardError: residual)
    }

    /// H v, as the central difference of the gradients at x + step v and x - step v.
    private func hessian(at x: [Float], times v: [Double], step: Double) throws(InputError) -> [Double] {
        var up = x
        var down = x
        for i in x.indices {
            up[i] = Float(Double(x[i]) + step * v[i])
            down[i] = Float(Double(x[i]) - step * v[i])
        }
        let above = try gradient(at: up)
        let below = try gradient(at: down)
        var product = v
        for i in v.indices { product[i] = (above[i] - below[i]) / (2 * step) }
        return product
    }

    // MARK: f*

    private struct Descent {
        let end: [Float]
        let gap: EstimatedConstant
        /// The largest ratio of the gradient's change to the distance moved, a lower bound on L.
        let largestRatio: Double
    }

    /// Minimises the loss by Nesterov's method. The momentum restarts if it leads uphill (O'Donoghue and Candes 2015).
    ///
    /// The result estimates the gap f(x_1) - f* between the initial and the optimal loss. As its standard error, we use
    /// the decrease of the loss during the second half of the descent.
    private func descend(from start: [Float], stepSize: Double?) throws(InputError) -> Descent {
        let step = stepSize ?? problem.automaticStepSize
        var x = start.map { Double($0) }
        // y is the point ahead of x at which the gradient is taken. `weight` is the sequence t_k of Nesterov's method.
        var y = x
        var weight = 1.0
        var before: (y: [Double], gradient: [Double])?
        var largestRatio = 0.0
        let initialLoss = try loss(at: start)
        // At the start, halfway and at the end.
        var losses: [(loss: Double, x: [Float])] = [(initialLoss, start)]
        for pass in 1...passes {
            let g = try gradient(at: y.map { Float($0) })
            if let before {
                let moved = distance(y, before.y)
                if moved > 0 { largestRatio = max(largestRatio, distance(g, before.gradient) / moved) }
            }
            before = (y, g)
            var next = y
            for i in y.indices { next[i] -= step * g[i] }
            let isUphill = g.indices.reduce(0.0) { $0 + g[$1] * (next[$1] - x[$1]) } > 0
            let nextWeight = isUphill ? 1 : (1 + (1 + 4 * weight * weight).squareRoot()) / 2
            let momentum = isUphill ? 0 : (weight - 1) / nextWeight
            for i in y.indices { y[i] = next[i] + momentum * (next[i] - x[i]) }
            x = next
            weight = nextWeight
            if pass == passes / 2 || pass == passes {
                let point = x.map { Float($0) }
                losses.append((try loss(at: point), point))
            }
        }
        let best = losses.min { $0.loss < $1.loss } ?? losses[0]
        let halfwayLoss = min(initialLoss, losses[1].loss)
        let gapError = max(halfwayLoss - best.loss, 0) + Self.roundingError * abs(initialLoss)
        return Descent(
            end: best.x, gap: EstimatedConstant(initialLoss - best.loss, standardError: gapError),
            largestRatio: largestRatio)
    }

    // MARK: sigma and varsigma

    /// Measures sigma^2: the mean of norm(F'_m(x) - f'(x))^2 over random rows, or over all rows if there are few.
    /// F'_m is the gradient of row m, and `mean` is the full gradient f'(x).
    private func noiseVariance(at x: [Float], _ mean: [Double]) throws(InputError) -> EstimatedConstant {
        // Each draw visits all coordinates, so a large model gets fewer draws.
        let mostCoordinates = 4e8
        let draws = max(64, min(mostDraws, Int(mostCoordinates / Double(x.count))))
        let usesAllRows = problem.rowCount <= draws
        var stream = RandomStream(seed: seed, for: .theory, rank: 2)
        let source = try problem.makeGradients(batchSize: 1)
        var gradient = [Float](repeating: 0, count: x.count)
        let values = (0..<(usesAllRows ? problem.rowCount : draws)).map { index in
            let row = usesAllRows ? index : Int(stream.next(upperBound: UInt64(problem.rowCount)))
            source.write([row], at: x, into: &gradient)
            return gradient.indices.reduce(0.0) { sum, i in
                let difference = Double(gradient[i]) - mean[i]
                return sum + difference * difference
            }
        }
        if !usesAllRows { return EstimatedConstant(meanOf: values) }
        let value = values.reduce(0, +) / Double(values.count)
        return EstimatedConstant(value, standardError: Self.roundingError * value)
    }

    /// Measures how much the workers' data differ: varsigma^2 = (1/N) sum_n norm(f'_n(x) - f'(x))^2. Here f'_n is the
    /// gradient over worker n's rows, weighted by their number. f' is the mean of the f'_n, which is the full gradient.
    private func spreadVariance(
        at x: [Float], _ partitions: [[Range<Int>]]
    ) throws(InputError) -> EstimatedConstant {
        let counts = partitions.map { $0.reduce(0) { $0 + $1.count } }
        let largest = counts.max() ?? 1
        let total = counts.reduce(0, +)
        let source = try problem.makeGradients(batchSize: largest)
        var mean = [Double](repeating: 0, count: x.count)
        var workerGradients: [[Float]] = []
        for (rows, count) in zip(partitions, counts) {
            var gradient = [Float](repeating: 0, count: x.count)
            source.write(rows.flatMap { Array($0) }, at: x, into: &gradient)
            let weight = Float(count * partitions.count) / Float(total)
            for i in gradient.indices { gradient[i] *= weight }
            for i in mean.indices { mean[i] += Double(gradient[i]) / Double(partitions.count) }
            workerGradients.append(gradient)
        }
        var squaredDeviations = 0.0
        var squares = 0.0
        for gradient in workerGradients {
            for i in mean.indices {
                squaredDeviations += (Double(gradient[i]) - mean[i]) * (Double(gradient[i]) - mean[i])
                squares += Double(gradient[i]) * Double(gradient[i])
            }
        }
        let count = Double(partitions.count)
        return EstimatedConstant(squaredDeviations / count, standardError: Self.roundingError * squares / count)
    }
}

/// Stores measured values, so that nothing is measured twice. The key says what was measured.
private struct Cache<Value> {
    private var values: [[String]: Value] = [:]

    mutating func value(for key: [String], _ find: () throws(InputError) -> Value) throws(InputError) -> Value {
        if let known = values[key] { return known }
        let value = try find()
        values[key] = value
        return value
    }
}

extension MinibatchGradients {
    func write(_ rows: [Int], at x: [Float], into gradient: inout [Float]) {
        var span = gradient.mutableSpan
        _ = self.gradient(at: x.span, chosen: rows.span, into: &span)
    }
}

private func norm(_ v: [Double]) -> Double { v.reduce(0) { $0 + $1 * $1 }.squareRoot() }

private func distance(_ a: [Double], _ b: [Double]) -> Double {
    zip(a, b).reduce(0) { $0 + ($1.0 - $1.1) * ($1.0 - $1.1) }.squareRoot()
}

private func scale(_ v: inout [Double], by factor: Double) { for i in v.indices { v[i] *= factor } }

extension ProblemSurvey {
    /// Measures a codec's relative error alpha and its error variance sigma'^2, on gradients at x. Each gradient is
    /// over `batchSize` random rows. With error feedback, each error is added to the next gradient.
    func errors(
        of configuration: CodecConfiguration, at x: [Float], batchSize: Int
    ) throws(InputError) -> ProblemConstants.CodecErrors {
        // Limit the batch to the size of the data. A larger random batch would hardly differ from the full gradient.
        let batchSize = min(batchSize, problem.rowCount)
        let mostCodedFloats = 1e8
        let affordableDraws = min(mostCodedFloats / Double(x.count), affordableRows / Double(batchSize))
        let draws = max(32, min(mostDraws / 4, Int(affordableDraws)))
        let source = try problem.makeGradients(batchSize: batchSize)
        let plain = try LossyCopy(configuration, count: x.count)
        let withFeedback = try LossyCopy(configuration, count: x.count)
        var stream = RandomStream(seed: seed, for: .theory, rank: 3)
        var gradient = [Float](repeating: 0, count: x.count)
        var residual = gradient
        var relativeErrors: [Double] = []
        var squaredErrors: [Double] = []
        var squaredResiduals: [Double] = []
        for step in 0..<draws {
            let rows = (0..<batchSize).map { _ in Int(stream.next(upperBound: UInt64(problem.rowCount))) }
            source.write(rows, at: x, into: &gradient)
            let squaredGradient = squaredNorm(gradient)
            let squaredError = squaredNorm(plain.loss(of: gradient, seed: seed, step: step))
            squaredErrors.append(squaredError)
            relativeErrors.append(squaredGradient > 0 ? squaredError / squaredGradient : 0)
            for i in residual.indices { residual[i] += gradient[i] }
            let hasOverflowed = squaredResiduals.last?.isFinite == false
            if !hasOverflowed {
                residual = withFeedback.loss(of: residual, seed: seed, step: step)
                squaredResiduals.append(squaredNorm(residual))
            }
        }
        return ProblemConstants.CodecErrors(
            codec: configuration.description, relativeError: EstimatedConstant(meanOf: relativeErrors),
            variance: EstimatedConstant(meanOf: squaredErrors), varianceWithFeedback: Self.settled(squaredResiduals))
    }

    /// The mean of the second half of the values; nil if they are still growing.
    ///
    /// Successive values depend on each other. So the standard error is computed from the means of sixteenths.
    private static func settled(_ values: [Double]) -> EstimatedConstant? {
        let length = values.count / 16
        func mean(_ part: Int) -> Double { values[part * length..<(part + 1) * length].reduce(0, +) / Double(length) }
        let secondQuarter: Double = (4..<8).map(mean).reduce(0, +) / 4
        let secondHalf = EstimatedConstant(meanOf: (8..<16).map(mean))
        let hasAtMostDoubled = secondHalf.value <= 2 * secondQuarter + 1e-30
        return secondHalf.value.isFinite && hasAtMostDoubled ? secondHalf : nil
    }

    private func squaredNorm(_ v: [Float]) -> Double { v.reduce(0.0) { $0 + Double($1) * Double($1) } }
}
