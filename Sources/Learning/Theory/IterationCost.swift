internal import Collectives
internal import DataRows
internal import Losses
internal import Measurement
internal import Messaging
package import Platform
internal import SwitchModel
package import Training

/// The time and traffic of an iteration, which is one step of the model. All workers contribute to it, or only one if
/// they run asynchronously.
///
/// ```swift
/// var clock = ClockOptions()
/// clock.kind = .virtual(try NetworkCost(latencySeconds: 50e-6, secondsPerMegabyte: 8e-4))  // 10 Gbit/s
/// clock.computeSeconds = 40e-3
/// let cost = try IterationCost(
///     of: Algorithm(parsing: "dsgd:topology=ring"), parameters: 25_000_000, workers: 16, clock: clock)
/// cost.seconds                 // from one iteration to the next
/// cost.secondsPerGradient      // for comparing algorithms: seconds per minibatch gradient that the model uses
/// ```
package struct IterationCost: Sendable, Encodable, Equatable {
    /// Seconds from one iteration to the next in a long run.
    package let seconds: Double
    /// Bytes that all ranks together send per iteration.
    package let bytes: Double
    /// The number of minibatch gradients that the model uses per iteration.
    package let gradients: Int
    /// The staleness of asynchronous workers, tau = t - D(t): the number of updates between reading the model and
    /// applying the gradient. It is set only if the algorithm is asynchronous and the cost comes from `measured`.
    package private(set) var staleness: Staleness?

    package struct Staleness: Sendable, Encodable, Equatable {
        package let mean: Double
        package let largest: Int
    }

    /// `seconds` divided by `gradients`.
    package var secondsPerGradient: Double { seconds / Double(gradients) }

    /// The cost of an iteration of `algorithm` with N `workers` and a model of `parameters` floats.
    ///
    /// The cost comes from a closed form for the network if there is one. Otherwise the messages are simulated. If
    /// that is not possible either, `measured` makes a short run. The same arguments always give the same numbers.
    ///
    /// Throws if `clock` is not a modelled clock with a computation time. Also throws if the algorithm does not support
    /// the clock, a setting, the codec or N.
    package init(
        of algorithm: Algorithm, parameters: Int, workers: Int, clock: ClockOptions,
        exchange: ExchangeOptions = ExchangeOptions()
    ) throws(InputError) {
        guard clock.kind.isModel, clock.computeSeconds != nil, algorithm.facts.options.contains(.clock) else {
            throw InputError(
                at: .algorithm,
                found: "\(algorithm) without a modelled clock and a computation time",
                expected: "both, and an algorithm that supports them")
        }
        // A codec handles fewer than 2^32 floats. A larger model is sent in pieces, so scale up the cost of one piece.
        let isSentInPieces = exchange.codec != nil && parameters > UInt32.max
        let size = isSentInPieces ? 1 << 30 : parameters
        let scale = Double(parameters) / Double(size)
        let options = Self.options(algorithm, isSentInPieces ? try Self.slowed(clock, by: scale) : clock, exchange)
        let forecast = try TrainingRun.forecast(
            problem: ModelSize(parameters: size), workers: workers, options: options)
        guard let seconds = forecast.seconds, let bytes = forecast.bytes else {
            self = try .measured(
                of: algorithm, parameters: parameters, workers: workers, clock: clock, exchange: exchange)
            return
        }
        self.init(seconds: seconds, bytes: bytes * scale, gradients: forecast.gradientsTaken)
    }

    /// The cost on real rows. The run's own forecast knows the lists of a plain sum. Other messages show only in a short
    /// run.
    init(of candidate: Candidate, on problem: any MinibatchProblem, batchSize: Int, workers: Int, clock: ClockOptions)
        throws(InputError)
    {
        var options = Self.options(candidate.algorithm, clock, candidate.exchangeOptions)
        options.batchSize = batchSize
        options.order = .shuffled
        options.stepSize = StepSize(nil)
        let forecast = try TrainingRun.forecast(problem: problem, workers: workers, options: options)
        if candidate.relaxation == .none, let seconds = forecast.seconds, let bytes = forecast.bytes {
            self.init(seconds: seconds, bytes: bytes, gradients: forecast.gradientsTaken)
            return
        }
        options.steps = max(1, min(4, 32 / workers)) * 16
        options.evaluationsPerEpoch = 0
        options.trainLoss = .never
        let exchange = try Self.run(problem, workers: workers, options: options).exchange
        self.init(
            seconds: exchange?.secondsPerIteration ?? 0, bytes: exchange?.bytesPerIteration ?? 0,
            gradients: forecast.gradientsTaken)
    }

    private init(seconds: Double, bytes: Double, gradients: Int, staleness: Staleness? = nil) {
        self.seconds = seconds
        self.bytes = bytes
        self.gradients = gradients
        self.staleness = staleness
    }

    /// Returns a virtual clock on which a byte takes `scale` times as long to send, to encode and to decode.
    private static func slowed(_ clock: ClockOptions, by scale: Double) throws(InputError) -> ClockOptions {
        guard let cost = clock.kind.cost else {
            throw InputError(at: .clock, found: "native", expected: "virtual or wall")
        }
        var slowed = clock
        slowed.kind = .virtual(cost)
        try slowed.scaleMessages(by: scale)
        return slowed
    }

    /// The cost of streaming, in which the model is exchanged in `fragments` parts. Each part is exchanged once every
    /// `period` steps, and the exchange overlaps the next `delay` steps. `self` must be the cost of exchanging one part
    /// per period without overlap.
    ///
    /// `stepSeconds` is the slowest worker's computation time per step. A part must arrive before the next one leaves.
    func streamed(fragments: Int, delay: Int, period: Int, stepSeconds: Double) -> IterationCost {
        let exchangeSeconds = (seconds - stepSeconds) * Double(period)
        let wait = max(0, exchangeSeconds - Double(delay) * stepSeconds)
        return IterationCost(
            seconds: stepSeconds + Double(fragments) * wait / Double(period), bytes: Double(fragments) * bytes,
            gradients: gradients)
    }

    /// The same cost with `extra` more seconds per iteration.
    func delayed(by extra: Double) -> IterationCost {
        IterationCost(seconds: seconds + extra, bytes: bytes, gradients: gradients, staleness: staleness)
    }

    /// A run that measures a cost is shortened if it would send more than this many messages to and from servers.
    package static let mostMessages = 1 << 20

    /// The minimum number of floats in the small stand-in model that `measured` trains. Very large models get a larger
    /// stand-in, so that the scaled time per byte stays within the range that clocks accept.
    private static func fewestFloats(for parameters: Int) -> Int {
        min(parameters, max(64, parameters / 1_000_000_000))
    }

    /// The largest factor by which `measured` multiplies the transfer time of a byte, to make up for the smaller model.
    package static func largestScale(parameters: Int) -> Double {
        Double(parameters) / Double(fewestFloats(for: parameters))
    }

    private static func options(
        _ algorithm: Algorithm, _ clock: ClockOptions, _ exchange: ExchangeOptions
    ) -> TrainingOptions {
        var options = TrainingOptions(algorithm)
        options.clock = clock
        options.exchange = exchange
        options.batchSize = 1
        options.order = .sequential
        options.epochs = 1
        options.stepSize = StepSize(1)
        return options
    }

    /// Measures the cost of an iteration, and the staleness, with a run in virtual time.
    ///
    /// The run trains a stand-in model of at most a few thousand floats. Its transfer times are scaled up, so that
    /// messages take as long as those of the real model. With a codec the result is only an estimate, because message
    /// headers are scaled as well.
    ///
    /// The measurement excludes the start of the run, when all workers start at once, and the end, when the final model
    /// goes to all workers.
    package static func measured(
        of algorithm: Algorithm, parameters: Int, workers: Int, clock: ClockOptions,
        exchange: ExchangeOptions = ExchangeOptions()
    ) throws(InputError) -> IterationCost {
        // Algorithms with a window (a model that peers update) on each worker pair the workers at random, and need many
        // rounds for a reliable mean. They get the shortest vectors, which make the rounds cheap.
        let pairsAtRandom = algorithm.facts.evaluates == .windows
        // Otherwise all workers together get about 2^18 floats.
        let usualFloats = max(1_024, min(4_096, (1 << 18) / max(1, workers)))
        let size = min(parameters, pairsAtRandom ? fewestFloats(for: parameters) : usualFloats)
        let scale = Double(parameters) / Double(size)
        var options = options(algorithm, try slowed(clock, by: scale), exchange)
        let forecast = try TrainingRun.forecast(
            problem: ModelSize(parameters: size), workers: workers, options: options)
        let gradients = forecast.gradients
        let isAsynchronous = algorithm.facts.evaluates.countsUpdates
        // Choose the number of rounds. In one round, each worker computes one gradient, and exchanges two messages with
        // each server. Stragglers and asynchrony make the times irregular, so they get more rounds.
        let affordableRounds = max(32, mostMessages / (2 * max(1, forecast.servers) * workers))
        let wantedRounds = if clock.straggler != .none { 512 } else if isAsynchronous { 192 } else { 32 }
        let usualRounds = min(affordableRounds, wantedRounds)
        let leastRandomPairings = 32_768
        let rounds = pairsAtRandom ? max(usualRounds, leastRandomPairings / workers) : usualRounds
        // Round the steps up to a multiple of 16 periods, so that each of the 16 evaluations comes at a period's end.
        let leastSteps = isAsynchronous ? rounds * workers / gradients : rounds
        let stepMultiple = 16 * forecast.period
        let steps = (leastSteps + stepMultiple - 1) / stepMultiple * stepMultiple
        options.evaluationsPerEpoch = 16
        options.trainLoss = .never
        let record = try run(
            ModelSize(parameters: size, rows: steps * gradients), workers: workers, options: options)
        // Leave out the first quarter of the run and its last sixteenth.
        let begin = record.points[4]
        let end = record.points[15]
        return IterationCost(
            seconds: (end.seconds - begin.seconds) / Double(end.updates - begin.updates),
            bytes: (record.exchange?.bytesPerIteration ?? 0) * scale, gradients: forecast.gradientsTaken,
            staleness: isAsynchronous
                ? Staleness(mean: record.staleness.all.mean, largest: Int(record.staleness.all.max)) : nil)
    }

    private static func run(
        _ problem: any MinibatchProblem, workers: Int, options: TrainingOptions
    ) throws(InputError) -> RunRecord {
        do {
            let team = try WorkerTeam(placement: .unpinned(workers: 1))
            return try TrainingRun(problem: problem, workers: workers, team: team, options: options).run().record
        } catch let error as InputError {
            throw error
        } catch {
            throw InputError(
                at: "\(Setting.algorithm) \(options.algorithm)", found: "\(error)", expected: "a complete run")
        }
    }
}

