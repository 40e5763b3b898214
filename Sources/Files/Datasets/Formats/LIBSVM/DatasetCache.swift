// Reads and writes the binary cache of a data set. The reading thread writes it; all workers load it.
//
// Layout, little-endian: `CacheHeader` (20 words of 8 bytes), 8-byte row offsets (rows + 1), 4-byte indices, float
// values, float labels. If floats cannot represent all labels exactly, the labels follow again as 8-byte floats. If
// these are not exact either, their 2-byte remainders follow.

internal import Glibc
internal import Platform

/// A cache file.
struct DatasetCache {
    let path: String
    /// The file whose rows the cache holds. The cache is no more readable than that file.
    let source: String
    /// For rows in libffm's format `FIELD:INDEX:VALUE`: the number of fields that get features of their own. Nil if it
    /// is to be derived from the rows.
    let fieldCount: Int?

    /// Replaces the cache. Other processes read either the old one or the new one, never a part.
    func write(_ rows: ParsedRows, stamp: SourceStamp) throws {
        let dataset = rows.dataset
        var file = try AtomicFile(replacing: path, option: "\(Setting.cache)", copying: [source])
        var header = CacheHeader(rows, stamp: stamp, rowsChoseFields: fieldCount == nil)
        let sections = unsafe CacheSection.all(
            header, dataset.rows, dataset.labels.doubles, dataset.labels.remainders.baseAddress)
        for k in unsafe sections.indices { header.checksums[k] = unsafe Checksum.of(sections[k].content) }
        try unsafe file.write(header.words.span.bytes)
        for k in unsafe sections.indices {
            try unsafe file.write(sections[k].content.bytes)
        }
        withExtendedLifetime(dataset) {}
        try file.commit()
    }

