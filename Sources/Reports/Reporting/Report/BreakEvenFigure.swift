// Makes the figure of the bandwidth below which each codec saves time.

/// The bandwidth at which a codec's smaller messages just make up for the time to encode and decode them.
struct CodecBreakEven {
    let codec: String
    let compressionRatio: Double
    let gigabitsPerSecond: Double
    let relativeSquaredError: Double
    /// The size of the vector that was measured.
    fileprivate let bytes: Double

    /// Nil unless the codec saves time at some bandwidth.
    fileprivate init?(_ row: StoredRecord.BenchRow) {
        guard let bytesPerSecond = row.breakEvenBytesPerSecond, bytesPerSecond > 0 else { return nil }
        codec = row.givenCodec ?? row.codec ?? ""
        compressionRatio = row.ratio ?? row.bytes / (row.encodedBytes ?? row.bytes)
        gigabitsPerSecond = 8 * bytesPerSecond / 1e9
        relativeSquaredError = row.relativeSquaredError ?? 0
        bytes = row.bytes
    }

    /// Whether a decoded vector is closer to the original than a vector of zeros is.
    fileprivate var isBetterThanZeros: Bool { relativeSquaredError < 1 }
}

extension ReportFigures {
    /// If the legend has no room for all codecs, it names this many.
    private static let highlightedCodecs = 4

    /// Each codec at the largest vector size, with the highest bandwidth first. Empty unless exactly one record has
    /// such results.
    var codecBreakEvens: [CodecBreakEven] {
        let rowsByRecord = records.map { $0.content.totals ?? $0.content.rows ?? [] }
        let benchmarks = rowsByRecord.map { $0.compactMap(CodecBreakEven.init) }.filter { !$0.isEmpty }
        guard benchmarks.count == 1 else { return [] }
        let largest = benchmarks[0].map(\.bytes).max()
        return benchmarks[0].filter { $0.bytes == largest }.sorted { $0.gigabitsPerSecond > $1.gigabitsPerSecond }
    }

    var breakEven: Figure {
        let results = codecBreakEvens
        let highlighted = results.filter(\.isBetterThanZeros).prefix(Self.highlightedCodecs).map(\.codec)
        let isLegendFull = results.count > Figure.Curve.mostInKey
        let curves = results.enumerated().map { index, result in
            let point = Figure.Point(result.compressionRatio, result.gigabitsPerSecond)
            var curve = Figure.Curve(result.codec, [point], color: Figure.Curve.color(ofSeries: index))
            curve.hasMarkers = true
            curve.dash = index % 5  // There are five dash patterns.
            curve.isMinor = isLegendFull && !highlighted.contains(result.codec)
            return curve
        }
        return Figure(
            "codec-break-even", title: "The bandwidth below which each codec pays",
            caption:
                "On a slower link, encoding, sending and decoding a vector take less time than sending it as it is.",
            x: .init("times fewer bytes", .logarithmic), y: .init("break-even bandwidth (Gbit/s)", least: 0),
            .curves(curves))
    }
}
