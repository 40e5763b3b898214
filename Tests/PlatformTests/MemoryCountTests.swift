import Platform
import Testing

/// Tests how the memory of a run is counted before it is touched.
@Suite struct MemoryCountTests {
    /// Buffers of 1 TiB, 100 times: more memory than any machine has, although each buffer fits into the address space.
    private static let (much, times) = (1 << 40, 100)

    @Test func `buffers count while they exist, and only the part that will be touched`() throws {
        let before = MemoryCount.bytes
        do {
            var whole = try PageBuffer<Float>(count: 10_000)
            let part = try PageBuffer<Float>(count: 1 << 28, touching: 1)
            let empty = try PageBuffer<Float>(count: 0)
            #expect(MemoryCount.bytes - before == whole.byteCount + Page.bytes)
            try whole.resize(to: 100_000)
            #expect(MemoryCount.bytes - before == whole.byteCount + Page.bytes)
            try whole.resize(to: 0)
            #expect(MemoryCount.bytes - before == Page.bytes)
            _ = (part.count, empty.count)
        }
        #expect(MemoryCount.bytes == before)
    }

    @Test func `what does not fit is refused before it takes memory, and the count starts anew`() throws {
        let resident = residentMemoryBytes()
        for laysOutPages in [true, false] {
            let error = #expect(throws: InputError.self) {
                try MemoryCount.layOut(at: "data", "a large model") { () throws(InputError) in
                    var buffers: [Holder] = []
                    for _ in 0..<Self.times {
                        if laysOutPages {
                            buffers.append(try Holder(Self.much))
                        } else {
                            try MemoryCount.add(Self.much)
                        }
                    }
                }
            }
            #expect(error?.place == "data" && error?.found.hasPrefix("a large model, which takes at least ") == true)
            #expect(error?.expected.contains("free memory") == true)
        }
        // The limit is generous because other tests allocate memory at the same time.
        #expect(residentMemoryBytes() - resident < 4 << 30)
        let (made, counted) = try MemoryCount.layOut(at: "data", "a small model") { () throws(InputError) in
            try Holder(10_000)
        }
        #expect(made.buffer.byteCount == counted && counted >= 10_000)
    }

    @Test func `sums that overflow are refused, and other errors pass`() throws {
        let error = #expect(throws: InputError.self) {
            try MemoryCount.layOut(at: "data", "much") { () throws(InputError) in
                try MemoryCount.add(1 << 40, times: 1 << 40)
            }
        }
        #expect(error?.place == "data")
        let other = #expect(throws: InputError.self) {
            try MemoryCount.layOut(at: "data", "much") { () throws(InputError) in
                throw InputError(at: "--codec", found: "nothing", expected: "a name")
            }
        }
        #expect(other?.place == "--codec")
    }

    @Test(arguments: [-1, -(1 << 30)]) func `a thread that has freed other threads' buffers can lay out a run`(
        count: Int
    ) throws {
        let change = count - MemoryCount.bytes
        MemoryCount.note(change)
        defer { MemoryCount.note(-change) }
        let (_, counted) = try MemoryCount.layOut(at: "data", "a model") { () throws(InputError) in
            try Holder(16 << 20)
        }
        #expect(counted == 16 << 20)
    }

    private final class Holder {
        let buffer: PageBuffer<UInt8>
        init(_ count: Int) throws(InputError) { buffer = try PageBuffer(count: count) }
    }
}
