import Platform
import Synchronization
import Testing

@testable import Objectives

@Suite struct MatrixProductsConcurrencyTests {
    /// Each thread waits inside its matrix product until the maximum number of products run at once.
    @Test func `as many products run at once as OpenBLAS has buffers for, and no more`() throws {
        let most = MatrixProducts.mostAtOnce
        #expect(most >= 1)
        let team = try WorkerTeam(placement: .unpinned(workers: most + 20))
        let running = Locked((now: 0, peak: 0))
        let isFull = Futex(0)
        team.run { _ in
            MatrixProducts.run {
                let isLast = running.withLock { running in
                    running.now += 1
                    running.peak = max(running.peak, running.now)
                    return running.now == most
                }
                if isLast {
                    isFull.word.pointee.store(1, ordering: .releasing)
                    isFull.wakeAll()
                }
                while isFull.word.pointee.load(ordering: .acquiring) == 0 { isFull.wait(while: 0) }
                running.withLock { $0.now -= 1 }
            }
        }
        #expect(running.withLock { $0.peak } == most)
    }
}
