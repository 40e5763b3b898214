import Platform
import Synchronization
import Testing

/// The delegating lock on real threads, with more of them than cores, and with threads that leave early.
@Suite struct RequestBoardConcurrencyTests {
    private final class Account: @unchecked Sendable {
        let isLocked = Atomic(false)
        /// Plain memory, so ThreadSanitizer sees any access outside the lock.
        var (count, sum) = (0, 0)
    }

    /// Adds the request to the sum. The answer has the request again, and the number of earlier ones.
    private struct Deposit: DelegatedWork {
        let account: Account

        func tryLock() -> Bool { !account.isLocked.exchange(true, ordering: .acquiring) }
        func unlock() { account.isLocked.store(false, ordering: .releasing) }

        func apply(_ request: UnsafeRawPointer, of rank: Int, answer: UnsafeMutableRawPointer) -> Int {
            let amount = request.load(as: Int.self)
            answer.storeBytes(of: SIMD2(amount, account.count), as: SIMD2<Int>.self)
            account.count += 1
            account.sum += amount
            return 16
        }
    }

    @Test(arguments: [2, 3, 9], [0, 200]) func `every request is applied once, and gets its own answer`(
        threads: Int, pauses: Int
    ) throws {
        let board = try RequestBoard(threads: threads, requestBytes: 8, answerBytes: 16)
        let account = Account()
        let places = Locked<[Int]>([])
        // The first server ends first.
        let amounts = (0..<threads).map { rank in (0..<300 * (rank + 1)).map { $0 * threads + rank } }
        try WorkerTeam(placement: .unpinned(workers: threads)).run { rank in
            var desk = board.desk(of: rank, pauses: pauses, Deposit(account: account))
            var turn = DelegationTurn(rank: rank, of: threads)
            let answers = amounts[rank].map { amount in
                desk.request.storeBytes(of: amount, as: Int.self)
                turn.request(&desk)
                return desk.answer.loadUnaligned(as: SIMD2<Int>.self)
            }
            #expect(answers.map(\.x) == amounts[rank] && answers.map(\.y) == answers.map(\.y).sorted())
            places.withLock { $0 += answers.map(\.y) }
        }
        #expect(places.withLock { $0.sorted() } == Array(0..<amounts.joined().count))
        #expect(account.sum == amounts.joined().reduce(0, +))
    }
}
