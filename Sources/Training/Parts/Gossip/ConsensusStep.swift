// Chooses how far compressed gossip moves a model towards its neighbours'. The coordinator's thread uses this code.

internal import Graphs
internal import Measurement
internal import Platform

/// eta, the setting `step` of `choco-sgd` and `deep-squeeze`.
///
/// Mixing passes a codec's error on to the models, multiplied by up to eta norm(I - W). So the default is
/// omega / (omega + 3 s (1 - omega)). omega is the share of a vector's square that the codec keeps. s is the largest weight
/// that a worker gives to all its neighbours, so that norm(I - W) is at most 2 s. An exact codec gets 1, which is `dsgd`.
struct ConsensusStep: Sendable {
    static let setting = SettingFacts(
        "step", default: "auto",
        "eta, how far models move towards their neighbours', at most 1; `auto` follows the codec's error")

    /// The probe runs before the check of the memory. So it is short, unless the codec needs the model's length.
    private static let mostProbedElements = 1 << 20

    let size: Float
    /// The factor on vectors before they are encoded. It is 1, unless the codec would not bring them closer.
    let scale: Float
    /// omega; nil if the step was given.
    private let kept: Double?

    /// With `canScale`, the algorithm applies `scale`. Otherwise this throws for a codec whose error exceeds the vector.
    init(_ settings: inout NamedSettings, for compressed: CompressedNeighbours, canScale: Bool) throws(InputError) {
        let short = try? LossyCopy(compressed.codec, count: min(compressed.elements, Self.mostProbedElements))
        let probe = if let short { short } else { try LossyCopy(compressed.codec, count: compressed.elements) }
        let given = settings.word("step", "auto") ? nil : try settings.positiveNumber("step", upTo: 1)
        let error = given == nil || probe.isUnbiased ? probe.typicalRelativeError() : 0
        if !canScale && probe.isUnbiased && error > 1.5 {
            throw InputError(
                at: .codec, found: "\(compressed.codec), whose error exceeds the vector, for \(settings.name)",
                expected: "one that loses less, such as random-k with scale=none, or choco-sgd")
        }
        // Q / (1 + error) keeps 1 / (1 + error) of a vector's square (Koloskova et al. 2019, section 3.5).
        let scales = canScale && probe.isUnbiased && error > 0.75
        let kept = scales ? 1 / (1 + error) : max(0.005, 1 - error)
        let mixing = compressed.graph.mixing
        let toOthers = (0..<mixing.workers).map { 1 - mixing.own($0, round: 0) }.max() ?? 0
        size = Float(given ?? kept / (kept + 3 * toOthers * (1 - kept)))
        (scale, self.kept) = (scales ? Float(kept) : 1, given == nil ? kept : nil)
    }

    /// The default and its reason; empty if the step was given.
    var figures: [AlgorithmFigure] {
        guard let kept else { return [] }
        let text: FigureText =
            "the consensus step is \(.number(Double(size), digits: 2)), because the codec keeps \(.share(kept)) of a vector"
        return [AlgorithmFigure("consensusStep", Double(size), in: .exchange, text: text, isRemark: true)]
    }
}
