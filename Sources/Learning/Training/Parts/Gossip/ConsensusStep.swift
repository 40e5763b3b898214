// Chooses how far compressed gossip moves a model towards its neighbours'. The coordinator's thread uses this code.

internal import Graphs
internal import Measurement
internal import Platform

/// The consensus step size eta, which is the setting `step` of `choco-sgd` and `deep-squeeze`.
///
/// Mixing passes a codec's error on to the models, multiplied by up to eta norm(I - W). So the default is omega /
/// (omega + 3 s (1 - omega)), where:
/// - omega is the share of a vector's squared norm that the codec keeps.
/// - s is the largest total weight that a worker gives to its neighbours, so that norm(I - W) is at most 2 s.
///
/// A lossless codec gets eta = 1, which is `dsgd`.
struct ConsensusStep: Sendable {
    static let setting = SettingFacts(
        "step", default: "auto",
        "eta, how far models move towards their neighbours', at most 1; `auto` follows the codec's error")

    /// The length of the test vector on which the codec's error is measured. It is limited because this happens before
    /// the run's memory check. Some codecs need the model's full length.
    private static let mostProbedElements = 1 << 20

    let size: Float
    /// The factor by which vectors are scaled before they are encoded. It is below 1 only for an unbiased codec with a
    /// large error.
    let scale: Float
    /// The share omega that the codec keeps; nil if the user gave the step size.
    private let kept: Double?

    /// Reads the setting `step`. `canScale` says that the algorithm applies `scale` to its vectors. If it does not,
    /// this throws for an unbiased codec whose error clearly exceeds the vector.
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
        // Scaled by 1 / (1 + error), an unbiased codec keeps that share of a vector's squared norm (Koloskova et al.
        // 2019, section 3.5).
        let scales = canScale && probe.isUnbiased && error > 0.75
        let kept = scales ? 1 / (1 + error) : max(0.005, 1 - error)
        let mixing = compressed.graph.mixing
        let toOthers = (0..<mixing.workers).map { 1 - mixing.own($0, round: 0) }.max() ?? 0
        size = Float(given ?? kept / (kept + 3 * toOthers * (1 - kept)))
        scale = scales ? Float(kept) : 1
        self.kept = given == nil ? kept : nil
    }

    /// The record's entry that explains the default step size; empty if the user gave it.
    var figures: [AlgorithmFigure] {
        guard let kept else { return [] }
        let text: FigureText =
            "the consensus step is \(.number(Double(size), digits: 2)), because the codec keeps \(.share(kept)) of a vector"
        return [AlgorithmFigure("consensusStep", Double(size), in: .exchange, text: text, isRemark: true)]
    }
}
