/// The groups into which `advise` divides the candidates. Within a tier, candidates can be ranked by their time per
/// gradient. Comparing different tiers requires training, because a more relaxed algorithm may need more gradients.
package enum Tier: String, CaseIterable, Encodable {
    case exact = "exact gradients"
    case compressed
    case localSteps = "local steps"

    /// The tier of a relaxation; nil for gossip and asynchrony.
    package init?(_ relaxation: Relaxation) {
        switch relaxation {
        case .none: self = .exact
        case .compression: self = .compressed
        case .rareAverages: self = .localSteps
        case .decentralization, .asynchrony: return nil
        }
    }
}
