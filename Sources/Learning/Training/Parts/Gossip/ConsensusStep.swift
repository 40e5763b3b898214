// Chooses how far compressed gossip moves a model towards its neighbours'. The coordinator's thread uses this code.

internal import Compression
internal import Graphs
internal import Measurement
internal import Platform

/// The consensus step size eta, which is the setting `step` of `choco-sgd` and `deep-squeeze`.
///
/// With the mixing matrix W, mixing passes a codec's error on to the models, multiplied by up to eta norm(I - W). So
/// the default is eta = omega / (omega + 3 s (1 - omega)), where:
/// - omega is the share of a vector's squared norm that the codec keeps.
/// - s is the largest total weight that a worker gives to its neighbours, so that norm(I - W) is at most 2 s.
///
/// A lossless codec gets eta = 1, which is `dsgd`.
struct ConsensusStep: Sendable {
    static let setting = SettingFacts(
        "step", default: "auto",
        "eta, how far models move towards their neighbours', at most 1; `auto` follows the codec's error")

    let size: Float
    /// The factor by which vectors are scaled before they are encoded: see `Distortion.shrink`.
    let scale: Float
    private let isDefault: Bool

    /// Reads the setting `step`.
    init(_ settings: inout NamedSettings, for compressed: CompressedNeighbours) throws(InputError) {
        let given = settings.word("step", "auto") ? nil : try settings.positiveNumber("step", upTo: 1)
        let distortion = try compressed.codec.distortion(count: compressed.elements)
        // A codec that needs no shrinking may still keep almost nothing. The lower bound then keeps eta above 0.
        let omega = distortion.shrink < 1 ? distortion.kept : max(0.005, distortion.kept)
        let mixing = compressed.graph.mixing
        let neighbourWeight = (0..<mixing.workers).map { 1 - mixing.own($0, round: 0) }.max() ?? 0
        let defaultSize = omega / (omega + 3 * neighbourWeight * (1 - omega))
        size = Float(given ?? defaultSize)
        scale = Float(distortion.shrink)
        isDefault = given == nil
    }

    /// The record's entry for the default step size; empty if the user gave it.
    var figures: [AlgorithmFigure] {
        guard isDefault else { return [] }
        let text: FigureText = "the consensus step is \(.number(Double(size), digits: 2))"
        return [AlgorithmFigure("consensusStep", Double(size), in: .exchange, text: text, isRemark: true)]
    }
}
