// Records the order of a run's updates together with the run's data and options, and checks that a replay has the same
// data and options. The coordinator's thread uses this code.

internal import DataRows
package import Platform

extension RecordedOrder {
    /// Takes the order from the log of a run, which has an entry for each gradient.
    init(
        _ log: [UpdateLogEntry], _ server: GradientServerFacts, _ plan: RunPlan, _ stepSize: StepSize,
        evaluations: [UInt64]
    ) throws(InputError) {
        let perUpdate = server.gradientsPerUpdate
        var sorted = log.sorted { ($0.writeVersion, $0.part) < ($1.writeVersion, $1.part) }
        // Removes gradients that were collected for an update that the run did not complete.
        sorted.removeLast(sorted.count % perUpdate)
        precondition(
            sorted.enumerated().allSatisfy {
                $0.element.writeVersion == UInt64($0.offset / perUpdate) && $0.element.part == $0.offset % perUpdate
            }, "updates are missing")
        self.init(
            facts: try Self.facts(of: plan, server, stepSize),
            updates: sorted.map {
                Update(
                    worker: UInt32($0.worker), minibatch: $0.minibatch,
                    tau: UInt32(clamping: $0.writeVersion - $0.readVersion),
                    stepSize: $0.stepSize)
            }, evaluations: evaluations)
    }

    /// The facts that a replay is checked against: everything that determines the model, and how often the model was
    /// evaluated.
    private static func facts(
        of plan: RunPlan, _ server: GradientServerFacts, _ stepSize: StepSize
    ) throws(InputError) -> [Fact] {
        let options = plan.options
        let summary = plan.problem.summary
        let isSparse = plan.capabilities.linear != nil && plan.hasLockedWindows
        let start = try plan.startParameters()
        let startChecksum = unsafe start.withUnsafeBytes { unsafe Checksum.of($0) }
        let stepTableChecksum = server.delayed.tableChecksum
        // These facts are optional, because most runs do not have them, and older files of format 2 lack them.
        var optional: [Fact] = options.steps.map { [Fact(key: "steps", value: "\($0)")] } ?? []
        let rule = options.stepRule
        if rule.needsOptimizer {
            let momentum = "\(rule.isNesterov ? "Nesterov " : "")momentum \(rule.momentum)"
            optional.append(
                Fact(key: "optimizer", value: "\(rule.optimizer), \(momentum), weight decay \(rule.weightDecay)"))
        }
        if plan.rowsPerBlock != plan.order.rowsPerBlock, options.partition == nil {
            optional.append(Fact(key: rowsPerBlockKey, value: "\(plan.rowsPerBlock)"))
        }
        return [
            Fact(key: "algorithm", value: options.algorithm.description),
            Fact(key: "stepTable", value: stepTableChecksum.map { String($0, radix: 16) } ?? "none"),
            Fact(key: "workers", value: "\(plan.workers)"),
            Fact(key: groupKey, value: "\(server.gradientsPerUpdate)"),
            Fact(key: underWayKey, value: "\(server.pipelined)"),
            Fact(key: "seed", value: "\(options.seed)"),
            Fact(key: "batchSize", value: "\(options.batchSize)"),
            Fact(key: "order", value: plan.order.rawValue),
            Fact(key: "partition", value: options.partition?.description ?? "none"),
            Fact(key: "objective", value: summary.objective),
            Fact(key: "l2", value: "\(summary.l2)"),
            Fact(key: "intercept", value: "\(summary.intercept)"),
            Fact(key: "clipGradient", value: options.stepRule.clipNorm.map { "\($0)" } ?? "none"),
            Fact(key: "rows", value: "\(plan.problem.rowCount)"),
            Fact(key: "parameters", value: "\(plan.problem.parameterCount)"),
            Fact(key: "data", value: String(plan.dataChecksum, radix: 16)),
            Fact(key: "start", value: String(startChecksum, radix: 16)),
            Fact(key: "gradients", value: isSparse ? "coordinates" : "vectors"),
            Fact(key: "stepSize", value: stepSize.description),
            Fact(key: "epochs", value: "\(options.epochs)"),
            // These determine where the run stops, and which model is kept.
            Fact(key: "earlyStop", value: options.patience.map { "\($0)" } ?? "none"),
            Fact(key: "evaluationsPerEpoch", value: evaluationTimes(options)),
        ] + optional + declaredFacts(of: options)
            + (options.attached.scalesAsNeeded ? [Fact(key: scalingKey, value: "true")] : [])
            + (options.attached.hasPilotedStep ? [Fact(key: pilotKey, value: "true")] : [])
            + [Fact(key: processesKey, value: "\(options.clock.processes != nil)")]
    }

