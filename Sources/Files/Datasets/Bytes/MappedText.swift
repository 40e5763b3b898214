// Maps an uncompressed file into memory, and delivers its text in portions called rounds. The reading thread asks for
// each round, and a worker prepares the next one.

internal import Glibc
internal import Platform

/// The lines of a memory-mapped file. Each portion (round) is released after it has been read, so that at most two are
/// in memory.
@safe final class MappedText: TextSource {
    private let base: UnsafeMutablePointer<UInt8>
    private let byteCount: Int
    private let mappedBytes: Int
    private let roundBytes: Int
    private let truncationGuard: MappingGuard
    private var round = 0..<0
    private var releasedBytes = 0
    private static let pageBytes = sysconf(Int32(_SC_PAGESIZE))

    /// Maps the open file. The caller may close it afterwards.
    init(descriptor: Int32, byteCount: Int, roundBytes: Int, name: String) throws(InputError) {
        let pageBytes = Self.pageBytes
        self.byteCount = byteCount
        self.roundBytes = roundBytes
        // Map an extra page of zeros, because the parser reads a few bytes ahead.
        let mappedBytes = (byteCount + pageBytes - 1) / pageBytes * pageBytes + pageBytes
        self.mappedBytes = mappedBytes
        let reserved = unsafe mmap(nil, mappedBytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        guard let reserved = unsafe reserved, unsafe reserved != MAP_FAILED else {
            throw InputError(at: name, found: "\(byteCount) bytes, too many to map", expected: "a smaller file")
        }
        unsafe base = reserved.assumingMemoryBound(to: UInt8.self)
        let file = unsafe mmap(reserved, byteCount, PROT_READ, MAP_PRIVATE | MAP_FIXED, descriptor, 0)
        guard unsafe file != MAP_FAILED else {
            unsafe munmap(reserved, mappedBytes)
            throw InputError(at: name, found: "a file that cannot be mapped", expected: "a regular file")
        }
        truncationGuard = unsafe MappingGuard(UnsafeRawBufferPointer(start: reserved, count: byteCount), name: name)
    }

    deinit { unsafe munmap(base, mappedBytes) }

    func nextRound() -> UnsafeBufferPointer<UInt8>? {
        let begin = round.upperBound
        if begin == byteCount { return nil }
        Stage.advance(to: Double(begin) / Double(byteCount))
        round = begin..<endOfWholeLines(from: begin, to: min(begin + roundBytes, byteCount))
        return unsafe UnsafeBufferPointer(start: base + begin, count: round.count)
    }

    /// Releases everything before this round, and asks the kernel to read the next one from disk.
    ///
    /// This is done for whole rounds, not for chunks, because every call interrupts all processors that run workers.
    func prepareNext() {
        advise(releasedBytes..<round.lowerBound, MADV_DONTNEED)
        releasedBytes = round.lowerBound
        advise(round.upperBound..<min(round.upperBound + roundBytes, byteCount), MADV_WILLNEED)
    }

    /// Returns the end of the last whole line in `begin..<limit`. If no line ends in that range, returns the end of the
    /// line that continues past `limit`.
    private func endOfWholeLines(from begin: Int, to limit: Int) -> Int {
        if limit == byteCount { return limit }
        let text = unsafe UnsafeBufferPointer(start: base, count: byteCount)
        return unsafe endOfLastLine(in: text, begin..<limit) ?? endOfLine(in: text, from: limit)
    }

    /// Advises the kernel on all pages that a range touches. If a released page is needed again, the kernel reloads it.
    private func advise(_ range: Range<Int>, _ advice: Int32) {
        let pageBytes = Self.pageBytes
        let begin = range.lowerBound / pageBytes * pageBytes
        let end = (range.upperBound + pageBytes - 1) / pageBytes * pageBytes
        if begin < end { unsafe madvise(base + begin, end - begin, advice) }
    }
}
