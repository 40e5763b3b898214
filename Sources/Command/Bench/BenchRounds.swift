// Repeats a benchmark in rounds. The main thread uses this code.

import Benchmarks
import CommandOptions
@_spi(Bench) import Measurement
import Planning
import Platform
import Training

/// The rounds of a benchmark. Each round measures all rows once, so a row is timed at several moments, with different
/// threads and memory. The spread of these times tells `bench compare` how much the row varies by chance.
struct BenchRounds {
    /// The number of rounds that are planned.
    let count: Int
    /// Ctrl-C sets this request. The benchmark then ends with the rows measured so far.
    let stop: StopRequest
    /// The time limit in seconds. A round that begins after the limit is the last one.
    private let seconds: Double
    /// The time to pass a cache line between the workers, as the median over the rounds; nil if it was not measured.
    private(set) var cacheLineSeconds: Double?

    /// The default of `seconds`.
    private static let mostSeconds = 30.0

    init(_ given: GivenOptions) throws(InputError) {
        if let rounds = given.rounds, rounds > 1_000 {
            throw InputError(at: "\(Options.run.rounds)", found: "\(rounds)", expected: "1 to 1000")
        }
        count = given.rounds ?? (given.n == nil && given.clockKind == .native ? 5 : 1)
        seconds = given.rounds == nil ? min(Self.mostSeconds, (given.maxSeconds ?? .infinity) * 0.6) : .infinity
        // With several processes there is no early stop, because they would have to agree on where to stop.
        stop = given.processes == nil ? console.stopRequest() : StopRequest()
    }

    /// Calls `body` for each round. With a `placement`, each round first times a cache line transfer between its
    /// workers.
    mutating func run(across placement: Placement?, _ body: (_ round: Int, _ isLast: Bool) throws -> Void) throws {
        let deadline = monotonicNanoseconds(in: seconds)
        var lines: [Double] = []
        for round in 0..<count {
            if let placement, let seconds = try CacheLineProbe.seconds(across: placement) { lines.append(seconds) }
            let isLast = round == count - 1 || monotonicNanoseconds() > deadline
            try body(round, isLast)
            if isLast || stop.isRequested { break }
        }
        cacheLineSeconds = lines.isEmpty ? nil : Samples(lines).p50Seconds
    }
}
