// Recommends a codec for each network, for `relaxed bench codecs`. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import Measurement
import Planning
import Platform
import Reporting
import Training

/// For each bandwidth and algorithm, the codec that delivers the input in the shortest time.
struct CodecChoices {
    struct Choice: JSONRecord {
        let bitsPerSecond: Double
        let algorithm: String
        let largestError: Double
        /// The time to send the input without a codec.
        let plainSeconds: Double
        /// The codec, and its time to encode, send and decode; nil if no suitable codec saves time.
        let best: (codec: String, seconds: Double)?
        /// Whether the choice is clearly faster than all alternatives.
        let hasClearLead: Bool

        var json: JSONObject {
            [
                "bitsPerSecond": bitsPerSecond, "algorithm": algorithm, "maxError": largestError,
                "uncompressedSeconds": plainSeconds, "givenCodec": best?.codec, "compressedSeconds": best?.seconds,
                "hasClearLead": hasClearLead,
            ]
        }
    }

    let all: [Choice]
    /// The codec that produces the fewest bytes while its error stays within the user's limit in every tensor. Nil if
    /// no codec qualifies, or if the user set no limit.
    let smallest: CodecTotal?
    /// The choices that would result if the error limit did not apply to tiny tensors.
    private let withoutTiny: [Choice]
    private let totals: [CodecTotal]
    private let givenLimit: Double?
    private let hasTensors: Bool

    /// Bandwidths for which a codec is recommended, in bits per second.
    private static let networks = [1e9, 1e10, 1e11]
    /// The algorithms for which a codec is recommended. `csgd` needs an unbiased codec.
    private static let algorithms = [(name: "csgd", hasFeedback: false), (name: "ec-sgd", hasFeedback: true)]

    /// Chooses among `totals`, which must be results for the same input and must not be empty. `largestError` replaces
    /// the algorithms' default limits.
    ///
    /// A limit applies to each tensor, because the total error hides the tensors with small values.
    init(_ totals: [CodecTotal], largestError: Double?) {
        givenLimit = largestError
        hasTensors = totals[0].tensorCount > 1
        smallest = largestError.flatMap { limit in
            totals.filter { $0.worst.error <= limit }.min { $0.encodedBytes < $1.encodedBytes }
        }
        self.totals = totals
        all = Self.choices(among: totals, largestError: largestError, by: \.worst.error)
        withoutTiny = Self.choices(among: totals, largestError: largestError, by: \.worstOfLarge)
    }

    private static func choices(among totals: [CodecTotal], largestError: Double?, by error: (CodecTotal) -> Double)
        -> [Choice]
    {
        networks.flatMap { rate in
            algorithms.map { algorithm in
                let limit = ErrorLimit(largestError).value(withFeedback: algorithm.hasFeedback)
                let plain = 8 * Double(totals[0].storedBytes) / rate
                let suitable = totals.filter { ($0.isUnbiased || algorithm.hasFeedback) && error($0) <= limit }
                let times: [(codec: String, seconds: Double)] = suitable.map {
                    ($0.configuration.description, $0.seconds.encode + 8 * $0.encodedBytes / rate + $0.seconds.decode)
                }
                return Choice(
                    bitsPerSecond: rate, algorithm: algorithm.name, largestError: limit, plainSeconds: plain,
                    best: times.filter { $0.seconds < plain }.min { $0.seconds < $1.seconds },
                    hasClearLead: leadIsClear(suitable, bitsPerSecond: rate, plainSeconds: plain))
            }
        }
    }

    private static func leadIsClear(_ totals: [CodecTotal], bitsPerSecond: Double, plainSeconds: Double) -> Bool {
        let codecs = totals.map {
            Contest.Entry(ofCodec: $0.outcomes, transferSeconds: 8 * $0.encodedBytes / bitsPerSecond)
        }
        guard let first = totals.first else { return true }
        let rounds = totals.flatMap(\.outcomes).map(\.roundSeconds.count).max() ?? 0
        var plain = Contest.Entry(
            name: "no codec", bytes: 4 * first.outcomes.reduce(0) { $0 + $1.count },
            roundSeconds: Array(repeating: plainSeconds, count: max(1, rounds)))
        plain.measuredShare = 0
        return Contest(codecs + [plain]).standings.contains { $0?.place == .fastest }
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
        if let givenLimit {
            let found = smallest.map { "\($0.configuration), \(Quantity.fixed($0.bitsPerValue, decimals: 2)) bits" }
            lines.insert("smallest codec within \(Quantity.plain(givenLimit)): \(found ?? "none")", at: 0)
        }
        for rate in Self.networks {
            let own = all.filter { $0.bitsPerSecond == rate }
            let plain = Quantity.seconds(own[0].plainSeconds)
            let found = own.compactMap { choice -> String? in
                let doubt = choice.hasClearLead ? "" : ", no clear lead"
                return choice.best.map {
                    "\(choice.algorithm) with \($0.codec) (\(Quantity.seconds($0.seconds))\(doubt))"
                }
            }
            let line =
                found.isEmpty ? "no codec (\(plain))" : found.joined(separator: " or ") + "; without a codec \(plain)"
            lines.append("\(Quantity.bitRate(rate)): \(line)")
        }
        return "\n" + (lines + vetoes).joined(separator: "\n").wrapped() + "\n" + trainingOptions
    }

    private func total(of choice: Choice) -> CodecTotal? {
        totals.first { $0.configuration.description == choice.best?.codec }
    }

    /// A line for each codec that would have been chosen but for its error on tiny tensors.
    private var vetoes: [String] {
        var named: Set<String> = []
        return withoutTiny.compactMap { choice in
            guard let best = choice.best, let worst = total(of: choice)?.worst, worst.error > choice.largestError,
                let tensor = worst.tensor, named.insert(best.codec).inserted
            else { return nil }
            return "without tiny tensors, the choice at \(Quantity.bitRate(choice.bitsPerSecond)) would be "
                + "\(choice.algorithm) with \(best.codec) (\(Quantity.seconds(best.seconds))); its error is "
                + "\(Quantity.number(worst.error, digits: 2)) in \(tensor.debugDescription)"
        }
    }

    /// The options that train with the chosen codecs. The lines are not wrapped, so that they can be copied.
    private var trainingOptions: String {
        let lines = all.compactMap { choice -> String? in
            guard let total = total(of: choice), let error = total.trainingError else { return nil }
            return "  \(Quantity.number(error, digits: 2)): --algorithm \(choice.algorithm) "
                + "\(Setting.codec) \(total.configuration)\n"
        }
        return lines.isEmpty
            ? ""
            : "options for train \(Setting.workers) \(WorkerCount.usual), each after the error of its first step:\n"
                + lines.distinct.joined()
    }
}
