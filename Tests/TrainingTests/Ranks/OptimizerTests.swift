import Foundation
import Measurement
import Platform
import Testing

@testable import Training

/// An optimizer, written plainly in double precision.
private struct PlainOptimizer {
    static let names = [
        "sgd:momentum=0.5", "momentum", "nesterov:momentum=0.7", "adam:beta1=0.8,weight-decay=0.3",
        "adamw:beta2=0.95,weight-decay=0.3", "adagrad:initial-sum=0.1",
    ]

    private let name: String
    private var adam: PlainAdam
    private var velocity, squares: [Double]

    init(_ text: String, _ zeros: [Double]) {
        name = String(text.prefix { $0 != ":" })
        adam = PlainAdam(zeros)
        velocity = zeros
        squares = zeros
        if name == "adam" { adam.beta1 = 0.8 } else { adam.beta2 = 0.95 }
    }

    mutating func descend(_ x: inout [Double], along g: [Double], _ gamma: Double) {
        switch name {
        case "adam": adam.descend(&x, along: g.plus(0.3, x), gamma)
        case "adamw":
            x = x.plus(-gamma * 0.3, x)
            adam.descend(&x, along: g, gamma)
        case "adagrad":
            for j in x.indices {
                squares[j] += g[j] * g[j]
                x[j] -= gamma * g[j] / (0.1 + squares[j]).squareRoot()
            }
        default:
            let mu = name == "sgd" ? 0.5 : name == "momentum" ? 0.9 : 0.7
            velocity = g.plus(mu, velocity)
            x = x.plus(-gamma, name == "nesterov" ? g.plus(mu, velocity) : velocity)
        }
    }
}

/// Each optimizer makes the steps of workers, those of servers, and outer steps.
@Suite struct OptimizerTests {
    private let model: PlainLinearModel

    init() throws { model = try PlainLinearModel(.squared) }

    private func expect(_ x: [Double], _ result: TrainingResult, _ name: String) {
        #expect(x.distance(to: result.parameters) < 2e-5 * x.norm, "\(name)")
    }

    @Test(arguments: PlainOptimizer.names)
    func `workers and servers equal a plain loop with warm-up and cosine decay`(optimizer: String) throws {
        // With Adagrad, sparse steps spread the penalty over the rows, which the plain loop does not.
        var model = model
        if optimizer.hasPrefix("adagrad") { model.problem = WithDenseSteps(model.problem) }
        let algorithms = [
            ("gradient-aggregation", 3), ("global-replica", 3), ("minibatch-sgd", 1), ("asgd", 1), ("ssp", 1),
            ("asgd:servers=3,atomic=no,pieces=3", 1), ("ringmaster-asgd", 1), ("rennala-sgd", 1), ("dc-asgd", 1),
            ("delayed-sgd:law=constant:0", 1),
        ]
        for (name, workers) in algorithms {
            let samplers = try model.samplers(workers: workers, batchSize: 2)
            var (x, plain) = (model.zeros, PlainOptimizer(optimizer, model.zeros))
            for t in 0..<11 {
                for sampler in samplers { sampler.advance() }
                let factor = t < 3 ? Double(t + 1) / 3 : 0.1 + 0.45 * (1 + cos(.pi * Double(t - 3) / 8))
                plain.descend(&x, along: model.gradient(x, of: samplers.flatMap(\.chosen)), 0.05 * factor)
            }
            for clock in ["native", "virtual"] {
                let result = try model.run(name, workers: workers, batchSize: 2, clock: clock) {
                    $0.stepRule.optimizer = try OptimizerConfiguration(parsing: optimizer)
                    ($0.steps, $0.stepRule.warmUpSteps) = (11, 3)
                    $0.stepSize = try StepSize(parsing: "0.05*cosine(0.1)")
                }
                expect(x, result, "\(name), \(clock)")
            }
        }
    }

    @Test(arguments: ["asgd", "dc-asgd:lambda=2", "rennala-sgd:batch=2"])
    func `a server has one state for the stale gradients of all workers`(name: String) throws {
        let result = try model.run(name, workers: 3, batchSize: 2, clock: "virtual") {
            $0.stepRule.optimizer = try OptimizerConfiguration(parsing: PlainOptimizer.names[4])
            ($0.steps, $0.keepsUpdateLog) = (4, true)
        }
        let samplers = try model.samplers(workers: 3, batchSize: 2)
        var (models, plain) = ([model.zeros], PlainOptimizer(PlainOptimizer.names[4], model.zeros))
        var drawn: [UInt64] = [0, 0, 0]
        let updates = Dictionary(grouping: result.updateLog, by: \.writeVersion).sorted { $0.key < $1.key }
        for (_, entries) in updates {
            var (x, mean) = (models[models.count - 1], model.zeros)
            for entry in entries.sorted(by: { $0.minibatch < $1.minibatch }) {
                let (n, read) = (Int(entry.worker), models[Int(entry.readVersion)])
                for _ in drawn[n]...UInt64(entry.minibatch) { samplers[n].advance() }
                drawn[n] = UInt64(entry.minibatch) + 1
                var g = model.gradient(read, of: samplers[n].chosen)
                if name.hasPrefix("dc-asgd") { for j in g.indices { g[j] += 2 * g[j] * g[j] * (x[j] - read[j]) } }
                mean = mean.plus(1 / Double(entries.count), g)
            }
            plain.descend(&x, along: mean, 0.1)
            models.append(x)
        }
        #expect(updates.count == (name.hasPrefix("rennala") ? 6 : 12))
        expect(models[models.count - 1], result, name)
    }

