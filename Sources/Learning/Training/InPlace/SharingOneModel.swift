// Defines what a study asks an algorithm whose workers race on one model.

internal import Platform

/// An algorithm whose workers race on one shared model, and that supports control runs in which each has its own.
protocol SharingOneModel {
    /// Alternative algorithms that share less memory, the most promising first.
    func remedies(for run: RunPlan) -> [SharingRemedy]
    /// The same algorithm with the most promising private copies for its workers; nil if they cannot have copies.
    func withCopies(for run: RunPlan, on placement: Placement) -> Algorithm?
    /// Whether its settings give the workers private copies after all.
    var asksForCopies: Bool { get }
}

/// An algorithm that differs from the studied one only in what its workers share.
struct SharingRemedy {
    let algorithm: Algorithm
    /// What the workers no longer share, as a phrase; nil if each has a whole model.
    let unshared: String?
}
