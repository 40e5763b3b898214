// Measures memcpy for `relaxed bench mailboxes`. Rank 0 of a team copies.

package import Platform

/// Measures how many bytes per second one thread can copy with memcpy. A mailbox writes and reads each message once, so
/// it cannot be faster than this rate.
package func copyRate(bytes: Int, team: WorkerTeam) throws -> Double {
    let source = try PageBuffer<UInt8>(count: bytes, hugePages: true)
    let target = try PageBuffer<UInt8>(count: bytes, hugePages: true)
    // Pages that were never written all map to one page of zeros, which would stay in the caches.
    unsafe source.pointer.update(repeating: 1, count: bytes)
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
