// Reads the files in a zip file: the arrays of NumPy's NPZ, or a single table. The reading thread uses this code.

internal import CArchive
internal import Glibc
internal import Platform

/// A zip file that can be opened several times: a regular file, or the bytes of a stream in memory.
@safe final class ZipFile {
    let name: String
    private let descriptor: Int32?
    private let bytes: PageBuffer<UInt8>
    private let byteCount: Int

    /// `descriptor` refers to a regular file and must stay open as long as `self` is used.
    init(name: String, descriptor: Int32) throws(InputError) {
        self.name = name
        self.descriptor = descriptor
        bytes = try PageBuffer(count: 0)
        byteCount = 0
    }

    /// Reads the stream to its end.
    init(name: String, reading decoder: any Decoder) throws(InputError) {
        self.name = name
        descriptor = nil
        var bytes = try PageBuffer<UInt8>(count: 1 << 20)
        var count = 0
        while true {
            if count == bytes.count { try bytes.resize(to: 2 * count) }
            let more = unsafe try decoder.read(into: bytes.pointer + count, capacity: bytes.count - count)
            if more == 0 { break }
            count += more
        }
        self.bytes = bytes
        byteCount = count
    }

    fileprivate func open(_ archive: OpaquePointer) -> Int32 {
        if let descriptor {
            // libarchive uses the directory at the end of the file, so sizes need not precede the data.
            lseek(descriptor, 0, SEEK_SET)
            return unsafe archive_read_open_fd(archive, descriptor, 256 << 10)
        }
        return unsafe archive_read_open_memory(archive, bytes.pointer, byteCount)
    }

    /// Whether the bytes begin with the signature of a zip entry, or of an empty zip file.
    static func isZip(_ head: [UInt8]) -> Bool {
        head.starts(with: [0x50, 0x4B, 3, 4]) || head.starts(with: [0x50, 0x4B, 5, 6])
    }

    /// Returns the only file in the zip file, with its name. Returns nil if the zip file holds NumPy arrays.
    ///
    /// Throws if there are several files, or if the zip file is a spreadsheet.
    func onlyFile() throws(InputError) -> (name: String, content: ZipArchive)? {
        let archive = try ZipArchive(self)
        var names: [String] = []
        while let name = try archive.nextFile() { names.append(name) }
        if names.contains(where: { $0.hasSuffix(".npy") }) { return nil }
        let asText = "a table as text: save the sheet as \"CSV UTF-8\""
        if names.contains("[Content_Types].xml") || names.contains(where: { $0.hasPrefix("xl/") }) {
            throw InputError(at: name, found: "an Excel workbook", expected: asText)
        }
        if names.contains("content.xml") && names.contains("mimetype") {
            throw InputError(at: name, found: "an OpenDocument spreadsheet", expected: asText)
        }
        // Ignores the files that macOS adds.
        let files = names.filter { !$0.hasSuffix("/") && !$0.hasPrefix("__MACOSX/") && !$0.hasSuffix(".DS_Store") }
        guard let file = files.first, files.count == 1 else {
            let shown = files.prefix(4).joined(separator: ", ") + (files.count > 4 ? ", …" : "")
            throw InputError(
                at: name, found: "a zip file with \(files.count) files" + (files.isEmpty ? "" : ": \(shown)"),
                expected: "a zip file with a single table, or the unpacked table")
        }
        let reopened = try ZipArchive(self)
        while let name = try reopened.nextFile() { if name == file { return (file, reopened) } }
        throw InputError(at: name, found: "a file that changed while it was read", expected: TextFile.untouched)
    }
}

/// An open zip file, read entry by entry: the bytes of an entry must be read before the next is requested. libarchive
/// verifies the checksums.
@safe final class ZipArchive: Decoder {
    private let file: ZipFile
    private let archive: OpaquePointer

    /// A locale with UTF-8; nil if the system has none. It is never changed or freed, so all threads may use it.
    nonisolated(unsafe) private static let unicode = unsafe newlocale(1 << LC_CTYPE, "C.UTF-8", nil)

    init(_ file: ZipFile) throws(InputError) {
        self.file = file
        guard let archive = unsafe archive_read_new() else {
            throw InputError(at: file.name, found: "no memory for libarchive", expected: "more free memory")
        }
        unsafe self.archive = unsafe archive
        unsafe archive_read_support_format_zip(archive)
        if unsafe file.open(archive) != ARCHIVE_OK { throw broken() }
    }

    deinit { unsafe archive_read_free(archive) }

    /// The name of the next file; nil at the end. An unreadable name becomes `?`, or `?/` for a directory.
    func nextFile() throws(InputError) -> String? {
        // libarchive converts file names to the thread's locale, and drops names that it cannot convert. So switch from
        // the default, ASCII, to UTF-8.
        let previous = unsafe uselocale(Self.unicode)
        defer { unsafe uselocale(previous) }
        var entry: OpaquePointer?
        switch unsafe archive_read_next_header(archive, &entry) {
        // A warning only concerns names with characters that the locale does not have.
        case ARCHIVE_OK, ARCHIVE_WARN: break
        case ARCHIVE_EOF: return nil
        default: throw broken()
        }
        guard let entry = unsafe entry else { return "?" }
        if let name = unsafe archive_entry_pathname_utf8(entry) { return unsafe String(cString: name) }
        return unsafe archive_entry_pathname(entry).map { unsafe String(cString: $0) }
            ?? (archive_entry_filetype(entry) == S_IFDIR ? "?/" : "?")
    }

    /// The name of the next array, without `.npy`; nil at the end.
    func nextArray() throws(InputError) -> String? {
        try nextFile().map { $0.hasSuffix(".npy") ? String($0.dropLast(4)) : $0 }
    }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        let count = unsafe archive_read_data(archive, target, capacity)
        if count < 0 { throw broken() }
        return count
    }

    private func broken() -> InputError {
        let reason = unsafe archive_error_string(archive).map { unsafe String(cString: $0) } ?? "no reason given"
        return InputError(
            at: file.name, found: "data that cannot be read (\(reason))",
            expected: "a complete zip file of NumPy arrays or of one table")
    }
}
