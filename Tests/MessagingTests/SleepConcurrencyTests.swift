import Foundation
import Glibc
import Messaging
import Platform
import SwitchModel
import Testing

/// A rank in a long wait sleeps. It wakes only when the awaited event happens or the run ends.
@Suite struct SleepConcurrencyTests {
    /// Every way to wait for a peer.
    enum Wait: CaseIterable {
        case message, room, reading, barrier, sharedMemory
    }

    /// Waits for rank 0.
    private func wait(_ wait: Wait, _ communicator: Communicator, _ bytes: UnsafeRawBufferPointer) throws {
        switch wait {
        case .message: try communicator.receive(from: 0) { _ in }
        case .room: for _ in 0...Communicator.messagesUnderWay { try communicator.post(bytes, to: 0) }
        case .reading: try communicator.complete(communicator.post(bytes, to: 0))
        case .barrier: try communicator.barrier()
        case .sharedMemory:
            var own: UInt8 = 0
            try withUnsafeMutableBytes(of: &own) { own in
                try communicator.withSharedMemory(own, operation: "test") { _ in }
            }
        }
    }

    /// Makes rank 0 perform the action that the other ranks wait for.
    private func answer(_ wait: Wait, _ communicator: Communicator) throws {
        switch wait {
        case .message:
            for peer in 1..<communicator.count { try communicator.send(byteCount: 8, to: peer) { _ in } }
        case .room, .reading:
            for peer in 1..<communicator.count {
                for _ in 0...(wait == .room ? Communicator.messagesUnderWay : 0) {
                    try communicator.receive(from: peer) { _ in }
                }
            }
        default: try withUnsafeBytes(of: 0) { try self.wait(wait, communicator, $0) }
        }
    }

    private static func pause(milliseconds: UInt32) { usleep(1_000 * milliseconds) }

    /// How often the calling thread has gone to sleep so far.
    private static var sleeps: Int {
        var usage = rusage()
        getrusage(__rusage_who_t(1), &usage)
        return usage.ru_nvcsw
    }

    /// The largest count of sleeps that `body` returns, without those that all threads of the process have had. A signal
    /// that stops the process adds to every count, so a thread that sleeps throughout serves as the control.
    private func mostSleeps(_ body: () throws -> [Int]) throws -> Int {
        let isReady = DispatchSemaphore(value: 0)
        let mayEnd = DispatchSemaphore(value: 0)
        let imposed = Locked(0)
        Thread.detachNewThread {
            let before = Self.sleeps
            isReady.signal()
            mayEnd.wait()
            imposed.withLock { $0 = max(0, Self.sleeps - before - 1) }
            isReady.signal()
        }
        isReady.wait()
        let counts = Result { try body() }
        mayEnd.signal()
        isReady.wait()
        return try counts.get().max()! - imposed.withLock { $0 }
    }

    @Test(arguments: Wait.allCases) func `a rank that waits sleeps once, however long it waits`(wait: Wait) throws {
        let count = 12
        let fabric = try Fabric(count: count)
        let sleeps = try mostSleeps {
            try fabric.run { communicator -> Int in
                let lent = [UInt8](repeating: 1, count: 2_000)
                return try lent.withUnsafeBytes { bytes in
                    try communicator.barrier()
                    let before = Self.sleeps
                    if communicator.rank == 0 {
                        Self.pause(milliseconds: 150)
                        try answer(wait, communicator)
                        return 0
                    }
                    // The ranks arrive one after the other, so that only the last one wakes the others.
                    if wait == .sharedMemory { Self.pause(milliseconds: UInt32(communicator.rank)) }
                    try self.wait(wait, communicator, bytes)
                    let sleeps = Self.sleeps - before
                    try communicator.completeAll()
                    return sleeps
                }
            }
        }
        // The wait sleeps once, or twice if the answer comes in two steps, and so does the test's own pause. On a
        // loaded machine ranks arrive in another order, and each may wake those before it. A check every millisecond
        // would sleep 150 times.
        #expect(sleeps <= 4 * count)
    }

