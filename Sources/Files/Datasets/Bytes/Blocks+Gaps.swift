// Compacts arrays on all cores.

internal import Platform

extension Blocks {
    /// Removes the gaps between ascending `ranges`, by moving their elements down towards `start`. Returns the new
    /// ranges.
    ///
    /// Threads move ranges in parallel, so one thread could overwrite the end of the previous range before it has been
    /// moved. These ends are therefore saved first, in about `spareBytes` of memory.
    @discardableResult package static func closeGaps<Element: BitwiseCopyable>(
        between ranges: [Range<Int>], in start: UnsafeMutablePointer<Element>, spareBytes: Int = 4 << 20
    ) -> [Range<Int>] {
        let targets = consecutiveRanges(ranges.map(\.count))
        // Pieces of the ranges that move together. A batch ends when its saved ends take `spareBytes`.
        var batch: [(from: Range<Int>, shift: Int)] = []
        var savedBytes = 0
        for (range, target) in zip(ranges, targets) where range != target {
            let shift = range.lowerBound - target.lowerBound
            for first in stride(from: range.lowerBound, to: range.upperBound, by: usualLength) {
                let piece = first..<min(range.upperBound, first + usualLength)
                batch.append((piece, shift))
                savedBytes += min(shift, piece.count) * MemoryLayout<Element>.stride
                if savedBytes < spareBytes { continue }
                unsafe moveDown(batch, in: start)
                batch = []
                savedBytes = 0
            }
        }
        unsafe moveDown(batch, in: start)
        return targets
    }

    /// Moves each piece down by its `shift`, in parallel. The tails, which the next piece may overwrite, are copied
    /// first.
    private static func moveDown<Element: BitwiseCopyable>(
        _ pieces: [(from: Range<Int>, shift: Int)], in start: UnsafeMutablePointer<Element>
    ) {
        let tails = pieces.map { $0.from.suffix($0.shift) }
        let copyRanges = consecutiveRanges(tails.map(\.count))
        let copies = UnsafeMutablePointer<Element>.allocate(capacity: copyRanges.last?.upperBound ?? 0)
        defer { unsafe copies.deallocate() }
        forEach(in: tails) { k in
            unsafe (copies + copyRanges[k].lowerBound).initialize(
                from: start + tails[k].lowerBound, count: tails[k].count)
        }
        forEach(in: pieces.map(\.from)) { k in
            let (piece, shift) = pieces[k]
            let headCount = piece.count - tails[k].count
            let target = unsafe start + (piece.lowerBound - shift)
            unsafe target.update(from: start + piece.lowerBound, count: headCount)
            unsafe (target + headCount).update(from: copies + copyRanges[k].lowerBound, count: tails[k].count)
        }
    }
}
