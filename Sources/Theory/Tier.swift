/// The groups within which `advise` ranks candidates. Time per gradient is enough to rank the candidates of one tier.
/// Only training can tell whether a more relaxed tier is better.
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
