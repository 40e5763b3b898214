// Defines what asynchronous algorithms with a parameter server have in common. The coordinator's thread uses this code.

internal import DataRows
internal import Messaging
public import Platform
package import SwitchModel

/// An asynchronous algorithm whose model is in a window on a server. The run evaluates that window.
///
/// Under the native clock the window is in shared memory, protected by a lock. On a modelled clock and across
/// processes it belongs to an extra rank, which is passive.
package protocol ServerAlgorithm: MessageAlgorithm {
    /// The run that the algorithm was created for.
    var plan: RunPlan { get }
}

extension AlgorithmFacts {
    /// Returns `AlgorithmFacts` with the defaults for a server algorithm: each step applies one worker's gradient of a
    /// single row.
    public static func server(
        name: String, summary: String, section: String, theorem: RateTheorem? = nil, settings: [SettingFacts] = [],
        options: Set<AlgorithmOption> = []
    ) -> AlgorithmFacts {
        AlgorithmFacts(
            name: name, summary: summary, section: section, theorem: theorem, settings: settings,
            options: options.union([
                .batchSize, .partition, .clipGradient, .warmUp, .stalenessOut, .updateLog, .computeTrace, .clock,
            ]),
            evaluates: .window, isRacing: true, automaticStep: .forRows, batchSize: 1, order: .shuffleOnce,
            stepSize: StepSize(nil, decay: 0.3))
    }
}

extension ServerAlgorithm {
    package func ranks(workers: Int) -> Int { plan.hasLockedWindows ? workers : workers + 1 }
    /// Nil, because workers do not wait for each other.
    package var stopLatency: UInt64? { nil }
    package var exchange: ExchangeShape { shape() }

    /// The exchange in which workers pull the model and push gradients. The switch model predicts its time from
    /// `pattern`. If that is nil, there is no prediction.
    package func shape(_ pattern: Pattern? = nil, mayDrop: Bool = false) -> ExchangeShape {
        var shape = ExchangeShape.server(pattern, elements: plan.problem.parameterCount)
        shape.isAsynchronous = true
        shape.mayDrop = mayDrop
        return shape
    }
}
