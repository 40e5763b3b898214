// Stores large arrays in pages from the kernel. The arrays can be resized without copying, and bound to memory nodes.
// One thread allocates and resizes a buffer; the owner decides which threads use the elements.

internal import CPlatformShims
internal import Glibc

/// An array in pages of its own. It grows without copying, returns memory when it shrinks, and can be bound to memory
/// nodes by range.
///
/// The elements are 0 at first, and a page takes memory only once it has been touched. Do not use this for small
/// arrays: a buffer takes at least one page (4096 bytes on x86-64) and a system call.
@usableFromInline @safe package struct PageBuffer<Element: BitwiseCopyable>: ~Copyable, @unchecked Sendable {
    // Sendable: `pointer` and `count` change only under exclusive access (`mutating`). The elements are raw memory, and
    // the code that shares them between threads orders the accesses.

    /// The number of elements.
    @usableFromInline package private(set) var count: Int
    @usableFromInline var base: UnsafeMutablePointer<Element>
    private var mappedBytes: Int
    /// The bytes that `MemoryCount` has counted for this buffer.
    private var countedBytes: Int
    private let hugePages: Bool

    /// The bytes that the buffer takes once all of it has been written to: whole pages.
    package var byteCount: Int { mappedBytes }

    /// The bytes that a buffer of `count` elements takes once all of it has been written to.
    package static func byteCount(of count: Int) -> Int {
        Page.roundUp(max(1, count.multiplied(by: MemoryLayout<Element>.stride))) ?? .max
    }

    /// A pointer to the first element, which begins a page. It is valid until the next `resize` or the end of the
    /// buffer's life.
    @inlinable package var pointer: UnsafeMutablePointer<Element> { unsafe base }

    /// A buffer of `count` elements, all zero. `hugePages` requests 2 MiB pages whenever the buffer is at least that
    /// large.
    ///
    /// Throws if the kernel refuses the memory.
    @usableFromInline package init(count: Int, hugePages: Bool = false) throws(InputError) {
        try self.init(count: count, hugePages: hugePages, touching: count)
    }

    /// A buffer of which at most `touching` elements will ever be touched. `MemoryCount` counts only these.
    package init(count: Int, hugePages: Bool = false, touching: Int) throws(InputError) {
        let bytes = try Self.pageBytes(of: count)
        let counted = touching == 0 ? 0 : try Self.pageBytes(of: touching)
        guard MemoryCount.take(counted) else { throw Self.refusal(bytes, ENOMEM) }
        let memory = unsafe mmap(nil, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        guard let memory = unsafe memory, unsafe memory != MAP_FAILED else {
            let error = errno
            MemoryCount.give(back: counted, refusing: bytes)
            throw Self.refusal(bytes, error)
        }
        if hugePages { unsafe Self.adviseHugePages(memory, bytes) }
        self.hugePages = hugePages
        self.count = count
        mappedBytes = bytes
        countedBytes = counted
        unsafe base = memory.bindMemory(to: Element.self, capacity: bytes / max(1, MemoryLayout<Element>.stride))
    }

    deinit {
        unsafe HeldPages.unmap(UInt(bitPattern: base), byteCount: mappedBytes)
        MemoryCount.give(back: countedBytes)
    }

    /// Changes the number of elements, in place or by moving pages, never by copying. New elements are zero.
    ///
    /// Shrinking returns whole pages to the kernel. Pointers into the buffer become invalid.
    package mutating func resize(to newCount: Int) throws(InputError) {
        let bytes = try Self.pageBytes(of: newCount)
        let addedBytes = (newCount == 0 ? 0 : bytes) - countedBytes  // negative when the buffer shrinks
        guard MemoryCount.take(addedBytes) else { throw Self.refusal(bytes, ENOMEM) }
        if bytes != mappedBytes {
            let old = unsafe UnsafeMutableRawPointer(base)
            let growsHuge = hugePages && bytes > mappedBytes
            guard
                let memory = unsafe growsHuge
                    ? relaxed_mremap_huge(old, mappedBytes, bytes) : relaxed_mremap_maymove(old, mappedBytes, bytes)
            else {
                let error = errno
                MemoryCount.give(back: addedBytes, refusing: bytes)
                throw Self.refusal(bytes, error)
            }
            if growsHuge { unsafe Self.adviseHugePages(memory, bytes) }
            unsafe base = memory.bindMemory(to: Element.self, capacity: bytes / max(1, MemoryLayout<Element>.stride))
            mappedBytes = bytes
        }
        countedBytes += addedBytes
        if newCount < count {
            // The unused part of the last page must be zero in case the buffer grows again.
            let used = newCount * MemoryLayout<Element>.stride
            unsafe memset(UnsafeMutableRawPointer(base) + used, 0, bytes - used)
        }
        count = newCount
    }

    /// Returns the pages that lie wholly within `range` to the kernel. Their elements become zero.
    package func release(_ range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "elements \(range) of a buffer of \(count)")
        let first = Page.roundUp(range.lowerBound * MemoryLayout<Element>.stride)!
        let end = range.upperBound * MemoryLayout<Element>.stride / Page.bytes * Page.bytes
        guard first < end else { return }
        // Turns huge pages off. Otherwise the kernel would merge the remaining pages into huge ones, and so map the
        // released memory again.
        if hugePages { unsafe madvise(base, mappedBytes, MADV_NOHUGEPAGE) }
        unsafe madvise(UnsafeMutableRawPointer(base) + first, end - first, MADV_DONTNEED)
    }

    private static func adviseHugePages(_ memory: UnsafeMutableRawPointer, _ bytes: Int) {
        // Only advice: the call fails harmlessly on a kernel without huge pages.
        if bytes >= Page.hugeBytes { unsafe madvise(memory, bytes, MADV_HUGEPAGE) }
    }

    private static func pageBytes(of count: Int) throws(InputError) -> Int {
        precondition(count >= 0, "a buffer of \(count) elements")
        let (bytes, overflow) = count.multipliedReportingOverflow(by: MemoryLayout<Element>.stride)
        guard !overflow, let rounded = Page.roundUp(max(1, bytes)) else {
            // This request always fails. It records a refusal, which `MemoryCount.layOut` then reports.
            _ = MemoryCount.take(.max)
            throw InputError(
                at: MemoryCount.place,
                found: "a request for \(count) elements of \(MemoryLayout<Element>.stride) bytes",
                expected: "a size that fits in memory")
        }
        return rounded
    }

    private static func refusal(_ bytes: Int, _ errorNumber: Int32) -> InputError {
        InputError(
            at: MemoryCount.place,
            found: "a request for \(bytes) bytes that the kernel refuses (\(describe(errorNumber: errorNumber)))",
            expected: "a size that fits in memory")
    }
}

/// The kernel's page size.
package enum Page {
    /// 4 KiB on x86-64; 4, 16 or 64 KiB on arm64.
    package static let bytes = sysconf(Int32(_SC_PAGESIZE))
    /// The size of a transparent huge page on x86-64, and on arm64 with 4 KiB pages.
    static let hugeBytes = 2 << 20

    /// The next multiple of the page size; nil on overflow.
    static func roundUp(_ size: Int) -> Int? {
        let (sum, overflow) = size.addingReportingOverflow(bytes - 1)
        return overflow ? nil : sum / bytes * bytes
    }
}
