// Defines the choices of what a run measures, and when.

/// How staleness is recorded.
public enum StalenessRecording: Sendable, Equatable {
    /// Records no staleness.
    case off
    /// Hogwild records time stamps for one update in `every`. The default is 127 for long runs with short updates, and
    /// 1 for other runs. ASGD always records every update.
    case sampled(every: Int?)
    /// Records every update. Under Hogwild, all updates then take longer by the same amount.
    case exact

    /// The default period. With a period of 127, workers stamp their updates in 1/127 of the time.
    static let defaultPeriod = 127

    /// The period that the user gave.
    var givenPeriod: Int? { if case .sampled(let every) = self { every } else { nil } }

    /// The recording for a run that only measures a speed. It samples, however short the run is.
    package var forSpeedMeasurement: StalenessRecording {
        self == .off ? .off : .sampled(every: givenPeriod ?? Self.defaultPeriod)
    }

    var nameUnlessSampled: String? {
        switch self {
        case .off: "off"
        case .exact: "exact"
        case .sampled: nil
        }
    }
}

/// When to measure the cost of recording staleness. The measurement follows the run and does not count as training
/// time.
public enum RecordingCost: Sendable {
    /// Does not measure the cost.
    case never
    /// Measures the cost only if this takes at most a twentieth of the training time.
    case whereCheap
    /// Always measures the cost, which takes a few seconds.
    case always
}

/// When to compute a metric that takes a pass over all training rows.
public enum EvaluationTimes: String, CaseIterable, Sendable {
    /// At every evaluation.
    case every
    /// For the initial model and the final one.
    case ends
    /// For the final model.
    case end
    /// At no evaluation.
    case never
}
