/// The groups in which advice compares candidates. Seconds can rank candidates of one tier, but only training can tell
/// whether a higher tier is worth its relaxation.
package enum Tier: String, CaseIterable, Encodable {
    case exact = "exact gradients"
    case compressed
    case localSteps = "local steps"

    /// Nil for gossip and asynchrony.
    package init?(_ relaxation: Relaxation) {
        switch relaxation {
        case .none: self = .exact
        case .compression: self = .compressed
        case .rareAverages: self = .localSteps
        case .decentralization, .asynchrony: return nil
        }
    }
}
