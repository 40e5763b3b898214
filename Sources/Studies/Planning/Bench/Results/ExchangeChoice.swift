// Recommends an exchange for one network and one number of workers. The main thread uses this code.

package import Benchmarks
import Collectives
import Compression
import Measurement
import Reporting
import Training

/// The recommended AllReduce, and those that it is compared with.
struct ExchangeChoice: JSONRecord {
    let best: CollectiveRow
    /// The fastest exchange without a codec, and with 16-bit floats.
    let plain, half: CollectiveRow?
    /// The fastest exchange that sends the gradient in the format in which it is stored.
    let baseline: CollectiveRow?
    /// The best exchange that suits Adam; nil if `best` does.
    let forAdam: CollectiveRow?
    /// An exchange that is clearly faster, but above the error limit.
    let fasterExcluded: CollectiveRow?
    /// Whether `best` leads clearly, ties with others, or leads by less than the noise.
    let place: Contest.Place
    /// The contestants that might be the choice if the times had no noise. If there are none, those that tie with it.
    let rivals: [CollectiveRow]

    /// Times within this factor are a tie.
    static let tie = 1 + TimeRatio.usualTolerance

    /// The row with the smallest error among those that tie with the fastest. No cheap measure ranks codecs as training
    /// does, so a gain of a few percent is not worth a larger error.
    private static func choice(among rows: [CollectiveRow]) -> CollectiveRow? {
        let least = rows.map(\.done.p50Seconds).min() ?? 0
        return rows.filter { $0.done.p50Seconds <= tie * least }.mostAccurate
    }

    /// Nil if no row competes.
    init?(among rows: [CollectiveRow]) {
        let exact = rows.filter { $0.algorithm.codec == nil }
        let plain = exact.isEmpty ? nil : exact[Cluster.indexOfFastest(exact.map(\.done.p50Seconds))]
        let ranked = ([plain].compactMap(\.self) + rows.filter { $0.algorithm.codec != nil })
            .sorted { $0.done.p50Seconds < $1.done.p50Seconds }
        // A codec has no `entry` unless its error is known to be within the limit.
        let allowed = ranked.filter { $0.entry != nil }
        guard let best = Self.choice(among: allowed) else { return nil }
        self.best = best
        let excluded = ranked.filter { $0.isWithinErrorLimit == false }
        fasterExcluded = excluded.filter { Self.tie * $0.done.p50Seconds < allowed[0].done.p50Seconds }.mostAccurate
        let suitingAdam = allowed.filter { $0.algorithm.codec?.hampersAdam != true }
        forAdam = best.algorithm.codec?.hampersAdam == true ? Self.choice(among: suitingAdam) : nil
        self.plain = plain
        half = ranked.first { $0.algorithm.codec?.hasHalfFloats == true }
        baseline = allowed.first { $0.algorithm.codec == nil || $0.sendsInputAsStored }

        let others = allowed.filter { $0.algorithm != best.algorithm }
        let doubtful = others.filter { $0.mayDisplace(best, fastest: allowed[0]) }
        let tied = others.filter {
            $0.done.p50Seconds <= Self.tie * allowed[0].done.p50Seconds
        }
        place = if !doubtful.isEmpty { .undecided } else if tied.isEmpty { .fastest } else { .equal }
        rivals = doubtful.isEmpty ? tied : doubtful
    }

    var json: JSONObject {
        [
            "workers": best.workers, "bitsPerSecond": best.bitsPerSecond, "latencySeconds": best.latencySeconds,
            "collective": best.algorithm,
            "givenCodec": best.algorithm.codec?.description,
            "algorithm": best.exchange?.algorithm ?? "gradient-aggregation",
            "arguments": best.trainingOptions?.joined(separator: " "),
            "seconds": best.done.p50Seconds, "uncompressedSeconds": plain?.done.p50Seconds,
            "uncompressedCollective": plain?.algorithm, "halfSeconds": half?.done.p50Seconds,
            "halfCollective": half?.algorithm, "standing": place,
            "adamArguments": forAdam?.trainingOptions?.joined(separator: " "), "adamSeconds": forAdam?.done.p50Seconds,
        ]
    }
}

extension [CollectiveRow] {
    fileprivate var mostAccurate: CollectiveRow? {
        self.min { ($0.rankedError, $0.done.p50Seconds) < ($1.rankedError, $1.done.p50Seconds) }
    }

    /// The recommended exchange among these, followed by that for Adam if it is another. If all exceed the limit on the
    /// error, it is the fastest.
    package var recommended: [CollectiveRow] {
        let choice = ExchangeChoice(among: self)
        return [choice?.best ?? self.min { $0.done.p50Seconds < $1.done.p50Seconds }, choice?.forAdam].compactMap(
            \.self)
    }
}

extension CollectiveRow {
    /// The error by which ties are broken. It is -1 without a codec, to rank before a lossless codec's 0.
    fileprivate var rankedError: Double { algorithm.codec == nil ? -1 : codecError ?? .infinity }

    /// Whether this row might replace `choice` if the times had no noise. A row that is more accurate only has to tie
    /// with the fastest. Any other row has to beat `choice` by more than a tie.
    fileprivate func mayDisplace(_ choice: CollectiveRow, fastest: CollectiveRow) -> Bool {
        guard let candidate = timing, let chosen = choice.timing, let leader = fastest.timing,
            fastest.done.p50Seconds > 0
        else { return false }
        if rankedError < choice.rankedError { return candidate.ratio(over: leader).verdict() == .undecided }
        let ratio = chosen.ratio(over: candidate)
        return ratio.verdict() == .undecided && ratio.interval.upperBound > ExchangeChoice.tie
    }
}
