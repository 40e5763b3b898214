internal import Compression
internal import Glibc
internal import Graphs
package import Measurement
internal import Messaging
package import Platform
internal import SwitchModel
package import Training

/// The step size, rate and time that a theorem of the book gives for an algorithm.
package struct RateForecast: Sendable {
    package let algorithm: Algorithm
    package let theorem: RateTheorem
    /// The constants in the theorem's formulas.
    package private(set) var constants: TheoremConstants
    /// The measured constants of the problem, from which `constants` are derived.
    package let problem: ProblemConstants
    /// The mean delay of asynchronous workers, N - 1; nil for other algorithms.
    package private(set) var meanDelay: Double?
    /// T, the number of iterations.
    package let iterations: Double
    /// The number of row gradients per iteration. Table 1.2 of the book calls them queries.
    package let rowsPerIteration: Double
    /// Seconds from one iteration to the next; nil if unknown.
    package var secondsPerIteration: Double?

    package func stepSize(_ reading: Reading) -> Double {
        theorem.stepSize(constants, iterations: iterations, reading)
    }

    /// The theorem and its step size, for the record of a run that uses it.
    package var record: RunRecord.Theory {
        RunRecord.Theory(
            theorem: theorem.rawValue, iterations: iterations, stepSize: stepSize(.corrected),
            stepSizeAsPrinted: stepSize(.asPrinted), letters: constants, constants: problem)
    }

    /// The theorem's bound on the mean squared gradient norm, (1/T) sum norm(f'(x_t))^2. It uses the corrected step
    /// size, not the one that the book prints (see `Reading`).
    package var bound: RateBound { theorem.bound(constants, iterations: iterations) }

    /// Returns the number of iterations after which the theorem guarantees (1/T) sum norm(f'(x_t))^2 <= `accuracy`.
    /// Also returns the cause of the bound's largest term.
    package func reaching(_ accuracy: Double) -> (iterations: Double, dominant: RateCause) {
        let needed = theorem.iterations(to: accuracy, constants)
        return (needed, theorem.bound(constants, iterations: needed).dominant)
    }

    /// A tighter forecast that replaces the largest delay tau by sqrt((N - 1) tau); nil unless tau exceeds `meanDelay`.
    ///
    /// One slow worker makes tau large even if most delays are short, so the theorem is pessimistic. In the sum over t
    /// of the book's eq. 4.9, norm(f'(x_s))^2 occurs once for each gradient in flight at step s. At most N - 1
    /// gradients are in flight, not tau. So gamma L sqrt((N - 1) tau) <= 1/2 is sufficient for condition (4.8), as in
    /// Koloskova et al. (2022).
    package var byMeanDelay: RateForecast? {
        guard let meanDelay, meanDelay < constants.delay else { return nil }
        var copy = self
        copy.constants.delay = (meanDelay * constants.delay).squareRoot()
        copy.meanDelay = nil
        return copy
    }
}