    /// Loads the data set. Returns nil if there is no cache, if the source has changed since, or if the cache has
    /// another format version or other fields.
    ///
    /// Throws if the file is not a cache, or if it is truncated or damaged.
    func load(stamp: SourceStamp, team: WorkerTeam) throws(InputError) -> ParsedRows? {
        // Opening a pipe must not wait for a writer.
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        // A name that is too long for the file system, or another user's private cache, counts as no cache.
        if descriptor < 0 && (errno == ENOENT || errno == ENAMETOOLONG || errno == EACCES) { return nil }
        defer { if descriptor >= 0 { close(descriptor) } }
        var status = stat()
        guard unsafe descriptor >= 0 && fstat(descriptor, &status) == 0 else {
            throw refusal(unsafe String(cString: strerror(errno)).lowercased())
        }
        guard status.st_mode & S_IFMT == S_IFREG else { throw refusal("a directory, pipe or device") }
        var words = [UInt64](repeating: 0, count: CacheHeader.wordCount)
        let headerBytes = unsafe pread(descriptor, &words, CacheHeader.byteCount, 0)
        // The first two words are the magic number and the version.
        guard headerBytes >= 16, words[0] == CacheHeader.magic else { throw refusal("another kind of file") }
        if !CacheHeader.versions.contains(words[1]) { return nil }
        let header = CacheHeader(words: words)
        // `header.words` computes the header's checksum anew, so the comparison verifies it.
        guard headerBytes == CacheHeader.byteCount, words == header.words, header.fileBytes == Int(status.st_size)
        else {
            throw refusal("a truncated or damaged cache")
        }
        guard header.stamp == stamp, header.suits(fieldCount: fieldCount) else { return nil }
        // The source may have become private since the cache was written.
        CopyPermissions(of: [source]).restrict(descriptor)

        let rowOffsets = try PageBuffer<Int>(count: header.rowCount + 1)
        let indices = try PageBuffer<UInt32>(count: header.nonzeroCount, hugePages: true)
        let values = try PageBuffer<Float>(count: header.nonzeroCount, hugePages: true)
        let labels = try PageBuffer<Float>(count: header.rowCount)
        let doubles = try PageBuffer<Double>(count: header.doubleCount)
        let remainders = try PageBuffer<Int16>(count: header.remainderCount)
        let rows = unsafe CSRRows(
            rowOffsets: rowOffsets.pointer, indices: indices.pointer, values: values.pointer, labels: labels.pointer,
            rowCount: header.rowCount)
        let sections = unsafe CacheSection.all(header, rows, doubles.pointer, remainders.pointer)
        let checksums = unsafe read(sections, from: descriptor, team)
        guard checksums == header.checksums, unsafe isSound(rows, doubles.pointer, header, team)
        else { throw refusal("a damaged cache") }
        let dataset = SparseDataset(
            name: source, featureCount: header.featureCount, countsFromZero: header.countsFromZero,
            nonzeros: NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values),
            labels: header.doubleCount == 0
                ? LabelPages(labels) : LabelPages(labels, ExactLabels(values: doubles, remainders: remainders)))
        return ParsedRows(dataset: dataset, textBytes: header.textBytes, fieldCount: header.fieldCount)
    }

    /// Reads all sections. Each worker reads a share of every section. Returns their checksums, or nil if the file
    /// cannot be read to its end.
    private func read(_ sections: [CacheSection], from descriptor: Int32, _ team: WorkerTeam) -> [UInt64]? {
        let checksums = unsafe Locked<[UInt64]?>(Array(repeating: 0, count: sections.count))
        // Each worker fills its own blocks.
        nonisolated(unsafe) let sections = unsafe sections
        team.run { rank in
            for k in unsafe sections.indices {
                let section = unsafe sections[k]
                let blocks = unsafe (section.content.count + Checksum.blockBytes - 1) / Checksum.blockBytes
                var sum: UInt64 = 0
                for number in blocks * rank / team.count..<blocks * (rank + 1) / team.count {
                    let begin = number * Checksum.blockBytes
                    let end = unsafe min(section.content.count, begin + Checksum.blockBytes)
                    let block = unsafe UnsafeRawBufferPointer(rebasing: section.content[begin..<end])
                    guard unsafe fill(block, from: descriptor, at: section.position + begin) else {
                        checksums.withLock { $0 = nil }
                        return
                    }
                    unsafe sum &+= Checksum.ofBlock(number, block)
                }
                checksums.withLock { $0?[k] &+= sum }
            }
        }
        return checksums.withLock { $0 }
    }

    /// Reads a block from its position in the file; returns false if the file ends too early.
    private func fill(_ block: UnsafeRawBufferPointer, from descriptor: Int32, at position: Int) -> Bool {
        var done = 0
        while done < block.count {
            let target = unsafe UnsafeMutableRawPointer(mutating: block.baseAddress! + done)
            let count = unsafe pread(descriptor, target, block.count - done, position + done)
            if count > 0 {
                done += count
            } else if count == 0 || errno != EINTR {
                return false
            }
        }
        return true
    }

    /// Whether the arrays are valid sparse rows. This check keeps a damaged cache from causing out-of-bounds accesses.
    private func isSound(
        _ rows: CSRRows, _ doubles: UnsafePointer<Double>, _ header: CacheHeader, _ team: WorkerTeam
    ) -> Bool {
        let isSound = unsafe Locked(
            rows.rowOffsets[0] == 0 && rows.rowOffsets[header.rowCount] == header.nonzeroCount
                && header.featureCount <= Int(UInt32.max))
        // The arrays are only read, and do not change before the team has finished.
        nonisolated(unsafe) let doubles = unsafe doubles
        team.run { rank in
            for row in header.rowCount * rank / team.count..<header.rowCount * (rank + 1) / team.count {
                let begin = unsafe rows.rowOffsets[row]
                let end = unsafe rows.rowOffsets[row + 1]
                var smallestNextIndex = 0
                var isRowSound =
                    unsafe begin >= 0 && begin <= end && end <= header.nonzeroCount && rows.labels[row].isFinite
                    && (header.doubleCount == 0 || doubles[row].isFinite)
                if isRowSound {
                    for k in begin..<end {
                        let index = unsafe Int(rows.indices[k])
                        isRowSound = unsafe isRowSound && index >= smallestNextIndex && rows.values[k].isFinite
                        smallestNextIndex = index + 1
                    }
                }
                if !isRowSound || smallestNextIndex > header.featureCount {
                    isSound.withLock { $0 = false }
                    return
                }
            }
        }
        return isSound.withLock { $0 }
    }

    private func refusal(_ found: String) -> InputError {
        InputError(
            at: path, found: found, expected: "a cache written by `\(Setting.cache)`, or no file at this path")
    }
}

/// The header of a cache file.
private struct CacheHeader {
    static let magic = UInt64(littleEndian: 0x3152_5343_4152_4C52)  // "RLRACSR1"
    /// The format versions for 1-based and for 0-based features, in that order. Both have the same layout.
    static let versions: [UInt64] = [5, 6]
    static let wordCount = 20
    static let byteCount = wordCount * 8
    /// An upper limit for the counts in a header. No real data set reaches it, and sizes computed from it cannot
    /// overflow.
    private static let greatestCount: UInt64 = 1 << 48

