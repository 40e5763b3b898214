import Collectives
import Messaging
import Platform
import TestSupport
import Testing

/// `direct` with more than one group of ranks, in each of the ways in which they can meet.
@Suite struct TreeSumConcurrencyTests {
    /// The sum in the documented order, written without `RankTree`.
    private static func expected(ranks: Int, length: Int) -> [Float] {
        var sums = (0..<ranks).map { CollectiveRun.input(rank: $0, length: length) }
        for size in [8, 4, 2, 4] {
            sums = stride(from: 0, to: sums.count, by: size).map { first in
                sums[first + 1..<min(sums.count, first + size)].reduce(sums[first]) { zip($0, $1).map(+) }
            }
        }
        return sums[0]
    }

    private static func sums(_ communicator: Communicator, lengths: [Int]) throws -> [[Float]] {
        try lengths.map { length in
            var vector = CollectiveRun.input(rank: communicator.rank, length: length)
            try vector.withUnsafeMutableBufferPointer { try communicator.directAllReduce($0) }
            return vector
        }
    }

    private func fabric(_ ranks: Int, byTree: Bool = true) throws -> Fabric {
        try Fabric(count: ranks, processes: nil, synchronisesByTree: byTree)
    }

    /// Up to 512 floats travel with the signals, and 9,000 take several blocks for each rank of a group.
    @Test(arguments: [9, 33, 70, 128], [false, true])
    func `the bits depend only on the rank numbers`(ranks: Int, byTree: Bool) throws {
        let lengths = [0, 1, 513, 16, 512, ranks < 40 ? 9_000 : 2_100, 3]
        let expected = lengths.map { Self.expected(ranks: ranks, length: $0) }
        let found = try fabric(ranks, byTree: byTree).run { try Self.sums($0, lengths: lengths) }
        #expect(found.allSatisfy { $0 == expected })
    }

    @Test func `ranks in several processes get the same bits`() throws {
        let lengths = [1, 100]
        let found = try onProcesses(2, ranksEach: 10) { layout in
            try Fabric(count: 20, processes: layout).run { try Self.sums($0, lengths: lengths) }
        }
        let expected = lengths.map { Self.expected(ranks: 20, length: $0) }
        #expect(try found.flatMap { try $0.get() } == Array(repeating: expected, count: 20))
    }

    @Test(arguments: [(4, 5), (4, 600), (600, 601)]) func `a vector of another length is found`(usual: Int, odd: Int)
        throws
    {
        let error = #expect(throws: FabricError.self) {
            try fabric(35).run { try Self.sums($0, lengths: [usual, $0.rank == 34 ? odd : usual]) }
        }
        #expect(error == .lengthMismatch(from: 34, to: 0, foundBytes: 4 * odd, expectedBytes: 4 * usual))
    }

    @Test(arguments: [0, 8, 34], [4, 600]) func `no rank hangs if one has ended`(leaver: Int, length: Int) throws {
        let error = #expect(throws: FabricError.self) {
            try fabric(35).run { try Self.sums($0, lengths: $0.rank == leaver ? [length] : [length, length]) }
        }
        guard case .rankEnded(let rank, _) = error else { throw try #require(error) }
        #expect(rank == leaver)
    }

    @Test(arguments: [4, 600]) func `all ranks learn the earliest end`(length: Int) throws {
        let ends = try fabric(35).run { communicator in
            communicator.end(before: communicator.rank == 19 ? 7 : 100)
            _ = try Self.sums(communicator, lengths: [length])
            return communicator.endsBefore
        }
        #expect(ends == Array(repeating: 7, count: 35))
    }
}
