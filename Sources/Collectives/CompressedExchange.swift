// Names the ways to average compressed vectors, for training and for the benchmarks.

internal import SwitchModel

/// A `CompressedCollective`, or `all-gather`, in which each worker sends its message to all, whatever the codec.
package struct CompressedExchange: Hashable, Sendable {
    package static let allGather = CompressedExchange(collective: .natural, gathers: true)
    package static let all = CompressedCollective.allCases.map(Self.init) + [allGather]

    package let collective: CompressedCollective
    let gathers: Bool

    package var name: String { gathers ? Pattern.allGather.rawValue : collective.rawValue }
}

extension CompressedExchange {
    package init(_ collective: CompressedCollective) { self.init(collective: collective, gathers: false) }
}
