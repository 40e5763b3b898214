// Defines the staleness study that needs no options. The main thread uses this code.

internal import Preparation
internal import Training

/// A neural network on the bundled flights. Its minibatches take long enough for more workers to help, and it is wide
/// enough for staleness to matter. A linear model shows neither.
enum ExampleStudy {
    /// The widths of the hidden layers.
    static let hidden = [16, 256]
    static let batchSize = 128

    /// The fewest epochs that give each worker 100 updates, but at most 40. The model overfits after one epoch.
    static func epochs(rows: Int, workers: Int, batchSize: Int) -> Int {
        min(40, Int((100 * Double(workers) * Double(batchSize) / Double(rows)).rounded(.up)))
    }
}

extension VariantRequest {
    /// Whether this is a staleness study that says nothing about its data or its model.
    var asksForExample: Bool {
        let namesModel =
            data.hidden != nil || data.isLinear || data.loss != nil || data.l2 != nil || data.intercept != nil
            || data.factors != nil || modelIn != nil || replay != nil
        return purpose == .staleness && problem == nil && data.path == nil && !namesModel
    }

    mutating func studyExample() {
        isExample = true
        data.hidden = ExampleStudy.hidden
    }
}
