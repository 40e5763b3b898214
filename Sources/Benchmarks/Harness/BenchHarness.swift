// Runs the rounds of every benchmark, and watches the machine meanwhile. The main thread uses this code.

@_spi(Bench) import Measurement
package import Platform
import Reporting
package import Training

/// Measures all cases of a benchmark once in each round. A case is thus timed at several moments, with different
/// threads and memory, and next to its rivals. The spread of its rounds says how much it varies by chance.
package struct BenchHarness {
    /// The number of rounds if the user asks for no other.
    package static let usualRounds = 5

    /// The number of rounds that are planned.
    package let rounds: Int
    /// After this request, the benchmark ends with what it has measured.
    package let stop: StopRequest
    /// The time to pass a cache line between the workers, as the median over the rounds; nil if it was not measured.
    package var cacheLineSeconds: Double? { lineSeconds.isEmpty ? nil : Samples(lineSeconds).p50Seconds }
    /// Called before each case, with its name and the share of the work that is done.
    package var progress: (_ label: String, _ fraction: Double) -> Void = { _, _ in }

    /// No round begins after this many seconds.
    private let mostSeconds: Double
    private var lineSeconds: [Double] = []
    private var load = CoreLoad()
    private var nextProbe: UInt64 = 0
    private var readsRealClock = false

    package init(rounds: Int, mostSeconds: Double = .infinity, stop: StopRequest) {
        self.rounds = rounds
        self.mostSeconds = mostSeconds
        self.stop = stop
    }

    /// Returns the results of `body` for each case, one for each round. After a stop request, cases may have fewer, or
    /// none. `body` may throw `CancellationError` to drop its result.
    ///
    /// `placement` has the cores whose real time is measured; nil if there are none.
    package mutating func measure<Case, Result>(
        _ cases: [Case], on placement: Placement?, timesCacheLine: Bool = false, label: (Case) -> String,
        _ body: (Case, _ round: Int) throws -> Result
    ) throws -> [[Result]] {
        let deadline = monotonicNanoseconds(in: mostSeconds)
        var found = cases.map { _ in [Result]() }
        readsRealClock = readsRealClock || placement != nil
        try probe(placement)
        for round in 0..<rounds where !stop.isRequested && (round == 0 || monotonicNanoseconds() < deadline) {
            if timesCacheLine, let placement, let seconds = try CacheLineProbe.seconds(across: placement) {
                lineSeconds.append(seconds)
            }
            for (index, one) in cases.enumerated() where !stop.isRequested {
                progress(label(one), Double(round * cases.count + index) / Double(rounds * cases.count))
                do { found[index].append(try body(one, round)) } catch is CancellationError {}
            }
            try probe(placement, isForced: load.count < 2 && round == rounds - 1)
        }
        return found
    }

    /// Probes the load, unless that was done just now. A file of many small tensors would otherwise mostly wait for
    /// this.
    private mutating func probe(_ placement: Placement?, isForced: Bool = false) throws {
        guard let placement, isForced || monotonicNanoseconds() >= nextProbe else { return }
        try load.probe(placement)
        nextProbe = monotonicNanoseconds(in: 0.1)
    }

    /// Why the times may be wrong or incomplete; empty if there is no reason to think so.
    package var warnings: [String] {
        [
            load.warning, readsRealClock ? ClockCost.warning : nil,
            stop.isRequested ? "the benchmark was interrupted, so rows or rounds are missing" : nil,
        ].compactMap(\.self)
    }

    /// Throws if a sweep needs more memory than is free: about `memory` bytes at the size `largest`.
    package static func requireMemory(_ memory: Int, at largest: Int, for place: String) throws(InputError) {
        guard let available = availableMemoryBytes(), memory > available else { return }
        throw InputError(
            at: place, found: "\(Quantity.bytes(largest)), which needs about \(Quantity.bytes(memory)) of memory",
            expected: "at most \(Quantity.bytes(available)), the free memory")
    }
}
