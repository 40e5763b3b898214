// Opens the file that the user named, and decides how to read it. The reading thread uses this code.

internal import Glibc
package import Platform

/// An open file or standard input.
package struct TextFile: ~Copyable {
    /// `InputError.expected` in errors about a file that changed.
    static let untouched = "a file that no program is writing to"

    /// The path, or `standard input`, for messages.
    let name: String
    let descriptor: Int32
    private let status: stat
    private let isStandardInput: Bool
    /// What the file should hold, for errors.
    private let expected: String

    /// Opens `path`, or standard input for `-`; throws if the file does not exist or is a directory.
    package init(_ path: String, expected: String = "a file of rows LABEL INDEX:VALUE …") throws(InputError) {
        let isStandardInput = path == "-"
        let name = if isStandardInput { "standard input" } else if path.isEmpty { "\"\"" } else { path }
        let descriptor = unsafe isStandardInput ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        var status = stat()
        guard descriptor >= 0, unsafe fstat(descriptor, &status) == 0 else {
            let reason = unsafe errno == ENOENT ? "no such file" : String(cString: strerror(errno)).lowercased()
            throw InputError(at: name, found: reason, expected: expected)
        }
        if status.st_mode & S_IFMT == S_IFDIR {
            close(descriptor)
            throw InputError(at: name, found: "a directory", expected: expected)
        }
        self.name = name
        self.descriptor = descriptor
        self.status = status
        self.isStandardInput = isStandardInput
        self.expected = expected
    }

    /// A placeholder for data that are in memory. It has a name, but no descriptor.
    init(standingFor name: String) {
        self.name = name
        descriptor = -1
        status = stat()
        isStandardInput = false
        expected = ""
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// The size and the modification time of the file when it was opened.
    var stamp: SourceStamp { SourceStamp(status) }

    /// Throws if a regular file has changed since it was opened.
    package func checkUnchanged() throws(InputError) {
        var now = stat()
        guard status.st_mode & S_IFMT == S_IFREG, unsafe fstat(descriptor, &now) == 0 else { return }
        if SourceStamp(now) != stamp {
            throw InputError(at: name, found: "a file that changed while it was read", expected: Self.untouched)
        }
    }

    /// All bytes of the file, which may be a pipe, followed by a zero byte.
    ///
    /// Throws if `recognised` rejects the first bytes (up to 4,096). Also throws if the contents take more than half of
    /// the free memory, since a device may never end.
    package func contents(recognised: (_ head: [UInt8]) -> Bool = { _ in true }) throws(InputError) -> [UInt8] {
        let blocks = try ByteBlocks(descriptor: descriptor, name: name)
        var bytes: [UInt8] = []
        guard recognised(try blocks.head(4_096)) else {
            throw InputError(at: name, found: "another kind of file", expected: expected)
        }
        try MemoryEstimate(Int(status.st_size)).requireFit(at: name, "a file")
        if isRegular, let whole = readInBlocks() {
            try checkUnchanged()
            return whole
        }
        bytes.reserveCapacity(Int(status.st_size) + 1)
        let mostBytes = availableMemoryBytes().map { max($0 / 2, Int(status.st_size)) } ?? .max
        while true {
            let block = unsafe try blocks.next()
            if block.isEmpty { break }
            let total = bytes.count + block.count
            if total >= bytes.capacity {
                try MemoryEstimate(2 * total).requireFit(at: name, "a file")
                bytes.reserveCapacity(2 * total)
            }
            unsafe bytes.append(contentsOf: block)
            if bytes.count > mostBytes {
                throw InputError(
                    at: name, found: "more than \(mostBytes >> 20) MiB", expected: "a file that fits into memory")
            }
        }
        try checkUnchanged()
        bytes.append(0)
        return bytes
    }

    /// Like `TextLines.contents`, but decompresses the file if it is compressed, and converts it from `encoding`.
    package static func decoded(_ path: String, encoding: String?, expected: String, atMost limit: Int)
        throws(InputError) -> (name: String, bytes: [UInt8])
    {
        let file = try TextFile(path, expected: expected)
        var (decoder, isPlainFile) = try file.decoder()
        if let encoding {
            decoder = try EncodingDecoder(decoder, encoding: encoding, name: file.name)
            isPlainFile = false
        }
        if isPlainFile { return try TextLines.contents(of: path, expected: expected, atMost: limit) }
        let block = try PageBuffer<UInt8>(count: 1 << 16)
        var bytes: [UInt8] = []
        while case let count = unsafe try decoder.read(into: block.pointer, capacity: block.count), count > 0 {
            let total = bytes.count + count
            if total > limit { throw InputError(at: file.name, found: "more than \(limit) bytes", expected: expected) }
            if total > bytes.capacity {
                try TextLines.requireMemory(2 * total, toRead: file.name)
                bytes.reserveCapacity(2 * total)
            }
            unsafe bytes.append(contentsOf: UnsafeBufferPointer(start: block.pointer, count: count))
        }
        return (file.name, bytes)
    }

    /// The bytes of a large regular file and a zero byte, read by all cores. Nil if the file is small or a read fails.
    private func readInBlocks() -> [UInt8]? {
        let size = Int(status.st_size)
        let blockBytes = 2 << 20
        let descriptor = descriptor
        guard size > blockBytes else { return nil }
        let hasFailed = Locked(false)
        let bytes: [UInt8] = unsafe Blocks.array(of: size + 1, length: blockBytes) { block, bytes in
            let begin = block.lowerBound
            let end = min(size, block.upperBound)
            if unsafe pread(descriptor, bytes + begin, end - begin, begin) != end - begin {
                hasFailed.withLock { $0 = true }
            }
            if block.contains(size) { unsafe bytes[size] = 0 }
        }
        return hasFailed.withLock { $0 } ? nil : bytes
    }

    /// Whether the file can be mapped; otherwise it can only be read from start to end.
    private var isRegular: Bool { status.st_mode & S_IFMT == S_IFREG && !isStandardInput }

    /// Whether `mapped` can be called.
    var isMappable: Bool { isRegular && status.st_size > 0 }

    func refuseIfEmpty(expected: String = "rows LABEL INDEX:VALUE …") throws(InputError) {
        if isRegular && status.st_size == 0 { throw InputError(at: name, found: "an empty file", expected: expected) }
    }

    /// Maps an uncompressed regular file as text, which is delivered in portions of about `roundBytes`. Default: one
    /// portion. The text stays valid after the file is closed.
    func mapped(roundBytes: Int? = nil) throws(InputError) -> MappedText {
        let byteCount = Int(status.st_size)
        return try MappedText(
            descriptor: descriptor, byteCount: byteCount, roundBytes: roundBytes ?? byteCount, name: name)
    }

    /// A decoder for the file's bytes, and whether the file could be memory-mapped instead. The decoder decompresses
    /// the bytes if they start with the signature of a compression format.
    func decoder() throws(InputError) -> (decoder: any Decoder, canBeMapped: Bool) {
        let blocks = try ByteBlocks(descriptor: descriptor, name: name)
        let hasSkippedZstdFrames = try FileCompression.skipFrames(of: blocks)
        let head = try blocks.head(FileCompression.headBytes)
        if let compression = FileCompression(head: head) {
            return (compression == .gzip ? try GzipDecoder(blocks) : try ArchiveDecoder(blocks), false)
        }
        if hasSkippedZstdFrames && !head.isEmpty { throw blocks.broken("other data follow a skippable zstd frame") }
        if hasSkippedZstdFrames { return (PlainDecoder(blocks), false) }
        if let named = FileCompression(name: name), isRegular {
            throw InputError(at: name, found: "bytes that are not \(named) data", expected: "a complete \(named) file")
        }
        return (PlainDecoder(blocks), isRegular)
    }
}
