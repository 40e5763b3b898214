// Lists the built-in codecs, and makes each from its settings.

internal import Kernels
public import Platform

/// A codec that can be selected by name: its description and a factory for instances.
public struct CodecKind: Sendable {
    /// Makes a codec for vectors of `count` floats from the settings that follow its name. The caller reports an error
    /// for any setting that the factory did not read.
    public typealias Factory = @Sendable (_ settings: inout NamedSettings, _ count: Int) throws(InputError) -> any Codec

    /// The codec's name, settings, message size and error bound.
    public let facts: CodecFacts
    let makeCodec: Factory

    /// Creates a kind whose name is that in `facts`, and whose instances come from `makeCodec`.
    public init(_ facts: CodecFacts, makeCodec: @escaping Factory) {
        self.facts = facts
        self.makeCodec = makeCodec
    }

    /// The built-in codecs, in the order of their numbers.
    public static let builtIn: [CodecKind] =
        [
            CodecKind(IdentityCodec.facts) { IdentityCodec(count: $1) },
            CodecKind(HalfCodec.facts(of: .fp16)) { settings, count throws(InputError) in
                try HalfCodec(.fp16, &settings, count: count)
            },
            CodecKind(HalfCodec.facts(of: .bf16)) { settings, count throws(InputError) in
                try HalfCodec(.bf16, &settings, count: count)
            },
            CodecKind(MantissaTruncationCodec.facts, makeCodec: MantissaTruncationCodec.init),
            CodecKind(QuantizeCodec.facts, makeCodec: QuantizeCodec.make),
            CodecKind(QSGDCodec.facts, makeCodec: QSGDCodec.init),
            CodecKind(NaturalCodec.facts) { NaturalCodec(count: $1) },
            CodecKind(TernaryCodec.facts, makeCodec: TernaryCodec.init),
            CodecKind(SignCodec.facts, makeCodec: SignCodec.init),
            CodecKind(RandomKCodec.facts, makeCodec: RandomKCodec.init),
            CodecKind(SparsifyCodec.facts, makeCodec: SparsifyCodec.init),
            CodecKind(TopKCodec.facts, makeCodec: TopKCodec.init),
            CodecKind(ThresholdCodec.facts, makeCodec: ThresholdCodec.init),
            CodecKind(LowRankCodec.facts, makeCodec: LowRankCodec.init),
            CodecKind(CountSketchCodec.facts, makeCodec: CountSketchCodec.init),
            // Listed so that its number has a name. `CodecConfiguration` makes compositions from their two parts.
            CodecKind(CompositionCodec.facts) { settings, _ throws(InputError) in
                throw InputError(at: settings.place, found: "\"composition\"", expected: "FIRST+SECOND, two codecs")
            },
            CodecKind(NonzerosCodec.facts) { _, count throws(InputError) in try NonzerosCodec(count: count) },
            CodecKind(EdenCodec.facts, makeCodec: EdenCodec.init),
            CodecKind(Float8Codec.facts, makeCodec: Float8Codec.init),
        ] + BlockCodec.kinds
}