    @Test(arguments: PlainOptimizer.names) func `outer steps equal a plain loop`(optimizer: String) throws {
        // Federated algorithms have other defaults for Adam.
        let usual = optimizer.hasPrefix("adam") ? ",bias-correction=yes,epsilon=1e-8" : ""
        let beta2 = optimizer.hasPrefix("adam:") ? ",beta2=0.999" : ""
        let samplers = try model.samplers(workers: 3, batchSize: 2)
        var (x, outer) = (model.zeros, PlainOptimizer(optimizer, model.zeros))
        for _ in 0..<4 {
            var change = model.zeros
            for sampler in samplers {
                var y = x
                for _ in 0..<3 {
                    sampler.advance()
                    y = y.plus(-0.1, model.gradient(y, of: sampler.chosen))
                }
                change = change.plus(1.0 / 3, x.plus(-1, y))
            }
            outer.descend(&x, along: change, 0.3)
        }
        for name in ["diloco:", "diloco:fragments=1,", "slow-momentum:", "fedavg:"] {
            let own = optimizer == "momentum" ? "momentum:momentum=0.9" : optimizer + usual + beta2
            let result = try model.run("\(name)outer=\(own),period=3,outer-step=0.3", workers: 3, batchSize: 2) {
                $0.steps = 12
            }
            expect(x, result, name)
        }
    }

    @Test(arguments: [
        (
            "fedavg:server=adam,server-step=0.1,server-momentum=0.8,beta2=0.9",
            "fedavg:outer=adam:beta1=0.8,beta2=0.9,outer-step=0.1"
        ),
        ("fedavg:server=momentum", "fedavg:outer=momentum"),
        ("diloco:step=0.5,momentum=0.8", "diloco:outer=nesterov:momentum=0.8,outer-step=0.5"),
        ("slow-momentum:alpha=0.5,beta=0.6", "slow-momentum:outer=momentum:momentum=0.6,outer-step=0.5"),
        ("local-sgd", "diloco:outer=sgd"),
    ]) func `other names of outer steps give the same bits`(a: String, b: String) throws {
        let results = try [a, b].map { try model.run($0, workers: 3) { $0.rounds = 3 }.parameters }
        #expect(results[0] == results[1] && results[0].contains { $0 != 0 })
    }

    @Test(arguments: [
        "fedavg:outer=adam,server=adam", "fedavg:outer-step=1,server-step=1", "diloco:outer=lamb",
        "diloco:outer=adam,beta1=0.5", "diloco:outer=adam:beta1=2", "diloco:outer=sgd,momentum=0.5",
        "diloco:outer=adam:beta1=0.5,momentum=0.5", "fedavg:outer=nesterov,beta2=0.5",
        "diloco:outer=adamw:beta1=0.5,weight-decay=-1",
    ]) func `unusable outer steps are refused`(name: String) {
        #expect(throws: InputError.self) { try model.run(name, workers: 2) }
    }

    @Test func `the record has the optimizer's own momentum and weight decay, and no replaced default`() throws {
        let record = try model.run("diloco:outer=adam", workers: 2) {
            $0.stepRule.optimizer = try OptimizerConfiguration(parsing: "nesterov:momentum=0.5")
        }.record
        #expect(record.exchange?.momentum == 0.5 && record.exchange?.nesterov == true)
        #expect(record.settings.algorithmSettings == ["period": "8", "outer": "adam"])
        let decayed = try model.run("asgd") {
            $0.stepRule.optimizer = try OptimizerConfiguration(parsing: "adamw:weight-decay=0.25")
            ($0.stepRule.weightDecay, $0.stepSize) = (0.5, StepSize(nil))
        }.record
        #expect(decayed.exchange?.weightDecay == 0.25 && decayed.settings.stepSize == "0.001")
    }

    @Test func `a replay needs the recorded optimizer and steps`() throws {
        func run(_ optimizer: String, steps: Int?, replay: RecordedOrder? = nil) throws -> TrainingResult {
            try model.run("asgd", workers: 3) {
                $0.stepRule.optimizer = try OptimizerConfiguration(parsing: optimizer)
                $0.steps = steps
                $0.replay = replay
                $0.recordsOrder = replay == nil
            }
        }
        let recorded = try run("adam", steps: 15)
        #expect(try run("adam", steps: 15, replay: recorded.order).parameters == recorded.parameters)
        #expect(throws: InputError.self) { try run("adamw", steps: 15, replay: recorded.order) }
        #expect(throws: InputError.self) { try run("adam", steps: nil, replay: recorded.order) }
    }
}
