import Glibc
import Messaging
import Platform
import TestSupport
import Testing

/// Ranks, their tasks and the service thread take turns at one link.
@Suite struct LinkDriverConcurrencyTests {
    /// Sends a message to the next rank in the ring, and returns whether the message from the previous rank is correct.
    private static func pass(_ mark: Int, length: Int, over communicator: Communicator) throws -> Bool {
        let (rank, count) = (communicator.rank, communicator.count)
        let left = (rank + count - 1) % count
        var found = [UInt8](repeating: 0, count: length)
        try [UInt8](repeating: UInt8(mark + rank), count: length).withUnsafeBytes { own in
            try communicator.post(own, to: (rank + 1) % count)
            try found.withUnsafeMutableBytes { memory in
                communicator.expect(memory, from: left)
                try communicator.receive(from: left) { memory.copyMemory(from: $0) }
            }
            try communicator.completeAll()
        }
        return found == Array(repeating: UInt8(mark + left), count: length)
    }

    @Test func `a program and its tasks exchange at the same time, each on its own lane`() throws {
        let right = Locked(0)
        let outcomes = try onProcesses(3) { layout in
            try Fabric(count: 3, processes: layout, lanes: 2).run { communicator in
                let link = ProcessRank(communicator, origin: 0)!
                func exchange(_ task: Int, _ own: Communicator) throws {
                    for round in 0..<20
                    where try Self.pass(50 * task + round, length: [8, 70_000][round % 2], over: own) {
                        right.withLock { $0 += 1 }
                    }
                }
                let tasks = try (0..<2).map { _ in
                    try link.start { task, own in { try exchange(task, own.communicator) } }
                }
                try exchange(0, communicator)
                for task in tasks { try link.awaitTask(task) }
            }
        }
        for outcome in outcomes { _ = try outcome.get() }
        #expect(right.withLock { $0 } == 180)
    }

    @Test func `a long message reaches a process whose rank does not wait for it`() throws {
        let isSent = Locked(false)
        let found = try onProcesses(2) { layout in
            try Fabric(count: 2, processes: layout).run { communicator in
                guard communicator.rank == 0 else {
                    while !isSent.withLock({ $0 }) { usleep(1_000) }
                    return try communicator.receive(from: 0) { Int($0[69_999]) }
                }
                try [UInt8](repeating: 7, count: 70_000).withUnsafeBytes {
                    try communicator.complete(communicator.post($0, to: 1))
                }
                isSent.withLock { $0 = true }
                return 0
            }
        }
        #expect(try found.flatMap { try $0.get() } == [0, 7])
    }

    @Test(arguments: ["a message from rank 1", "an update of the window of rank 1"])
    func `other packets hide no stall, and a process without a rank reports none`(awaited: String) throws {
        let lines = Locked([String]())
        let found = try onProcesses(3, stalls: StallWatch(seconds: 0.05) { line in lines.withLock { $0.append(line) } })
        {
            let fabric = try Fabric(count: 2, processes: $0)
            try fabric.openWindow(.parameters, on: 1, count: 1)
            try fabric.run { communicator in
                let window = communicator.window(.parameters, on: 1)
                if communicator.rank == 1 {
                    while !lines.withLock({ $0.contains { $0.hasSuffix(awaited) } }) { communicator.countUpdate() }
                    _ = try window.push(byteCount: 4) { _, _ in }
                    return try communicator.send(byteCount: 0, to: 0) { _ in }
                }
                if awaited.contains("window") { try window.pull(into: Vector(count: 1)) { $0.version > 0 } }
                try communicator.receive(from: 1) { _ in }
            }
        }
        for outcome in found { try outcome.get() }
        #expect(lines.withLock { !$0.contains { $0.contains("process 2") } })
    }

    /// Rank 1 does its part only after the report, so rank 0 surely waits first.
    @Test(arguments: ["a message from rank 1", "rank 1 at a barrier", "rank 1 to read its messages"])
    func `a stall names the missing rank, and the wait goes on`(awaited: String) throws {
        let isReported = Locked(false)
        let watch = StallWatch(seconds: 0.01) { line in
            if line.hasSuffix("without progress, rank 0 still waits for " + awaited) {
                isReported.withLock { $0 = true }
            }
        }
        let found = try onProcesses(2, stalls: watch) { layout in
            try Fabric(count: 2, processes: layout).run { communicator in
                while communicator.rank == 1 && !isReported.withLock({ $0 }) { usleep(1_000) }
                if awaited.hasSuffix("barrier") { return try communicator.barrier() }
                let sender = awaited.hasSuffix("messages") ? 0 : 1
                var room = [UInt8](repeating: 0, count: 9_000)
                for number in 0..<40 {
                    if communicator.rank == sender {
                        try communicator.send(byteCount: 9_000, to: 1 - sender) { $0[0] = UInt8(number) }
                        continue
                    }
                    try room.withUnsafeMutableBytes { memory in
                        communicator.expect(memory, from: sender)
                        let bytes = try communicator.receive(from: sender) { (first: $0[0], address: $0.baseAddress) }
                        #expect(bytes.first == number)
                        // Only a rank that already waits gets a message in place.
                        if number == 0 && sender == 1 { #expect(bytes.address == UnsafeRawPointer(memory.baseAddress)) }
                    }
                }
            }
        }
        for outcome in found { _ = try outcome.get() }
    }
}
