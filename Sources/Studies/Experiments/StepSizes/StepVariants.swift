// Lists the settings that a search chooses together with the step size.

internal import Glibc
internal import Training

/// The variants of a `StepSearch`: a run without and with Nesterov momentum, or with several dense shares.
struct StepVariants {
    private static let momentum = 0.9
    private static let denseShares = 0x1p-10...1.0

    private let triesMomentum: Bool
    /// The dense share of variant 0; nil unless the search chooses that share.
    private let firstShare: Double?

    init(of run: PreparedRun) {
        triesMomentum = run.searchesMomentum
        firstShare = run.searchesDenseShare ? run.options.stepRule.denseShare : nil
    }

    var isEmpty: Bool { !triesMomentum && firstShare == nil }

    func add(to search: inout StepSearch) {
        if triesMomentum {
            search.variants = 0...1
            // Momentum makes steps up to ten times as long, so it begins with an eighth of the step size.
            search.dropOfVariant = 6
        }
        let withShares = (-5...5).filter { denseShare(of: $0).map(Self.denseShares.contains) ?? false }
        if let first = withShares.first, let last = withShares.last { search.variants = min(0, first)...max(0, last) }
    }

    func momentum(of variant: Int) -> Double? { triesMomentum && variant == 1 ? Self.momentum : nil }

    /// Each variant divides the dense share by 4.
    func denseShare(of variant: Int) -> Double? { firstShare.map { $0 / pow(4, Double(variant)) } }
}
