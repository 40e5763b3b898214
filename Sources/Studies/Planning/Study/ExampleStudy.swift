// Defines the staleness study that needs no options. The main thread uses this code.

internal import Preparation
internal import Training

/// A network on the bundled flights. Its minibatches take long enough for workers to pay, and it is wide enough for
/// staleness to matter. A linear model shows neither.
enum ExampleStudy {
    static let hidden = [16, 256]
    static let batchSize = 128

    /// The network overfits after one epoch. So there are more only to give each worker 100 updates.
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
