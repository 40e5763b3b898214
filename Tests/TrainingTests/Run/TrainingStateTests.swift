import Objectives
import Platform
import Testing

@testable import Training

@Suite struct TrainingStateTests {
    /// Reading a large model can take longer than a short epoch.
    @Test(arguments: [(0, 1), (1, 6)]) func `a model is checked for NaN only when it is evaluated`(
        evaluationsPerEpoch: Int, expected: Int
    ) throws {
        var options = TrainingOptions()
        options.epochs = 6
        options.evaluationsPerEpoch = evaluationsPerEpoch
        func evaluate(_ figures: EvaluationFigures, _ ofKept: Bool) throws(InputError) -> ModelFigures {
            ModelFigures(train: Evaluation(loss: 1), penalty: 0, gradientNormSquared: 1)
        }
        var state = try TrainingState(options: options, hasHeldOutRows: false, minorityShare: { nil }, evaluate)
        var checks = 0
        func isModelFinite() -> Bool {
            checks += 1
            return true
        }
        for epoch in 1...options.epochs {
            state.updates += 1
            let status = try state.append(
                finite: true, isModelFinite: isModelFinite, isLast: epoch == options.epochs, stop: StopRequest(),
                keep: {}, evaluate)
            #expect(status == nil)
        }
        #expect(checks == expected)
    }
}
