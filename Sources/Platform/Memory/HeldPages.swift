// Keeps the pages of a buffer mapped while a host program still has arrays that point to them. Any thread may use it.

internal import Glibc
internal import Synchronization

/// As long as this exists, the `PageBuffer` that begins at its address stays mapped, even after its own end.
package final class HeldPages: Sendable {
    /// For each held address: the number of holders, and the size of the buffer once it has ended.
    private static let all = Locked<[UInt: (holders: Int, endedBytes: Int?)]>([:])
    /// Whether `all` was ever used. Without a host, buffers take no lock.
    private static let isUsed = Atomic(false)

    private let address: UInt

    /// `address` must be the start of a buffer that is alive during this call, and is not resized afterwards.
    package init(_ address: UInt) {
        self.address = address
        // Relaxed: whatever keeps the buffer alive during this call also orders the store before the buffer's end.
        Self.isUsed.store(true, ordering: .relaxed)
        Self.all.withLock { $0[address, default: (0, nil)].holders += 1 }
    }

    deinit {
        let bytes = Self.all.withLock { [address] all -> Int? in
            all[address]?.holders -= 1
            return all[address]?.holders == 0 ? all.removeValue(forKey: address)?.endedBytes : nil
        }
        if let bytes { unsafe munmap(UnsafeMutableRawPointer(bitPattern: address), bytes) }
    }

    /// Unmaps the pages of a buffer that ends: now, or when their last holder ends.
    @unsafe static func unmap(_ address: UInt, byteCount: Int) {
        let isHeld =
            isUsed.load(ordering: .relaxed)
            && all.withLock { all in
                all[address]?.endedBytes = byteCount
                return all[address] != nil
            }
        if !isHeld { unsafe munmap(UnsafeMutableRawPointer(bitPattern: address), byteCount) }
    }
}
