// Keeps the pages of a buffer mapped while a host program still has arrays that point to them.

internal import Glibc
internal import Synchronization

/// Keeps the `PageBuffer` at an address mapped for as long as this object exists, even after the buffer is destroyed.
package final class HeldPages: Sendable {
    /// For each held address: the number of holders, and the buffer's size if it has already been destroyed.
    private static let all = Locked<[UInt: (holders: Int, bytesToUnmap: Int?)]>([:])
    /// Whether any pages were ever held. If not, destroying a buffer needs no lock.
    private static let isUsed = Atomic(false)

    private let address: UInt

    /// `address` must be the start of a buffer that is alive during this call, and is not resized afterwards.
    package init(_ address: UInt) {
        self.address = address
        // Relaxed: the caller keeps the buffer alive during this call, which orders this store before the buffer's
        // destruction.
        Self.isUsed.store(true, ordering: .relaxed)
        Self.all.withLock { $0[address, default: (0, nil)].holders += 1 }
    }

    deinit {
        let bytes = Self.all.withLock { [address] all -> Int? in
            all[address]?.holders -= 1
            return all[address]?.holders == 0 ? all.removeValue(forKey: address)?.bytesToUnmap : nil
        }
        if let bytes { unsafe munmap(UnsafeMutableRawPointer(bitPattern: address), bytes) }
    }

    /// Unmaps the pages of a destroyed buffer. If they are held, the last holder unmaps them later.
    @unsafe static func unmap(_ address: UInt, byteCount: Int) {
        let isHeld =
            isUsed.load(ordering: .relaxed)
            && all.withLock { all in
                all[address]?.bytesToUnmap = byteCount
                return all[address] != nil
            }
        if !isHeld { unsafe munmap(UnsafeMutableRawPointer(bitPattern: address), byteCount) }
    }
}
