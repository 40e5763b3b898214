// gd: gradient descent, x_(t+1) = x_t - gamma f'(x_t) (section 1.1 of the book, equation 1.2). The coordinator runs it;
// all workers compute the gradient.

internal import DataRows
internal import Kernels
internal import Losses
internal import Measurement
package import Platform

/// Gradient descent.
package struct GradientDescent: SharedAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "gd", summary: "gradient descent: all workers sum the full gradient", section: "1.1, eq. 1.2",
        theorem: .gradientDescent,
        ownSettings: [.lineSearch], isSerial: true, batchSize: 1, order: .sequential
    ).with(rule: "x -= gamma f'(x), the gradient over all rows").using(.allRows)

    /// Whether to halve each step until the loss decreases enough.
    private let searchesLine: Bool

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try run.requireSharedMemory(for: Self.facts, stepsAlongRows: false)
        searchesLine = run.options.searchesLine
    }

    static var usesRowOrder: Bool { false }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer {
        try Descent(run, searchesLine: searchesLine)
    }
}

/// The state of gradient descent between steps. An epoch is one step.
private final class Descent: SharedTrainer {
    /// The relative rounding error of a loss that is computed in 32-bit floats.
    private static let lossRoundingError = 1e-6

    private let run: InPlaceSetup
    private let searchesLine: Bool
    private var gradient: [Double] = []
    /// The rounding error of each parameter, which is added in the next step. Otherwise, small steps would be rounded
    /// away each time.
    private var roundingErrors: [Float] = []
    private(set) var updates: UInt64 = 0

    init(_ run: InPlaceSetup, searchesLine: Bool) throws(InputError) {
        self.run = run
        self.searchesLine = searchesLine
        try run.evaluator.layOutGradient()
        try MemoryCount.add(MemoryLayout<Double>.stride + MemoryLayout<Float>.stride, times: run.model.count)
    }

    /// Allocates the buffers, once the run is known to fit into memory.
    func fill() {
        gradient = [Double](repeating: 0, count: run.model.count)
        roundingErrors = [Float](repeating: 0, count: run.model.count)
    }

    var mostSegments: Int { 1 }
    var rowsDone: UInt64 { updates * UInt64(run.problem.rowCount) }

    func train(
        _ segment: Segment, whileWaiting: () -> Void
    ) throws(InputError) -> (seconds: Double, isFinite: Bool) {
        let start = monotonicNanoseconds()
        let isFinite = try step(segment.stepSize.value(updates))
        updates += 1
        return (Double(monotonicNanoseconds() - start) / 1e9, isFinite)
    }

    func complete(_ result: inout RunnerResult, seconds: Double, status: RunStatus) {
        result.batchSize = run.problem.rowCount
    }

    /// Takes one step. Returns false, without changing the model, if the gradient is not finite.
    ///
    /// The gradient is summed in an order that depends only on the data, so the result is bit-identical for any number
    /// of workers.
    private func step(_ stepSize: Float) throws(InputError) -> Bool {
        let model = run.model
        _ = try model.withSpan { x throws(InputError) in
            try run.evaluator.evaluate(x, .gradient, gradient: &gradient)
        }
        guard gradient.allSatisfy(\.isFinite) else { return false }
        // A line search returns to this state after each step that it rejects.
        let savedModel = searchesLine ? model.values : []
        let savedErrors = searchesLine ? roundingErrors : []
        let lossBefore = searchesLine ? try objective : 0
        guard lossBefore.isFinite else { return false }
        let normSquared = gradient.reduce(0) { $0 + $1 * $1 }
        var gamma = Double(stepSize)
        while true {
            for j in 0..<model.count {
                let exact = Double(model[j]) + Double(roundingErrors[j]) - gamma * gradient[j]
                model[j] = Float(exact)
                roundingErrors[j] = Float(exact - Double(model[j]))
            }
            if !searchesLine { return true }
            // Require a decrease of (gamma / 2) norm(g)^2, up to rounding. The search always ends, because any gamma of
            // at most 1 / L achieves that (see the lemma for theorem 1.1.1 of the book).
            let decrease = lossBefore - (try objective)
            if decrease >= gamma / 2 * normSquared - Self.lossRoundingError * abs(lossBefore) { return true }
            for j in 0..<model.count { model[j] = savedModel[j] }
            roundingErrors = savedErrors
            gamma /= 2
        }
    }

    /// The objective f(x), penalty included.
    private var objective: Double {
        get throws(InputError) {
            let evaluation = try run.evaluator.figures(.training, at: run.model)
            return (evaluation.train?.loss ?? .nan) + evaluation.penalty
        }
    }
}
