import Messaging
import Platform
import Synchronization
import TestSupport
import Testing

/// Tests fabrics whose ranks are spread over processes. Threads with their own links stand in for the processes.
@Suite struct ProcessConcurrencyTests {
    /// Runs `program` on 5 ranks in processes of 2, 2, 1 and 0 ranks. Returns the outcome of each process.
    private func outcomes<Value: Sendable>(
        prepare: @escaping @Sendable (Fabric) throws -> Void = { _ in },
        _ program: @escaping @Sendable (Communicator) throws -> Value
    ) throws -> [Result<[Value], any Error>] {
        try onProcesses(4, ranksEach: 2) { layout in
            let fabric = try Fabric(count: 5, processes: layout)
            try prepare(fabric)
            return try fabric.run(program)
        }
    }

    private func results<Value: Sendable>(
        prepare: @escaping @Sendable (Fabric) throws -> Void = { _ in },
        _ program: @escaping @Sendable (Communicator) throws -> Value
    ) throws -> [Value] {
        try outcomes(prepare: prepare, program).flatMap { try $0.get() }
    }

    @Test func `messages of all lengths arrive whole and in order, also at a late receiver`() throws {
        let lengths = [0, 1, 1_088, 1_089, 3_968, 3_969, 70_000]
        let wrong = try results { communicator in
            func message(_ number: Int, from rank: Int) -> [UInt8] {
                Array(repeating: UInt8(number + rank), count: lengths[number % lengths.count])
            }
            guard communicator.rank == 0 else {
                for number in 0..<60 {
                    try message(number, from: communicator.rank).withUnsafeBytes { bytes in
                        try communicator.complete(communicator.post(bytes, to: 0))
                    }
                }
                return 0
            }
            // Receive from one sender at a time, so that the later senders use up their flow-control credit.
            return try (1..<5).flatMap { peer in
                try (0..<60).map { number in
                    try communicator.receive(from: peer) { Array($0) } == message(number, from: peer)
                }
            }.count { !$0 }
        }
        #expect(wrong == [0, 0, 0, 0, 0])
    }

    @Test func `a barrier waits for all ranks and spreads the earliest end`() throws {
        let arrived = PaddedCounter()
        let seen = try results { communicator in
            if communicator.rank == 3 { communicator.end(before: 17) }
            let counts = try (1...5).map { round in
                arrived.value.add(1, ordering: .relaxed)
                try communicator.barrier()
                return arrived.value.load(ordering: .relaxed) >= 5 * round
            }
            return !counts.contains(false) && communicator.endsBefore == 17
        }
        #expect(seen == Array(repeating: true, count: 5))
    }

    @Test(arguments: [false, true]) func `waiting for a rank that has ended fails in all processes`(
        atBarrier: Bool
    ) throws {
        let found = try outcomes { communicator in
            if communicator.rank == 4 { return }
            if atBarrier { try communicator.barrier() } else { try communicator.receive(from: 4) { _ in } }
        }
        for outcome in found {
            let error = #expect(throws: (any Error).self) { try outcome.get() }
            #expect("\(error.map { "\($0)" } ?? "")".contains("waits for rank 4, which has ended"))
        }
    }

    @Test func `the error of one rank reaches all processes`() throws {
        let found = try outcomes { communicator in
            if communicator.rank == 2 { throw InputError(at: "rank two", "gives up") }
            let bytes = [UInt8](repeating: 1, count: 9_000)
            // These messages are never read, so the senders wait with posted memory.
            while true { try bytes.withUnsafeBytes { try communicator.complete(communicator.post($0, to: 2)) } }
        }
        for outcome in found {
            let error = #expect(throws: (any Error).self) { try outcome.get() }
            #expect("\(error.map { "\($0)" } ?? "")".contains("rank two gives up"))
        }
    }

    @Test func `closures on a window are atomic, whichever process owns it`() throws {
        let found = try results { fabric in
            try fabric.openWindow(.parameters, on: 2, count: 2_000, serverState: 1)
        } _: { communicator in
            let window = communicator.window(.parameters, on: 2)
            var versions: [UInt64] = []
            for _ in 0..<20 {
                let t = try window.push(byteCount: 4) { x, t in
                    x[1_999] += x[1_999] == Float(t) && window.serverState[0] == Float(2 * t) ? 1 : 1_000
                    window.serverState[0] += 2
                }
                versions.append(t)
            }
            let x = try Vector(count: 2_000)
            try window.pull(into: x) { $0.fewestUpdates(by: 0..<5) >= 20 }
            return (versions: versions, last: x[1_999])
        }
        #expect(found.flatMap(\.versions).sorted() == Array(0..<100))
        #expect(found.map(\.last) == [100, 100, 100, 100, 100])
    }

