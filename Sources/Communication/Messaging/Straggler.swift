internal import Glibc
internal import Kernels
public import Platform

/// A model of uneven computation: step s on rank r takes `factor(rank:step:)` times as long.
public enum Straggler: Sendable, Equatable {
    /// All ranks are equally fast.
    case none
    /// One rank takes `factor` times as long at every step.
    case constant(rank: Int, factor: Double)
    /// Rank r takes `factors[r]` times as long at every step. Ranks beyond the list are not slowed down.
    case factors([Double])
    /// A random factor exp(sigma g - sigma^2 / 2) for each rank and step, with a standard normal g. Its mean is 1.
    case lognormal(sigma: Double, seed: UInt64)
    /// A random factor for each rank and step: 1 plus an exponential draw with mean `mean`.
    ///
    /// `memoryless(mean:seed:)` also uses this case, with its mean negated. The factor is then the draw alone.
    case exponential(mean: Double, seed: UInt64)
    /// Recorded durations. The factor is the recorded number of seconds, so each computation must be modelled as taking
    /// one second.
    case trace(ComputeTrace)

    /// A random factor for each rank and step: an exponential draw with this mean, which is above 0.
    public static func memoryless(mean: Double, seed: UInt64) -> Straggler {
        precondition(mean > 0, "a mean of \(mean)")
        return .exponential(mean: -mean, seed: seed)
    }

    /// The mean factor of the slowest rank. It is at least 1, except for a trace, whose factors are recorded seconds.
    package var meanFactor: Double {
        switch self {
        case .none, .lognormal: 1
        case .constant(_, let factor): max(1, factor)
        case .factors(let factors): max(1, factors.max() ?? 1)
        // A negative `mean` stands for `memoryless`, whose mean factor is `-mean`.
        case .exponential(let mean, _): max(1, 1 + mean, -mean)
        case .trace(let trace): trace.largestMeanSeconds
        }
    }

    /// Whether the factors are recorded seconds.
    package var isTrace: Bool { if case .trace = self { true } else { false } }

    /// The factor of a rank and step. It depends only on these and the seed, and is positive unless a trace records 0.
    package func factor(rank: Int, step: UInt64) -> Double {
        switch self {
        case .none: return 1
        case .constant(let slow, let factor): return rank == slow ? factor : 1
        case .factors(let factors): return rank < factors.count ? factors[rank] : 1
        case .lognormal(let sigma, let seed):
            var stream = RandomStream(seed: seed, for: .straggler, rank: UInt32(rank), step: step)
            // Box-Muller transform; 1 - u is never 0.
            let radius = (-2 * log(1 - stream.nextUnitDouble())).squareRoot()
            let normal = radius * cos(2 * Double.pi * stream.nextUnitDouble())
            return exp(sigma * normal - sigma * sigma / 2)
        case .exponential(let mean, let seed):
            var stream = RandomStream(seed: seed, for: .straggler, rank: UInt32(rank), step: step)
            let isMemoryless = mean < 0
            let leastFactor: Double = isMemoryless ? 0 : 1
            // For a uniform u, -log(1 - u) is an exponential draw with mean 1.
            return leastFactor - abs(mean) * log(1 - stream.nextUnitDouble())
        case .trace(let trace): return trace.seconds(rank: rank, step: step)
        }
    }
}

extension Straggler {
    /// Whether a factor of `rank` can differ from 1.
    package func affects(_ rank: Int) -> Bool { isDrawn || factor(rank: rank, step: 0) != 1 }

    /// Whether a factor can be below 1. Factors below 1 need a modelled clock, because a real computation cannot be
    /// made faster.
    package var mayShorten: Bool {
        switch self {
        case .none: false
        case .constant(_, let factor): factor < 1
        case .factors(let factors): factors.contains { $0 < 1 }
        case .exponential(let mean, _): mean < 0  // Only `memoryless`.
        case .lognormal, .trace: true
        }
    }

    /// The same distribution, drawn with another seed.
    package func seeded(_ seed: UInt64) -> Straggler {
        switch self {
        case .none, .constant, .factors, .trace: self
        case .lognormal(let sigma, _): .lognormal(sigma: sigma, seed: seed)
        case .exponential(let mean, _): .exponential(mean: mean, seed: seed)
        }
    }

    /// The notation that `init(parsing:seed:)` reads, for help texts and errors.
    public static let forms =
        "none, constant:RANK:FACTOR, factors:FACTOR,FACTOR,…, lognormal:SIGMA, exponential:MEAN, memoryless:MEAN or trace:FILE"

