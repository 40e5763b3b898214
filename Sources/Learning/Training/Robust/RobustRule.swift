// Defines the interface of the rules that `AggregationRule` lists. Runs on the server's thread.

internal import Messaging
internal import Platform

/// A way to combine N vectors, of which some may be wrong.
protocol RobustRule: Sendable {
    static var name: String { get }

    /// Throws if the rule gives no guarantee for the requested numbers of workers and Byzantine workers.
    init(_ request: RuleRequest) throws(InputError)

    /// Replaces `result` by the aggregate of `vectors`. On entry, `result` holds the previous aggregate, or zeros in
    /// the first step. Returns false if the rule's iteration has not converged.
    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool
}

/// A rule as the user wrote it, and the run for which it is meant.
struct RuleRequest {
    let text: String
    let workers: Int
    /// The number of Byzantine workers. If the workers are drawn anew for each round, it is their mean number.
    let liars: Int
    /// The largest number of Byzantine workers that a round can have.
    let mostLiars: Int

    private var name: Substring { text.prefix { $0 != ":" } }
    /// The text after the colon; nil without one.
    var number: Substring? { text.firstIndex(of: ":").map { text[$0...].dropFirst() } }

    func refusal(_ expected: String) -> InputError {
        InputError(at: .aggregate, found: "\"\(text)\" with \(liars) of \(workers) workers lying", expected: expected)
    }

    func requireNoNumber() throws(InputError) { if number != nil { throw refusal("\(name) without a number") } }

    func requireHonestMajority() throws(InputError) {
        if 2 * liars >= workers { throw refusal("more honest workers than liars") }
    }

    /// The number f of Byzantine workers to tolerate. Throws unless N > 2 f + `spare`. Default: `mostLiars`, or the
    /// largest f that this condition admits.
    func tolerated(spare: Int) throws(InputError) -> Int {
        let admitted = (workers - spare - 1) / 2
        let usual = max(liars, min(mostLiars, admitted))
        let requested: Int? = if let number { Int(number) } else { usual }
        guard let f = requested, f >= liars else {
            throw refusal("\(name):F, where F is a whole number and at least the number of liars")
        }
        guard f < workers, workers > 2 * f + spare else {
            throw refusal("more than 2 F\(spare == 0 ? "" : " + \(spare)") workers, where F is \(f)")
        }
        return f
    }
}

extension Vector {
    /// The Euclidean distance from `other`. Overwrites `scratch`.
    func distance(from other: Vector, scratch: Vector) -> Double {
        scratch.copy(from: self)
        scratch.add(-1, times: other)
        return scratch.sumOfSquares.squareRoot()
    }
}
