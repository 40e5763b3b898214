// Sums up a benchmark of codecs. The main thread uses this code.

import Benchmarks
import Compression
import Platform
import Reporting

/// The codecs that stand out among those within the error limit. Which one suits a training depends on its workers and
/// its network, so only the benchmark of collectives can tell.
struct CodecFindings {
    static let nextStep = "to choose a codec for training, run `relaxed bench collectives --input FILE`\n"

    private let totals: [CodecTotal]
    private let givenLimit: Double?
    /// The limit applies to each tensor, because the total error hides the tensors with small values.
    private let admitted: [CodecTotal]

    init(_ totals: [CodecTotal], largestError: Double?) {
        self.totals = totals
        givenLimit = largestError
        admitted = totals.filter { total in
            let limit = largestError ?? ErrorLimit().value(withFeedback: !total.isUnbiased)
            return total.worst.error <= limit && total.outcomes.allSatisfy { ($0.wrong ?? 0) == 0 }
        }
    }

    private var smallest: CodecTotal? { admitted.min { $0.encodedBytes < $1.encodedBytes } }

    /// The codec with the highest break-even bandwidth; nil if none shortens the input.
    private var quickest: CodecTotal? {
        admitted.filter { $0.breakEvenBytesPerSecond > 0 }.max {
            $0.breakEvenBytesPerSecond < $1.breakEvenBytesPerSecond
        }
    }

    /// The admitted codecs at the break-even bandwidth of `quickest`, where it is the fastest if the times have no noise.
    private var places: [Contest.Place?] {
        guard let rate = quickest?.breakEvenBytesPerSecond else { return [] }
        return Contest(admitted.map { Contest.Entry(ofCodec: $0.outcomes, transferSeconds: $0.encodedBytes / rate) })
            .standings.map { $0?.place }
    }

    /// Whether further rounds of this codec could change the answer.
    func isUndecided(_ codec: CodecConfiguration) -> Bool {
        zip(admitted, places).contains { $1 == .undecided && $0.configuration.description == codec.description }
    }

    var json: JSONObject { ["smallestCodec": givenLimit == nil ? nil : smallest?.configuration.description] }

    var answer: [String] {
        let (unbiased, biased) = (ErrorLimit().value(withFeedback: false), ErrorLimit().value(withFeedback: true))
        let limit =
            givenLimit.map { Quantity.plain($0) }
            ?? "an error of \(Quantity.plain(unbiased)) (\(Quantity.plain(biased)) if biased)"
        let ofSmallest = smallest.map { "\($0.configuration), \(Quantity.fixed($0.bitsPerValue, decimals: 2)) bits" }
        let ofQuickest = quickest.map {
            "highest break-even within it: \($0.configuration), which pays below \($0.breakEvenText)"
                + (places.contains(.undecided) ? "; its lead over others is undecided" : "")
        }
        return ["smallest codec within \(limit): \(ofSmallest ?? "none")"] + [ofQuickest].compactMap(\.self)
    }

    /// The lines that a full screen may leave out of a `table` with a line for each codec: those with the largest errors
    /// first, and those of the answer last.
    func extras(in table: String) -> [BenchmarkResult.Extra] {
        let named = [smallest, quickest].map { $0?.configuration.description }
        func order(_ total: CodecTotal) -> (Int, Double) {
            (named.contains(total.configuration.description) ? 1 : 0, -total.relativeError)
        }
        return zip(totals, table.split(separator: "\n").suffix(totals.count)).sorted { order($0.0) < order($1.0) }
            .map { (noun: "codec", text: "\($1)\n") }
    }
}
