internal import Kernels
public import Platform

/// Injected faults: lost messages, stopped ranks and cut links. They depend only on the seed and the round, so they are
/// the same on every clock. A round is an iteration, counted from 0.
///
/// A lost message takes its usual time but is unreadable. If a link is cut or a rank is stopped, an empty message
/// replaces the real one in each direction. The empty message tells the receiver not to wait. It takes one latency,
/// because no rank could learn of the fault sooner.
public struct Faults: Sendable, Equatable, CustomStringConvertible {
    /// What happens to a message.
    public enum Passage: Sendable {
        /// The message reaches its receiver intact.
        case arrives
        /// The message takes its usual time but is unreadable.
        case lost
        /// An empty message is sent in its place.
        case missing
    }

    private enum Fault: Sendable, Equatable {
        case loss(rate: Double)
        case stop(rank: Int, rounds: Range<UInt64>)
        case cut(ranks: [Int], rounds: Range<UInt64>)
        case trace(AbsenceTrace)
    }

    private let faults: [Fault]
    private let seed: UInt64
    /// The faults in the notation of `forms`; empty if there are none.
    public let description: String

    /// No faults.
    public static let none = Faults(faults: [], seed: 0, description: "")
    package var isNone: Bool { faults.isEmpty }

    /// The notation that `init(parsing:)` reads.
    public static let forms =
        "loss:RATE, stop:RANK:FROM:ROUNDS, cut:RANK-RANK:FROM:ROUNDS, trace:FILE, or several joined by +"

    private init(faults: [Fault], seed: UInt64, description: String) {
        self.faults = faults
        self.seed = seed
        self.description = description
    }

    /// Reads faults in the notation of `forms`, such as `loss:0.1+stop:3:200:100`. Throws if the text has another form
    /// or names a rank that does not exist.
    public init(parsing text: String, ranks: Int, seed: UInt64, option: String = "\(Setting.faults)")
        throws(InputError)
    {
        let parts = text.split(separator: "+", omittingEmptySubsequences: false)
        faults = try parts.map { part throws(InputError) in try Self.fault(part, ranks: ranks, option: option) }
        self.seed = seed
        description = text
    }

    /// The same faults, but with another seed for choosing the lost messages.
    package func seeded(_ seed: UInt64) -> Faults {
        isNone ? self : Faults(faults: faults, seed: seed, description: description)
    }

    private static func fault(_ text: Substring, ranks: Int, option: String) throws(InputError) -> Fault {
        if text.hasPrefix("trace:") {
            let lines = try TextLines(reading: String(text.dropFirst("trace:".count)), expected: AbsenceTrace.form)
            return .trace(try AbsenceTrace(lines, ranks: ranks))
        }
        let words = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        func refusal(_ found: String, _ expected: String) -> InputError {
            InputError(at: option, found: "\(found) in \"\(text)\"", expected: expected)
        }
        func rank(_ word: some StringProtocol) throws(InputError) -> Int {
            guard let rank = Int(word), (0..<ranks).contains(rank) else {
                throw refusal("rank \"\(word)\"", "a rank from 0 to \(ranks - 1)")
            }
            return rank
        }
        /// Reads the last two words, FROM and ROUNDS.
        func rounds() throws(InputError) -> Range<UInt64> {
            let numbers = words.suffix(2).compactMap { UInt32($0) }
            guard numbers.count == 2, numbers[1] > 0 else {
                throw refusal("rounds \"\(words[2]):\(words[3])\"", "FROM of at least 0 and ROUNDS of at least 1")
            }
            let firstRound = UInt64(numbers[0])
            return firstRound..<firstRound + UInt64(numbers[1])
        }
        switch (words[0], words.count) {
        case ("loss", 2):
            guard let rate = Double(words[1]), rate > 0, rate < 1 else {
                throw refusal("rate \"\(words[1])\"", "a share of all messages, above 0 and below 1")
            }
            return .loss(rate: rate)
        case ("stop", 4): return .stop(rank: try rank(words[1]), rounds: try rounds())
        case ("cut", 4):
            let ends = try words[1].split(separator: "-", omittingEmptySubsequences: false).map(rank)
            guard ends.count == 2, ends[0] != ends[1] else {
                throw refusal("link \"\(words[1])\"", "two ranks, such as 0-1")
            }
            return .cut(ranks: ends, rounds: try rounds())
        default:
            let nearest = ["loss", "stop", "cut", "trace"].nearest(to: words[0])
            let hint = nearest.flatMap { $0 == words[0] ? nil : "; did you mean \($0)?" } ?? ""
            throw InputError(at: option, found: "\"\(text)\"", expected: forms + hint)
        }
    }

    /// Whether the rank is stopped in a round, so that it neither computes nor sends.
    package func isStopped(_ rank: Int, round: UInt64) -> Bool {
        faults.contains { fault in
            switch fault {
            case .stop(rank, let rounds): rounds.contains(round)
            case .trace(let trace): trace.isAbsent(rank, round: round)
            default: false
            }
        }
    }

    /// What happens to the message from rank `from` to rank `to` in a round.
    package func passage(from: Int, to: Int, round: UInt64) -> Passage {
        passage(from: from, to: to, round: round, message: round)
    }

    /// Like `passage(from:to:round:)`, for rounds with several messages between the same ranks. Each needs its own
    /// `message` number.
    package func passage(from: Int, to: Int, round: UInt64, message: UInt64) -> Passage {
        if isStopped(from, round: round) || isStopped(to, round: round) { return .missing }
        var isLost = false
        for (index, fault) in faults.enumerated() {
            switch fault {
            case .stop, .trace: break
            case .cut(let ends, let rounds):
                if rounds.contains(round) && ends.contains(from) && ends.contains(to) { return .missing }
            case .loss(let rate):
                // Each combination of sender, receiver, message and `loss` fault has its own random stream.
                // The stream's `step` holds both the message number and, in its low 24 bits, the receiver.
                let step = message << 24 | UInt64(to)
                var stream = RandomStream(seed: seed &+ UInt64(index), for: .fault, rank: UInt32(from), step: step)
                isLost = isLost || stream.nextUnitDouble() < rate
            }
        }
        return isLost ? .lost : .arrives
    }

    /// The contents of all trace files as a flat list of numbers, so that two runs can be compared.
    package var traceNumbers: [UInt64] {
        faults.flatMap { fault -> [UInt64] in if case .trace(let trace) = fault { trace.numbers } else { [] } }
    }

    /// The two ranks of each link that is cut at some time.
    package var cutLinks: [(Int, Int)] {
        faults.compactMap { fault in if case .cut(let ends, _) = fault { (ends[0], ends[1]) } else { nil } }
    }
}