    /// The settings that `facts(of:_:_:)` lists itself, with the keys and spellings of format 2 of the file.
    private static let settingsOfFormat: Set<Setting> = [
        .algorithm, .batchSize, .order, .partition, .modelIn, .optimizer, .momentum, .nesterov, .weightDecay,
        .clipGradient,
    ]

    /// A fact for each other setting that is on and changes the algorithm's updates.
    static func declaredFacts(of options: TrainingOptions) -> [Fact] {
        DeclaredSetting.ofUpdates(by: options.algorithm).compactMap { declared in
            guard !settingsOfFormat.contains(declared.setting), let value = declared.value(options) else { return nil }
            return Fact(key: declared.setting.name, value: ([value.text] + value.checksums).joined(separator: " "))
        }
    }

    private static func evaluationTimes(_ options: TrainingOptions) -> String {
        options.stepsPerEvaluation.map { "one in \($0) steps" } ?? "\(options.evaluationsPerEpoch)"
    }

    /// The settings of the recorded run that have a default which can depend on the data, the machine or the version.
    /// They are spelled as options. A replay takes those that the user leaves open.
    package var inheritedSettings: [Setting: String] {
        let length: (Setting, String) = value("steps") == nil ? (.epochs, "epochs") : (.steps, "steps")
        let keys: [(Setting, String)] = [
            (.algorithm, "algorithm"), (.workers, "workers"), (.seed, "seed"), (.batchSize, "batchSize"),
            (.order, "order"), (.stepSize, "stepSize"), (.denseShare, Setting.denseShare.name), length,
        ]
        return Dictionary(uniqueKeysWithValues: keys.compactMap { setting, key in value(key).map { (setting, $0) } })
    }

    private static let scalingKey = "scalesAsNeeded"

    /// Whether the recorded run was to scale features in very different units.
    package var scalesAsNeeded: Bool { value(Self.scalingKey) != nil }

    private static let pilotKey = "hasPilotedStep"

    /// Whether a pilot found the recorded run's step size. A saved model remembers such a step size.
    package var hasPilotedStep: Bool { value(Self.pilotKey) != nil }

    /// The facts that may differ in a replay. Evaluations do not change the updates. Any scaling shows in the checksum
    /// of the data, and a pilot's result shows in the step size.
    private static let uncheckedKeys: Set = ["evaluationsPerEpoch", scalingKey, pilotKey, processesKey]

    /// Throws if the run differs from the recorded one.
    func check(_ plan: RunPlan, _ server: GradientServerFacts, _ stepSize: StepSize) throws(InputError) {
        let current = try Self.facts(of: plan, server, stepSize).filter { !Self.uncheckedKeys.contains($0.key) }
        let stored = facts.filter { !Self.uncheckedKeys.contains($0.key) }
        for (index, fact) in current.enumerated() {
            let isStored = index < stored.count && stored[index].key == fact.key
            let recorded = isStored ? stored[index].value : "nothing"
            if recorded != fact.value {
                throw InputError(
                    at: .replay, found: "a run with \(fact.key) \(fact.value)",
                    expected: "\(fact.key) \(recorded), as in the file")
            }
        }
        if let missing = stored.dropFirst(current.count).first {
            throw InputError(
                at: .replay, found: "a run without \(missing.key)",
                expected: "\(missing.key) \(missing.value), as in the file")
        }
    }

    /// The number of updates, each of which takes `group` gradients.
    var updateCount: UInt64 { UInt64(updates.count / group) }

    /// The numbers of updates after which a replay with these options is evaluated. Empty unless it is evaluated as
    /// often as the recorded run.
    func evaluations(of options: TrainingOptions) -> [UInt64] {
        value("evaluationsPerEpoch") == Self.evaluationTimes(options) ? evaluations : []
    }
}
