// Adds the options to the identity of a run. Any thread may use this code.
//
// Every new option that can change a result must be added here. `RunIdentityTests` fails until a new option is either
// added or listed as irrelevant.

internal import Collectives
internal import Compression
internal import DataRows
package import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

extension RunIdentity {
    /// Adds all of `options` that can change a result, apart from the seed.
    package mutating func add(_ options: TrainingOptions) {
        let tree = options.algorithm.tree
        let facts = options.algorithm.facts
        self[.algorithm] = options.algorithm.identity(among: options.optimizerKinds).description
        for path in tree.entries.sorted(by: { $0.key < $1.key }).flatMap({ $0.value?.paths ?? [] }) {
            addFile(checksum: tree.files.serve { Self.checksum(ofFile: path) })
        }
        self[.batchSize] = facts.canUse(.batchSize) ? "\(options.batchSize)" : nil
        let scalesStep = options.shareOfUsualBatch != 1 && options.stepSize.start == nil
        set(Self.shareOfUsualBatch, scalesStep ? options.shareOfUsualBatch : nil)
        self[.stepSize] = options.stepSize.description
        self[.order] = options.orderVariant?.rawValue ?? options.order.rawValue
        self[.partition] = options.partition?.description
        self[.start] = options.startSpread.map { "spread:" + RunIdentity.number($0) }
        self[.modelIn] = options.startParameters.map { RunIdentity.checksum(of: $0) }
        self[.replay] = options.replay.map { RunIdentity.checksum(of: $0.bytes) }
        flag(.lineSearch, options.searchesLine)
        set(.faults, list: options.faults.isNone ? nil : options.faults.description, separator: "+")
        add(endOf: options)
        add(measurementsOf: options)
        add(options.stepRule)
        add(options.exchange)
        add(options.clock)
    }

    private mutating func add(endOf options: TrainingOptions) {
        let rounds = options.algorithm.facts.takesRounds ? options.rounds : nil
        self[.rounds] = rounds.map { "\($0)" }
        self[.steps] = options.steps.map { "\($0)" }
        self[.epochs] = rounds == nil && options.steps == nil ? "\(options.epochs)" : nil
        self["epoch-parts"] = options.epochParts.map { "\($0)" }
        flag(
            "stretches-step-size", options.steps != nil && options.epochsOfStepSize != nil && options.stepSize.decay < 1
        )
        set(.targetLoss, options.targetLoss)
        set("target-accuracy", options.targetAccuracy)
        set(.maxSeconds, options.maxSeconds)
        self[.earlyStop] = options.patience.map { "\($0)" }
    }

    /// Adds the options about evaluation. They matter because they decide which points a record has, and where a stop
    /// rule ends the run.
    private mutating func add(measurementsOf options: TrainingOptions) {
        self[.trainLoss] = options.trainLoss == .ends ? nil : options.trainLoss.rawValue
        self[.gradientNorm] = options.gradientNorm == .never ? nil : options.gradientNorm.rawValue
        self[.evaluateEvery] = options.stepsPerEvaluation.map { "\($0)" }
        // Each of these settings also turns off the default evaluation schedule.
        let others: [Setting] = [.targetLoss, "target-accuracy", .earlyStop, .trainLoss, .gradientNorm, .evaluateEvery]
        let isImplied = options.limitsEvaluation || others.contains { self[$0] != nil }
        self[.evaluationsPerEpoch] =
            options.evaluationsPerEpoch == 1 && isImplied ? nil : "\(options.evaluationsPerEpoch)"
        self["epochs-per-evaluation"] = options.epochsPerEvaluation == 1 ? nil : "\(options.epochsPerEvaluation)"
        flag("samples-training-rows", options.samplesTrainingRows)
        switch options.staleness {
        case .off: self[.staleness] = "off"
        case .exact: self[.staleness] = "exact"
        case .sampled(let every): self[.stalenessEvery] = every.map { "\($0)" }
        }
        flag("needs-staleness", options.needsStaleness && options.stampsUpdates)
    }

    private mutating func add(_ rule: StepRule) {
        let facts = rule.optimizer.facts
        // `--momentum` overrides a default of the optimizer. If it is given, the identity therefore keeps even those
        // optimizer settings that equal their defaults.
        let optimizer = rule.optimizer.tree.identity { _ in rule.momentum == 0 ? facts.settings : [] }.description
        self[.optimizer] = optimizer == OptimizerConfiguration.sgd.description ? nil : optimizer
        self[.momentum] = RunIdentity.number(unlessZero: rule.momentum)
        flag(.nesterov, rule.isNesterov)
        self[.weightDecay] = RunIdentity.number(unlessZero: rule.weightDecay)
        set(.clipGradient, rule.clipNorm)
        self[.warmUp] = RunIdentity.number(unlessZero: rule.warmUpEpochs)
        self[.warmUpSteps] = rule.warmUpSteps == 0 ? nil : "\(rule.warmUpSteps)"
    }

    private mutating func add(_ exchange: ExchangeOptions) {
        self[.collective] = exchange.collective
        self[.codec] = exchange.codec.map {
            ($0.tree ?? SettingTree(parsing: $0.description, CodecConfiguration.syntax)).identityOfCodec.description
        }
        flag(.errorFeedback, exchange.hasErrorFeedback)
        flag(.denseMessages, exchange.sendsZeros)
        set(.aggregate, list: exchange.aggregate?.description)
        set(.byzantine, list: exchange.attack?.description)
        if let layerwise = exchange.layerwise { flag(layerwise.setting, true) }
    }

    private mutating func add(_ clock: ClockOptions) {
        self[.clock] = clock.name
        self[.ranksPerProcess] = clock.processes.map { "\($0.ranksPerProcess)" }
        set(.compute, clock.computeSeconds)
        self[.fetchTime] = RunIdentity.number(unlessZero: clock.fetchSeconds)
        self[.updateTime] = RunIdentity.number(unlessZero: clock.updateSeconds)
        self[.asParameters] = clock.pricedParameters.map { "\($0)" }
        if case .trace(let trace) = clock.straggler {
            self[.straggler] = "trace:" + Self.file
            addFile(checksum: Self.checksum(of: trace.seconds.flatMap { [Double($0.count)] + $0 }))
        } else if clock.straggler != .none {
            set(.straggler, list: clock.straggler.text)
        }
        switch clock.codecTime {
        case .none: break
        case .measured: self[.codecTime] = "measured"
        case .perMegabyte(let seconds): set(.codecTime, seconds / clock.messageScale)
        }
        guard let cost = clock.kind.cost else { return }
        self[.ports] = cost.ports.rawValue
        if let links = cost.links {
            self[.network] = Self.file
            addFile(checksum: Self.checksum(of: Array(links.lines.joined(separator: "\n").utf8)))
        } else {
            set(.latency, cost.latencySeconds)
            set(.transferPerMb, cost.secondsPerMegabyte / clock.messageScale)
        }
    }

    private mutating func set(_ setting: Setting, list: String?, separator: Unicode.Scalar = ",") {
        guard let values = list.map({ SettingValue.list(parsing: $0, separator: separator) }) else { return }
        self[setting] = values.map(\.identity.text).joined(separator: String(separator))
        for path in values.flatMap(\.paths) { addFile(checksum: Self.checksum(ofFile: path)) }
    }

    private mutating func set(_ setting: Setting, _ value: Double?) { self[setting] = value.map(RunIdentity.number) }
    private mutating func flag(_ setting: Setting, _ isSet: Bool) { self[setting] = isSet ? "" : nil }
}