    @Test func `a thread that waits at a mailbox sleeps once, however long it waits`() throws {
        let sleeps = Locked<[Int]>([])
        let most = try mostSleeps {
            let link = try MailboxLink()
            try WorkerTeam(placement: .unpinned(workers: 2)).run { rank in
                var end = link.end(rank)
                if rank == 0 {
                    Self.pause(milliseconds: 100)
                    try! end.send(5)
                    Self.pause(milliseconds: 100)
                    try! end.send(6)
                    return
                }
                let before = Self.sleeps
                for _ in 0..<2 { _ = try! end.receive(Int.self) }
                let found = Self.sleeps - before
                sleeps.withLock { $0.append(found) }
            }
            return sleeps.withLock { $0 }
        }
        #expect(most <= 8)
    }

    @Test func `a long wait for a point in time is a single sleep`() throws {
        let cost = try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0)
        let fabric = try Fabric(count: 2, clock: .wall(cost))
        let sleeps = try mostSleeps {
            try fabric.run { communicator -> Int in
                let before = Self.sleeps
                try communicator.compute(seconds: 0.6) {}
                return Self.sleeps - before
            }
        }
        #expect(sleeps <= 4)
    }

    @Test(arguments: Wait.allCases) func `a failure wakes all ranks that sleep`(wait: Wait) throws {
        struct Broken: Error {}
        for failing in [0, 11] {
            let count = 12
            let fabric = try Fabric(count: count)
            let told = Locked<[FabricError]>([])
            #expect(throws: Broken.self) {
                try fabric.run { communicator in
                    if communicator.rank == failing {
                        Self.pause(milliseconds: 40)
                        throw Broken()
                    }
                    let lent = [UInt8](repeating: 1, count: 2_000)
                    do {
                        try lent.withUnsafeBytes { bytes in
                            if communicator.rank == 0 { return try communicator.receive(from: 11) { _ in } }
                            try self.wait(wait, communicator, bytes)
                            try communicator.barrier()
                        }
                    } catch let error as FabricError {
                        told.withLock { $0.append(error) }
                        throw error
                    }
                }
            }
            #expect(told.withLock { $0.count } == count - 1)
        }
    }

    @Test func `a rank that ends wakes the ranks that wait for it`() throws {
        let error = #expect(throws: FabricError.self) {
            try Fabric(count: 3).run { communicator in
                if communicator.rank == 0 { return Self.pause(milliseconds: 40) }
                try communicator.receive(from: communicator.rank - 1) { _ in }
            }
        }
        #expect(error == .rankEnded(rank: 0, waiting: 1))
    }

    /// A wait goes to sleep after some microseconds or after 2 ms, so the pauses have all scales from 1 us to 4 ms. A lost
    /// wake-up would hang the test.
    @Test(arguments: [2, 16]) func `no wake-up is lost between the last check and the sleep`(count: Int) throws {
        let rounds = count == 2 ? 3_000 : 150
        let sums = try Fabric(count: count).run { communicator in
            let next = (communicator.rank + 1) % count
            let before = (communicator.rank + count - 1) % count
            var word = UInt64(communicator.rank + 1)
            var own: UInt8 = 0
            for round in 0..<rounds {
                word = word &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                let longestNanoseconds: UInt64 = 1_000 << ((word >> 24) % 13)
                let end = monotonicNanoseconds() + (word >> 33) % longestNanoseconds
                while monotonicNanoseconds() < end {}
                if word >> 62 == 0 { sched_yield() }
                try communicator.send(byteCount: 8, to: next) { $0.storeBytes(of: round, as: Int.self) }
                let found = try communicator.receive(from: before) { $0.load(as: Int.self) }
                if found != round { return false }
                if round % 4 == 0 { try communicator.barrier() }
                if round % 4 == 2 {
                    try withUnsafeMutableBytes(of: &own) {
                        try communicator.withSharedMemory($0, operation: "test") { _ in }
                    }
                }
            }
            return true
        }
        #expect(sums.allSatisfy { $0 })
    }
}
