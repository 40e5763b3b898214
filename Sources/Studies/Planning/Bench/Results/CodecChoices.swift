// Recommends a codec for each network, for `relaxed bench codecs`. The main thread uses this code.

import Benchmarks
import Collectives
import Compression
import Measurement
import Platform
import Reporting
import Training

/// For each bandwidth and algorithm, the best codec to send the input with. Of the codecs within the error limit, that
/// is the most accurate one among those that are nearly the fastest.
struct CodecChoices {
    struct Choice: JSONRecord {
        let bitsPerSecond: Double
        let algorithm: String
        /// The limit on a codec's relative squared error.
        let largestError: Double
        /// The time to send the input without a codec.
        let plainSeconds: Double
        /// The codec, and its time to encode, send and decode; nil if no suitable codec saves time.
        let best: (codec: String, seconds: Double)?
        /// The error of that codec; 0 without one.
        let error: Double
        /// A codec that is clearly faster, but above the error limit.
        let fasterExcluded: (codec: String, seconds: Double)?
        /// How the choice stands against the alternatives.
        let place: Contest.Place
        /// The codecs whose standing noise leaves open.
        let undecided: [String]
        /// The speed that encoding and decoding together must reach for the codec to save time, in bytes of floats.
        /// Without a `best`, it is for the suitable codec with the smallest messages. Nil if no speed suffices.
        let neededBytesPerSecond: Double?

        var seconds: Double { best?.seconds ?? plainSeconds }
        var name: String { best.map { "\($0.codec) for \(algorithm)" } ?? "no codec" }

        var json: JSONObject {
            [
                "bitsPerSecond": bitsPerSecond, "algorithm": algorithm, "maxError": largestError,
                "uncompressedSeconds": plainSeconds, "givenCodec": best?.codec, "compressedSeconds": best?.seconds,
                "hasClearLead": place == .fastest, "neededBytesPerSecond": neededBytesPerSecond,
            ]
        }
    }

    let all: [Choice]
    /// The codec that produces the fewest bytes while its error stays within the user's limit in every tensor. Nil if
    /// no codec qualifies, or if the user set no limit.
    let smallest: CodecTotal?
    /// The choices that would result if the error limit did not apply to tiny tensors.
    private let withoutTiny: [Choice]
    /// The choices among the codecs that keep all coordinates.
    private let forAdam: [Choice]
    private let totals: [CodecTotal]
    private let givenLimit: Double?
    private let hasTensors: Bool

    /// Bandwidths for which a codec is recommended, in bits per second.
    private static let bitRates = [1e9, 1e10, 1e11]
    /// The algorithms for which a codec is recommended. `csgd` needs an unbiased codec.
    private static let algorithms = [(name: "csgd", hasFeedback: false), (name: "ec-sgd", hasFeedback: true)]

    /// Chooses among `totals`, which must be results for the same input and must not be empty. `largestError` replaces
    /// the algorithms' default limits.
    ///
    /// A limit applies to each tensor, because the total error hides the tensors with small values.
    init(_ totals: [CodecTotal], largestError: Double?) {
        givenLimit = largestError
        hasTensors = totals[0].tensorCount > 1
        let correct = totals.filter { $0.outcomes.allSatisfy { ($0.wrong ?? 0) == 0 } }
        smallest = largestError.flatMap { limit in
            correct.filter { $0.worst.error <= limit }.min { $0.encodedBytes < $1.encodedBytes }
        }
        self.totals = totals
        all = Self.choices(among: correct, for: totals[0], largestError: largestError, by: \.worst.error)
        let suitingAdam = correct.filter { !$0.configuration.hampersAdam }
        forAdam = Self.choices(among: suitingAdam, for: totals[0], largestError: largestError, by: \.worst.error)
        withoutTiny = Self.choices(among: correct, for: totals[0], largestError: largestError, by: \.worstOfLarge)
    }

    /// A choice for each bandwidth and algorithm. Only the size of `input` is used.
    private static func choices(
        among totals: [CodecTotal], for input: CodecTotal, largestError: Double?, by error: (CodecTotal) -> Double
    ) -> [Choice] {
        bitRates.flatMap { rate in
            algorithms.map { algorithm in
                choice(
                    among: totals.filter { $0.isUnbiased || algorithm.hasFeedback }, for: input,
                    algorithm: algorithm.name, bitsPerSecond: rate,
                    limit: ErrorLimit(largestError).value(withFeedback: algorithm.hasFeedback), by: error)
            }
        }
    }

