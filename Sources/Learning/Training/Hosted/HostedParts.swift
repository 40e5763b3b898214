// Lists the optimizers, codecs, schedules and algorithms that a host program adds to the built-in ones.

package import Compression
package import Platform

/// The description of one optimizer, codec, schedule or algorithm of a host program. The C interface has validated it.
package struct HostedPart: Sendable {
    package enum Kind: Sendable {
        /// `stateBytes` is the size of the state for a whole model.
        case optimizer(stepSize: Double, isAdaptive: Bool, stateBytes: Int)
        /// `largestError` bounds the error of an element, if all elements are between -1 and 1.
        case codec(isUnbiased: Bool, hasMemory: Bool, largestError: Double?)
        case schedule
        case algorithm(HostedModelLocation, settings: [SettingFacts])
    }

    package let name: String
    package let kind: Kind
    /// Whether a codec is told the shapes of the tensors in its vectors.
    package var takesShapes = false
    /// Whether a codec's messages are floats that a plain AllReduce can add.
    package var addsUp = false
    /// Whether an optimizer's step size is only a guess.
    package var wantsPilot = false
    /// Text that changes whenever the part's behaviour changes. It becomes part of a run's identity.
    package var fingerprint: String?
    /// An algorithm's name in tables and records, if that is not `name`.
    package var shownName: String?
    /// The settings of an algorithm as separate values; nil if the host gave them only as lines of text.
    package var settings: [(entry: SettingTree.Entry, isGiven: Bool)]?

    package init(_ name: String, _ kind: Kind) {
        self.name = name
        self.kind = kind
    }
}

/// The components of a host program, converted to the types that the built-in components have.
package struct HostedParts: Sendable {
    package private(set) var optimizers: [OptimizerKind] = []
    /// The host's algorithms, by name.
    package private(set) var algorithms: [String: Algorithm] = [:]
    package private(set) var codecs: [String: CodecConfiguration] = [:]
    package private(set) var stepSizes: [String: StepSize] = [:]

    private var fingerprints: [String: String] = [:]
    /// The connection to the host for each of its parts, by name.
    private var links: [String: HostLink] = [:]

    package init() {}

    package init(_ parts: [HostedPart], queue: RequestQueue, problem: HostedProblem?) {
        for (index, part) in parts.enumerated() {
            let name = part.name
            let link = HostLink(part: index, queue: queue, problem: problem)
            fingerprints[name] = part.fingerprint
            links[name] = link
            switch part.kind {
            case .optimizer(let stepSize, let isAdaptive, let stateBytes):
                // Without a problem of the host, the model's size is unknown, and the state counts as empty.
                let bytes = Double(stateBytes) / Double(problem?.parameterCount ?? .max)
                var facts = OptimizerFacts(
                    name: name, summary: "your own optimizer", stepSize: isAdaptive ? stepSize : nil)
                facts.ownStepSize = stepSize
                facts.hasGivenStepSize = !part.wantsPilot
                optimizers.append(HostedOptimizer.kind(facts, link, bytesPerFloat: bytes))
            case .codec(let isUnbiased, let hasMemory, let error):
                codecs[name] = CodecConfiguration(name) {
                    (part.addsUp ? HostedSummedCodec.self : HostedCodec.self).init(
                        name, link, count: $0, isUnbiased: isUnbiased, hasMemory: hasMemory, unitError: error,
                        takesShapes: part.takesShapes)
                }
            case .schedule:
                stepSizes[name] = StepSize(1, annealing: StepSize.Annealing(HostedSchedule(name: name, link: link)))
            case .algorithm(let location, let settings):
                let declared = settings.map { SettingTree.Entry($0.key, $0.standard.map { SettingValue(parsing: $0) }) }
                let program = HostedProgram(
                    name: part.shownName ?? part.name, link, location: location,
                    defaults: part.settings?.map(\.entry) ?? declared,
                    fingerprint: part.fingerprint, hasValues: part.settings != nil)
                algorithms[name] = Algorithm(program, given: part.settings?.filter(\.isGiven).map(\.entry) ?? [])
            }
        }
    }

    /// The names of the optimizers, codecs and schedules of the host that a run uses.
    private func names(usedBy options: TrainingOptions) -> [String] {
        let optimizer: String? = options.stepRule.optimizer.facts.name
        let codec = options.exchange.codec?.description
        let schedule = options.stepSize.annealing?.hosted?.name
        let outerOptimizers = Algorithm.outerOptimizerKeys.map { options.algorithm.tree[$0]?.text }
        let names: [String?] = [optimizer, codec, schedule] + outerOptimizers
        return names.compactMap(\.self).filter { links[$0] != nil }
    }

    package func areUsed(by options: TrainingOptions) -> Bool {
        options.algorithm.isHosted || !names(usedBy: options).isEmpty
    }

    /// The fingerprints of the parts that a run uses, for its identity; nil if it uses none.
    package func fingerprint(of options: TrainingOptions) -> String? {
        let ofOthers = names(usedBy: options).map { fingerprints[$0] }
        let all = ([options.algorithm.hosted?.fingerprint] + ofOthers).compactMap(\.self)
        return all.isEmpty ? nil : all.joined(separator: "+")
    }

    /// For each codec, the share of its time so far that went into calling the host and copying vectors.
    package var callOverheadShares: [String: Double] { links.compactMapValues(\.shareOfCalls) }

    package var isEmpty: Bool { optimizers.isEmpty && algorithms.isEmpty && codecs.isEmpty && stepSizes.isEmpty }
}
