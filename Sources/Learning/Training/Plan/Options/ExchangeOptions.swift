// Defines the options of algorithms that exchange messages.

public import Compression
internal import Platform

/// What workers send, and how.
public struct ExchangeOptions: Sendable {
    /// The name of the collective, or of the method that averages compressed vectors; nil for the default of the
    /// algorithm and the clock.
    public var collective: String?
    /// The codec Q; nil for the algorithm's default.
    public var codec: CodecConfiguration?
    /// Error feedback: whether the error of each compression is added to the next vector that is compressed at the same
    /// place. ec-sgd always does this.
    public var hasErrorFeedback = false
    /// Whether csgd accepts a biased codec. The results of section 3.2 of the book do not hold for biased codecs.
    public var allowsBias = false
    /// Whether sparse gradients are sent as dense vectors, zeros included.
    public var sendsZeros = false
    /// The rule by which a server combines the workers' vectors. If nil, the vectors are averaged, and any collective
    /// may do that.
    public var aggregate: AggregationRule?
    /// The attack of the Byzantine workers; nil if all workers are honest.
    public var attack: ByzantineAttack?
    /// If set, the layers of a gradient are exchanged one by one, and the value says when each exchange begins. If nil,
    /// the gradient is exchanged as a whole.
    public var layerwise: Layerwise?

    /// When the exchange of a layer begins.
    public enum Layerwise: Sendable {
        /// As soon as backpropagation has finished the layer. Needs a modelled clock.
        case overlapping
        /// After the whole gradient is computed.
        case afterGradient

        var setting: Setting { self == .overlapping ? .overlap : .layerwise }
    }

    /// The setting that requires a server to see each worker's vector separately; nil if there is none.
    var robustSetting: Setting? {
        if attack != nil { return .byzantine }
        return aggregate != nil ? .aggregate : nil
    }

    /// A note for tables on the aggregation rule and the attack; nil without either.
    var robustNote: String? { robustSetting.map { _ in (aggregate ?? .mean).note(against: attack) } }

    /// Creates the default options, which compress nothing.
    public init() {}
}

// MARK: Declared settings

extension ExchangeOptions {
    static let declared: [DeclaredSetting] = [
        DeclaredSetting(.collective, .updates, text: \.exchange.collective),
        DeclaredSetting(.codec, .updates, text: \.exchange.canonicalCodec),
        DeclaredSetting(.errorFeedback, .updates, flag: \.exchange.hasErrorFeedback),
        DeclaredSetting(.denseMessages, .course, flag: \.exchange.sendsZeros),
        DeclaredSetting(.aggregate, .updates, value: { $0.exchange.aggregate.map { .init(list: $0.description) } })
            .limited(isForAll: false),
        DeclaredSetting(.byzantine, .updates, value: { $0.exchange.attack.map { .init(list: $0.description) } })
            .limited(isForAll: true),
        DeclaredSetting(.overlap, .updates, flag: { $0.exchange.layerwise == .overlapping }).limited(isForAll: false),
        DeclaredSetting(.layerwise, .updates, flag: { $0.exchange.layerwise == .afterGradient })
            .limited(isForAll: false),
    ]

    private var canonicalCodec: String? {
        guard let codec else { return nil }
        let tree = codec.tree ?? SettingTree(parsing: codec.description, CodecConfiguration.syntax)
        return tree.identityOfCodec.description
    }
}
