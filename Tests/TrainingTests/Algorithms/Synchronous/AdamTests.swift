import Testing

@testable import Training

@Suite struct AdamTests {
    @Test(arguments: [PlainLinearModel.Kind.squared, .denseSoftmax], ["native", "wall", "virtual"])
    func `adam equals a plain loop with its settings`(kind: PlainLinearModel.Kind, clock: String) throws {
        let model = try PlainLinearModel(kind)
        for workers in [1, 3] {
            let samplers = try model.samplers(workers: workers, batchSize: 4)
            var (x, adam) = (model.zeros, PlainAdam(model.zeros))
            adam.beta1 = 0.5
            adam.beta2 = 0.75
            adam.epsilon = 0.01
            for _ in 0..<12 / workers {
                for sampler in samplers { sampler.advance() }
                adam.descend(&x, along: model.gradient(x, of: samplers.flatMap(\.chosen)).plus(0.25, x), 0.1)
            }
            let name = "adam:beta1=0.5,beta2=0.75,epsilon=0.01"
            let result = try model.run(name, workers: workers, batchSize: 4, clock: clock) {
                $0.stepRule.weightDecay = 0.25
            }
            #expect(x.distance(to: result.parameters) < 1e-5)
        }
    }
}