extension ProblemSurvey {
    /// The forecast for a run with N `workers` and these options.
    ///
    /// T is `iterations`, by default the number of iterations in the run's epochs. The time per iteration is known only
    /// if `options.clock` has a computation time and, for algorithms that send messages, a modelled network.
    ///
    /// Throws if the book has no theorem for the algorithm or for an option. Also throws if the run itself would.
    package func forecast(
        _ options: TrainingOptions, workers: Int, iterations: Double? = nil
    ) throws(InputError) -> RateForecast {
        let algorithm = options.algorithm
        let theorem = try applicableTheorem(for: options)
        // Algorithms without the option --clock have their model in shared memory and use no network.
        let usesNoNetwork = !algorithm.facts.options.contains(.clock)
        let steps =
            usesNoNetwork
            ? StepForecast() : try TrainingRun.forecast(problem: problem, workers: workers, options: options)
        let batch = algorithm.facts.options.contains(.batchSize) ? options.batchSize : 1
        let rowsPerIteration =
            theorem == .gradientDescent ? Double(problem.rowCount) : Double(steps.gradients * batch)
        let iterationsPerEpoch = max(1, (Double(problem.rowCount) / rowsPerIteration).rounded())
        // `options.steps` gives the minibatches per worker, and overrides the epochs.
        let minibatches = options.steps.map { Double($0) * Double(algorithm.facts.isSerial ? 1 : workers) }
        let iterationsFromSteps = minibatches.map { max(1, ($0 / Double(steps.gradients)).rounded()) }
        let rho = theorem == .decentralization && workers > 1 ? try mixingRho(steps) : 0
        var codec: CodecConfiguration?
        if theorem.usesCodec, let name = steps.codec {
            codec = if let given = options.exchange.codec { given } else { try CodecConfiguration(parsing: name) }
        }
        let measured = try constants(
            partitions: theorem == .decentralization
                ? try TrainingRun.workerRows(problem: problem, workers: workers, options: options) : [],
            batchSize: batch, codecs: codec.map { [$0] } ?? [])
        let isAsynchronous = theorem == .asynchrony
        let tau = isAsynchronous ? try largestDelay(steps, options, workers: workers) : 0
        // An asynchronous iteration applies the gradient of a single worker.
        let constants = measured.theorem(
            batchSize: batch, workers: isAsynchronous ? 1 : steps.gradientsTaken, codec: codec?.description,
            withFeedback: theorem == .errorCompensation, rho: rho, delay: tau)
        guard constants.codecNoise.isFinite else {
            throw refusal(
                "\(codec?.description ?? ""), whose errors grow without limit",
                "a codec whose error is smaller than the vector")
        }
        var seconds = steps.seconds
        let hasUnequalLinks = options.clock.kind.cost?.links != nil
        if usesNoNetwork {
            seconds = options.clock.computeSeconds.map { $0 * rowsPerIteration / Double(options.batchSize) }
        } else if seconds == nil, hasUnequalLinks, options.clock.computeSeconds != nil {
            // There is no formula for asynchronous workers on different links, so a short run measures the time.
            seconds = try IterationCost.measured(
                of: algorithm, parameters: problem.parameterCount, workers: workers, clock: options.clock
            ).seconds
        }
        // One worker without a delay is plain SGD, whose theorem has smaller constants.
        let isSGD = isAsynchronous && workers == 1 && tau == 0
        return RateForecast(
            algorithm: algorithm, theorem: isSGD ? .stochasticGradient : theorem, constants: constants,
            problem: measured,
            meanDelay: isAsynchronous && !algorithm.facts.isSerial ? Double(workers - 1) : nil,
            iterations: iterations ?? iterationsFromSteps ?? Double(options.epochs) * iterationsPerEpoch,
            rowsPerIteration: rowsPerIteration, secondsPerIteration: seconds)
    }

    /// The algorithm's theorem. Throws if it has none, or if the options violate its assumptions.
    private func applicableTheorem(for options: TrainingOptions) throws(InputError) -> RateTheorem {
        let algorithm = options.algorithm
        guard let theorem = algorithm.facts.theorem else {
            let known = Algorithm.builtIn.map { $0.facts }.filter { $0.theorem != nil }.map(\.name)
            throw refusal("\(algorithm), for which the book has no theorem", known.joined(separator: ", "))
        }
        guard options.stepRule.isPlain else {
            throw refusal("momentum, weight decay, clipping or warm-up", "plain SGD steps, which the theorems assume")
        }
        if !theorem.usesCodec, algorithm.facts.canUse(.codec), let codec = options.exchange.codec {
            throw refusal("\(algorithm) with the codec \(codec)", "csgd or ec-sgd, whose theorems include a codec")
        }
        return theorem
    }

    /// Returns rho, the second-largest eigenvalue modulus of the mixing matrix W.
    ///
    /// An algorithm that averages all models every H steps gets rho = 1 - 1 / H. Gossip with that rho lets the models
    /// drift equally far apart, because rho / (1 - rho) = H - 1.
    private func mixingRho(_ steps: StepForecast) throws(InputError) -> Double {
        if let stepsUntilMixed = steps.stepsUntilMixed { return 1 - 1 / Double(stepsUntilMixed) }
        guard let mixing = steps.mixing else {
            throw refusal(
                "no weights that average the models and preserve their mean", "another graph, and exchanged models")
        }
        let rho = try Spectrum(mixing).rho
        if rho >= 1 { throw refusal("a graph that does not connect all workers", "a graph whose rho is below 1") }
        return rho
    }

    /// Returns tau, the largest delay. If the algorithm limits the delay, tau is that limit. Otherwise a short run on
    /// the modelled clock measures tau. Without a modelled clock and a computation time, tau is N - 1, the delay of
    /// equally fast workers.
    private func largestDelay(
        _ steps: StepForecast, _ options: TrainingOptions, workers: Int
    ) throws(InputError) -> Double {
        if let largest = steps.largestStaleness { return Double(largest) }
        guard options.clock.kind.isModel, options.clock.computeSeconds != nil else { return Double(workers - 1) }
        let measured = try IterationCost.measured(
            of: options.algorithm, parameters: problem.parameterCount, workers: workers, clock: options.clock)
        return Double(measured.staleness?.largest ?? workers - 1)
    }

    private func refusal(_ found: String, _ expected: String) -> InputError {
        InputError(at: "\(Setting.stepSize) theory", found: found, expected: expected)
    }
}

extension RateTheorem {
    fileprivate var usesCodec: Bool { self == .compression || self == .errorCompensation }
}
