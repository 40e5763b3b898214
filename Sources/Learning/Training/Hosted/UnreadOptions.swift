// Finds the options that a host's algorithm has never read.

internal import Measurement
internal import Platform
internal import Synchronization

/// Detects options that the user gave but that had no effect, because the host's loop never called an operation that
/// reads them.
final class UnreadOptions: Sendable {
    /// The kinds of operation that read options.
    private enum Reader: Int, CaseIterable {
        case optimizer, stepSize, gradient, collective

        var bit: Int { 1 << rawValue }

        var action: String {
            switch self {
            case .optimizer: "called descend or pushed a plain gradient"
            case .stepSize: "read the step size"
            case .gradient: "computed a gradient"
            case .collective: "called sum or mean"
            }
        }
    }

    private let given: [(name: String, reader: Reader)]
    /// One bit for each kind of operation that was called. Relaxed ordering suffices, because the ranks are paused when
    /// the result is used.
    private let seen = Atomic<Int>(0)

    init(_ options: TrainingOptions) {
        let rule = options.stepRule
        let hasStepSize = options.stepSize != (options.derived.usualStepSize ?? options.algorithm.facts.stepSize)
        let all: [(setting: Setting, isGiven: Bool, reader: Reader)] = [
            (.optimizer, rule.optimizer != .sgd, .optimizer),
            (.momentum, rule.momentum != 0, .optimizer),
            (.nesterov, rule.isNesterov, .optimizer),
            (.weightDecay, rule.weightDecay != 0, .optimizer),
            (.stepSize, hasStepSize, .stepSize),
            (.warmUp, rule.warmUpEpochs != 0, .stepSize),
            (.warmUpSteps, rule.warmUpSteps != 0, .stepSize),
            (.clipGradient, rule.clipNorm != nil, .gradient),
            (.collective, options.exchange.collective != nil, .collective),
        ]
        given = all.filter(\.isGiven).map { (name: "\($0.setting)", reader: $0.reader) }
    }

    /// The bits that this process has set. Another process passes them to `merge`.
    var readers: Int { seen.load(ordering: .relaxed) }

    func merge(_ bits: Int) {
        let newBits = bits & ~readers
        if newBits != 0 { _ = seen.bitwiseOr(bits, ordering: .relaxed) }
    }

    func note(_ operation: HostOperation) {
        switch operation {
        case .descend, .push: merge(Reader.optimizer.bit)
        case .gradient: merge(Reader.gradient.bit)
        case .sum: merge(Reader.collective.bit)
        default: break
        }
    }

    var hasSummed: Bool { readers & Reader.collective.bit != 0 }

    func noteStepSize() { merge(Reader.stepSize.bit) }

    /// A note on the ignored options, for the record; empty if all options were read.
    var figures: [AlgorithmFigure] {
        let sentences = Reader.allCases.filter { readers & $0.bit == 0 }.compactMap { reader -> String? in
            let names = given.filter { $0.reader == reader }.map(\.name).joined(separator: " and ")
            return names.isEmpty ? nil : "the loop ignored \(names), because it never \(reader.action)"
        }
        let text = sentences.joined(separator: "; ")
        return text.isEmpty ? [] : [AlgorithmFigure("unreadOptions", text, in: .exchange, text: "\(text)")]
    }
}
