import Dispatch
import Messaging
import Platform
import SwitchModel
import Testing

/// Recorded computation times, and computations that a message interrupts.
@Suite struct ComputeTraceTests {
    static let cost = try! NetworkCost(latencySeconds: 1e-2, secondsPerMegabyte: 1)
    static let clocks: [FabricClock] = [.wall(cost), .virtual(cost)]

    private func trace(_ text: String, ranks: Int = 2) throws(InputError) -> ComputeTrace {
        try ComputeTrace(TextLines(text, name: "f"), ranks: ranks)
    }

    @Test func `a written trace can be read, and repeats after its end`() throws {
        let text = ComputeTrace.text(of: [[0.25, 1e-7, 3], [0]])
        let straggler = Straggler.trace(try trace(text))
        #expect((0..<5).map { straggler.factor(rank: 0, step: $0) } == [0.25, 1e-7, 3, 0.25, 1e-7])
        #expect((0..<3).map { straggler.factor(rank: 1, step: $0) } == [0, 0, 0])
        #expect(try trace(text) == trace(text.replacing("\n", with: "\r\n")) && straggler.isDrawn && straggler.isTrace)
        #expect(abs(straggler.meanFactor - (3.25 + 1e-7) / 3) < 1e-12)
    }

    @Test(arguments: [
        ("", "f:1"), ("0,1\n", "f:1"), ("rank,seconds\n0,1\n1", "f:3"), ("rank,seconds\n0,1\n2,1", "f:3"),
        ("rank,seconds\n0,-1", "f:2"), ("rank,seconds\n0,nan", "f:2"), ("rank,seconds\n0,inf", "f:2"),
        ("rank,seconds\n0,1e10", "f:2"), ("rank,seconds\n0,1\n\n1", "f:4"), ("rank,seconds\n-1,1", "f:2"),
        ("rank,seconds\n0,1,2", "f:2"), ("rank,seconds\n0,1", "f"), ("rank,seconds", "f"), ("rank,seconds\nx,1", "f:2"),
    ])
    func `an invalid trace is refused with the line number`(text: String, place: String) throws {
        let error = #expect(throws: InputError.self) { try trace(text) }
        #expect(error?.place == place, "\(error?.description ?? "")")
    }

    @Test(arguments: [
        "Rank;Seconds\n0;0,25\n1;3\n", "rank\tseconds\r\n0\t0.25\r\n\r\n1\t3\r\n\t\r\n",
        "\"rank\", \"seconds\"\n\"0\", \"0.25\"\n1.0, 3\n,\n",
        "Times of May,\n,\nseconds,rank\n0.25,0\n3,1\n", "rank,seconds,remarks\n0,0.25,fast\n1,3,slow\n",
    ]) func `a trace is read as spreadsheets save it`(text: String) throws {
        #expect(try trace(text) == trace("rank,seconds\n0,0.25\n1,3\n"))
    }

