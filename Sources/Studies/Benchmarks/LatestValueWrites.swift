// Measures how long writes to a latest-value mailbox take while a slow reader holds a vector. Two worker threads run
// this code.

import Glibc
import Messaging
package import Platform
package import Reporting

/// The times of single writes of one size, while the reader holds each vector much longer than a write takes.
package struct LatestValueWrites: JSONRecord {
    private let bytes: Int
    /// A histogram of the writes' durations in nanoseconds. The last entry also counts all longer writes.
    private let counts: [UInt32]
    private let maximumSeconds: Double

    /// The time for which the reader holds each vector.
    private static let heldSeconds = 1e-3

    /// Measures for `seconds`: rank 0 of the team writes, and rank 1 reads.
    package init(bytes: Int, seconds: Double = 0.2, team: WorkerTeam) throws {
        let mailbox = try LatestValueMailbox<Int32>(count: bytes / 4)
        let found = Locked<(counts: [UInt32], most: UInt64)>(([], 0))
        let isOver = Locked(false)
        team.run { rank in
            if rank == 1 {
                let held = UInt32(1e6 * Self.heldSeconds)
                while !isOver.withLock({ $0 }) { unsafe mailbox.read { _, _ in _ = usleep(held) } }
                return
            }
            if rank > 1 { return }
            var counts = [UInt32](repeating: 0, count: 1 << 20)
            var most: UInt64 = 0
            let begin = monotonicNanoseconds()
            var start = begin
            var i: Int32 = 0
            while Double(start - begin) < 1e9 * seconds {
                unsafe mailbox.write { unsafe $0.update(repeating: i) }
                let end = monotonicNanoseconds()
                counts[Int(min(end - start, UInt64(counts.count - 1)))] += 1
                most = max(most, end - start)
                i &+= 1
                start = monotonicNanoseconds()
            }
            isOver.withLock { $0 = true }
            found.withLock { $0 = (counts, most) }
        }
        self.bytes = bytes
        let most: UInt64
        (counts, most) = found.withLock { $0 }
        maximumSeconds = Double(most) / 1e9
    }

    private func writes(from nanoseconds: Int = 0) -> Int { counts[nanoseconds...].reduce(0) { $0 + Int($1) } }
    /// The number of writes that took at least half of `heldSeconds`: either the writer waited for the reader, or its
    /// thread was not running.
    private var slowWrites: Int { writes(from: Int(5e8 * Self.heldSeconds)) }

    private func quantile(_ share: Double) -> Double {
        Double(counts.quantile(share) { Double($0) } ?? 0) / 1e9
    }

    package var json: JSONObject {
        [
            "bytes": bytes, "heldSeconds": Self.heldSeconds, "writes": writes(), "p50Seconds": quantile(0.5),
            "p99Seconds": quantile(0.99), "p999Seconds": quantile(0.999), "maximumSeconds": maximumSeconds,
            "slowWrites": slowWrites,
        ]
    }

    /// A summary and a histogram.
    package var text: String {
        let times = [quantile(0.5), quantile(0.99), quantile(0.999), maximumSeconds].map { Quantity.seconds($0) }
        let pairs = counts.enumerated().filter { $0.element > 0 }.map { (UInt64($0.offset), UInt64($0.element)) }
        let held = Self.heldSeconds
        return """

            latest-value, \(Quantity.bytes(bytes)), while the reader holds each vector for \
            \(Quantity.seconds(held)): \(Quantity.grouped(writes())) writes, p50 \(times[0]), p99 \(times[1]), \
            p99.9 \(times[2]), max \(times[3]); \(slowWrites) took \(Quantity.seconds(held / 2)) or longer

            """ + TerminalHistogram(pairs, valueHeader: "ns", countHeader: "writes").rendered()
    }
}
