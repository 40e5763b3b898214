// The trainers of the first release, with their options. Each prepares a `TrainingRun`. Programs written against that
// release use them; new programs use `TrainingRun`.

public import Collectives
public import Compression
public import DataRows
public import Losses
public import Messaging
public import Platform

/// Trains a linear model on sparse rows.
@_documentation(visibility: internal)
@available(*, deprecated, message: "Use TrainingRun with a LinearProblem.")
public final class Trainer {
    private let problem: LinearProblem
    private let training: TrainingRun

    /// Labels must suit `options.objective`: -1 and +1 for classification.
    public init(
        train: SparseDataset, test: SparseDataset? = nil, team: WorkerTeam, options: TrainingOptions,
        stop: StopRequest = StopRequest()
    ) throws(InputError) {
        problem = LinearProblem(objective: options.objective, train: train, test: test)
        training = try TrainingRun(
            problem: problem, workers: team.count, team: team, options: options.withAllFigures, stop: stop)
    }

    public func run(progress: (TrainingProgress) -> Void = { _ in }) throws(InputError) -> TrainingResult {
        do {
            var result = try training.run(progress: progress)
            result.linearModel = problem.model(result.parameters)
            return result
        } catch let error as InputError {
            throw error
        } catch {
            throw InputError(at: "training", found: "\(error)", expected: "workers that all finish")
        }
    }
}

/// Trains on any problem, with workers that exchange messages.
@_documentation(visibility: internal)
@available(*, deprecated, message: "Use TrainingRun.")
public final class SynchronousTrainer {
    private let training: TrainingRun

    /// `ranks` are the threads of the workers and servers, and `evaluators` those that evaluate.
    public init(
        problem: any MinibatchProblem, workers: Int, ranks: WorkerTeam, evaluators: WorkerTeam,
        options: TrainingOptions, stop: StopRequest = StopRequest()
    ) throws(InputError) {
        let options = options.withAllFigures.withSynchronousOptions
        // Training and evaluation need separate teams, because the ranks keep their threads while the model is
        // evaluated.
        let needsTeam = try TrainingRun.rankCount(problem: problem, workers: workers, options: options) != nil
        training = try TrainingRun(
            problem: problem, workers: workers, team: evaluators,
            ranks: needsTeam && ranks !== evaluators ? ranks : nil, options: options, stop: stop)
    }

    /// Throws what `init` would throw.
    public static func check(
        problem: any MinibatchProblem, workers: Int, evaluators: Int, options: TrainingOptions
    ) throws(InputError) {
        try TrainingRun.check(
            problem: problem, workers: workers, evaluators: evaluators, options: options.withSynchronousOptions)
    }

    public func run(progress: (TrainingProgress) -> Void = { _ in }) throws -> SynchronousResult {
        try training.run(progress: progress)
    }
}

@_documentation(visibility: internal)
@available(*, deprecated, renamed: "TrainingResult") public typealias SynchronousResult = TrainingResult

extension TrainingResult {
    /// The model of a `Trainer`.
    @available(*, deprecated, message: "Use LinearProblem.model(_:) with the parameters.")
    public var model: LinearModel {
        guard let linearModel else { preconditionFailure("only the result of a Trainer has a model") }
        return linearModel
    }
}

/// The options of a `SynchronousTrainer`. They are now in `ExchangeOptions`, `StepRule` and `ClockOptions`.
@_documentation(visibility: internal)
public struct SynchronousOptions: Sendable {
    /// How vectors are summed, except by csgd and ec-sgd.
    public var collective: AllReduceAlgorithm = .ring
    /// How csgd and ec-sgd average compressed vectors.
    public var layout: CompressedCollective = .multiServer
    public var codec: CodecConfiguration?
    public var hasErrorFeedback = false
    public var allowsBias = false
    public var sendsZeros = false
    public var momentum = 0.0
    public var isNesterov = false
    public var weightDecay = 0.0
    public var clipNorm: Double?
    public var warmUpEpochs = 0.0
    public var clock: FabricClock = .native
    public var computeSeconds: Double?
    public var computeWasMeasured = false
    public var straggler: Straggler = .none

    public init() {}
}

/// The options that only programs of earlier releases set.
struct FormerOptions: Sendable {
    var objective = LinearObjective()
    var synchronous = SynchronousOptions()
    var commandLine = FormerCommandLine()
}

extension TrainingOptions {
    @available(*, deprecated, message: "Pass the objective to LinearProblem.")
    public var objective: LinearObjective {
        get { former.objective }
        set { former.objective = newValue }
    }

    @available(*, deprecated, message: "Use exchange, stepRule and clock.")
    public var synchronous: SynchronousOptions {
        get { former.synchronous }
        set { former.synchronous = newValue }
    }

