import Objectives
import Testing

@testable import Training

@Suite struct LARSTests {
    @Test(arguments: ["native", "wall", "virtual"])
    func `on sparse rows it equals a plain loop with linear scaling and warm-up`(clock: String) throws {
        let model = try PlainLinearModel(.squared)
        let samplers = try model.samplers(workers: 3, batchSize: 2)
        var (x, v) = (model.zeros, model.zeros)
        for t in 0..<8 {
            for sampler in samplers { sampler.advance() }
            let g = model.gradient(x, of: samplers.flatMap(\.chosen))
            // A step has 6 rows, three times as many as the setting says. The warm-up has 4 steps.
            let gamma = 0.1 * 3 * min(1, Double(t + 1) / 4)
            v = model.zeros.plus(0.5, v).plus(gamma * max(x.norm, 1) / (g.norm + 0.25 * x.norm), g.plus(0.25, x))
            x = x.plus(-1, v)
        }
        let result = try model.run("lars:trust=1,rows=2", workers: 3, batchSize: 2, clock: clock) {
            $0.stepRule.momentum = 0.5
            $0.stepRule.weightDecay = 0.25
            $0.stepRule.warmUpEpochs = 1
        }
        #expect(x.distance(to: result.parameters) < 1e-5)
    }

    @Test func `each layer moves by the same share of its own norm`() throws {
        let network = try MultilayerPerceptron(inputs: 3, hidden: [5], outputs: 3, loss: .softmax)
        let problem = try DenseProblem(network: network, train: denseRows(24))
        let run = try dataParallelRun(problem, Algorithm(LARS.self, settings: "trust=0.5,rows=all"), workers: 2) {
            $0.batchSize = 12
        }
        let (start, end) = (problem.initialParameters(seed: 1).map { Double($0) }, try run.run().parameters)
        for layer in [0..<20, 20..<38] {
            let before = Array(start[layer])
            #expect(abs(before.distance(to: Array(end[layer])) / before.norm - 0.2 * 0.5) < 1e-5)
        }
    }
}
