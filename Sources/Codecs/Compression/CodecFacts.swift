// Describes codecs: their names, settings, message sizes and error bounds. Each codec declares its description once, in
// its own file.

public import Platform

/// The facts about a codec that the command, the documents and the tests use.
public struct CodecFacts: Sendable {
    /// The name on the command line.
    public var name: String { literalName.description }
    let literalName: StaticString
    /// The codec's number in message headers. Built-in codecs have numbers below 128.
    public let number: UInt8
    /// What the codec sends, in a few words.
    public let summary: String
    /// The section of the book, or the paper, that describes the codec.
    public let section: String
    /// The settings that may follow the name.
    public let settings: [SettingFacts]
    /// Formulas for the message size, bias and error bound. There are several entries if the formulas depend on the
    /// settings.
    public let forms: [Form]
    /// Example configurations of the codec, which `bench codecs` measures by default. If there are none, it measures
    /// the codec only on request.
    public let examples: [String]

    /// Describes a codec. `name` selects it in text, and `number` identifies it in the header of a message.
    public init(
        name: StaticString, number: UInt8, summary: String, section: String, settings: [SettingFacts] = [],
        forms: [Form],
        examples: [String]
    ) {
        literalName = name
        self.number = number
        self.summary = summary
        self.section = section
        self.settings = settings
        self.forms = forms
        self.examples = examples
    }

    /// Message size, bias and error bound for one choice of settings.
    ///
    /// Formulas use d (floats in a vector), n (floats in a bucket), k (elements kept), b = ceil(d / 65536) (blocks of
    /// 16-bit indices in a sparse message), and the settings by name. A space means multiplication.
    public struct Form: Sendable {
        /// The settings that the form is for, as written on the command line; empty for the defaults.
        public let settings: String
        /// Bytes of a message after its header.
        public let bytes: String
        /// Additional bytes for each bucket; nil if there are no buckets.
        package let bucketBytes: String?
        /// Whether every message has the length that the formula gives. If not, the length depends on the vector.
        public let hasFixedSize: Bool
        /// Whether the expected value of the decoded vector equals the input.
        public let isUnbiased: Bool
        /// A bound on alpha in E|Q(y) - y|^2 <= alpha |y|^2; nil if there is none.
        public let alpha: String?

        /// Describes the codec with these `settings`. `bytes` and `alpha` are formulas for its size and error bound.
        public init(
            _ settings: String = "", bytes: String, perBucket bucketBytes: String? = nil, hasFixedSize: Bool = true,
            isUnbiased: Bool, alpha: String?
        ) {
            self.settings = settings
            self.bytes = bytes
            self.bucketBytes = bucketBytes
            self.hasFixedSize = hasFixedSize
            self.isUnbiased = isUnbiased
            self.alpha = alpha
        }
    }

    /// The facts of all built-in codecs except the composition `FIRST+SECOND`, which has no name of its own.
    public static var all: [CodecFacts] {
        CodecKind.builtIn.map(\.facts).filter { $0.number != CompositionCodec.facts.number }
    }
}

extension SettingFacts {
    static let bucket = SettingFacts("bucket", default: "512", "floats that share a scale, or `whole` for all of them")
    static let fraction = SettingFacts(
        "fraction", default: "0.01", "share of the elements to keep, above 0 and at most 1")
    static let kept = SettingFacts("k", default: nil, "number of elements to keep, instead of `fraction`")
}
