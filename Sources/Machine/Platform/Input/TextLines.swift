// Reads small text files with one record per line.

internal import Glibc

/// The lines of a small text file.
public struct TextLines: Sendable {
    /// The maximum length of a file.
    package static let maximumBytes = 1 << 28

    /// The path, or `standard input`, for errors.
    public let name: String
    /// The lines without their line breaks. Empty lines at the end are dropped.
    package let lines: [Substring]

    /// Reads the file `path`, or standard input for `-`. The text is in UTF-8, with or without a byte order mark.
    ///
    /// Throws if the file does not exist, is longer than `maximumBytes` or is not such a text. `expected` says in
    /// errors what the file should be.
    public init(reading path: String, expected: String) throws(InputError) {
        try self.init(reading: path, expected: expected, atMost: Self.maximumBytes)
    }

    /// Like `init(reading:expected:)`, for a file of at most `limit` bytes.
    package init(reading path: String, expected: String, atMost limit: Int) throws(InputError) {
        let (name, bytes) = try InputFiles.contents(of: path, expected: expected, atMost: limit)
        // An array that grows needs up to three times the size of its elements.
        let lineArrayBytes = 3 * MemoryLayout<Substring>.stride * Self.lineCount(of: bytes[...])
        try Self.requireMemory(2 * bytes.count + lineArrayBytes, toRead: name)
        let text = bytes[try ByteOrderMark.length(in: bytes, name: name)...]
        try Self.requireText(text, name: name, expected: expected)
        self.init(String(decoding: text, as: UTF8.self), name: name)
    }

    /// The end of an error about bytes that are not UTF-8, for files to which `--encoding` applies.
    package static let remedyForEncoding =
        "for another encoding, add an option such as \(Setting.encoding) windows-1252"

    /// Throws an error with the line unless the bytes are text in UTF-8. A zero byte is refused, too, because the
    /// parsers of numbers would stop there and ignore the rest.
    package static func requireText(_ bytes: ArraySlice<UInt8>, name: String, expected: String) throws(InputError) {
        var validEnd = bytes.startIndex
        unsafe bytes.withUnsafeBytes { text in
            if let start = text.baseAddress {
                validEnd += unsafe strnlen(start.assumingMemoryBound(to: CChar.self), text.count)
            }
        }
        do {
            _ = try UTF8Span(validating: bytes.span)
        } catch {
            validEnd = min(validEnd, bytes.startIndex + error.byteOffsets.lowerBound)
        }
        if validEnd == bytes.endIndex { return }
        throw InputError(
            at: "\(name):\(lineCount(of: bytes[..<validEnd]))", found: "bytes that are not text in UTF-8",
            expected: expected
        )
    }

    /// Reads the file `path`, or standard input for `-`. Returns its bytes, and its name for errors.
    ///
    /// Throws if the file does not exist, does not fit into memory, or does not begin with `magic`. Also throws after
    /// `limit` bytes, because a device may never end.
    package static func contents(
        of path: String, expected: String, atMost limit: Int, beginning magic: some Collection<UInt8> = []
    ) throws(InputError) -> (name: String, bytes: [UInt8]) {
        let name = if path == "-" { "standard input" } else if path.isEmpty { "\"\"" } else { path }
        func refusal(_ found: String) -> InputError { InputError(at: name, found: found, expected: expected) }
        func reason(_ code: Int32) -> String {
            switch code {
            case ENOENT: "no such file"
            case EISDIR: "a directory"
            default: unsafe String(cString: strerror(code)).lowercased()
            }
        }
        let descriptor = unsafe path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw refusal(reason(errno)) }
        defer { close(descriptor) }
        var status = stat()
        let isRegularFile = unsafe fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
        let knownSize = isRegularFile ? status.st_size : 0
        var content: [UInt8] = []
        var block = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let count = unsafe read(descriptor, &block, block.count)
            if count == 0 { break }
            if count < 0 {
                if errno == EINTR { continue }
                throw refusal(reason(errno))
            }
            if content.count + count > content.capacity {
                // Once the first block has passed the check of `magic`, reserves the file's whole size at once. A pipe
                // has no known size, so its buffer doubles instead.
                let isPastFirstBlock = !content.isEmpty
                if isPastFirstBlock && knownSize > limit { throw refusal("more than \(limit) bytes") }
                let reservesWholeFile = isPastFirstBlock && content.count < knownSize
                let room = max(content.count + count, reservesWholeFile ? knownSize : 2 * content.count)
                try requireMemory(room, toRead: name)
                content.reserveCapacity(room)
                content.adviseHugePages()
            }
            content += block[..<count]
            if content.count > limit { throw refusal("more than \(limit) bytes") }
            if content.count >= magic.count && !content.starts(with: magic) { throw refusal("another kind of file") }
        }
        guard content.starts(with: magic) else { throw refusal("another kind of file") }
        return (name, content)
    }

    /// Throws unless `bytes` more bytes fit into memory. The error names the file `name`.
    package static func requireMemory(_ bytes: Int, toRead name: String) throws(InputError) {
        // Skips the check for small files, because it would take longer than reading them.
        guard bytes >= 1 << 24 else { return }
        var estimate = MemoryEstimate()
        estimate.add(bytes)
        try estimate.requireFit(at: name, "a long file")
    }

    /// The memory for decoding JSON, as a multiple of its length.
    package static let memoryPerByteOfJSON = 10

    /// The number of lines, whichever kind of line break the text uses. The count may be too high by one.
    package static func lineCount(of bytes: ArraySlice<UInt8>) -> Int {
        func count(_ wanted: UInt8) -> Int {
            unsafe bytes.withUnsafeBytes { text in
                var rest = unsafe text
                var found = 0
                while let start = rest.baseAddress, let match = unsafe memchr(start, Int32(wanted), rest.count) {
                    unsafe rest = unsafe UnsafeRawBufferPointer(
                        rebasing: rest[(UnsafeRawPointer(match) - start + 1)...])
                    found += 1
                }
                return found
            }
        }
        return max(count(UInt8(ascii: "\n")), count(UInt8(ascii: "\r"))) + 1
    }

    /// Text from a file in quotes, for errors. Long text is cut off.
    package static func shown(_ text: some StringProtocol) -> String {
        let head = text.prefix(60)
        return "\"\(head)\(head.endIndex < text.endIndex ? "…" : "")\""
    }

    /// The lines of a text in memory. `name` stands for the file name in errors.
    public init(_ text: String, name: String) {
        self.name = name
        var lines = text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
        while lines.last?.isEmpty == true { lines.removeLast() }
        self.lines = lines
    }

    /// `FILE:LINE` for the line at `index`, for errors. `index` counts from 0.
    public func place(_ index: Int) -> String { "\(name):\(index + 1)" }
}
