// Defines what the check needs from a benchmark, and has the parts that all plain loops share.

import Benchmarks
import Foundation
import Planning
import Platform

/// The seconds of one call, by the names of a contestant and a column.
typealias Times = [String: Double]

/// A benchmark and its plain loops. The loops share no timing code with the benchmark.
protocol Instrument {
    /// The cores of both.
    var placement: Placement { get }
    /// What the benchmark's record says.
    func reported(bytes: Int, isReversed: Bool) throws -> Times
    /// What the plain loops take.
    func plain(bytes: Int) throws -> Times
    /// A size at which the work exceeds a cache of `bytes`.
    func size(beyondLastCache bytes: Int) -> Int
}

extension Instrument {
    func size(beyondLastCache bytes: Int) -> Int { 2 * bytes }
}

extension BenchmarkRequest {
    /// Runs the benchmark at one size, and returns the rows of its record.
    func rows<Row: Decodable>(bytes: Int) throws -> [Row] {
        var request = self
        request.sizes = [bytes]
        request.rounds = 2
        request.checksResults = false
        return try JSONDecoder().decode(Record<Row>.self, from: Data(request.run().record().utf8)).rows
    }
}

private struct Record<Row: Decodable>: Decodable { let rows: [Row] }

/// The median of a record's times.
struct Median: Decodable { let p50Seconds: Double }

/// The calls of a batch on vectors of `bytes`. They take milliseconds.
func callsOfBatch(bytes: Int, most: Int) -> Int { min(most, max(2, (64 << 20) / bytes)) }

/// The time of one call, as the median of five batches after an untimed one. `batch` makes `calls` calls.
func secondsPerCall(calls: Int, _ batch: () throws -> Void) rethrows -> Double {
    try batch()
    return median(
        try (0..<5).map { _ in
            let start = monotonicNanoseconds()
            try batch()
            return Double(monotonicNanoseconds() - start) / 1e9 / Double(calls)
        })
}

/// Not inlined, so that the compiler cannot drop a repeated copy.
@inline(never) func copy(_ source: borrowing PageBuffer<Float>, to target: borrowing PageBuffer<Float>) {
    unsafe UnsafeMutableRawPointer(target.pointer).copyMemory(from: source.pointer, byteCount: 4 * source.count)
}

/// The time of a memcpy on the calling thread.
func plainCopySeconds(bytes: Int) throws -> Double {
    let source = try PageBuffer<Float>(count: bytes / 4, hugePages: true)
    let target = try PageBuffer<Float>(count: bytes / 4, hugePages: true)
    unsafe source.pointer.update(repeating: 1, count: source.count)
    let calls = callsOfBatch(bytes: bytes, most: 10_000)
    // New pages take some milliseconds to settle in the caches.
    let settled = monotonicNanoseconds() + 30_000_000
    while monotonicNanoseconds() < settled { copy(source, to: target) }
    return secondsPerCall(calls: calls) { for _ in 0..<calls { copy(source, to: target) } }
}

extension Placement {
    /// The CPUs as `--placement` takes them, so that the benchmark cannot choose others.
    var cpuList: String { workers.compactMap { $0.cpu.map { "\($0)" } }.joined(separator: ",") }

    /// Runs `body` on a pinned thread for each worker, and returns the results by rank.
    func results<Value: Sendable>(of body: @Sendable (_ rank: Int) throws -> Value) throws -> [Value] {
        let results = Locked([Result<Value, any Error>?](repeating: nil, count: workers.count))
        try WorkerTeam(placement: self).run { rank in
            let result = Result { try body(rank) }
            results.withLock { $0[rank] = result }
        }
        return try results.withLock { $0 }.compactMap { try $0?.get() }
    }
}
