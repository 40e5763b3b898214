import Collectives
import Compression
import Datasets
import Measurement
import Messaging
import Platform
import SwitchModel
import Testing

@testable import Training

/// Every option either changes the identity of a run, or is known not to change its result.
@Suite struct RunIdentityTests {
    private typealias Change = @Sendable (inout TrainingOptions) throws -> Void

    /// For each option that affects the result, by property name: a function that changes it.
    private static let changes: [String: Change] = [
        "algorithm": { $0.algorithm = Algorithm(LocalSGD.self, settings: "period=3") }, "epochs": { $0.epochs = 2 },
        "rounds": { $0.rounds = 5 }, "epochParts": { $0.derived.epochParts = 3 }, "batchSize": { $0.batchSize = 3 },
        "shareOfUsualBatch": { $0.derived.shareOfUsualBatch = 0.5 }, "order": { $0.order = .sequential },
        "orderVariant": { $0.orderVariant = OrderVariant(rawValue: "flip-flop") },
        "partition": { $0.partition = try PartitionRule(parsing: "sorted") },
        "stepSize": { $0.stepSize = StepSize(0.3) }, "startParameters": { $0.startParameters = [1] },
        "startSpread": { $0.startSpread = 1 }, "searchesLine": { $0.searchesLine = true },
        "evaluationsPerEpoch": { $0.evaluationsPerEpoch = 2 }, "epochsPerEvaluation": { $0.epochsPerEvaluation = 2 },
        "trainLoss": { $0.trainLoss = .every }, "samplesTrainingRows": { $0.samplesTrainingRows = true },
        "limitsEvaluation": { $0.limitsEvaluation = true }, "gradientNorm": { $0.gradientNorm = .end },
        "targetLoss": { $0.targetLoss = 0 }, "targetAccuracy": { $0.targetAccuracy = 1 },
        "maxSeconds": { $0.maxSeconds = 1 }, "patience": { $0.patience = 1 }, "staleness": { $0.staleness = .exact },
        "needsStaleness": { ($0.algorithm, $0.needsStaleness) = (Algorithm(Hogwild.self), true) },
        "replay": { $0.replay = RecordedOrder(facts: [], updates: [], evaluations: []) },
        "faults": { $0.faults = try Faults(parsing: "loss:0.1", ranks: 2, seed: 1) },
        "collective": { $0.exchange.collective = "ring" },
        "codec": { $0.exchange.codec = try CodecConfiguration(parsing: "sign") },
        "hasErrorFeedback": { $0.exchange.hasErrorFeedback = true }, "sendsZeros": { $0.exchange.sendsZeros = true },
        "aggregate": { $0.exchange.aggregate = .median }, "layerwise": { $0.exchange.layerwise = .overlapping },
        "attack": { $0.exchange.attack = try ByzantineAttack(parsing: "1:zero") },
        "momentum": { $0.stepRule.momentum = 0.5 }, "isNesterov": { $0.stepRule.isNesterov = true },
        "weightDecay": { $0.stepRule.weightDecay = 0.5 }, "clipNorm": { $0.stepRule.clipNorm = 1 },
        "denseShare": { $0.stepRule.denseShare = 0.5 },
        "warmUpEpochs": { $0.stepRule.warmUpEpochs = 1 }, "warmUpSteps": { $0.stepRule.warmUpSteps = 1 },
        "optimizer": { $0.stepRule.optimizer = try OptimizerConfiguration(parsing: "adamw") },
        "steps": { $0.steps = 5 }, "stepsPerEvaluation": { $0.stepsPerEvaluation = 5 },
        "epochsOfStepSize": {
            $0.steps = 5
            $0.derived.epochsOfStepSize = 5
            $0.stepSize.decay = 0.5
        },
        "kind": { $0.clock.kind = .native }, "computeSeconds": { $0.clock.computeSeconds = 1 },
        "straggler": { $0.clock.straggler = .constant(rank: 0, factor: 2) },
        "codecTime": { $0.clock.codecTime = .measured }, "fetchSeconds": { $0.clock.fetchSeconds = 1 },
        "updateSeconds": { $0.clock.updateSeconds = 1 }, "pricedParameters": { try $0.clock.price(1, as: 2) },
    ]

    /// Options that only decide what is kept, measured or refused, or that another part of the identity covers.
    private static let others: Set = [
        "seed", "usualStepSize", "comparesStalenessMethods", "recordingCost", "keepsUpdateLog",
        "recordsOrder", "keepsComputeTrace", "keptEvents", "allowsBias", "computeWasMeasured", "messageScale",
        "processes", "optimizerKinds", "isStrict", "exchange", "stepRule", "clock", "derived", "attached",
    ]

    private func identity(_ change: Change) throws -> RunIdentity {
        var options = TrainingOptions(Algorithm(LocalSGD.self))
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 1e-3, secondsPerMegabyte: 1))
        try change(&options)
        var identity = RunIdentity()
        identity.add(options)
        return identity
    }

    @Test func `each option has been decided`() {
        let options = TrainingOptions()
        let parts: [Any] = [options, options.exchange, options.stepRule, options.clock, options.derived]
        let names = Set(parts.flatMap { Mirror(reflecting: $0).children.compactMap(\.label) })
        #expect(names.symmetricDifference(Self.others.union(Self.changes.keys)) == [])
    }

    @Test func `each change makes an identity of its own`() throws {
        let unchanged: [Change] = [{ _ in }, { $0.algorithm = Algorithm(Hogwild.self) }]
        let all = try (unchanged + Self.changes.values).map(identity)
        #expect(Set(all).count == all.count)
    }

    @Test func `each setting is declared once`() {
        let settings = DeclaredSetting.all.map(\.setting)
        #expect(Set(settings).count == settings.count)
    }

    @Test func `a recorded order has the declared settings that change the algorithm's updates`() throws {
        func facts(_ algorithm: String) throws -> [String] {
            var options = TrainingOptions(try Algorithm(parsing: algorithm))
            options.exchange.codec = try CodecConfiguration(parsing: "sign")
            options.stepRule.warmUpEpochs = 1
            options.stepRule.clipNorm = 1
            return RecordedOrder.declaredFacts(of: options).map { "\($0.key)=\($0.value)" }
        }
        #expect(try facts("ec-sgd") == ["codec=sign"])
        // It ignores the codec. The order has its own step sizes, and its own fact for clipping.
        #expect(try facts("asgd") == [])
    }

    @Test func `numbers keep their value and lose their spelling`() {
        #expect(SettingValue(parsing: "stop:03:1e2:.10").identity.text == "stop:3:100:0.1")
        #expect(RunIdentity.number(0.1 + 0.2) == "0.3" && RunIdentity.number(1.000001) == "1.000001")
        #expect([0, -2, .leastNonzeroMagnitude].map(RunIdentity.number) == ["0", "-2", "5e-324"])
    }
}