/// The problem f(x) = 0 with d parameters and any number of rows.
///
/// It replaces a real problem if only the time of a run is of interest, not what it learns.
package struct ModelSize: MinibatchProblem {
    package let parameterCount: Int
    package let rowCount: Int

    /// - Precondition: both are positive.
    package init(parameters: Int, rows: Int = 1 << 40) {
        precondition(parameters > 0 && rows > 0, "\(parameters) parameters, \(rows) rows")
        parameterCount = parameters
        rowCount = rows
    }

    package var automaticStepSize: Double { 1 }
    package func makeGradients(batchSize: Int) -> any MinibatchGradients { NoGradients() }
    package func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { NoFigures() }

    package var summary: ProblemSummary {
        ProblemSummary(
            objective: "0", l2: 0, intercept: false,
            train: ProblemSummary.Rows(
                name: "\(parameterCount) parameters", rows: rowCount, features: parameterCount, nonzeros: rowCount))
    }

    private final class NoGradients: MinibatchGradients {
        func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
            for i in gradient.indices { gradient[i] = 0 }
            return true
        }
    }

    private final class NoFigures: ProblemEvaluator {
        func evaluate(
            _ parameters: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
        ) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
            for i in gradient.indices { gradient[i] = 0 }
            return (Evaluation(loss: 0), nil, 0)
        }
    }
}
