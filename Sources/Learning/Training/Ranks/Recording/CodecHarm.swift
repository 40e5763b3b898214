// Finds out whether a run's codec has done harm that its compression ratio hides. Runs on the coordinator's thread
// while the ranks are paused.

internal import Measurement
internal import Platform

/// Detects a codec that sent nothing, or that sent more bytes than plain lists of nonzeros would take.
struct CodecHarm {
    /// The size of lists of nonzeros is an estimate, so the codec's messages must exceed it by this factor.
    private static let listMargin = 1.1

    private let plan: RankPlan
    /// Whether the workers have trained alone for most of the run, because all their messages were empty.
    let sentNothing: Bool

    init(_ group: any RankGroup) {
        plan = group.local.plan
        let coding = group.local.workers.compactMap(group.coding)
        sentNothing = coding.count > 1 && coding.allSatisfy(\.sentNothing)
    }

    func figures(bytesPerIteration: Double) -> [AlgorithmFigure] {
        if sentNothing { return [AlgorithmFigure("sentNothing", true, in: .exchange)] }
        // A codec that only omits zeros sends such lists itself.
        guard let coding = plan.exchange.coding, !coding.omitsZeros, !plan.hasRounds, plan.federation == nil,
            let listBytes = GradientNonzeros(of: plan.run)?.bytesOfRing, Self.listMargin * listBytes < bytesPerIteration
        else { return [] }
        let text = plan.remarkOnLists(shorterBy: bytesPerIteration / listBytes)
        return [AlgorithmFigure("listBytesPerIteration", listBytes, in: .exchange, text: text, isRemark: true)]
    }
}
