// Gives access to all bytes of a file, which it maps if it can. One thread at a time uses an instance.

internal import Glibc
package import Platform

/// The bytes of a file. A regular file is mapped; a pipe or standard input is read to its end.
@safe package final class FileBytes {
    /// The path, or `standard input`, for messages.
    package let name: String
    /// Valid as long as this instance exists.
    let buffer: UnsafeRawBufferPointer
    private let file: TextFile
    /// One of these two owns the bytes: `mapping` for a regular file, and otherwise `copy`.
    private let mapping: MappedText?
    private let copy: PageBuffer<UInt8>

    /// Opens `path`, or standard input for `-`. In errors, `expected` says what the file should be.
    package init(_ path: String, expected: String) throws(InputError) {
        let file = try TextFile(path, expected: expected)
        let mapping = file.isMappable ? try file.mapped() : nil
        // `contents` appends a zero byte.
        let contents = mapping == nil ? try file.contents().dropLast() : []
        let copy = try PageBuffer<UInt8>(count: contents.count)
        let copied = unsafe UnsafeMutableBufferPointer(start: copy.pointer, count: copy.count)
        _ = unsafe copied.initialize(fromContentsOf: contents)
        unsafe buffer = UnsafeRawBufferPointer(mapping?.nextRound() ?? UnsafeBufferPointer(copied))
        name = file.name
        self.mapping = mapping
        self.copy = copy
        self.file = file
    }

    /// Calls `body` with all bytes.
    package func withBytes<Result>(_ body: (RawSpan) throws -> Result) rethrows -> Result {
        defer { withExtendedLifetime(self) {} }
        return try unsafe body(RawSpan(_unsafeBytes: buffer))
    }

    /// Takes the mapped pages out of the process's resident memory. The kernel maps them again when they are read.
    package func releasePages() {
        guard mapping != nil else { return }
        unsafe madvise(UnsafeMutableRawPointer(mutating: buffer.baseAddress), buffer.count, MADV_DONTNEED)
    }

    /// Throws if another program has changed the file since it was opened.
    package func checkUnchanged() throws(InputError) { try file.checkUnchanged() }

    /// A reader of the bytes from the first on.
    func decoder() -> any Decoder { Reader(self) }

    /// The bytes as a zip file, which must not outlive this instance.
    func zipFile() throws(InputError) -> ZipFile {
        mapping != nil
            ? try ZipFile(name: name, descriptor: file.descriptor) : try ZipFile(name: name, reading: decoder())
    }

    private final class Reader: Decoder {
        private let file: FileBytes
        private var position = 0

        init(_ file: FileBytes) { self.file = file }

        func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) -> Int {
            let count = unsafe min(capacity, file.buffer.count - position)
            guard count > 0 else { return 0 }
            unsafe UnsafeMutableRawPointer(target).copyMemory(
                from: file.buffer.baseAddress! + position, byteCount: count)
            position += count
            return count
        }
    }
}