    @Test func `a rank that hears of an end before the window's owner does goes on waiting`() throws {
        let isDelayed = Locked(false)
        @Sendable func delays(from: Int, to: Int) -> Bool { (from, to) == (1, 2) && isDelayed.withLock { $0 } }
        let found = try onProcesses(3, isDelayed: delays) {
            let fabric = try Fabric(count: 3, processes: $0)
            try fabric.openWindow(.parameters, on: 2, count: 1)
            return try fabric.run { communicator -> UInt64 in
                try communicator.barrier()
                switch communicator.rank {
                case 2: try [UInt8(0)].withUnsafeBytes { try communicator.complete(communicator.post($0, to: 1)) }
                case 1:
                    try communicator.receive(from: 2) { _ in }
                    isDelayed.withLock { $0 = true }
                    communicator.end(before: 17)
                default:
                    defer { isDelayed.withLock { $0 = false } }
                    var looksAlone = 0
                    try communicator.window(.parameters, on: 2).pull(into: Vector(count: 1)) { state in
                        if fabric.failure.signals.isAlone(0, of: 3) { looksAlone += 1 }
                        if looksAlone == 5 { isDelayed.withLock { $0 = false } }
                        return state.hasEnded(1)
                    }
                }
                return communicator.endsBefore
            }
        }
        let ends = try found.flatMap { try $0.get() }
        #expect(ends == [17, 17, .max])
    }

    @Test func `waiting for a window that no rank is left to change is a deadlock`() throws {
        let found = try outcomes { fabric in
            try fabric.openWindow(.parameters, on: 4, count: 1)
        } _: { communicator in
            guard communicator.rank == 0 else { return }
            try communicator.window(.parameters, on: 4).pull(into: Vector(count: 1)) { $0.version > 0 }
        }
        let error = #expect(throws: (any Error).self) { try found[0].get() }
        #expect("\(error.map { "\($0)" } ?? "")".contains("deadlock: rank 0 waits for a window to change"))
    }

    @Test func `averages between any two windows keep their sum, and all updates are counted once`() throws {
        let found = try results { fabric in
            for rank in 0..<5 { try fabric.openWindow(.parameters, on: rank, count: 1)[0] = Float(rank << 20) }
        } _: { communicator in
            let own = communicator.window(.parameters, on: communicator.rank)
            // 20 halvings of multiples of 2^20 are exact.
            let counted = try (1..<5).map { distance in
                try communicator.window(.parameters, on: (communicator.rank + distance) % 5).average(with: own)
                return communicator.countUpdate()
            }
            try communicator.barrier()
            let x = try Vector(count: 1)
            try own.pull(into: x)
            return (x: x[0], counted: counted)
        }
        let sum: Float = found.map(\.x).reduce(0, +)
        #expect(sum == Float(10 << 20))
        #expect(found[0].x > 0)
        #expect(found.flatMap(\.counted).sorted() == Array(0..<20))
    }

    @Test func `coordinators share messages, and hear of the error with which one ends`() throws {
        let found = try onProcesses(3) { layout in
            let group = layout.group
            var message = ControlMessage(group.process)
            message.add(all: [Float](repeating: 1, count: 5_000 * group.process))
            let all = try group.share(message).map { message in
                var message = message
                return message.take(Int.self) + message.takeAll(Float.self).count
            }
            // An error ends every wait. So process 2 fails only after process 1, too, has got the shared messages.
            if group.process == 1 { group.send(ControlMessage(), to: 2) }
            if group.process == 2 {
                _ = try group.receive(from: 1)
                throw InputError(at: "a file", "is missing")
            }
            let error = #expect(throws: InputError.self) { try group.receive(from: 2) }
            return "\(all) \(error?.description ?? "")"
        }
        #expect(
            try found.prefix(2).map { try $0.get() }.allSatisfy {
                $0 == "[0, 5001, 10002] process 2: a file is missing"
            })
    }
}
