import Foundation
import Glibc
import Kernels
import Messaging
import Platform
import SwitchModel
import Testing

/// Random traffic between more threads than cores, with every byte checked. The runs are short by default. With
/// `RELAXED_FUZZ_SECONDS` each test runs for that many seconds, with a new seed each time.
@Suite(.serialized) struct FuzzConcurrencyTests {
    private func fuzz(_ short: UInt64, _ body: (UInt64) throws -> Void) rethrows {
        let seconds = ProcessInfo.processInfo.environment["RELAXED_FUZZ_SECONDS"].flatMap { Double($0) }
        let start = monotonicNanoseconds()
        var seed: UInt64 = 0
        repeat {
            seed += 1
            try body(seed)
        } while seconds.map { Double(monotonicNanoseconds() - start) / 1e9 < $0 } ?? (seed < short)
        if seconds != nil { print("fuzz: \(seed) seeds") }
    }

    /// A thread's random numbers, and pauses that let other threads run.
    private struct Dice {
        var stream: RandomStream

        init(_ seed: UInt64, _ rank: Int) { stream = RandomStream(seed: seed, rank: UInt32(rank)) }

        mutating func roll(_ bound: Int) -> Int { Int(stream.next(upperBound: UInt64(bound))) }

        mutating func pause() {
            switch roll(32) {
            case 0:
                // This delay can outlast the time that other threads spin before they sleep.
                let end = monotonicNanoseconds() + UInt64(roll(200_000))
                while monotonicNanoseconds() < end {}
            case 1...8: for _ in 0..<roll(4) { sched_yield() }
            default: break
            }
        }
    }

    // MARK: Fabric

    private struct Broken: Error {}

    /// The traffic of one seed, which every rank can compute.
    private struct Plan {
        let seed: UInt64
        let ranks: Int
        let steps = 6
        /// The rank that fails and the step in which it does, if there is one.
        let victim: (rank: Int, step: Int)?

        init(seed: UInt64) {
            self.seed = seed
            var dice = Dice(seed, 1_000)
            ranks = 2 + dice.roll(7)
            victim = dice.roll(3) == 0 ? (dice.roll(ranks), dice.roll(steps)) : nil
        }

        /// The sizes of the messages of one step, fewer than may be in flight.
        func sizes(from: Int, to: Int, step: Int) -> [Int] {
            var stream = RandomStream(seed: seed, rank: UInt32(1 + from * ranks + to), step: UInt64(step))
            func roll(_ bound: Int) -> Int { Int(stream.next(upperBound: UInt64(bound))) }
            return (0..<max(0, roll(Communicator.messagesUnderWay + 2) - 2)).map { _ in
                roll(roll(3) == 0 ? 6_000 : 200)
            }
        }

        func byte(_ index: Int, from: Int, to: Int, step: Int, number: Int) -> UInt8 {
            let key = UInt64(((from * ranks + to) * steps + step) * 8 + number) &+ seed
            return UInt8(truncatingIfNeeded: (key &+ UInt64(index)) &* 0x9E37_79B9_7F4A_7C15 >> 56)
        }

        func hasBarrier(after step: Int) -> Bool { (seed >> UInt64(step)) & 3 == 3 }
    }