    @Test func `a run with one worker needs no lines for other ranks`() throws {
        let text = TextLines("rank,seconds\n0,2", name: "f")
        #expect(Straggler.trace(try ComputeTrace(text, ranks: 4, computing: 1)).factor(rank: 0, step: 9) == 2)
        // The trace may come from a run with more ranks than this one.
        let all = TextLines("rank,seconds\n0,2\n7,3", name: "f")
        #expect(
            try ComputeTrace(all, ranks: 2, computing: 1)
                == ComputeTrace(TextLines("rank,seconds\n0,2", name: "f"), ranks: 1))
        #expect(throws: InputError.self) { try ComputeTrace(all, ranks: 2) }
    }

    @Test func `the longest trace that a run records makes a file that can be read`() {
        for ranks in [1, 10, 1_000] {
            let line =
                ComputeTrace.text(of: [[Double]](repeating: [-2.2250738585072014e-308], count: ranks)).utf8.count - 13
            #expect(line / ranks * ranks * ComputeTrace.mostPerRank(of: ranks) <= TextLines.maximumBytes)
        }
    }

    @Test func `a missing file is refused by name`() {
        let error = #expect(throws: InputError.self) {
            try Straggler(parsing: "trace:/no/such:file", ranks: 2, seed: 1)
        }
        #expect(error?.place == "/no/such:file" && error?.found == "no such file")
    }

    @Test(arguments: clocks) func `ranks compute for the times in the trace`(clock: FabricClock) throws {
        let straggler = Straggler.trace(try trace("rank,seconds\n0,0.01\n1,0.03\n0,0.02"))
        let fabric = try Fabric(count: 2, clock: clock, straggler: straggler)
        let times = try fabric.run { communicator in
            let start = communicator.now
            // The second computation is of two minibatches. The third is not a step, so it does not use the trace.
            try communicator.compute(seconds: 1) {}
            try communicator.compute(seconds: 2) {}
            try communicator.compute(seconds: 0.005, isStep: false) {}
            return communicator.now - start
        }
        for (found, expected) in zip(times, [0.055, 0.095]) {
            #expect(found >= expected - 1e-9 && (!clock.isVirtual || found < expected + 1e-9))
        }
    }

    @Test(arguments: clocks) func `a computation is interrupted by a message from the given rank, and by no other`(
        clock: FabricClock
    ) throws {
        let fabric = try Fabric(count: 3, clock: clock)
        // On the wall clock, a busy machine can delay rank 0. So rank 1 sends only after each short computation.
        let hasComputed = DispatchSemaphore(value: 0)
        let found = try fabric.run { communicator -> [Double] in
            func send(to peer: Int) throws { try communicator.send(byteCount: 0, to: peer) { _ in } }
            if communicator.rank > 0 {
                if communicator.rank == 2 { try send(to: 0) }
                for seconds in [0.02, 0.1] {
                    try communicator.compute(seconds: seconds) {}
                    if communicator.rank == 1 && !clock.isVirtual { hasComputed.wait() }
                    if communicator.rank == 1 { try send(to: 0) }
                }
                return []
            }
            let start = communicator.now
            func compute(_ seconds: Double) throws -> Bool {
                try communicator.compute(seconds: seconds, untilMessageFrom: 1) { true } ?? false
            }
            func receive() throws { try communicator.receive(byteCount: 0, from: 1) { _ in } }
            // Rank 2's message is already there, but does not count. Rank 1's messages arrive at 0.03 and 0.13.
            #expect(try compute(0.005))
            hasComputed.signal()
            #expect(try !compute(600))
            let first = communicator.now - start
            // Until the message is received, it also interrupts later computations.
            #expect(try !compute(600))
            try receive()
            #expect(try compute(0.01))
            let second = communicator.now - start
            hasComputed.signal()
            #expect(try !compute(600))
            try receive()
            return [first, second, communicator.now - start]
        }[0]
        // On the wall clock, ranks start at different times. Only the order of events is certain, and that no
        // computation took its ten minutes.
        if clock.isVirtual {
            for (found, expected) in zip(found, [0.03, 0.04, 0.13]) { #expect(abs(found - expected) < 1e-9) }
        }
        #expect(found.count == 3 && found[0] < found[1] && found[1] < found[2] && found[2] < 600)
    }

    @Test func `under the native clock, a computation checks for the message at its end`() throws {
        let found = try Fabric(count: 2).run { communicator -> [Bool] in
            if communicator.rank == 1 {
                try communicator.send(byteCount: 0, to: 0) { _ in }
                try communicator.barrier()
                try communicator.barrier()
                return []
            }
            try communicator.barrier()
            let first = try communicator.compute(untilMessageFrom: 1) { true }
            try communicator.receive(byteCount: 0, from: 1) { _ in }
            let second = try communicator.compute(untilMessageFrom: 1) { true }
            try communicator.barrier()
            return [first == nil, second == true]
        }
        #expect(found[0] == [true, true])
    }
}
