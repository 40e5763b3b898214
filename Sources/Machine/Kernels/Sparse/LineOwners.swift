// Divides a shared vector among its owners, cache line by cache line.

/// Gives each cache line of a vector of floats to one of `count` owners. An entry of `SparseEntries` covers `width`
/// adjacent elements, and belongs to the owner of the first one.
///
/// A hash chooses the owner. With ranges, one owner would get all frequent features if they come first.
package struct LineOwners: Sendable {
    package let count: Int

    package init(count: Int) { self.count = count }

    /// Fibonacci hashing of the line's number (Knuth, "The Art of Computer Programming", volume 3, section 6.4).
    @inline(__always) package func owner(of element: UInt32) -> Int {
        let line = element &>> 4  // 16 floats per cache line
        let hash = line &* 0x9E37_79B9
        // Scales the hash from 0..<2^32 to 0..<count.
        return Int(truncatingIfNeeded: (UInt64(hash) &* UInt64(truncatingIfNeeded: count)) &>> 32)
    }

    /// Replaces `grouped` by the entries of `list`, in the order of their owners. The entries of one owner keep their
    /// order. Owner n gets those from `starts[n]` up to `starts[n + 1]`.
    ///
    /// `places` is scratch space for `count` + 1 numbers. Other cores read `starts`, so it is written only once.
    package func group(
        _ list: SparseEntries, into grouped: SparseVector, starts: UnsafeMutablePointer<UInt32>,
        places: UnsafeMutablePointer<UInt32>
    ) {
        grouped.removeAll()
        let target = unsafe grouped.extend(by: list.count)
        @inline(__always) func countingSort(width: Int) {
            let entries = unsafe SparseEntries(list.words, count: list.count, width: width)
            unsafe places.update(repeating: 0, count: count &+ 1)
            for entry in unsafe 0..<entries.count { unsafe places[owner(of: entries.index(entry)) &+ 1] &+= 1 }
            for owner in 0..<count { unsafe places[owner &+ 1] &+= places[owner] }
            unsafe starts.update(from: places, count: count &+ 1)
            // From here on, `places[n]` is the position of owner n's next entry.
            let entryWords = width &+ 1
            for entry in unsafe 0..<entries.count {
                let cursor = unsafe places + owner(of: entries.index(entry))
                let position = unsafe cursor.pointee
                unsafe cursor.pointee = position &+ 1
                let from = unsafe UnsafeRawPointer(entries.words + entry &* entryWords)
                let to = unsafe UnsafeMutableRawPointer(target + Int(position) &* entryWords)
                if width == 1 {
                    unsafe to.storeBytes(of: from.loadUnaligned(as: UInt64.self), as: UInt64.self)
                } else {
                    unsafe to.copyMemory(from: from, byteCount: 4 &* entryWords)
                }
            }
        }
        // The width 1 gets its own inlined copy, in which the width is a constant.
        if grouped.width == 1 { countingSort(width: 1) } else { countingSort(width: grouped.width) }
    }

    /// Multiplies the elements of `x` that belong to `owner` by `factor`. `width` is that of the lists' entries.
    package func decay(_ x: UnsafeMutableBufferPointer<Float>, by factor: Float, width: Int, of owner: Int) {
        // Single floats have one owner for each cache line of 16. Wider entries each have their own.
        let length = width == 1 ? 16 : width
        for first in stride(from: 0, to: x.count, by: length) where self.owner(of: UInt32(first)) == owner {
            unsafe Kernels.decay(x.baseAddress! + first, by: factor, count: min(length, x.count - first))
        }
    }
}
