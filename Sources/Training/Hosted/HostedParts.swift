// Lists the optimizers, codecs, schedules and algorithms that a host program adds to the built-in ones. Any thread may
// use these plain values.

package import Compression
package import Platform

/// What a host says about one of its parts. The host's interface has checked it.
package struct HostedPart: Sendable {
    package enum Kind: Sendable {
        /// `stateBytes` is the size of the state for a whole model.
        case optimizer(stepSize: Double, isAdaptive: Bool, stateBytes: Int)
        /// `largestError` is that of an element between -1 and 1.
        case codec(isUnbiased: Bool, hasMemory: Bool, largestError: Double?)
        case schedule
        case algorithm(HostedHome, settings: [SettingFacts])
    }

    package let name: String
    package let kind: Kind
    /// Whether a codec is told the shapes of the tensors in its vectors.
    package var takesShapes = false

    package init(_ name: String, _ kind: Kind) { (self.name, self.kind) = (name, kind) }
}

/// A host's parts, each as one more entry of the list of its kind.
package struct HostedParts: Sendable {
    package private(set) var optimizers: [OptimizerKind] = []
    package private(set) var algorithms: [Algorithm] = []
    /// By name.
    package private(set) var codecs: [String: CodecConfiguration] = [:]
    package private(set) var stepSizes: [String: StepSize] = [:]

    package init() {}

    package init(_ parts: [HostedPart], queue: RequestQueue, problem: HostedProblem?) {
        for (index, part) in parts.enumerated() {
            let (name, link) = (part.name, HostLink(part: index, queue: queue, problem: problem))
            switch part.kind {
            case .optimizer(let stepSize, let isAdaptive, let stateBytes):
                let bytes = Double(stateBytes) / Double(problem?.parameterCount ?? .max)
                optimizers.append(
                    HostedOptimizer.kind(name, link, stepSize: stepSize, isAdaptive: isAdaptive, bytesPerFloat: bytes))
            case .codec(let isUnbiased, let hasMemory, let error):
                codecs[name] = CodecConfiguration(name) {
                    HostedCodec(
                        name, link, count: $0, isUnbiased: isUnbiased, hasMemory: hasMemory, unitError: error,
                        takesShapes: part.takesShapes)
                }
            case .schedule:
                stepSizes[name] = StepSize(1, annealing: StepSize.Annealing(HostedSchedule(name: name, link: link)))
            case .algorithm(let home, let settings):
                algorithms.append(Algorithm(HostedAlgorithm.Program(name, link, home: home, settings: settings)))
            }
        }
    }

    package var isEmpty: Bool { optimizers.isEmpty && algorithms.isEmpty && codecs.isEmpty && stepSizes.isEmpty }
}