    /// The upper limits for a factor or a mean, and for sigma. With larger values, factors would overflow or become 0.
    private static let upperLimits = (factor: 1e9, sigma: 10.0)

    /// The model in the notation of `forms`, without the seed.
    package var text: String {
        switch self {
        case .none: "none"
        case .constant(let rank, let factor): "constant:\(rank):\(factor)"
        case .factors(let factors): "factors:" + factors.map { "\($0)" }.joined(separator: ",")
        case .lognormal(let sigma, _): "lognormal:\(sigma)"
        case .exponential(let mean, _): mean < 0 ? "memoryless:\(-mean)" : "exponential:\(mean)"
        case .trace(let trace): "trace:\(trace.name)"
        }
    }

    /// Whether factors can differ between steps, because they are drawn at random or come from a trace.
    package var isDrawn: Bool {
        switch self {
        case .none, .constant, .factors: false
        case .lognormal, .exponential, .trace: true
        }
    }

    /// Parses a model in the notation of `forms`, such as `lognormal:0.5`. Throws `InputError` unless:
    ///
    /// - a rank is in 0..<`ranks`;
    /// - factors are positive and at most 10^9, and a list has one factor for each rank;
    /// - a mean is from 0 to 10^9, and sigma is from 0 to 10;
    /// - a trace has the format of `ComputeTrace`, with lines for the first `computing` ranks.
    public init(
        parsing text: String, ranks: Int, computing: Int? = nil, seed: UInt64,
        option: String = "\(Setting.straggler)"
    ) throws(InputError) {
        if text.hasPrefix("trace:") {
            let path = String(text.dropFirst("trace:".count))
            self = .trace(try ComputeTrace(reading: path, ranks: ranks, computing: computing))
            return
        }
        let words = text.split(separator: ":", omittingEmptySubsequences: false)
        // The last word is the sigma, the mean or the factor. Nil if it is missing or not a single number.
        let number = words.count > 1 ? Double(words[words.count - 1]) : nil
        let limit = words[0] == "lognormal" ? Self.upperLimits.sigma : Self.upperLimits.factor
        if let number, number > limit, number.isFinite {
            throw InputError(
                at: option, found: "\"\(text)\"", expected: "at most \(Int(limit)) in place of \(number)")
        }
        switch (words[0], words.count, number) {
        case ("none", 1, _): self = .none
        case ("lognormal", 2, let sigma?) where sigma >= 0 && sigma.isFinite:
            self = .lognormal(sigma: sigma, seed: seed)
        case ("exponential", 2, let mean?) where mean >= 0 && mean.isFinite:
            self = .exponential(mean: mean, seed: seed)
        case ("memoryless", 2, let mean?) where mean > 0 && mean.isFinite: self = .memoryless(mean: mean, seed: seed)
        case ("constant", 3, let factor?) where factor > 0 && factor.isFinite:
            guard let rank = Int(words[1]), (0..<ranks).contains(rank) else {
                throw InputError(at: option, found: "rank \"\(words[1])\"", expected: "a rank from 0 to \(ranks - 1)")
            }
            self = .constant(rank: rank, factor: factor)
        case ("factors", 2, _):
            let texts = words[1].split(separator: ",", omittingEmptySubsequences: false)
            let factors = texts.compactMap { Double($0) }.filter { $0 > 0 && $0 <= Self.upperLimits.factor }
            guard factors.count == texts.count, factors.count == ranks else {
                throw InputError(
                    at: option, found: "\"\(text.prefix(60))\"",
                    expected: "factors:, then \(ranks) positive numbers separated by commas, one for each worker")
            }
            self = .factors(factors)
        default:
            let names = ["none", "constant", "factors", "lognormal", "exponential", "memoryless", "trace"]
            let nearest = names.nearest(to: words[0])
            let hint = nearest.flatMap { $0 == words[0] ? nil : "; did you mean \($0)?" } ?? ""
            throw InputError(at: option, found: "\"\(text)\"", expected: Self.forms + hint)
        }
    }
}

/// The recorded seconds of each computation of each rank. A rank that has used up its durations starts again with the
/// first.
///
/// Text format: a line `rank,seconds`, then one line for each computation. The lines of one rank are in order; those of
/// different ranks may alternate.
public struct ComputeTrace: Sendable, Equatable {
    /// The name of the file.
    let name: String
    /// The seconds of each computation by rank: at least one computation per rank, all finite and at least 0.
    package let seconds: [[Double]]