    /// Runs one rank's part of the plan. Returns the number of messages with wrong contents.
    private func takePart(in plan: Plan, _ communicator: Communicator) throws -> Int {
        let rank = communicator.rank
        var dice = Dice(plan.seed, rank)
        var wrong = 0
        var lent: [UnsafeMutableRawBufferPointer] = []
        func takeBack() {
            // No rank may still read these buffers, whatever has happened.
            for buffer in lent {
                for i in buffer.indices { buffer[i] = 0xEE }
                buffer.deallocate()
            }
            lent = []
        }
        defer { takeBack() }
        for step in 0..<plan.steps {
            var peers = (0..<plan.ranks).filter { $0 != rank }
            peers.shuffle(using: &dice.stream)
            for peer in peers {
                for (number, size) in plan.sizes(from: rank, to: peer, step: step).enumerated() {
                    dice.pause()
                    func fill(_ bytes: UnsafeMutableRawBufferPointer) {
                        for i in bytes.indices {
                            bytes[i] = plan.byte(i, from: rank, to: peer, step: step, number: number)
                        }
                    }
                    if dice.roll(2) == 0 {
                        try communicator.send(byteCount: size, to: peer, fill)
                    } else {
                        let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: size, alignment: 8)
                        lent.append(buffer)
                        fill(buffer)
                        try communicator.post(UnsafeRawBufferPointer(buffer), to: peer)
                    }
                }
                if let victim = plan.victim, victim == (rank, step), dice.roll(2) == 0 { throw Broken() }
            }
            peers.shuffle(using: &dice.stream)
            for peer in peers {
                for (number, size) in plan.sizes(from: peer, to: rank, step: step).enumerated() {
                    dice.pause()
                    wrong += try communicator.receive(byteCount: size, from: peer) { bytes in
                        let isRight = bytes.indices.allSatisfy {
                            bytes[$0] == plan.byte($0, from: peer, to: rank, step: step, number: number)
                        }
                        return isRight ? 0 : 1
                    }
                }
            }
            try communicator.completeAll()
            takeBack()
            if let victim = plan.victim, victim == (rank, step) { throw Broken() }
            if plan.hasBarrier(after: step) { try communicator.barrier() }
        }
        return wrong
    }

    @Test func `fabrics neither lose nor tear messages, and name a rank that fails`() throws {
        let cost = try NetworkCost(latencySeconds: 2e-5, secondsPerMegabyte: 1e-2)
        try fuzz(12) { seed in
            let plan = Plan(seed: seed)
            let clock: FabricClock = seed % 4 == 0 ? .virtual(cost) : seed % 4 == 1 ? .wall(cost) : .native
            let fabric = try Fabric(count: plan.ranks, clock: clock)
            let team = try WorkerTeam(placement: .unpinned(workers: plan.ranks))
            let told = Locked<[String]>([])
            do {
                let wrong = try fabric.run(on: team) { communicator in
                    do {
                        return try takePart(in: plan, communicator)
                    } catch let error as FabricError {
                        told.withLock { $0.append("\(error)") }
                        throw error
                    }
                }
                #expect(plan.victim == nil && wrong.allSatisfy { $0 == 0 }, "seed \(seed)")
            } catch is Broken {
                let victim = try #require(plan.victim)
                let blame = "\(FabricError.rankFailed(rank: victim.rank, reason: "\(Broken())"))"
                #expect(told.withLock { $0.allSatisfy { $0 == blame } }, "seed \(seed)")
            }
        }
    }

    // MARK: Mailboxes

    /// The sender and the receiver of a link. They call `failed` with a description of any error.
    private func link(_ seed: UInt64, _ pair: Int, _ failed: @escaping @Sendable (String) -> Void) throws
        -> [() -> Void]
    {
        var dice = Dice(seed, 500 + pair)
        let link = try MailboxLink()
        let count = dice.roll(600)
        let messages = (0..<count).map { [UInt8](repeating: UInt8($0 % 251), count: dice.roll(1_500)) }
        // With a value above `count`, the receiver never leaves first.
        let wanted = dice.roll(2) == 0 ? dice.roll(count + 1) : count + 1
        let sender = {
            var dice = Dice(seed, 600 + pair)
            var end = link.end(0)
            do {
                for message in messages {
                    dice.pause()
                    try message.withUnsafeBytes { try end.send(bytes: $0) }
                }
            } catch {
                if wanted > count { failed("closed before message \(count)") }
            }
        }
        let receiver = {
            var dice = Dice(seed, 700 + pair)
            var end = link.end(1)
            var received = 0
            do {
                while received < wanted {
                    dice.pause()
                    if try end.receive({ Array($0) }) != messages[received] { failed("message \(received) is wrong") }
                    received += 1
                }
            } catch {
                if received != count { failed("\(received) of \(count) messages before the end") }
            }
        }
        return [sender, receiver]
    }

    @Test func `mailboxes neither lose nor tear messages, whichever side leaves and when`()
        throws
    {
        try fuzz(15) { seed in
            let failures = Locked<[String]>([])
            let failed: @Sendable (String) -> Void = { failure in failures.withLock { $0.append(failure) } }
            nonisolated(unsafe) let ends = try (0..<1 + Int(seed % 4)).flatMap { pair in
                try link(seed, pair, failed)
            }
            try WorkerTeam(placement: .unpinned(workers: ends.count)).run { rank in ends[rank]() }
            #expect(failures.withLock { $0 } == [], "seed \(seed)")
        }
    }
}
