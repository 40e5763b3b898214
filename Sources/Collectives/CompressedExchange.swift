// Names the ways to average compressed vectors, for training and for the benchmarks.

package import Compression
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

    /// The default for a codec that knows the model's tensors, because chunks would cut across them. Nil without such
    /// a codec.
    package static func usual(forLayered codec: (any Codec)?) -> CompressedExchange? {
        codec.map { $0 is any SummedCodec ? CompressedExchange(.natural) : .allGather }
    }
}
