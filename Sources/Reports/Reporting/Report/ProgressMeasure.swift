// Lists what an evaluation measures, for the vertical axes of figures.

import Measurement

/// A quantity that each evaluation measures. The raw value is the prefix of its figures' names.
enum ProgressMeasure: String, CaseIterable {
    case loss, accuracy, r2, auc
    case trainLoss = "train-loss"
    case gradientNorm = "gradient-norm"

    /// The measure at this evaluation; nil if it was not measured.
    func value(_ point: TrainingPoint) -> Double? {
        switch self {
        case .loss: point.loss
        case .accuracy: point.accuracy
        case .r2: point.r2
        case .auc: point.auc
        case .trainLoss: point.trainLoss
        case .gradientNorm: point.gradientNormSquared
        }
    }

    /// Whether training drives the measure towards 0. Only such measures can have a logarithmic axis.
    var falls: Bool { self == .loss || self == .trainLoss || self == .gradientNorm }

    /// The label of its axis. `hasTest` says whether the runs have test rows.
    func label(hasTest: Bool) -> String {
        let rows = hasTest ? "test " : ""
        return switch self {
        case .loss, .accuracy: rows + rawValue
        case .r2, .auc: rows + rawValue.uppercased()
        case .trainLoss: "training loss"
        case .gradientNorm: "squared gradient norm"
        }
    }
}

extension String {
    /// The text with a capital first letter.
    var asTitle: String { prefix(1).uppercased() + dropFirst() }
}
