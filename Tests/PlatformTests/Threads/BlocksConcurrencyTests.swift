import Platform
import Synchronization
import Testing

@Suite struct BlocksConcurrencyTests {
    @Test(arguments: [0, 1, 6, 7, 8, 1_000]) func `the blocks depend only on the count and the length`(count: Int) {
        let expected = stride(from: 0, to: count, by: 7).map { $0..<min(count, $0 + 7) }
        #expect(Blocks.map(of: count, length: 7) { $0 } == expected)
        #expect(Blocks.starts(of: count, length: 7) { $0.count } == expected.map(\.lowerBound) + [count])
    }

    @Test func `a sum adds its blocks in order`() {
        let terms = [1e16, 1, -1e16, 1, 1e16, 1, -1e16, 1]
        for _ in 0..<200 { #expect(Blocks.sum(of: 8, length: 1) { terms[$0.lowerBound] } == 1) }
    }

    @Test(arguments: [0, 50, 99, 100]) func `one failing block decides`(failing: Int) {
        #expect(Blocks.allSatisfy(of: 100, length: 3) { !$0.contains(failing) } == (failing == 100))
    }

    @Test func `several threads may run nested loops at once`() throws {
        let wrong = Atomic(0)
        try WorkerTeam(placement: .unpinned(workers: 3)).run { rank in
            for _ in 0..<100 {
                let sum = Blocks.sum(of: 5 + rank, length: 1) { _ in Blocks.sum(of: 10, length: 3) { $0.count } }
                if sum != 10 * (5 + rank) { wrong.add(1, ordering: .relaxed) }
            }
        }
        #expect(wrong.load(ordering: .relaxed) == 0)
    }

    /// All empty arrays share one buffer, so ThreadSanitizer reports a loop that writes to an empty result.
    @Test func `several threads may make empty arrays at once`() throws {
        let elements = Atomic(0)
        try WorkerTeam(placement: .unpinned(workers: 3)).run { _ in
            let mapped = Blocks.map(of: 0) { $0.count }
            let filled: [Int] = unsafe Blocks.array(of: 0) { _, _ in }
            elements.add(mapped.count + filled.count, ordering: .relaxed)
        }
        #expect(elements.load(ordering: .relaxed) == 0)
    }

    @Test(arguments: [1, 3, 20]) func `a team of any size visits each block once`(workers: Int) throws {
        let seen = Locked<[Range<Int>]>([])
        try WorkerTeam(placement: .unpinned(workers: workers)).forEachBlock(of: 25, length: 10) { block in
            seen.withLock { $0.append(block) }
        }
        #expect(seen.withLock { $0 }.sorted { $0.lowerBound < $1.lowerBound } == [0..<10, 10..<20, 20..<25])
    }

    /// Long lines make short blocks, so that few lines fill several rounds.
    @Test(arguments: [0, 1, 64, 65, 200]) func `a text has its lines in order`(lines: Int) throws {
        var text = unsafe BlockText(lines: lines, mostBytesPerLine: 200_000) { lines, text in
            for character in lines.flatMap({ "\($0)\n".unicodeScalars }) { unsafe text.put(character) }
        }
        text.head = "head\n"
        text.tail = "tail\n"
        #expect(try text.string() == "head\n" + (0..<lines).map { "\($0)\n" }.joined() + "tail\n")
    }

    @Test func `a full disk is reported, whichever thread writes`() {
        let text = unsafe BlockText(lines: 200, mostBytesPerLine: 200_000) { _, text in unsafe text.put("\n") }
        #expect(throws: FileWriteError.self) { try text.write(to: "/dev/full") }
    }
}
