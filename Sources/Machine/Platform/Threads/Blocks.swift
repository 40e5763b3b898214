// Runs a loop over rows or features on all cores.

internal import Synchronization

/// Loops that are cut into blocks of a fixed length, which the calling thread and the spare cores claim one by one.
///
/// The blocks depend only on `count` and `length`, so a sum over them in order does not depend on the number of
/// threads. A block should take 50 microseconds or more. A loop of one block starts no thread.
///
/// The body runs on several threads at once, so it may write only to memory of its own block. All its writes are
/// visible when the call returns. It may itself call `Blocks`: the inner loop then runs on its own thread.
@usableFromInline package enum Blocks {
    /// The default block length. It suits loops that take about a nanosecond per element.
    @usableFromInline package static let usualLength = 1 << 16

    /// The number of threads that would work on a long loop if this thread started one. No result may depend on it.
    package static var threadCount: Int { SpareThreads.count }

    /// From now on, at most `count` threads work on a loop. This is for processes that share their machine with many
    /// others.
    package static func limitThreads(to count: Int) { SpareThreads.requestedLimit.store(count, ordering: .relaxed) }

    /// Calls `body` with each block of `0..<count`. All blocks but the last have `length` elements.
    @usableFromInline
    package static func forEach(of count: Int, length: Int = usualLength, _ body: (Range<Int>) -> Void) {
        precondition(count >= 0 && length > 0, "blocks of \(length) in \(count) elements")
        SpareThreads.run(tasks: (count + length - 1) / length) { number in
            body(number * length..<min(count, (number + 1) * length))
        }
    }

    /// The results of `body` for the blocks of `0..<count`, in the order of the blocks.
    @usableFromInline package static func map<Result>(
        of count: Int, length: Int = usualLength, _ body: (Range<Int>) -> Result
    ) -> [Result] {
        let blocks = (count + length - 1) / length
        return unsafe [Result](uninitialised: blocks) { buffer, initialised in
            let results = unsafe buffer
            forEach(of: count, length: length) { block in
                unsafe results.initializeElement(at: block.lowerBound / length, to: body(block))
            }
            initialised = blocks
        }
    }

    /// The sum of the results of `body`, added in the order of the blocks.
    @usableFromInline package static func sum<Sum: AdditiveArithmetic>(
        of count: Int, length: Int = usualLength, _ body: (Range<Int>) -> Sum
    ) -> Sum {
        map(of: count, length: length, body).reduce(.zero, +)
    }

    /// Whether `predicate` is true for all blocks. Blocks are skipped once one has failed, and no thread starts if the
    /// first one fails.
    package static func allSatisfy(
        of count: Int, length: Int = usualLength, _ predicate: (Range<Int>) -> Bool
    ) -> Bool {
        guard predicate(0..<min(count, length)) else { return false }
        // Relaxed: the end of the loop orders the stores before the last load.
        let holds = Atomic(true)
        forEach(of: count, length: length) { block in
            let isChecked = block.lowerBound == 0
            guard !isChecked, holds.load(ordering: .relaxed) else { return }
            if !predicate(block) { holds.store(false, ordering: .relaxed) }
        }
        return holds.load(ordering: .relaxed)
    }

    /// Returns the offset of each block's output, given the output's `size` for each block. An extra last element holds
    /// the total.
    package static func starts(of count: Int, length: Int = usualLength, size: (Range<Int>) -> Int) -> [Int] {
        var starts = [0]
        for size in map(of: count, length: length, size) { starts.append(starts[starts.count - 1] + size) }
        return starts
    }

    /// The block length for loops that copy. A block fills one huge page, so that two threads seldom wait for the
    /// kernel to clear the same page.
    package static func copyLength<Element>(of _: Element.Type) -> Int {
        max(1, Page.hugeBytes / MemoryLayout<Element>.stride)
    }

    /// A copy of `elements`.
    package static func copy<Element: BitwiseCopyable>(of elements: UnsafeBufferPointer<Element>) -> [Element] {
        unsafe array(of: elements.count, length: copyLength(of: Element.self)) { block, target in
            unsafe (target + block.lowerBound).initialize(
                from: elements.baseAddress! + block.lowerBound, count: block.count)
        }
    }

    /// Builds an array of `count` elements in parallel. `fill` gets a block and the start of the whole array, and must
    /// initialise the elements of that block.
    @usableFromInline package static func array<Element>(
        of count: Int, length: Int = usualLength, _ fill: (Range<Int>, UnsafeMutablePointer<Element>) -> Void
    ) -> [Element] {
        unsafe [Element](uninitialised: count) { buffer, initialised in
            guard let start = buffer.baseAddress else { return }
            unsafe Page.adviseHuge(within: UnsafeMutableRawBufferPointer(buffer))
            forEach(of: count, length: length) { unsafe fill($0, start) }
            initialised = count
        }
    }
}

extension WorkerTeam {
    /// Like `Blocks.forEach`, but runs on this team's threads. If `Blocks.forEach` can use more threads than the team
    /// has, it is called instead.
    ///
    /// The team's workers get consecutive blocks. Has the same restrictions as `run`.
    package func forEachBlock(of count: Int, length: Int, _ body: @Sendable (Range<Int>) -> Void) {
        let blocks = (count + length - 1) / length
        let workers = self.count
        if min(blocks, Affinity.processCPUCount) > workers, Blocks.threadCount > workers {
            return Blocks.forEach(of: count, length: length, body)
        }
        run { rank in
            for number in blocks * rank / workers..<blocks * (rank + 1) / workers {
                body(number * length..<min(count, (number + 1) * length))
            }
        }
    }
}
