// Times the batches of one round of `relaxed bench mailboxes`. Two worker threads run this code.

import Platform
import Synchronization
import Training

/// Batches of numbered messages. Both threads stay awake between them, so that no batch includes a wake-up.
final class MailboxBatches: Sendable {
    /// How long a batch took on one rank, and how many vectors arrived damaged there.
    typealias Batch = (seconds: Double, wrong: Int)

    /// The messages of a batch.
    let messages: Int
    /// The numbers of batches: first those that warm up, then those that count.
    private let untimed: Int
    private let timed: Int
    private let stop: StopRequest
    private let deadline: UInt64
    // Relaxed ordering suffices: a barrier separates rank 0's store from the loads, and another separates those from
    // the next store.
    private let continues = Atomic(true)

    /// A stop request ends the batches early. So does the deadline, but only after a timed batch.
    init(messages: Int, untimed: Int, timed: Int, stop: StopRequest, deadline: UInt64) {
        self.messages = messages
        self.untimed = untimed
        self.timed = timed
        self.stop = stop
        self.deadline = deadline
    }

    /// Runs all batches on one rank. `pass` sends or receives the messages with the given numbers, which count from 1
    /// through all batches. It returns how many were wrong.
    func run(rank: Int, barrier: () throws -> Void, _ pass: (Range<Int>) throws -> Int) throws -> [Batch] {
        var batches: [Batch] = []
        while true {
            if rank == 0 { continues.store(includes(batches.count), ordering: .relaxed) }
            try barrier()
            guard continues.load(ordering: .relaxed) else { return batches }
            let first = 1 + batches.count * messages
            let start = monotonicNanoseconds()
            let wrong = try pass(first..<first + messages)
            try barrier()
            batches.append((Double(monotonicNanoseconds() - start) / 1e9, wrong))
        }
    }

    /// Whether the batch with this index is to run. Batch number `untimed` is the first timed one.
    private func includes(_ batch: Int) -> Bool {
        let hasTime = batch <= untimed || monotonicNanoseconds() < deadline
        return batch - untimed < timed && hasTime && !stop.isRequested
    }
}