    private static func choice(
        among usable: [CodecTotal], for input: CodecTotal, algorithm: String, bitsPerSecond rate: Double, limit: Double,
        by error: (CodecTotal) -> Double
    ) -> Choice {
        let plainSeconds = 8 * Double(input.storedBytes) / rate
        let suitable = usable.filter { error($0) <= limit }
        func seconds(_ total: CodecTotal) -> Double {
            total.seconds.encode + 8 * total.encodedBytes / rate + total.seconds.decode
        }
        // The contestant nil stands for no codec. Its error is -1, so that it wins a tie with a lossless codec.
        let recommendation = Recommendation<CodecTotal?>(
            among: [nil] + suitable, excluded: usable.filter { error($0) > limit },
            seconds: { $0.map(seconds) ?? plainSeconds }, error: { $0.map(error) ?? -1 })
        let best = recommendation.flatMap(\.best)
        let faster = recommendation?.fasterExcluded?.map { (codec: $0.configuration.description, seconds: seconds($0)) }
        // Coding pays if it takes less time than the shorter message saves.
        let messageBytes = best?.encodedBytes ?? suitable.map(\.encodedBytes).min() ?? .infinity
        let savedSeconds = plainSeconds - 8 * messageBytes / rate
        let (place, undecided) = standing(of: suitable, bitsPerSecond: rate, plainSeconds: plainSeconds)
        return Choice(
            bitsPerSecond: rate, algorithm: algorithm, largestError: limit, plainSeconds: plainSeconds,
            best: best.map { ($0.configuration.description, seconds($0)) }, error: best.map(error) ?? 0,
            fasterExcluded: faster, place: place, undecided: undecided,
            neededBytesPerSecond: savedSeconds > 0 ? Double(4 * input.count) / savedSeconds : nil)
    }

    /// Whether the fastest contestant leads clearly, and the codecs whose standing noise leaves open.
    private static func standing(of totals: [CodecTotal], bitsPerSecond: Double, plainSeconds: Double)
        -> (place: Contest.Place, undecided: [String])
    {
        let codecs = totals.map {
            Contest.Entry(ofCodec: $0.outcomes, transferSeconds: 8 * $0.encodedBytes / bitsPerSecond)
        }
        guard let first = totals.first else { return (.fastest, []) }
        let rounds = totals.flatMap(\.outcomes).map(\.roundSeconds.count).max() ?? 0
        var uncompressed = Contest.Entry(
            name: "no codec", bytes: 4 * first.count,
            roundSeconds: Array(repeating: plainSeconds, count: max(1, rounds)))
        // This time is computed, so it has no noise.
        uncompressed.measuredShare = 0
        let places = Contest(codecs + [uncompressed]).standings.map { $0?.place }
        let leadingPlaces: [Contest.Place] = [.fastest, .undecided]
        let leadersPlace = leadingPlaces.first { places.contains($0) } ?? .equal
        let undecided = zip(totals, places).filter { _, place in place == .undecided }
        return (leadersPlace, undecided.map { total, _ in total.configuration.description })
    }

    /// A line for each bandwidth, with the codec to use there.
    var answer: [String] {
        recommended.map { choice in
            var line = "at \(Quantity.bitRate(choice.bitsPerSecond)): "
            line += "\(choice.name), \(Quantity.seconds(choice.seconds))"
            if choice.best != nil {
                let gain = choice.plainSeconds / choice.seconds
                line += ", \(Contest.range(gain, gain)) times as fast as no codec"
            }
            if choice.place == .equal { line += "; others are as fast, but none has a smaller error" }
            if choice.place == .undecided { line += "; its lead over others is undecided" }
            if let other = alternative(to: choice) {
                line += "; \(AdamAdvice.lead): \(other.name), \(Quantity.seconds(other.seconds))"
            }
            return line
        }
    }

    /// Whether further rounds of this codec could change the answer.
    func isUndecided(_ codec: CodecConfiguration) -> Bool {
        recommended.contains { $0.undecided.contains(codec.description) }
    }

