// Parses a codec as written on the command line, such as `quantize:bits=4,bucket=512`.

public import Platform

/// A codec with its settings, from which every worker makes its own instance.
public struct CodecConfiguration: Sendable, Hashable, CustomStringConvertible {
    /// The text that named the codec.
    public let description: String
    /// The parsed settings; nil for a custom codec that was given as a closure.
    package private(set) var tree: SettingTree?
    /// Whether the codec only leaves out the zeros, and loses nothing.
    package private(set) var omitsZeros = false
    /// Whether the codecs compress each tensor of a model separately: see `layered(_:)`.
    package internal(set) var isLayered = false
    /// The seconds that the virtual clock charges for encoding or decoding a megabyte of floats; nil unless the codec
    /// is built in.
    package internal(set) var declaredSecondsPerMegabyte: Double?
    /// The errors of the codec that have been measured so far, by vector length.
    let distortions = Distortion.Cache()
    /// The option that errors name, such as `--codec`.
    private let place: String
    private let factory: @Sendable (_ count: Int) throws(InputError) -> any Codec

    /// Parses `NAME`, `NAME:key=value,key=value`, or `FIRST+SECOND`, where the first codec is a sparsifier.
    ///
    /// `kinds` are the known codecs. To add your own, pass `CodecKind.builtIn + [CodecKind(MyCodec.facts) { ... }]`.
    /// Throws `InputError` for an unknown codec or setting.
    public init(
        parsing text: String, option: String = "\(Setting.codec)", of kinds: [CodecKind] = CodecKind.builtIn
    ) throws(InputError) {
        let tree = SettingTree(parsing: text, Self.syntax)
        self.init(text, option: option) { count throws(InputError) in
            try Self.makeJoined(tree, at: option, of: kinds, count: count)
        }
        self.tree = tree
        omitsZeros = try makeCodec(count: 1) is NonzerosCodec
        declaredSecondsPerMegabyte = DeclaredTimes.secondsPerMegabyte(of: tree)
    }

    /// Describes a custom codec: `makeCodec` returns an instance for vectors of `count` floats.
    ///
    /// `description` names the codec in records and errors. Two configurations are equal if their `description` and
    /// `option` are.
    public init(
        _ description: String, option: String = "\(Setting.codec)",
        makeCodec: @escaping @Sendable (_ count: Int) throws(InputError) -> any Codec
    ) {
        self.description = description
        place = option
        factory = makeCodec
    }

    /// How the text of a codec is parsed: `+` joins two codecs, and `keys` lists the settings of each built-in codec.
    package static let syntax = SettingSyntax(
        plus: .joinsParts,
        keys: CodecKind.builtIn.reduce(into: [:]) { $0[$1.facts.name] = $1.facts.settings.map(\.key) })

    public static func == (a: Self, b: Self) -> Bool { a.description == b.description && a.place == b.place }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(description)
        hasher.combine(place)
    }

    /// Returns a new instance for vectors of `count` floats. Throws `InputError` if the settings do not suit that
    /// length.
    package func makeCodec(count: Int) throws(InputError) -> any Codec {
        // Message headers store the number of floats in 32 bits.
        guard count <= Int(UInt32.max) else {
            throw InputError(
                at: place, found: "\"\(description)\" for a vector of \(count) floats",
                expected: "at most \(UInt32.max) floats")
        }
        return try factory(count)
    }

    /// Maps the names that papers and other programs use for a codec (in lower case, without hyphens) to our names.
    private static let namesElsewhere = [
        "powersgd": "low-rank", "signsgd": "sign", "1bit": "sign", "onebit": "sign", "terngrad": "ternary",
        "fp4": "mxfp4", "int4": "quantize:bits=4", "half": "fp16", "none": "identity",
        "randomk": "random-k", "sketch": "count-sketch",
    ]

    /// Makes a single codec, or the composition `FIRST+SECOND`.
    private static func makeJoined(
        _ tree: SettingTree, at place: String, of kinds: [CodecKind], count: Int
    ) throws(InputError) -> any Codec {
        let (first, firstNumber) = try makeSingle(tree, at: place, of: kinds, count: count)
        guard let secondTree = tree.joined.first else { return first }
        guard tree.joined.count == 1 else {
            throw InputError(at: place, found: "\"\(tree)\"", expected: "at most two codecs")
        }
        guard let sparsifier = first as? any Sparsifier else {
            throw InputError(
                at: place, found: "\"\(tree)\"", expected: "a sparsifier, such as top-k, before the plus sign")
        }
        let (second, secondNumber) = try makeSingle(secondTree, at: place, of: kinds, count: sparsifier.keptCapacity)
        guard sparsifier.keepsFixedNumber || second is any ResizableCodec else {
            throw InputError(
                at: place, found: "\"\(tree)\"",
                expected: "a second codec that takes any number of elements, or a first that keeps a fixed number")
        }
        return CompositionCodec(first: sparsifier, second: second, numbers: (firstNumber, secondNumber))
    }

    /// Makes the first codec of `tree`. Also returns the number that identifies its kind in message headers.
    private static func makeSingle(
        _ tree: SettingTree, at place: String, of kinds: [CodecKind], count: Int
    ) throws(InputError) -> (codec: any Codec, number: UInt8) {
        var settings = try NamedSettings(tree, at: place)
        guard let kind = kinds.first(where: { $0.facts.name == settings.name }) else {
            throw unknownCodecError(settings.name, in: tree, at: place, of: kinds)
        }
        let codec = try kind.makeCodec(&settings, count)
        try settings.finish()
        return (codec, kind.facts.number)
    }

    private static func unknownCodecError(
        _ name: String, in tree: SettingTree, at place: String, of kinds: [CodecKind]
    ) -> InputError {
        let knownNames = kinds.map(\.facts).filter { $0.number != CompositionCodec.facts.number }.map(\.name)
        let items = SettingTree.items(of: name)  // splits at commas
        if items.count > 1 && items.allSatisfy(knownNames.contains) {
            return InputError(
                at: place, found: "\"\(tree)\"",
                expected: "semicolons between codecs, in quotes for the shell: '\(items.joined(separator: ";"))'")
        }
        return InputError(
            at: place, unknown: name, expected: knownNames, as: "FIRST+SECOND or a codec: ", elsewhere: namesElsewhere)
    }
}
