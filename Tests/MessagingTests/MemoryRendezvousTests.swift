import Messaging
import Platform
import Testing

/// Tests how ranks exchange values through shared memory.
@Suite struct MemoryRendezvousTests {
    @Test func `a rank that posts a value and ends at once is not missed`() throws {
        let sleepersAt = MemoryRendezvous.byteCount(ranks: 2)
        let block = try PageBuffer<UInt8>(count: sleepersAt + RankSleepers.byteCount(ranks: 2))
        let memory = unsafe UnsafeMutableRawPointer(block.pointer)
        let sleepers = unsafe RankSleepers(RankCores([.briefly, .briefly]), memory: memory + sleepersAt)
        let flags = try PageBuffer<UInt8>(count: 130)
        let signals = unsafe FailureSignals(flags: UnsafeMutableRawPointer(flags.pointer), sleepers: sleepers)
        let (one, other) = unsafe (
            MemoryRendezvous(seenBy: 0, of: 2, memory: memory, sleepers: sleepers, signals: signals),
            MemoryRendezvous(seenBy: 1, of: 2, memory: memory, sleepers: sleepers, signals: signals)
        )
        let value = UnsafeMutableRawBufferPointer.allocate(byteCount: 4, alignment: 4)
        defer { unsafe value.deallocate() }
        unsafe value.storeBytes(of: 7, as: UInt32.self)
        var (end, othersEnd) = (UInt64.max, UInt64(5))
        // Rank 1 posts its value and ends after rank 0 has checked for the value, and before rank 0 checks whether rank
        // 1 has ended.
        let first = unsafe one.show(value, asBytes: true, endsBefore: &end) { _ in
            _ = unsafe other.show(value, asBytes: true, endsBefore: &othersEnd) { _ in true }
            return true
        }
        #expect(first == .all && end == 5)
        // Rank 1 does not post again.
        #expect(unsafe one.show(value, asBytes: true, endsBefore: &end) { _ in true } == .misses(1))
        withExtendedLifetime(block) {}
    }
}
