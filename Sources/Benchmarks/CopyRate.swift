// Measures memcpy for `relaxed bench mailboxes`. Rank 0 of a team copies.

package import Platform

/// Measures how many bytes per second one thread can copy with memcpy. A mailbox writes and reads each message once, so
/// it cannot be faster than this rate.
package func copyRate(bytes: Int, team: WorkerTeam) throws -> Double {
    let source = try writtenPages(bytes: bytes)
    let target = try writtenPages(bytes: bytes)
    let repeats = min(10_000, max(2, (16 << 20) / bytes))
    let rates = (0..<5).map { _ in
        let seconds = team.run { rank in
            if rank > 0 { return }
            for i in 0..<repeats {
                unsafe source.pointer[i % bytes] = UInt8(truncatingIfNeeded: i)
                unsafe UnsafeMutableRawPointer(target.pointer).copyMemory(from: source.pointer, byteCount: bytes)
            }
        }
        return Double(repeats * bytes) / seconds
    }
    return rates.max()!
}

/// Memory that has pages of its own. Unwritten pages all map to one page of zeros, which would stay in the caches.
func writtenPages(bytes: Int) throws(InputError) -> PageBuffer<UInt8> {
    let pages = try PageBuffer<UInt8>(count: bytes, hugePages: true)
    unsafe pages.pointer.update(repeating: 1, count: bytes)
    return pages
}