    let countsFromZero: Bool
    let stamp: SourceStamp
    let rowCount: Int
    let nonzeroCount: Int
    let featureCount: Int
    let textBytes: Int
    /// The number of labels stored as 8-byte floats, and of their remainders. Each is either 0 or the number of rows.
    let doubleCount: Int
    let remainderCount: Int
    /// The number of libffm fields with which the rows were read; nil if they have no fields.
    let fieldCount: Int?
    /// Whether the rows have decided `fieldCount`, rather than a model or a training file.
    let rowsChoseFields: Bool
    /// The checksum of each section, in the order of the file.
    var checksums: [UInt64] = [0, 0, 0, 0, 0, 0]

    init(_ rows: ParsedRows, stamp: SourceStamp, rowsChoseFields: Bool) {
        let dataset = rows.dataset
        self.stamp = stamp
        self.rowsChoseFields = rowsChoseFields
        fieldCount = rows.fieldCount
        countsFromZero = dataset.countsFromZero
        rowCount = dataset.rowCount
        nonzeroCount = dataset.nonzeroCount
        featureCount = dataset.featureCount
        textBytes = rows.textBytes
        doubleCount = unsafe dataset.labels.doubles == nil ? 0 : dataset.rowCount
        remainderCount = unsafe dataset.labels.remainders.count
    }

    /// Parses the header from its stored words. Impossibly large counts are capped, so that `fileBytes` neither
    /// overflows nor matches the size of a real file.
    init(words: [UInt64]) {
        func count(_ word: UInt64) -> Int { Int(min(word, Self.greatestCount)) }
        countsFromZero = words[1] == Self.versions[1]
        stamp = SourceStamp(
            bytes: Int(truncatingIfNeeded: words[2]), seconds: Int(truncatingIfNeeded: words[3]),
            nanoseconds: Int(truncatingIfNeeded: words[4]))
        rowCount = count(words[5])
        nonzeroCount = count(words[6])
        featureCount = count(words[7])
        textBytes = count(words[8])
        doubleCount = words[9] == 0 ? 0 : rowCount
        remainderCount = words[10] == 0 ? 0 : rowCount
        fieldCount = words[11] == 0 ? nil : count(words[11])
        rowsChoseFields = words[12] != 0
        checksums = Array(words[13..<19])
    }

    /// Whether the text would give these rows if it were read with the fields `wanted`.
    func suits(fieldCount wanted: Int?) -> Bool {
        fieldCount == nil || fieldCount == wanted || (wanted == nil && rowsChoseFields)
    }

    /// The header as stored in the file. Its own checksum is the last word.
    var words: [UInt64] {
        let numbers = [
            stamp.bytes, stamp.seconds, stamp.nanoseconds, rowCount, nonzeroCount, featureCount, textBytes, doubleCount,
            remainderCount, fieldCount ?? 0, rowsChoseFields ? 1 : 0,
        ]
        let words =
            [Self.magic, Self.versions[countsFromZero ? 1 : 0]] + numbers.map { UInt64(truncatingIfNeeded: $0) }
            + checksums
        return words + [unsafe words.withUnsafeBytes { unsafe Checksum.of($0) }]
    }

    /// Bytes of the whole file.
    var fileBytes: Int {
        Self.byteCount + 8 * (rowCount + 1) + 8 * nonzeroCount + 4 * rowCount + 8 * doubleCount + 2 * remainderCount
    }
}

/// An array of a cache, and its position in the file.
@unsafe private struct CacheSection {
    let content: UnsafeRawBufferPointer
    let position: Int

    /// The arrays in the order of the file.
    static func all(
        _ header: CacheHeader, _ rows: CSRRows, _ doubles: UnsafePointer<Double>?, _ remainders: UnsafePointer<Int16>?
    ) -> [CacheSection] {
        let arrays = unsafe [
            UnsafeRawBufferPointer(start: rows.rowOffsets, count: 8 * (header.rowCount + 1)),
            UnsafeRawBufferPointer(start: rows.indices, count: 4 * header.nonzeroCount),
            UnsafeRawBufferPointer(start: rows.values, count: 4 * header.nonzeroCount),
            UnsafeRawBufferPointer(start: rows.labels, count: 4 * header.rowCount),
            UnsafeRawBufferPointer(start: doubles, count: 8 * header.doubleCount),
            UnsafeRawBufferPointer(start: remainders, count: 2 * header.remainderCount),
        ]
        var position = CacheHeader.byteCount
        return unsafe arrays.map { content in
            defer { position += content.count }
            return unsafe CacheSection(content: content, position: position)
        }
    }
}
