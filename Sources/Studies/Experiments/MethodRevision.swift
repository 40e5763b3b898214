// Lists the methods whose results have changed between versions, so that `--resume` does not mix them.

internal import Collectives
internal import Compression
internal import Measurement
internal import Platform
internal import Training

/// A method of the library that a run's settings do not describe completely, with the number of its revision.
///
/// The identity of a run has the revisions that it relies on. If you change the results of a method, raise its number or
/// add an entry. Saved runs that rely on that method are then refused, and all others still resume.
struct MethodRevision: Sendable {
    /// What the method does, as an error names it.
    let name: String
    private let number: Int
    private let isUsed: @Sendable (RunRequest, RunNeeds) -> Bool

    private static let study = MethodRevision(name: "staleness studies", number: 3) { run, _ in run.isOfStudy }
    private static let others = [
        MethodRevision(name: "default step sizes", number: 2) { run, _ in
            (run.options.stepSize.start == nil && run.survey == nil) || run.hasPilot
        },
        MethodRevision(name: "the search for step sizes", number: 2) { run, _ in run.hasPilot || run.tunesStepSize },
        MethodRevision(name: "codecs", number: 2) { _, needs in needs.coding?.omitsZeros == false },
        MethodRevision(name: "large errors of codecs", number: 2) { run, needs in
            guard needs.coding != nil, let codec = run.options.exchange.codec else { return false }
            if codec.dropsCoordinates && codec.sampleCodec?.isUnbiased == true { return true }
            return run.options.exchange.collective == nil && codec.hasLargeError(count: run.problem.parameterCount)
        },
        MethodRevision(name: "penalties on sparse rows", number: 2) { _, needs in needs.spreadsPenalty },
        MethodRevision(name: "lists of nonzeros", number: 2) { _, needs in needs.pricesFurtherLists },
        MethodRevision(name: "continued models", number: 2) { run, _ in run.startParameters != nil },
        MethodRevision(name: "dropped gradients", number: 2) { run, _ in
            run.options.algorithm.facts.hasSetting("take")
        },
        MethodRevision(name: "tau of gossip", number: 2) { run, _ in run.options.algorithm.facts.hasTauOfGossip },
        MethodRevision(name: "the floor of one-bit-adam", number: 2) { run, _ in
            run.options.algorithm.facts.hasSetting("floor")
        },
        MethodRevision(name: "robust rules in federated rounds", number: 2) { run, needs in
            needs.isFederated && run.options.exchange.attack != nil && run.options.exchange.aggregate != nil
        },
        MethodRevision(name: "time limits", number: 2) { run, needs in
            run.options.maxSeconds != nil && (needs.isFederated || needs.stopsAtHorizon)
        },
        MethodRevision(name: "lazy momentum", number: 2) { run, _ in
            let optimizer = run.options.stepRule.optimizer
            return optimizer.isLazy && !optimizer.facts.isAdaptive && run.options.algorithm.facts.hasSetting("state")
        },
    ]

    private var text: String { "\(name) \(number)" }

    /// The entry in the identity of `request`; nil if it relies on no revised method. The revision of a study covers all
    /// its methods, because its configurations are matched by their identities.
    static func entry(of request: RunRequest, _ needs: RunNeeds) -> String? {
        let used = request.isOfStudy ? [study] : others.filter { $0.isUsed(request, needs) }
        return used.isEmpty ? nil : used.map(\.text).joined(separator: ", ")
    }

    /// The methods of `asked` that `stored` lacks in this revision.
    static func changed(since stored: RunIdentity, in asked: RunIdentity) -> [MethodRevision] {
        func has(_ identity: RunIdentity, _ method: MethodRevision) -> Bool {
            let entries = (identity[RunIdentity.methods] ?? "").split(separator: ",")
            return entries.contains { entry in entry.drop { $0 == " " } == method.text }
        }
        return ([study] + others).filter { has(asked, $0) && !has(stored, $0) }
    }
}
