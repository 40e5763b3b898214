// Describes a compressed exchange in one value. Training runs it, and the benchmarks and the advice estimate its time.

package import Compression
package import Platform
package import SwitchModel

/// A collective, a codec, and whether the codec's errors are fed back.
package struct CompressedExchange: Sendable {
    package var route: ExchangeRoute
    package let codec: CodecConfiguration
    package let hasFeedback: Bool
    /// The groups, which a hierarchical route requires.
    let hierarchy: Hierarchy?

    package init(
        _ codec: CodecConfiguration, by route: ExchangeRoute, in hierarchy: Hierarchy? = nil, hasFeedback: Bool
    ) {
        self.route = route
        self.codec = codec
        self.hasFeedback = hasFeedback
        self.hierarchy = if case .hierarchical = route { hierarchy } else { nil }
    }

    /// The plain AllReduce that the route names; nil for other routes.
    package var sum: SumCollective? {
        switch route {
        case .summed(let algorithm): .flat(algorithm)
        case .hierarchical: codec.isSummable ? .hierarchical(hierarchy!) : nil
        case .coded, .allGather, .doublingAllGather: nil
        }
    }

    /// The groups, if the codec compresses only what passes between them.
    package var codedGroups: Hierarchy? { sum == nil ? hierarchy : nil }

    /// How often a worker's vector is compressed on its way into the mean: once, twice, or 3 for every hop of a ring.
    package var stages: Int { route == .coded(.ring) ? 3 : route.collective.hasServers || codedGroups != nil ? 2 : 1 }

    /// Whether a plain AllReduce adds 16-bit floats.
    package var sumsHalves: Bool { sum != nil && codec.hasHalfFloats }

    // MARK: Options of training

    /// The algorithm that trains with this exchange. `ec-sgd` does not run on a ring that compresses at every hop.
    package var algorithm: String { hasFeedback && route != .coded(.ring) ? "ec-sgd" : "csgd" }

    /// The value of `--collective`; nil if the route is the codec's default for every model.
    package var collectiveOption: String? {
        // The default for a layered codec depends on the model's tensors: see `usualRoute`.
        let isUsual = route == .coded(.multiServer) && !(codec.sampleCodec is any LayeredCodec) && !codec.isSummable
        return isUsual && !codec.hasLargeError(count: CodecConfiguration.typicalCount) ? nil : route.name
    }

    /// The options of `relaxed train`, each with its value.
    package var options: [String] {
        var options = ["\(Setting.algorithm) \(algorithm)"]
        if hasFeedback && algorithm == "csgd" { options.append("\(Setting.errorFeedback)") }
        options.append("\(Setting.codec) \(codec)")
        if let collectiveOption { options.append("\(Setting.collective) \(collectiveOption)") }
        return options
    }
}

// `tree` has a codec's parsed name and settings, unless the codec is a closure. In `a+b`, `tree.joined` has `b`.
extension CodecConfiguration {
    /// A codec for one float, from which to read the properties that do not depend on the length of the vector.
    package var sampleCodec: (any Codec)? { try? makeCodec(count: 1) }

    package var hasHalfFloats: Bool { sampleCodec is HalfCodec }

    /// Whether the codec can encode and decode without a pass over the vector.
    package var readsLists: Bool { sampleCodec.flatMap(ListCodec.init) != nil }

    /// Whether a message leaves out most coordinates, or gives them all the same magnitude. Adam and its relatives lose
    /// much of a step's gain with such a codec, however small its error is.
    package var hampersAdam: Bool {
        if dropsCoordinates { return true }
        guard let tree else { return false }
        return ([tree] + tree.joined).contains { $0.name == SignCodec.facts.name }
    }

    /// Whether a message leaves out most coordinates.
    package var dropsCoordinates: Bool {
        guard let tree else { return false }
        let dropping = [TopKCodec.facts, ThresholdCodec.facts, RandomKCodec.facts, SparsifyCodec.facts].map(\.name)
        return ([tree] + tree.joined).contains { dropping.contains($0.name) }
            || (sampleCodec as? CountSketchCodec)?.recovery == .topK
    }

    /// Whether a plain AllReduce can add the encoded vectors.
    package var isSummable: Bool { if case .sums? = sampleCodec?.aggregation { true } else { hasHalfFloats } }

    /// Whether the codec is biased on vectors of `count` floats, so that an exchange needs error feedback.
    package func needsFeedback(count: Int) throws(InputError) -> Bool { try !makeCodec(count: count).isUnbiased }

    /// The codec for a model with tensors of these shapes, and the route that training takes by default.
    ///
    /// On a modelled network, training takes the fastest route that gives the same mean as this one.
    package func usualRoute(shapes: [[Int]]) throws(InputError) -> (route: ExchangeRoute, codec: CodecConfiguration) {
        let codec = (shapes.isEmpty ? nil : try layered(shapes)) ?? self
        let count = shapes.isEmpty ? Self.typicalCount : shapes.reduce(0) { $0 + $1.reduce(1, *) }
        if isSummable && !hasHalfFloats { return (.coded(.natural), codec) }
        return (codec.mayEncodeChunks(count: count) ? .coded(.multiServer) : .allGather, codec)
    }

    /// Two kinds of codec encode whole vectors, and only once. Chunks would cut across the tensors of a layered codec.
    /// And a codec with a large error would drown the mean, if it compressed that again.
    func mayEncodeChunks(count: Int) -> Bool { !isLayered && !hasLargeError(count: count) }

    /// Whether the relative squared error on vectors of `count` floats exceeds 1.
    package func hasLargeError(count: Int) -> Bool {
        // The error on longer vectors is extrapolated from a bound, which can overstate it many times.
        guard let distortion = try? distortionIfLarge(count: min(count, 1 << 20)) else { return false }
        // An error of exactly 1 must not depend on rounding.
        return distortion.error > 1.001
    }

    /// The length of a vector, if the model is not known.
    fileprivate static let typicalCount = 1 << 16
}
