import Platform
import Testing

/// Enumerates all interleavings of the delegating lock's protocol for three threads.
@Suite struct DelegationTurnTests {
    /// The shared memory. A wait ends at once, so every thread may lose patience at any moment.
    private struct Memory: DelegationMemory, Hashable {
        /// The thread that makes the current move.
        var rank = 0
        var holder: Int?
        var server = 0
        var posted = [0, 0, 0], served = [0, 0, 0]
        /// The threads that the current sweep has visited.
        var visited: [Int] = []
        var fault: String?

        private mutating func check(_ condition: Bool, _ name: String) { if !condition { fault = name } }

        mutating func post() {
            check(posted[rank] == served[rank], "overwrites an open request")
            posted[rank] += 1
        }

        func awaitAnswer() -> Bool { served[rank] == posted[rank] }

        mutating func tryLock() -> Bool {
            guard holder == nil else { return false }
            holder = rank
            return true
        }

        mutating func unlock() {
            check(holder == rank, "releases another's lock")
            check(visited == [0, 1, 2], "a sweep is unfair")
            (holder, visited) = (nil, [])
        }

        mutating func awaitRequest(of other: Int) -> Bool {
            check(holder == rank, "reads a request without the lock")
            visited.append(other)
            return posted[other] > served[other]
        }

        mutating func serve(_ other: Int) {
            check(holder == rank && posted[other] == served[other] + 1, "serves a request twice")
            served[other] += 1
        }
    }

    private struct State: Hashable {
        var memory = Memory()
        var turns = (0..<3).map { DelegationTurn(rank: $0, of: 3) }
        /// The requests that each thread has yet to finish.
        var left: [Int]

        mutating func move(_ rank: Int) {
            memory.rank = rank
            if turns[rank].advance(&memory) {
                left[rank] -= 1
                if !memory.awaitAnswer() { memory.fault = "returns without an answer" }
                if memory.holder == rank { memory.fault = "returns with the lock" }
            }
            memory.rank = 0
        }

        /// Whether a thread finishes although all others stand still.
        func finishesAlone(_ rank: Int) -> Bool {
            var state = self
            for _ in 0..<50 where state.left[rank] > 0 { state.move(rank) }
            return state.left[rank] == 0
        }
    }

    @Test func `a server that leaves answers the open requests, and no other thread does`() {
        var memory = Memory(posted: [0, 1, 1])
        var turns = (0..<3).map { DelegationTurn(rank: $0, of: 3) }
        turns[1].serveRest(&memory)
        #expect(memory.served == [0, 0, 0])
        turns[0].serveRest(&memory)
        #expect(
            memory.served == [0, 1, 1] && memory.posted == [0, 1, 1] && memory.holder == nil && memory.fault == nil)
    }

    @Test(arguments: [[3, 3, 3], [1, 3, 2], [0, 2, 3]])
    func `each request is served once, and no thread depends on one that lacks the lock`(requests: [Int]) throws {
        var open = [State(left: requests)]
        var seen = Set(open)
        var ends = 0
        while let state = open.popLast() {
            try #require(state.memory.fault == nil)
            if state.left == [0, 0, 0] {
                try #require(state.memory.served == requests && state.memory.holder == nil)
                ends += 1
            }
            for rank in 0..<3 where state.left[rank] > 0 {
                if state.memory.holder ?? rank == rank { try #require(state.finishesAlone(rank)) }
                var next = state
                next.move(rank)
                if seen.insert(next).inserted { open.append(next) }
            }
        }
        #expect(ends > 0 && seen.count > 100)
    }
}
