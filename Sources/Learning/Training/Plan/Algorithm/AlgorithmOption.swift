// Lists the settings that many algorithms support, but not all.

public import Platform

/// Settings of a run that only some algorithms support.
public enum AlgorithmOption: Sendable, CaseIterable {
    /// The user can choose the collective that combines the workers' vectors.
    case collective
    /// Messages can be compressed.
    case codec
    /// A message's compression error can be added to the next message.
    case errorFeedback
    /// The algorithm assumes an unbiased codec, but the user can permit a biased one.
    case allowBias
    /// Sparse gradients can be sent as dense vectors, zeros included.
    case denseMessages
    /// Steps can have momentum.
    case momentum
    /// The momentum can be Nesterov's.
    case nesterov
    /// Steps can shrink the parameters by weight decay.
    case weightDecay
    /// Gradients can be clipped to a norm.
    case clipGradient
    /// The step size can rise from 0 at the start of the run.
    case warmUp
    /// A minibatch can have several rows.
    case batchSize
    /// Each worker has its own rows, which `--partition` selects.
    case partition
    /// How often staleness is sampled.
    case stalenessEvery
    /// Gradients can be older than the model, and the run records by how much.
    case stalenessOut
    /// The run can log every update.
    case updateLog
    /// The order of updates can be recorded and replayed.
    case recordOrder
    /// The run can record the time of each computation.
    case computeTrace
    /// The clock, and all options that belong to it.
    case clock
    /// The algorithm continues when messages are lost or workers stop: see `AlgorithmFacts.underFaults`.
    case faults

    /// The `Setting` that corresponds to this option.
    public var setting: Setting {
        switch self {
        case .collective: .collective
        case .codec: .codec
        case .errorFeedback: .errorFeedback
        case .allowBias: .allowBias
        case .denseMessages: .denseMessages
        case .momentum: .momentum
        case .nesterov: .nesterov
        case .weightDecay: .weightDecay
        case .clipGradient: .clipGradient
        case .warmUp: .warmUp
        case .batchSize: .batchSize
        case .partition: .partition
        case .stalenessEvery: .stalenessEvery
        case .stalenessOut: .stalenessOut
        case .updateLog: .updateLog
        case .recordOrder: .recordOrder
        case .computeTrace: .computeTrace
        case .clock: .clock
        case .faults: .faults
        }
    }

    /// The setting's name, such as `error-feedback`.
    public var rawValue: String { setting.name }

    /// Finds the option with this name, such as `error-feedback`. Returns nil if there is none.
    public init?(rawValue: String) {
        guard let found = Self.allCases.first(where: { $0.rawValue == rawValue }) else { return nil }
        self = found
    }
}

extension Set<AlgorithmOption> {
    /// The options that `RankWorker.computeGradient` and `RankWorker.descend` implement.
    public static let steps: Self = [
        .momentum, .nesterov, .weightDecay, .clipGradient, .warmUp, .batchSize, .partition, .computeTrace,
    ]

    /// The options of an algorithm that uses the run's optimizer for its steps.
    static let optimizer: Self = [.momentum, .nesterov, .weightDecay]

    /// The options that `RunPlan.inPlaceStepRule` implements.
    static let inPlaceRule: Self = [.momentum, .nesterov, .clipGradient]
}
