// Measures memcpy, the limit that collectives and mailboxes are shown next to. Worker threads run this code.

package import Platform

/// The mean time of a memcpy in a batch. The batch is so long that reading the clock does not count.
func copySeconds(from source: UnsafeRawBufferPointer, to target: UnsafeMutableRawBufferPointer) -> Double {
    // A batch copies about 8 MiB.
    let repeats = min(200, max(1, (8 << 20) / max(1, source.count)))
    let start = monotonicNanoseconds()
    for _ in 0..<repeats { unsafe copyOnce(from: source, to: target) }
    return Double(monotonicNanoseconds() - start) / 1e9 / Double(repeats)
}

/// Not inlined, so that the compiler cannot drop a repeated copy.
@inline(never)
private func copyOnce(from source: UnsafeRawBufferPointer, to target: UnsafeMutableRawBufferPointer) {
    unsafe target.copyMemory(from: source)
}

/// Measures how many bytes per second one thread can copy with memcpy. A mailbox writes and reads each message once, so
/// it cannot be faster than this rate.
///
/// The best batch counts, because new pages take some milliseconds to settle in the caches.
package func copyRate(bytes: Int, team: WorkerTeam) throws -> Double {
    let seconds = try team.results { rank -> [Double] in
        if rank > 0 { return [] }
        let source = try writtenPages(bytes: bytes)
        let target = try writtenPages(bytes: bytes)
        let batches = bytes < (8 << 20) ? 32 : 6
        return (0..<batches).map { _ in
            unsafe copySeconds(
                from: .init(start: source.pointer, count: bytes), to: .init(start: target.pointer, count: bytes))
        }
    }
    return Double(bytes) / Samples(seconds[0]).minimumSeconds
}

/// Memory that has pages of its own. Unwritten pages all map to one page of zeros, which would stay in the caches.
func writtenPages(bytes: Int) throws(InputError) -> PageBuffer<UInt8> {
    let pages = try PageBuffer<UInt8>(count: bytes, hugePages: true)
    unsafe pages.pointer.update(repeating: 1, count: bytes)
    return pages
}