    /// These options, set to compute every figure at every evaluation, as in the first release.
    fileprivate var withAllFigures: TrainingOptions {
        var options = self
        options.trainLoss = .every
        options.gradientNorm = .every
        return options
    }

    fileprivate var withSynchronousOptions: TrainingOptions {
        var options = self
        let former = former.synchronous
        // In the first release, the serial reference was called minibatch SGD.
        if algorithm == Algorithm(MinibatchSGD.self) { options.algorithm = Algorithm(SerialReference.self) }
        let compresses = algorithm.needsCodec
        options.exchange.collective = compresses ? former.layout.rawValue : former.collective.rawValue
        options.exchange.codec = compresses ? former.codec : nil
        options.exchange.hasErrorFeedback = former.hasErrorFeedback
        options.exchange.allowsBias = former.allowsBias
        options.exchange.sendsZeros = former.sendsZeros
        options.stepRule.momentum = former.momentum
        options.stepRule.isNesterov = former.isNesterov
        options.stepRule.weightDecay = former.weightDecay
        options.stepRule.clipNorm = former.clipNorm
        options.stepRule.warmUpEpochs = former.warmUpEpochs
        options.clock.kind = former.clock
        options.clock.computeSeconds = former.computeSeconds
        options.clock.computeWasMeasured = former.computeWasMeasured
        options.clock.straggler = former.straggler
        return options
    }
}

/// The first release listed its algorithms in an enumeration.
extension Algorithm: CaseIterable, Hashable, RawRepresentable {
    @available(*, deprecated, message: "Use Algorithm(GradientDescent.self).")
    public static let gd = Algorithm(GradientDescent.self)
    @available(*, deprecated, message: "Use Algorithm(StochasticGradientDescent.self).")
    public static let sgd = Algorithm(StochasticGradientDescent.self)
    @available(*, deprecated, message: "Use Algorithm(MinibatchSGD.self).")
    public static let minibatchSGD = Algorithm(MinibatchSGD.self)
    @available(*, deprecated, message: "Use Algorithm(ASGD.self).")
    public static let asgd = Algorithm(ASGD.self)
    @available(*, deprecated, message: "Use Algorithm(Hogwild.self).")
    public static let hogwild = Algorithm(Hogwild.self)
    @available(*, deprecated, message: "Use Algorithm(GradientAggregation.self).")
    public static let gradientAggregation = Algorithm(GradientAggregation.self)
    @available(*, deprecated, message: "Use Algorithm(ModelAggregation.self).")
    public static let modelAggregation = Algorithm(ModelAggregation.self)
    @available(*, deprecated, message: "Use Algorithm(GlobalReplica.self).")
    public static let globalReplica = Algorithm(GlobalReplica.self)
    @available(*, deprecated, message: "Use Algorithm(CSGD.self).")
    public static let csgd = Algorithm(CSGD.self)
    @available(*, deprecated, message: "Use Algorithm(ECSGD.self).")
    public static let ecSGD = Algorithm(ECSGD.self)

    /// The built-in algorithms with their default settings.
    public static var allCases: [Algorithm] { builtIn.map { Algorithm($0) } }
    public var rawValue: String { description }
    public init?(rawValue: String) {
        guard let algorithm = try? Algorithm(parsing: rawValue) else { return nil }
        self = algorithm
    }
    public func hash(into hasher: inout Hasher) { hasher.combine(description) }

    @available(*, deprecated, renamed: "facts.isSerial") public var isSerial: Bool { facts.isSerial }
    @available(*, deprecated, message: "Read RunRecord.variesBy.")
    public var isRacing: Bool { self == Algorithm(ASGD.self) || self == Algorithm(Hogwild.self) }
    @available(*, deprecated, message: "Look for .codec in facts.options.")
    public var compresses: Bool { needsCodec }
    /// Whether the algorithm must get the codec of the former options. Model aggregation must not: those options always
    /// have a codec, and it would then compress.
    fileprivate var needsCodec: Bool { facts.options.contains(.codec) && type != ModelAggregation.self }
    @available(*, deprecated, message: "Algorithms that are neither serial nor asynchronous.")
    public var isSynchronous: Bool { self == Algorithm(MinibatchSGD.self) || !isSerial && !isRacing }
    /// The number of ranks that a `SynchronousTrainer` needs for N workers.
    @available(*, deprecated, renamed: "TrainingRun.rankCount(problem:workers:options:)")
    public func ranks(workers: Int, options: SynchronousOptions) -> Int {
        if isSerial { return 1 }
        return compresses ? options.layout.ranks(workers: workers) : options.collective.ranks(workers: workers)
    }
}
