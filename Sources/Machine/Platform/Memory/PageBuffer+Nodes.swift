// Places the pages of a buffer on memory nodes. Runs on the thread that sets up a run, while no other thread uses the
// buffer.
//
// A range named `range` holds indices of elements. One named `pages` holds byte offsets, which lie on page boundaries.

internal import CNUMA
internal import Glibc

extension PageBuffer {
    /// Puts the pages that hold `range` on a memory node, whether they have been touched already or not.
    ///
    /// Pages that are only partly in `range` are included. The node is a preference: if it is full, the kernel takes
    /// another. Does nothing without NUMA, or if the process was started with a memory policy, which this would
    /// override.
    package func bind(_ range: Range<Int>, toNode node: Int) { bind(NodeRanges(range, over: [node])) }

    /// Puts the pages of each piece on its nodes. If a piece has several nodes, its pages are interleaved over them.
    ///
    /// Otherwise like `bind(_:toNode:)`. A page that two pieces share is placed like the later piece.
    package func bind(_ ranges: NodeRanges) {
        guard NUMA.mayChooseNodes else { return }
        let validNodes = 0...NUMA.lastNode
        let pieces = ranges.pieces.map { (pages: pageRange(of: $0.range), nodes: $0.nodes.filter(validNodes.contains)) }
            .filter { !$0.nodes.isEmpty && !$0.pages.isEmpty }
        guard let first = pieces.first, let last = pieces.last else { return }
        let areAllOnOneNode = first.nodes.count == 1 && pieces.allSatisfy { $0.nodes == first.nodes }
        if areAllOnOneNode {
            for piece in pieces { setPolicy(of: piece.pages, to: piece.nodes, moving: true) }
            return
        }
        // A huge page lies on a single node, so it cannot follow a boundary between two pieces. Huge pages are
        // therefore allowed only if the pieces are long: on average 16 huge pages for each node of each piece.
        let nodesOfAllPieces = pieces.reduce(0) { $0 + $1.nodes.count }
        let spannedBytes = last.pages.upperBound - first.pages.lowerBound
        let arePiecesLong = spannedBytes >= 16 * Page.hugeBytes * nodesOfAllPieces
        if !arePiecesLong { unsafe madvise(UnsafeMutableRawPointer(base), byteCount, MADV_NOHUGEPAGE) }
        var toCopy = RangeSet<Int>()
        for piece in pieces {
            let pages = arePiecesLong ? roundedToHugePages(piece.pages) : piece.pages
            // The kernel can move existing pages correctly only if the piece is long and belongs on one node. With
            // several nodes, the kernel would not move pages that already lie on any of those nodes. For a short piece,
            // it would move whole huge pages. In both cases `renew` copies the pages instead.
            let canMove = arePiecesLong && piece.nodes.count == 1
            setPolicy(of: pages, to: piece.nodes, moving: canMove)
            if !canMove { toCopy.insert(contentsOf: pages) }
        }
        // Adjacent pieces are copied together, so that even short ones keep all cores busy.
        for pages in toCopy.ranges { renew(pages, keepsHugePages: arePiecesLong) }
    }

    /// Sets the policy for pages that are touched later and, if `moving`, moves those that exist.
    private func setPolicy(of pages: Range<Int>, to nodes: [Int], moving: Bool) {
        if pages.isEmpty { return }
        var mask = [UInt](repeating: 0, count: nodes.max()! / UInt.bitWidth + 1)
        for node in nodes { mask[node / UInt.bitWidth] |= 1 << (node % UInt.bitWidth) }
        // The kernel reads one bit fewer than the given size.
        let bits = UInt(mask.count * UInt.bitWidth + 1)
        let policy = nodes.count > 1 ? MPOL_INTERLEAVE : MPOL_PREFERRED
        let start = unsafe UnsafeMutableRawPointer(base) + pages.lowerBound
        unsafe mbind(start, UInt(pages.count), policy, mask, bits, moving ? UInt32(MPOL_MF_MOVE) : 0)
    }

