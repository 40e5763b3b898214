import DataRows
import Measurement
import Platform
import Testing

@testable import Training

/// Lengths, evaluations and schedules in steps.
@Suite struct StepCountTests {
    private let model: PlainLinearModel

    init() throws { model = try PlainLinearModel(.logistic, rows: 400) }

    /// The second value is the number of minibatches in an update, for N workers.
    private static func algorithms(_ n: Int) -> [(String, Int)] {
        [
            ("gradient-aggregation", n), ("diloco:period=4", n), ("dsgd:topology=ring", n), ("asgd", 1), ("ad-psgd", 1),
            ("easgd:period=2", 2), ("rennala-sgd:batch=2", 2), ("fedavg:period=2", 2 * n),
            ("fedavg:period=2,participants=0.5", n), ("fedbuff:period=2,buffer=2", 4),
            ("local-sgd:period=2,participants=0.5", n / 2),
        ]
    }

    /// With 50 workers, the steps take more than an epoch.
    @Test(arguments: [4, 6, 50]) func `a run has N T minibatches, and is evaluated after every N E`(n: Int) throws {
        for (name, minibatches) in Self.algorithms(n) where n < 50 || !name.hasPrefix("rennala") {
            let record = try model.run(name, workers: n, clock: "virtual") {
                ($0.steps, $0.stepsPerEvaluation) = (10, 4)
            }.record
            #expect(record.points.map { Int($0.updates) * minibatches } == [0, 4 * n, 8 * n, 10 * n], "\(name)")
        }
    }

    @Test func `every algorithm with a clock follows steps, and the others refuse them`() throws {
        for facts in Algorithm.builtIn.map({ $0.facts }) {
            let change: [(inout TrainingOptions) -> Void] = [
                { $0.steps = 16 }, { $0.stepsPerEvaluation = 64 }, { $0.stepSize.annealing = .cosine() },
            ]
            guard facts.canUse(.steps) else {
                for one in change {
                    #expect(throws: InputError.self, "\(facts.name)") { try model.run(facts.name, one) }
                }
                continue
            }
            let record = try model.run(facts.name, workers: 4) { $0.steps = 40 }.record
            #expect(record.updates > 0 && record.settings.epochs == 1, "\(facts.name)")
            #expect(record.points[record.points.count - 1].epoch < 0.6, "\(facts.name)")
        }
    }

    @Test func `steps that fill whole epochs give the bits of epochs`() throws {
        for name in ["gradient-aggregation", "asgd", "one-bit-adam", "delayed-sgd"] {
            let workers = name == "delayed-sgd" ? 1 : 4
            let epochs = try model.run(name, workers: workers, batchSize: 10, clock: "virtual") {
                $0.stepRule.warmUpEpochs = 0.5
            }
            let steps = try model.run(name, workers: workers, batchSize: 10, clock: "virtual") {
                $0.epochs = 7
                $0.steps = 80 / workers
                $0.stepRule.warmUpSteps = 20 / workers
            }
            #expect(epochs.parameters == steps.parameters && steps.record.settings.epochs == 2, "\(name)")
        }
    }

    @Test(arguments: ["hogwild", "sgd"], [1, 3])
    func `in shared memory, the step size falls linearly as it does at a server`(name: String, epochs: Int) throws {
        func parameters(_ name: String, _ annealing: StepSize.Annealing?) throws -> [Float] {
            try model.run(name, workers: 1, batchSize: 1) {
                $0.epochs = epochs
                $0.order = .sequential
                $0.stepSize = StepSize(0.2)
                $0.stepSize.annealing = annealing
            }.parameters
        }
        func distance(_ a: [Float], _ b: [Float]) -> Float { zip(a, b).map { abs($0 - $1) }.max() ?? .nan }
        let atServer = try parameters("asgd", .linear())
        #expect(try distance(parameters(name, .linear()), atServer) < 1e-4)
        #expect(try distance(parameters(name, nil), atServer) > 1e-2)
    }

    @Test func `the updates of a server follow the warm-up and the linear decay of all workers`() throws {
        let log = try model.run("asgd", workers: 3, clock: "virtual") {
            $0.steps = 6
            $0.stepRule.warmUpSteps = 2
            $0.keepsUpdateLog = true
            $0.stepSize = StepSize(0.12, annealing: .linear())
        }.updateLog.sorted { $0.writeVersion < $1.writeVersion }
        let expected: [Float] = [2, 4, 6, 8, 10, 12, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1]
        #expect(log.map { (100 * $0.stepSize).rounded() } == expected)
    }

    @Test func `a default decay is stretched to the epochs of the steps`() throws {
        func schedule(_ change: (inout TrainingOptions) -> Void) throws -> String {
            try model.run("asgd", batchSize: 100) {
                ($0.stepSize, $0.steps) = (StepSize(0.1, decay: 0.25), 8)
                change(&$0)
            }.record.settings.stepSize
        }
        #expect(try schedule { $0.derived.epochsOfStepSize = 1 } == "0.1*0.5^epoch")
        #expect(try schedule { _ in } == "0.1*0.25^epoch")
    }

    @Test func `annealing is read as it is written`() throws {
        for text in ["0.1*cosine", "auto*linear", "0.1*cosine(0.25)", "2.0*linear(1.0)"] {
            #expect(try StepSize(parsing: text).description == text)
        }
        for text in ["0.1*cos", "0.1*cosine(2)", "0.1*cosine(", "0.1*linear(-1)", "0.1*cosine(nan)", "cosine"] {
            #expect(throws: InputError.self, "\(text)") { try StepSize(parsing: text) }
        }
    }

    @Test func `each count of steps is refused with its twin`() {
        let changes: [(inout TrainingOptions) -> Void] = [
            { ($0.steps, $0.rounds) = (8, 2) }, { ($0.stepsPerEvaluation, $0.evaluationsPerEpoch) = (8, 2) },
            { ($0.stepRule.warmUpSteps, $0.stepRule.warmUpEpochs) = (8, 1) }, { $0.steps = 0 },
        ]
        for change in changes { #expect(throws: InputError.self) { try model.run("diloco", workers: 2, change) } }
    }
}
