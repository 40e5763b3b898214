// Defines the facts that describe an algorithm. Each algorithm declares them once, in its own file.

public import DataRows
public import Platform

/// The facts about an algorithm that the command, the run, the documentation and the tests use.
///
/// The defaults of `init` suit data-parallel SGD.
public struct AlgorithmFacts: Sendable {
    /// The unique name on the command line: lower-case words with hyphens.
    public let name: String
    /// What the algorithm does, in a few words.
    public let summary: String
    /// The section of the book or the paper that describes the algorithm.
    public let section: String
    /// The book's convergence theorem for this algorithm, or for the kind of relaxation it belongs to; nil if there is
    /// none.
    public let theorem: RateTheorem?
    /// The settings that follow the name, such as `topology=ring`; `TrainingAlgorithm.init` reads them.
    public let settings: [SettingFacts]
    /// The options that the algorithm supports, in addition to those of every run.
    public let options: Set<AlgorithmOption>
    /// Further settings of a run that the algorithm uses, such as `Setting.lineSearch`.
    public let ownSettings: Set<Setting>
    /// Which parameters are evaluated and kept. Use `.mean` if each worker has its own model.
    public let evaluates: EvaluatedParameters
    /// Whether one worker makes all updates, whatever `--workers` says.
    public let isSerial: Bool
    /// Whether threads race under the native clock, so that runs with the same seed differ. The record says so.
    public let isRacing: Bool
    /// What the step size `auto` means for this algorithm.
    public let automaticStep: AutomaticStep
    /// The default batch size B.
    public let batchSize: Int
    /// The default row order.
    public let order: RowOrder
    /// The default step size.
    public let stepSize: StepSize
    /// Describes what the algorithm does when messages are lost. If the algorithm does not support `faults`, this text
    /// explains why it cannot tolerate lost messages.
    public let underFaults: String
    /// The update rule in one line, which `relaxed algorithms NAME` prints.
    public private(set) var rule: String?
    /// Sentences on where the code departs from `rule` to stay stable. They are printed below it.
    package private(set) var safeguards: [String] = []

    /// Whether every process needs all rows, because workers weight their rows by the size of the whole problem.
    private(set) var needsAllRows = false

    /// The kind of vectors that the algorithm averages, if it accepts any reducer for that kind; nil otherwise.
    private(set) var averaged: AveragedVectors?

    /// The same facts for an algorithm that averages `vectors`.
    func averaging(_ vectors: AveragedVectors) -> Self {
        var facts = self
        facts.averaged = vectors
        return facts
    }

    /// Returns a copy for an algorithm that averages models with a `PeriodicAverage`. The algorithm then accepts
    /// `--rounds`, codecs and robust aggregation rules.
    public func averagingModels() -> Self { averaging(.rounds) }

    /// Whether a worker's optimizer gets that worker's own gradient, instead of the mean gradient or an estimate of the
    /// mean. Default: true if the workers' models can differ.
    private(set) var optimizesOwnGradient: Bool

    /// The same facts with another `optimizesOwnGradient`.
    func optimizingOwnGradient(_ isOwn: Bool) -> Self {
        var facts = self
        facts.optimizesOwnGradient = isOwn
        return facts
    }

    /// The rows that a step reads.
    package private(set) var rowUse = RowUse.minibatches

    /// The same facts with another `rowUse`.
    func using(_ use: RowUse) -> Self {
        var facts = self
        facts.rowUse = use
        return facts
    }

    /// Whether the workers only divide a minibatch, so that one worker with N times the rows makes the same steps.
    package private(set) var dividesMinibatch = false

    /// The same facts with `dividesMinibatch`.
    func dividingMinibatch() -> Self {
        var facts = self
        facts.dividesMinibatch = true
        return facts
    }

    /// Whether the algorithm does nothing with its gradients but step along their sum.
    private(set) var stepsAlongSum = false

    /// The same facts with `stepsAlongSum`.
    func steppingAlongSum() -> Self {
        var facts = self
        facts.stepsAlongSum = true
        return facts
    }

    package func hasSetting(_ key: String) -> Bool { settings.contains { $0.key == key } }

    /// The same facts with `needsAllRows`.
    func needingAllRows() -> Self {
        var facts = self
        facts.needsAllRows = true
        return facts
    }

    /// The same facts with an update rule.
    public func with(rule: String) -> Self {
        var facts = self
        facts.rule = rule
        return facts
    }

    /// Whether workers have their own models, and tau counts the updates of all of them.
    package var hasTauOfGossip: Bool { evaluates == .windows }

    /// The same facts with these `safeguards`.
    func with(safeguards: String...) -> Self {
        var facts = self
        facts.safeguards = safeguards
        return facts
    }

    /// Describes an algorithm. Only `name`, `summary` and `section` are required. A run supports an `AlgorithmOption`
    /// only if `options` lists it.
    public init(
        name: String, summary: String, section: String, theorem: RateTheorem? = nil, settings: [SettingFacts] = [],
        options: Set<AlgorithmOption> = [], ownSettings: Set<Setting> = [], evaluates: EvaluatedParameters = .rank0,
        isSerial: Bool = false,
        isRacing: Bool = false, automaticStep: AutomaticStep = .forGradients, batchSize: Int = 64,
        order: RowOrder = .shuffled, stepSize: StepSize = StepSize(nil),
        underFaults: String = "whose workers would wait indefinitely for lost messages"
    ) {
        self.name = name
        self.summary = summary
        self.section = section
        self.theorem = theorem
        self.settings = settings
        self.options = options
        self.ownSettings = ownSettings
        self.evaluates = evaluates
        optimizesOwnGradient = evaluates != .rank0
        self.isSerial = isSerial
        self.isRacing = isRacing
        self.automaticStep = automaticStep
        self.batchSize = batchSize
        self.order = order
        self.stepSize = stepSize
        self.underFaults = underFaults
    }
}

/// The rows that a step of an algorithm reads.
package enum RowUse: Sendable {
    case minibatches
    /// All rows, so their order does not matter.
    case allRows
    /// One column of all rows. The run's order is that of the columns.
    case columns
}

/// Which parameters count as the run's model.
public enum EvaluatedParameters: Sendable {
    /// The x of rank 0, which is the same on all workers, or the shared model.
    case rank0
    /// The mean of the workers' x.
    case mean
    /// The model in the server's window `parameters`, or in several windows if it is split into chunks. The server is
    /// rank N if the algorithm has more ranks than workers, otherwise rank 0. An update counts when it reaches the last
    /// window.
    case window
    /// The mean of the windows `parameters`, one per worker. Workers count their updates with
    /// `Communicator.countUpdate`.
    case windows

    /// Whether a step is one worker's update; otherwise it is an iteration of all workers.
    package var countsUpdates: Bool { self == .window || self == .windows }
    /// Whether the run's model is the mean of the workers' models.
    package var isMean: Bool { self == .mean || self == .windows }
}

/// The kind of steps for which the step size `auto` is computed.
public enum AutomaticStep: Sendable {
    /// Steps along gradients of many rows, at most 1/L: see `MinibatchProblem.automaticStepSize`.
    case forGradients
    /// Steps along single rows: see `MinibatchProblem.automaticRowStepSize`.
    case forRows
}
