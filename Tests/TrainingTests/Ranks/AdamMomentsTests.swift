import Foundation
import Messaging
import Platform
import Testing

@testable import Training

/// Adam, written plainly in double precision.
struct PlainAdam {
    var beta1 = 0.9
    var beta2 = 0.999
    var epsilon = 1e-8
    var m: [Double]
    var v: [Double]
    private var t = 0.0

    init(_ zeros: [Double]) { (m, v) = (zeros, zeros) }

    var roots: [Double] { v.map { ($0 / (1 - pow(beta2, t))).squareRoot() } }

    mutating func descend(_ x: inout [Double], along g: [Double], _ gamma: Double) {
        t += 1
        for j in x.indices {
            m[j] = beta1 * m[j] + (1 - beta1) * g[j]
            v[j] = beta2 * v[j] + (1 - beta2) * g[j] * g[j]
        }
        for (j, root) in roots.enumerated() { x[j] -= gamma * m[j] / (1 - pow(beta1, t)) / (root + epsilon) }
    }
}

/// `--optimizer adam` replaces the step of algorithms that leave it to the worker.
@Suite struct AdamMomentsTests {
    @Test(arguments: [("minibatch-sgd", 1), ("gradient-aggregation", 3), ("global-replica", 3)])
    func `steps equal a plain loop, and auto is 0.001`(name: String, workers: Int) throws {
        let model = try PlainLinearModel(.squared)
        let samplers = try model.samplers(workers: workers, batchSize: 4)
        var (x, adam) = (model.zeros, PlainAdam(model.zeros))
        for _ in 0..<12 / workers {
            for sampler in samplers { sampler.advance() }
            adam.descend(&x, along: model.gradient(x, of: samplers.flatMap(\.chosen)), 0.001)
        }
        let result = try model.run(name, workers: workers, batchSize: 4) {
            ($0.stepRule.optimizer, $0.stepSize) = (.init(AdamMoments.adam), StepSize(nil))
        }
        #expect(x.distance(to: result.parameters) < 1e-4 * x.norm)
    }

    @Test func `momentum is refused with it`() throws {
        let model = try PlainLinearModel(.squared)
        #expect(throws: InputError.self) {
            try model.run("minibatch-sgd") {
                ($0.stepRule.optimizer, $0.stepRule.momentum) = (.init(AdamMoments.adam), 0.5)
            }
        }
    }

    @Test(arguments: ["adam", "adamw", "adam:bias-correction=no", "momentum", "nesterov"])
    func `after a reset, an optimizer makes the steps of a new one`(name: String) throws {
        let optimizer = try OptimizerConfiguration(parsing: name).makeOptimizer(OptimizerSetup(parameters: 0..<2))
        func steps() throws -> [Float] {
            let (x, gradient) = (try Vector(count: 2), try Vector(count: 2))
            for slope: Float in [1, -3, 0.5] {
                (gradient[0], gradient[1]) = (slope, 2)
                optimizer.descend(x, along: gradient, 0.1, share: 1, in: 0..<2)
            }
            return [x[0], x[1]]
        }
        let first = try steps()
        #expect(try steps() != first)
        optimizer.reset()
        #expect(try steps() == first)
    }
}
