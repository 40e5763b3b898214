// Formats many lines on all cores while it writes earlier lines to a file. One thread at a time may use a `BlockText`.

/// A long text that is formatted on demand, block by block, so that it need not fit into memory.
@safe package struct BlockText {
    /// Writes the given lines at the pointer `text`, and advances the pointer past them. It may also overwrite the next
    /// `spareBytes` bytes. It runs on several threads at once.
    package typealias Format = (_ lines: Range<Int>, _ text: inout UnsafeMutablePointer<UInt8>) -> Void

    package static let spareBytes = 64
    private static let blockBytes = 256 << 10
    /// The number of blocks that are formatted in parallel while the previous ones are written. More would not help,
    /// because one thread does all the writing.
    private static let blocksPerRound = 64

    /// The texts before and after the lines.
    package var head = ""
    package var tail = ""
    private let lineCount: Int
    private let mostBytesPerLine: Int
    private let format: Format

    package init(lines: Int, mostBytesPerLine: Int, format: @escaping Format) {
        lineCount = lines
        self.mostBytesPerLine = max(1, mostBytesPerLine)
        unsafe self.format = format
    }

    /// The whole text. Throws if there is no memory for formatting.
    package func string() throws(InputError) -> String {
        var bytes = Array(head.utf8)
        unsafe try forEachBlock { block in
            unsafe bytes.append(contentsOf: block)
            return true
        }
        return String(decoding: bytes + tail.utf8, as: UTF8.self)
    }

    /// Writes the text as the whole content of `path`. `option` names the file in errors.
    package func write(to path: String, option: String? = nil) throws {
        var file = try AtomicFile(replacing: path, option: option)
        try file.write(head)
        var failure: FileWriteError?
        unsafe try forEachBlock { block in
            do throws(FileWriteError) { unsafe try file.write(block.span.bytes) } catch { failure = error }
            file.startWritingToDisk()
            return failure == nil
        }
        if let failure { throw failure }
        try file.write(tail)
        try file.commit()
    }

    /// Calls `take` with the formatted blocks in order, until it returns false. The calls may come from different
    /// threads, but never at the same time.
    private func forEachBlock(_ take: (UnsafeBufferPointer<UInt8>) -> Bool) throws(InputError) {
        let blockLines = max(1, Self.blockBytes / mostBytesPerLine)
        let blockCount = (lineCount + blockLines - 1) / blockLines
        // Double buffering: one round of blocks is formatted while the previous round is consumed. Block b lies in slot
        // b % slots of `memory`. The last round is empty, and only consumes.
        let slots = min(blockCount, 2 * Self.blocksPerRound)
        let slotBytes = min(lineCount, blockLines) * mostBytesPerLine + Self.spareBytes
        let memory = try PageBuffer<UInt8>(count: slots * slotBytes)
        let lengths = try PageBuffer<Int>(count: slots)
        var previousRound = 0..<0
        var wantsMore = true
        while wantsMore && previousRound.lowerBound < blockCount {
            let round = previousRound.upperBound..<min(blockCount, previousRound.upperBound + Self.blocksPerRound)
            // Task 0 consumes the previous round, if there is one. Each other task formats a block.
            let consumerTasks = previousRound.isEmpty ? 0 : 1
            Blocks.forEach(of: consumerTasks + round.count, length: 1) { [previousRound] task in
                if task.lowerBound < consumerTasks {
                    wantsMore = previousRound.allSatisfy { block in
                        let start = unsafe memory.pointer + (block % slots) * slotBytes
                        return unsafe take(UnsafeBufferPointer(start: start, count: lengths.pointer[block % slots]))
                    }
                    return
                }
                let block = round.lowerBound + task.lowerBound - consumerTasks
                let start = unsafe memory.pointer + (block % slots) * slotBytes
                var end = unsafe start
                unsafe format(block * blockLines..<min(lineCount, (block + 1) * blockLines), &end)
                unsafe lengths.pointer[block % slots] = end - start
            }
            previousRound = round
            Stage.advance(to: Double(round.lowerBound) / Double(blockCount))  // reports progress
        }
    }
}

extension UnsafeMutablePointer<UInt8> {
    /// Writes an ASCII character, and advances the pointer.
    @inlinable package mutating func put(_ character: Unicode.Scalar) {
        unsafe pointee = UInt8(ascii: character)
        unsafe self += 1
    }
}