    /// Copies the touched pages of a range to newly allocated pages, which the kernel takes from the nodes of the
    /// current policy. Addresses do not change.
    package func renew(_ pages: Range<Int>, keepsHugePages: Bool = true) {
        // Aligns the blocks to huge pages, so that each of these is replaced as a whole.
        let alignedStart = unsafe pages.lowerBound - (Int(bitPattern: base) + pages.lowerBound) % Page.hugeBytes
        // A thread takes a block of four slices, and copies one slice at a time through a temporary buffer. So these
        // buffers add at most 25% to the memory.
        let sliceBytes = keepsHugePages ? Page.hugeBytes : Page.hugeBytes / 16
        Blocks.forEach(of: pages.upperBound - alignedStart, length: 4 * sliceBytes) { block in
            for offset in stride(from: block.lowerBound, to: block.upperBound, by: sliceBytes) {
                let start = alignedStart + offset
                renew(withinHugePage: (start..<start + sliceBytes).clamped(to: pages))
            }
        }
    }

    private func renew(withinHugePage pages: Range<Int>) {
        if pages.isEmpty { return }
        let memory = unsafe UnsafeMutableRawPointer(base) + pages.lowerBound
        var residency = [UInt8](repeating: 0, count: pages.count / Page.bytes)
        guard unsafe mincore(memory, residency.count * Page.bytes, &residency) == 0 else { return }
        let copy = UnsafeMutableRawPointer.allocate(byteCount: pages.count, alignment: 64)
        defer { unsafe copy.deallocate() }
        var page = 0
        while page < residency.count {
            // Bit 0 of a page's entry says whether it is in memory. `run` has the next pages that agree in this bit.
            let isResident = residency[page] & 1 != 0
            let run = residency[page...].prefix { ($0 & 1 != 0) == isResident }
            defer { page = run.endIndex }
            // Untouched pages take no space, and swapped-out ones must not be dropped.
            guard isResident else { continue }
            let from = unsafe memory + page * Page.bytes
            let bytes = run.count * Page.bytes
            unsafe memcpy(copy, from, bytes)
            // Drops the pages, so that writing them back allocates new ones.
            unsafe madvise(from, bytes, MADV_DONTNEED)
            unsafe memcpy(from, copy, bytes)
        }
    }

    /// The memory nodes on which the touched pages of `range` lie, ascending, as the kernel reports; empty without
    /// NUMA.
    package func nodes(ofPagesIn range: Range<Int>) -> [Int] { pageCounts(in: range).keys.sorted() }

    /// The number of touched pages of `range` on each memory node, as the kernel reports; empty without NUMA.
    package func pageCounts(in range: Range<Int>) -> [Int: Int] {
        let pages = pageRange(of: range)
        var counts: [Int: Int] = [:]
        for chunk in stride(from: pages.lowerBound, to: pages.upperBound, by: 1024 * Page.bytes) {
            let end = min(pages.upperBound, chunk + 1024 * Page.bytes)
            let pageCount = (end - chunk) / Page.bytes
            var addresses: [UnsafeMutableRawPointer?] = unsafe (0..<pageCount).map { page in
                unsafe UnsafeMutableRawPointer(base) + (chunk + page * Page.bytes)
            }
            var status = [Int32](repeating: -1, count: pageCount)
            // Without target nodes, `move_pages` moves nothing, and reports each page's node in `status`.
            guard unsafe move_pages(0, UInt(pageCount), &addresses, nil, &status, 0) == 0 else { return [:] }
            // A negative status means that the page has not been touched yet.
            for node in status where node >= 0 { counts[Int(node), default: 0] += 1 }
        }
        return counts
    }

    /// The byte offsets of the elements in `range`, extended to whole pages.
    private func pageRange(of range: Range<Int>) -> Range<Int> {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "elements \(range) of a buffer of \(count)")
        let first = range.lowerBound * MemoryLayout<Element>.stride / Page.bytes * Page.bytes
        return first..<Page.roundUp(range.upperBound * MemoryLayout<Element>.stride)!
    }

    /// The range with its ends rounded to the nearest huge-page boundaries, but not beyond the buffer.
    private func roundedToHugePages(_ pages: Range<Int>) -> Range<Int> {
        let address = unsafe Int(bitPattern: base)
        func round(_ offset: Int) -> Int {
            if offset == 0 || offset == byteCount { return offset }
            let border = (address + offset + Page.hugeBytes / 2) / Page.hugeBytes * Page.hugeBytes - address
            return min(max(0, border), byteCount)
        }
        return round(pages.lowerBound)..<round(pages.upperBound)
    }
}
