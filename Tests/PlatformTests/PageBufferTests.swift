import Platform
import Testing

@Suite struct PageBufferTests {
    @Test(arguments: [0, 1, 1023, 1024, 1025])
    func `a new buffer is zero`(count: Int) throws {
        let buffer = try PageBuffer<Float>(count: count)
        #expect(buffer.count == count)
        #expect((0..<count).allSatisfy { unsafe buffer.pointer[$0] == 0 })
    }

    @Test func `growing keeps the elements, adds zeros and copies nothing that would have to be committed`() throws {
        var buffer = try PageBuffer<UInt32>(count: 100)
        for i in 0..<100 { unsafe buffer.pointer[i] = UInt32(i) }
        // This takes 1 GiB of address space, but only pages that are used take memory.
        try buffer.resize(to: 1 << 28)
        #expect(buffer.count == 1 << 28)
        #expect((0..<100).allSatisfy { unsafe buffer.pointer[$0] == UInt32($0) })
        #expect(buffer.pointer[(1 << 28) - 1] == 0)
    }

    @Test func `buffers of huge pages keep their elements while they grow in each other's way`() throws {
        var one = try PageBuffer<UInt32>(count: 1, hugePages: true)
        var other = try PageBuffer<UInt32>(count: 1, hugePages: true)
        func grow(_ buffer: inout PageBuffer<UInt32>, to count: Int) throws {
            let before = buffer.count
            try buffer.resize(to: count)
            let stays = stride(from: 0, to: before, by: 5_000).allSatisfy { buffer.pointer[$0] == UInt32($0) }
            let isNew = (before..<count).allSatisfy { $0 % 999 != 0 || buffer.pointer[$0] == 0 }
            #expect(stays && isNew)
            for i in stride(from: 0, to: count, by: 5_000) { buffer.pointer[i] = UInt32(i) }
        }
        for step in 1...8 {
            try grow(&one, to: 300_000 * step)
            try grow(&other, to: 200_001 * step)
        }
        try one.resize(to: 5_001)
        #expect(one.pointer[5_000] == 5_000)
    }

    @Test func `elements cut off by shrinking are zero when the buffer grows again`() throws {
        var buffer = try PageBuffer<UInt64>(count: 2000)
        for i in 0..<2000 { unsafe buffer.pointer[i] = 1 }
        try buffer.resize(to: 10)
        try buffer.resize(to: 2000)
        #expect((0..<2000).allSatisfy { unsafe buffer.pointer[$0] == ($0 < 10 ? 1 : 0) })
    }

    @Test(arguments: [1 << 60, Int.max / 8, Int.max])
    func `a size that cannot be is refused with the size`(count: Int) {
        let error = #expect(throws: InputError.self) { _ = try PageBuffer<UInt64>(count: count) }
        #expect(error?.place == "memory")
    }

    @Test func `touched pages lie on the node to which they are bound`() throws {
        let buffer = try PageBuffer<UInt8>(count: 5 << 20, hugePages: true)
        buffer.bind(0..<buffer.count, toNode: 0)
        #expect(buffer.nodes(ofPagesIn: 0..<buffer.count).isEmpty)
        unsafe buffer.pointer[12345] = 1
        let nodes = buffer.nodes(ofPagesIn: 0..<buffer.count)
        #expect(nodes == (NUMA.isAvailable ? [0] : []))
    }

    @Test func `pages that are written anew keep their bytes, and untouched ones stay so`() throws {
        let buffer = try PageBuffer<UInt32>(count: 3 << 20, hugePages: true)
        let touched = [0..<300_000, 1_000_000..<1_000_001, 2_500_000..<3_145_728]
        for range in touched { for i in range { buffer.pointer[i] = UInt32(i) ^ 0xABCD } }
        let before = buffer.pageCounts(in: 0..<buffer.count)
        buffer.renew(0..<buffer.byteCount)
        for range in touched { #expect(range.allSatisfy { buffer.pointer[$0] == UInt32($0) ^ 0xABCD }) }
        let after = buffer.pageCounts(in: 0..<buffer.count)
        #expect(after.values.reduce(0, +) <= before.values.reduce(0, +))
    }

    /// Needs a machine with several nodes. Huge pages must make no difference.
    @Test(.enabled(if: machineNodes.count > 1, "one memory node here"), arguments: [40_000, 5_000_000])
    func `pieces lie on their nodes, and shared memory on all of them alike`(pieceBytes: Int) throws {
        let nodes = Self.machineNodes
        let buffer = try PageBuffer<UInt8>(count: 64 * pieceBytes, hugePages: true)
        for i in stride(from: 0, to: buffer.count, by: 1_000) {
            buffer.pointer[i] = UInt8(truncatingIfNeeded: i / 1_000)
        }
        let pieces = (0..<64).map { (range: $0 * pieceBytes..<($0 + 1) * pieceBytes, node: nodes[$0 % nodes.count]) }
        buffer.bind(NodeRanges(pieces))
        var right = 0
        for piece in pieces { right += buffer.pageCounts(in: piece.range)[piece.node] ?? 0 }
        let all = buffer.pageCounts(in: 0..<buffer.count).values.reduce(0, +)
        #expect(20 * right >= 19 * all, "\(right) of \(all) pages")
        buffer.bind(NodeRanges(0..<buffer.count, over: nodes))
        let counts = buffer.pageCounts(in: 0..<buffer.count)
        #expect(nodes.allSatisfy { 10 * (counts[$0] ?? 0) * nodes.count >= 9 * all }, "\(counts)")
        #expect(
            stride(from: 0, to: buffer.count, by: 1_000).allSatisfy {
                buffer.pointer[$0] == UInt8(truncatingIfNeeded: $0 / 1_000)
            })
    }

    private static let machineNodes = (try? Topology.ofThisMachine())?.memoryNodes ?? []
}
