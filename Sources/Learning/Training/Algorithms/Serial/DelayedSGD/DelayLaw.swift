// Defines prescribed delays, which say how stale each gradient of a run is.

internal import Glibc
internal import Kernels
internal import Measurement
internal import Platform

/// The delay tau_t of every step t, given by a text such as `constant:8`.
struct DelayLaw: Sendable {
    private enum Kind: Sendable {
        case constant(Int)
        case uniform(ClosedRange<Int>)
        case geometric(Double)
        case cyclic(Int)
        case trace([Int])
        case table(DelayTable)
    }

    /// The texts that `init(parsing:run:at:)` accepts.
    static let forms =
        "constant:TAU, uniform:LEAST-MOST, geometric:RATIO, poisson:MEAN, binomial:MEAN:TRIALS, "
        + "negative-binomial:MEAN:SHAPE, conway-maxwell-poisson:CENTRE:NU, cyclic:PERIOD or trace:FILE"
    /// The largest delay that any distribution may produce.
    static let longest = DelayDistribution.longest

    private let kind: Kind
    /// The name of the recorded run from which these delays come, if the file gives one.
    private(set) var recordedRun: String?
    /// Notes on how a file of delays was understood.
    private(set) var notes: [String] = []

    /// Draws from pairs of a tau and its count, in increasing order of tau. Some count must be positive.
    init(histogram: [[UInt64]]) {
        let taus = histogram.map { Int(min($0[0], UInt64(Self.longest))) }
        let counts = histogram.map { Double($0[1]) }
        kind = taus.count == 1 ? .constant(taus[0]) : .table(DelayTable(taus: taus, weights: counts))
    }

    /// Reads one of `forms`.
    ///
    /// `uniform` draws whole numbers from a range, `geometric` has P(tau) = (1 - ratio) ratio^tau, and `cyclic` repeats
    /// 0, 1, ... PERIOD - 1. `trace` is a file for `DelayTrace`: a sequence starts again at its end, and delays are
    /// drawn from a histogram. `run` chooses one of the runs in that file.
    /// Throws if a delay could be larger than a million.
    init(parsing text: String, run: Int? = nil, at place: String) throws(InputError) {
        let words = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        let family = words[0]
        let value = words.count > 1 ? words[1] : ""
        func refusal(_ expected: String) -> InputError {
            InputError(at: place, found: "law=\(text)", expected: expected)
        }
        func parseDelay(_ text: some StringProtocol) -> Int? {
            Int(text).flatMap { (0...Self.longest).contains($0) ? $0 : nil }
        }
        if let run, family != "trace" { throw refusal("trace:FILE, because run=\(run) chooses a run in a file") }
        switch family {
        case "constant":
            guard let tau = parseDelay(value) else { throw refusal("constant:TAU with TAU from 0 to \(Self.longest)") }
            kind = .constant(tau)
        case "uniform":
            let ends = value.split(separator: "-", omittingEmptySubsequences: false)
            guard ends.count == 2, let least = parseDelay(ends[0]), let most = parseDelay(ends[1]), least <= most else {
                throw refusal("uniform:LEAST-MOST, such as uniform:0-16, at most \(Self.longest)")
            }
            kind = .uniform(least...most)
        case "geometric":
            guard let ratio = Double(value), (0..<1).contains(ratio), Self.longestGeometric(ratio) <= Self.longest
            else {
                throw refusal("geometric:RATIO with RATIO from 0 to 0.9999")
            }
            kind = .geometric(ratio)
        case "cyclic":
            guard let period = parseDelay(value), period > 0 else {
                throw refusal("cyclic:PERIOD with PERIOD from 1 to \(Self.longest)")
            }
            kind = .cyclic(period)
        case "poisson", "negative-binomial":
            guard let law = DelayDistribution(parsing: text) else {
                let shapes = DelayDistribution.shapes
                let form =
                    family == "poisson"
                    ? "poisson:MEAN with MEAN from 0"
                    : "negative-binomial:MEAN:SHAPE with MEAN from 0, SHAPE from \(shapes.lowerBound) to \(Int(shapes.upperBound))"
                throw refusal("\(form), and no chance of a delay of \(Self.longest)")
            }
            kind = .table(DelayTable(law))
        case "binomial":
            guard let law = DelayDistribution(parsing: text) else {
                throw refusal(
                    "binomial:MEAN:TRIALS with whole TRIALS from 1 to below \(Self.longest), and MEAN from 0 to TRIALS")
            }
            kind = .table(DelayTable(law))
        case "conway-maxwell-poisson":
            guard let law = DelayDistribution(parsing: text) else {
                throw refusal(
                    "conway-maxwell-poisson:CENTRE:NU with CENTRE from 0, NU from 0.02 to 10000, and no chance of a "
                        + "delay of \(Self.longest)")
            }
            kind = .table(DelayTable(law))
        case "trace":
            var traceNotes: [String] = []
            let trace = try DelayTrace(reading: value, run: run, notes: &traceNotes)
            notes = traceNotes
            switch trace {
            case .sequence(let delays): kind = .trace(delays)
            case .histogram(let taus, let counts, let run):
                kind = .table(DelayTable(taus: taus, weights: counts))
                recordedRun = run
            }
        default:
            let names = DelayDistribution.Family.allCases.map(\.rawValue) + ["uniform", "cyclic", "trace"]
            let nearest = names.nearest(to: family)
            throw refusal("law to be \(Self.forms)" + (nearest.map { "; did you mean \($0)?" } ?? ""))
        }
    }

    /// The largest geometric delay that can be drawn. A draw is log(u) / log(ratio) for a random u of at least 2^-53.
    private static func longestGeometric(_ ratio: Double) -> Int {
        let capForConversion = 1e9  // far above `longest`
        return ratio == 0 ? 0 : Int(min(capForConversion, 53 * M_LN2 / -log(ratio)))
    }

    /// The largest delay of this distribution.
    var largest: Int {
        switch kind {
        case .constant(let tau): tau
        case .uniform(let range): range.upperBound
        case .geometric(let ratio): Self.longestGeometric(ratio)
        case .cyclic(let period): period - 1
        case .trace(let delays): delays.max() ?? 0
        case .table(let table): table.largest
        }
    }

    /// The mean delay of this distribution.
    var mean: Double {
        switch kind {
        case .constant(let tau): Double(tau)
        case .uniform(let range): Double(range.lowerBound + range.upperBound) / 2
        case .geometric(let ratio): ratio / (1 - ratio)
        case .cyclic(let period): Double(period - 1) / 2
        case .trace(let delays): Double(delays.reduce(0, +)) / Double(delays.count)
        case .table(let table): table.mean
        }
    }

    /// The delay tau_t of step `t`, which may be larger than t. The same arguments always give the same delay.
    func delay(_ t: UInt64, seed: UInt64) -> Int {
        switch kind {
        case .constant(let tau): return tau
        case .uniform(let range):
            var stream = RandomStream(seed: seed, for: .delay, step: t)
            return range.lowerBound + Int(stream.next(upperBound: UInt64(range.count)))
        case .geometric(let ratio):
            var stream = RandomStream(seed: seed, for: .delay, step: t)
            return ratio == 0 ? 0 : min(largest, Int(log(1 - stream.nextUnitDouble()) / log(ratio)))
        case .cyclic(let period): return Int(t % UInt64(period))
        case .trace(let delays): return delays[Int(t % UInt64(delays.count))]
        case .table(let table):
            var stream = RandomStream(seed: seed, for: .delay, step: t)
            return table.quantile(stream.nextUnitDouble())
        }
    }
}
