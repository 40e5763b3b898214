// Recommends a codec for each network, for `relaxed bench codecs`. The main thread uses it.

import CommandOptions
import Compression
import Planning
import Reporting

/// For each bandwidth and algorithm, the codec with which the input arrives soonest.
struct CodecChoices {
    struct Choice: JSONRecord {
        let bitsPerSecond: Double
        let algorithm: String
        let largestError: Double
        /// The time to send the input as it is stored.
        let plainSeconds: Double
        /// The codec, and its time to encode, send and decode; nil if no suitable codec saves time.
        let best: (codec: String, seconds: Double)?

        var json: JSONObject {
            [
                "bitsPerSecond": bitsPerSecond, "algorithm": algorithm, "maxError": largestError,
                "uncompressedSeconds": plainSeconds, "givenCodec": best?.codec, "compressedSeconds": best?.seconds,
            ]
        }
    }

    let all: [Choice]
    /// The codec with the fewest bytes whose error is within the given limit in every tensor; nil without such a codec,
    /// and without a limit.
    let smallest: CodecTotal?
    private let hasLimit: Bool
    private let hasTensors: Bool

    /// Bandwidths for which a codec is recommended, in bits per second.
    private static let networks = [1e9, 1e10, 1e11]
    /// `csgd` needs an unbiased codec. `ec-sgd` can use any codec, because it has error feedback. Each has a default for
    /// the largest relative squared error.
    private static let algorithms = [
        (name: "csgd", allowsBias: false, largestError: 1.0), (name: "ec-sgd", allowsBias: true, largestError: 0.9),
    ]

    /// `totals` are of the same input, and must not be empty. `largestError` replaces the algorithms' defaults.
    ///
    /// A limit applies to each tensor, because the total error hides the tensors with small values.
    init(_ totals: [CodecTotal], largestError: Double?) {
        (hasLimit, hasTensors) = (largestError != nil, totals[0].tensorCount > 1)
        smallest = largestError.flatMap { limit in
            totals.filter { $0.worst.error <= limit }.min { $0.encodedBytes < $1.encodedBytes }
        }
        all = Self.networks.flatMap { rate in
            Self.algorithms.map { algorithm in
                let (limit, plain) = (largestError ?? algorithm.largestError, 8 * Double(totals[0].storedBytes) / rate)
                let suitable = totals.filter { ($0.isUnbiased || algorithm.allowsBias) && $0.worst.error <= limit }
                let times: [(codec: String, seconds: Double)] = suitable.map {
                    ($0.configuration.description, $0.seconds.encode + 8 * $0.encodedBytes / rate + $0.seconds.decode)
                }
                return Choice(
                    bitsPerSecond: rate, algorithm: algorithm.name, largestError: limit, plainSeconds: plain,
                    best: times.filter { $0.seconds < plain }.min { $0.seconds < $1.seconds })
            }
        }
    }

    /// The recommendation as text. `subject` names the input.
    func text(of subject: String) -> String {
        let limits = all.prefix(Self.algorithms.count)
        let limit =
            Set(limits.map(\.largestError)).count == 1
            ? Quantity.plain(all[0].largestError)
            : limits.map { "\(Quantity.plain($0.largestError)) for \($0.algorithm)" }.listed("and")
        var lines = [
            "what to choose: the fastest way to encode, send and decode \(subject), with an error of at most \(limit) "
                + "\(hasTensors ? "in each " : "")(\(Options.sweep.maxError))"
        ]
        if hasLimit {
            let found = smallest.map { "\($0.configuration), \(Quantity.fixed($0.bitsPerValue, decimals: 2)) bits" }
            lines.insert("smallest codec within \(limit): \(found ?? "none")", at: 0)
        }
        for rate in Self.networks {
            let own = all.filter { $0.bitsPerSecond == rate }
            let plain = Quantity.seconds(own[0].plainSeconds)
            let found = own.compactMap { choice in
                choice.best.map { "\(choice.algorithm) with \($0.codec) (\(Quantity.seconds($0.seconds)))" }
            }
            let line =
                found.isEmpty ? "no codec (\(plain))" : found.joined(separator: " or ") + "; without a codec \(plain)"
            lines.append("\(Quantity.bitRate(rate)): \(line)")
        }
        return "\n" + lines.joined(separator: "\n").wrapped() + "\n"
    }
}