    /// The lines that explain the answer, and the next steps. `subject` names the input.
    func text(of subject: String) -> String {
        let limits = all.prefix(Self.algorithms.count)
        let limit =
            Set(limits.map(\.largestError)).count == 1
            ? Quantity.plain(all[0].largestError)
            : limits.map { "\(Quantity.plain($0.largestError)) for \($0.algorithm)" }.listed("and")
        var lines = [
            "the first lines give the fastest way to encode, send and decode \(subject), with an error of at most "
                + "\(limit) \(hasTensors ? "in each " : "")(--max-error)"
        ]
        let speeds = recommended.compactMap { choice in
            choice.neededBytesPerSecond.map {
                "\(Quantity.number($0 / 1e9, digits: 2)) GB/s at \(Quantity.bitRate(choice.bitsPerSecond))"
            }
        }
        if !speeds.isEmpty { lines.append("to pay, encoding and decoding together must reach \(speeds.listed("and"))") }
        if recommended.contains(where: { alternative(to: $0) != nil }) { lines.append(AdamAdvice.reason) }
        if let givenLimit {
            let smallestText = smallest.map {
                "\($0.configuration), \(Quantity.fixed($0.bitsPerValue, decimals: 2)) bits"
            }
            lines.insert("smallest codec within \(Quantity.plain(givenLimit)): \(smallestText ?? "none")", at: 0)
        }
        return BenchmarkResult.text(of: lines + remarksOnTinyTensors) + remarkOnExcluded + trainingOptions
    }

    /// For each bandwidth, the choice of the better algorithm.
    private var recommended: [Choice] { Self.recommended(among: all) }

    /// The recommendation for Adam, if the codec of `choice` hampers Adam; otherwise nil.
    private func alternative(to choice: Choice) -> Choice? {
        guard total(of: choice)?.configuration.hampersAdam == true else { return nil }
        return Self.recommended(among: forAdam).first { $0.bitsPerSecond == choice.bitsPerSecond }
    }

    private static func recommended(among all: [Choice]) -> [Choice] {
        all.grouped(by: \.bitsPerSecond).compactMap { atBandwidth in
            // Of equal choices the first wins, so begin with the one that pays at the lowest coding speed.
            func neededSpeed(_ choice: Choice) -> Double { choice.neededBytesPerSecond ?? .infinity }
            let ordered = atBandwidth.sorted { neededSpeed($0) < neededSpeed($1) }
            return Recommendation(among: ordered, excluded: [], seconds: \.seconds, error: \.error)?.best
        }
    }

    /// Names an excluded codec that beats the choices of all algorithms at some bandwidth; empty if there is none.
    private var remarkOnExcluded: String {
        for atBandwidth in all.grouped(by: \.bitsPerSecond) {
            func beatsAll(_ seconds: Double) -> Bool { atBandwidth.allSatisfy { seconds < $0.seconds } }
            // Begin with the last algorithm, which can use every codec.
            let faster = atBandwidth.reversed().compactMap(\.fasterExcluded)
            guard let found = faster.first(where: { beatsAll($0.seconds) }) else { continue }
            let place = " at \(Quantity.bitRate(atBandwidth[0].bitsPerSecond))"
            return Recommendation<Choice>.remark(onExcluded: found.codec, seconds: found.seconds, place: place)
                .wrapped() + "\n"
        }
        return ""
    }

    private func total(of choice: Choice) -> CodecTotal? {
        totals.first { $0.configuration.description == choice.best?.codec }
    }

    /// A line for each codec that would have been chosen but for its error on tiny tensors.
    var remarksOnTinyTensors: [String] {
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
        let lines = (all + recommended.compactMap(alternative)).compactMap { choice -> String? in
            guard let total = total(of: choice), let error = total.trainingError else { return nil }
            return "  \(Quantity.number(error, digits: 2)): --algorithm \(choice.algorithm) "
                + "\(Setting.codec) \(total.configuration) \(total.codecTime.option)\n"
        }
        return lines.isEmpty
            ? ""
            : "the first step's error, and the options for train \(Setting.workers) \(WorkerCount.usual) \(Setting.clock) virtual:\n"
                + lines.distinct.joined()
    }
}