    private static let head = "rank,seconds"
    /// The longest duration that is accepted. With longer ones sums of times would lose their precision.
    private static let longestSeconds = 1e9

    /// Reads a trace file for `ranks` ranks. If `computing` is given, only that many ranks compute. The lines of all
    /// higher ranks are then skipped, even if the run has no such rank.
    ///
    /// Throws if a line does not hold a valid rank and a time from 0 to 10^9 seconds, or if a computing rank has no
    /// line.
    init(reading path: String, ranks: Int, computing: Int? = nil) throws(InputError) {
        let text = try TextLines(
            reading: path, expected: "a trace of computations: a line \(Self.head), then one such line per computation")
        try self.init(text, ranks: ranks, computing: computing)
    }

    /// Reads a trace from lines in memory; otherwise like `init(reading:ranks:computing:)`.
    package init(_ text: TextLines, ranks: Int, computing: Int? = nil) throws(InputError) {
        name = text.name
        func refusal(_ line: Int, _ found: some StringProtocol, _ expected: String) -> InputError {
            InputError(at: text.place(line), found: TextLines.shown(found), expected: expected)
        }
        let columns = Self.head.split(separator: ",").map(String.init)
        guard let (headerLine, names) = Self.findHeader(in: text, with: columns) else {
            throw refusal(0, text.lines.first ?? "", "the line \(Self.head)")
        }
        let columnIndices = columns.map { names.firstIndex(of: $0)! }
        let computingRanks = computing ?? ranks
        let acceptedRanks: Range<Int> = computing == nil ? 0..<ranks : 0..<Int.max
        var seconds = [[Double]](repeating: [], count: computingRanks)
        for row in text.rows where row.line > headerLine {
            guard row.fields.count == names.count else {
                throw refusal(row.line, text.lines[row.line], "a rank and seconds, such as 0,0.0015")
            }
            let fields = columnIndices.map { row.fields[$0] }
            guard let rank = Int(whole: fields[0]), acceptedRanks.contains(rank) else {
                throw refusal(row.line, fields[0], "a rank from 0 to \(ranks - 1), one for each worker")
            }
            guard let time = Double(fields[1]), (0...Self.longestSeconds).contains(time) else {
                throw refusal(row.line, fields[1], "seconds, 0 to 1e9")
            }
            if rank < computingRanks { seconds[rank].append(time) }
        }
        if let rank = seconds.firstIndex(where: \.isEmpty) {
            throw InputError(
                at: name, found: "no computation of rank \(rank)",
                expected: "at least one for each of \(computingRanks) workers")
        }
        self.seconds = seconds
    }

    /// The first of the file's first 10 lines that names all `columns`: its index, and all its names in lower case.
    /// Title lines may precede it, and it may name other columns too.
    private static func findHeader(in text: TextLines, with columns: [String]) -> (line: Int, names: [String])? {
        for (index, line) in text.lines.prefix(10).enumerated() {
            let names = text.fields(of: line).map { $0.lowercased() }
            if columns.allSatisfy({ names.contains($0) }) { return (index, names) }
        }
        return nil
    }

    /// The number of computations per rank that fit into a trace file of the maximum size, with `ranks` ranks. Longer
    /// runs record only their first computations.
    package static func mostPerRank(of ranks: Int) -> Int { TextLines.maximumBytes / longestLineBytes / max(1, ranks) }

    /// The maximum length of a line in bytes: a rank of nine digits, a number of 24 characters and three separators.
    private static let longestLineBytes = 36

    /// The content of a trace file for these computations: `seconds[rank]` lists those of one rank.
    package static func text(of seconds: [[Double]]) -> String {
        var text = head + "\n"
        for (rank, times) in seconds.enumerated() {
            for time in times { text += CSVRow.text([rank, CSVCell(number: "\(time)")]) }
        }
        return text
    }

    /// The seconds of computation `step` of `rank`, both counted from 0. Returns 1 for a rank that is not in the trace.
    func seconds(rank: Int, step: UInt64) -> Double {
        guard seconds.indices.contains(rank) else { return 1 }
        return seconds[rank][Int(step % UInt64(seconds[rank].count))]
    }

    var largestMeanSeconds: Double {
        seconds.map { $0.reduce(0, +) / Double($0.count) }.max() ?? 0
    }
}
