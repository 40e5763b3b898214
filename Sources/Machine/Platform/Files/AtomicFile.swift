// Writes a file next to its target and renames it into place, so that readers never find a partial file. One thread at
// a time may use an `AtomicFile`.

import Glibc

/// A new file that atomically replaces its target in `commit()`. Without `commit()`, the target stays as it was.
///
/// If the file system allows it, the new file has no name until `commit()`, so a crash leaves nothing behind. A
/// replaced file keeps its permissions. If the target is a symbolic link, the file that it points to is replaced.
/// Standard output (`-` or `/dev/stdout`), other devices and pipes cannot be replaced, so they are written directly.
package struct AtomicFile: ~Copyable {
    /// The path as the user gave it, for errors.
    private let path: String
    /// The path with symbolic links resolved, if it is that of an existing regular file.
    private let target: String
    /// False for a stream, device or pipe, which is written directly.
    private let replacesTarget: Bool
    /// The temporary name of the new file; nil while it has none.
    private var temporary: String?
    private var descriptor: Int32  // -1 once `seal` has closed the file
    /// The number of bytes written, and the number that the kernel has been asked to flush.
    private var writtenBytes = 0
    private var flushRequestedBytes = 0

    /// Opens the temporary file. `option` is the option that named `path`, for error messages.
    ///
    /// Throws `InputError` like `check`, and `FileWriteError` if the system refuses to create the file.
    package init(replacing path: String, option: String? = nil) throws {
        try self.init(replacing: path, option: option, copying: [])
    }

    /// Opens a file for data from the files `sources`. It is no more readable than any of them.
    package init(replacing path: String, option: String? = nil, copying sources: [String]) throws {
        let opened: (descriptor: Int32, temporary: String?, target: String, replacesTarget: Bool)
        switch try Destination(of: path, option: option) {
        case .stream(let stream):
            // Flushes earlier output of this process first, to keep the order.
            fflush(nil)
            opened = (dup(stream), nil, path, false)
        case .direct(let device):
            opened = unsafe (open(device, O_WRONLY | O_CLOEXEC), nil, device, false)
        case .file(let target, let mode):
            let (descriptor, temporary) = Self.create(beside: target, mode: mode, CopyPermissions(of: sources))
            opened = (descriptor, temporary, target, true)
        }
        guard opened.descriptor >= 0 else { throw FileWriteError(path: path, reason: Self.reason(errno)) }
        self.path = path
        (descriptor, temporary, target, replacesTarget) = opened
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
        if let temporary { unsafe unlink(temporary) }
    }

    /// Appends all of `bytes`. There is no buffer, so a few large pieces are faster than many small ones.
    package mutating func write(_ bytes: RawSpan) throws(FileWriteError) {
        var rest = bytes
        while !rest.isEmpty {
            let written = unsafe rest.withUnsafeBytes { unsafe Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if written > 0 {
                rest = rest.extracting(droppingFirst: written)
                writtenBytes += written
            } else if ClosedPipes.mayDiscardWrite(after: errno) {
                return
            } else if errno != EINTR {
                throw FileWriteError(path: path, reason: Self.reason(errno))
            }
        }
    }

    /// Starts to flush the data to disk in the background, once 8 MiB have accumulated. This shortens the wait in
    /// `commit`.
    package mutating func startWritingToDisk() {
        guard replacesTarget, writtenBytes - flushRequestedBytes >= 8 << 20 else { return }
        // This advice makes Linux start writing the pages without waiting. Despite the name DONTNEED, the pages stay in
        // the page cache, because they are dirty.
        posix_fadvise(descriptor, flushRequestedBytes, writtenBytes - flushRequestedBytes, POSIX_FADV_DONTNEED)
        flushRequestedBytes = writtenBytes
    }

    /// Appends `text` as UTF-8.
    package mutating func write(_ text: String) throws(FileWriteError) {
        try unsafe write(text.utf8Span.span.bytes)
    }

    /// Writes the content to disk and replaces the target with the new file.
    package consuming func commit() throws(FileWriteError) {
        try seal()
        if let temporary, unsafe rename(temporary, target) != 0 {
            throw FileWriteError(path: path, reason: Self.reason(errno))
        }
        temporary = nil
    }

    /// Flushes and closes the file. This is the part of `commit` that can run out of disk space; only the rename
    /// remains.
    mutating func seal() throws(FileWriteError) {
        if descriptor < 0 { return }
        // Devices and pipes are left out, because fsync fails for them.
        if replacesTarget, fsync(descriptor) != 0 { throw FileWriteError(path: path, reason: Self.reason(errno)) }
        if replacesTarget, temporary == nil {
            let unnamed = Self.procPath(of: descriptor)
            // Gives the file a temporary name, because `rename` needs one.
            let named = Self.withFreeName(beside: target) {
                unsafe linkat(AT_FDCWD, unnamed, AT_FDCWD, $0, AT_SYMLINK_FOLLOW)
            }
            guard let named else { throw FileWriteError(path: path, reason: Self.reason(errno)) }
            temporary = named.path
        }
        let closed = close(descriptor)
        descriptor = -1
        if closed != 0 { throw FileWriteError(path: path, reason: Self.reason(errno)) }
    }

    /// Writes `text` as the whole content of `path`.
    package static func write(_ text: String, to path: String, option: String? = nil) throws {
        var file = try AtomicFile(replacing: path, option: option)
        try file.write(text)
        try file.commit()
    }

    /// Checks that `path` can be written, without changing anything. Call this before a long run whose results go
    /// there.
    ///
    /// Throws `InputError` if the folder does not exist, the path is a folder or a dangling link, or permission is
    /// missing.
    package static func check(_ path: String, option: String? = nil) throws(InputError) {
        _ = try Destination(of: path, option: option)
    }

    /// Creates the new file in the target's folder, without a name if possible. The descriptor is -1 after a failure.
    /// `mode` is that of the file to be replaced; nil if there is none.
    private static func create(beside target: String, mode: mode_t?, _ permissions: CopyPermissions) -> (
        descriptor: Int32, temporary: String?
    ) {
        let unnamedFlag = O_DIRECTORY | 0o20_000_000  // O_TMPFILE, which Swift does not import
        var descriptor = unsafe open(folderName(target), O_WRONLY | O_CLOEXEC | unnamedFlag, permissions.initialMode)
        var temporary: String?
        // Falls back to a named file if /proc is missing, because an unnamed file is linked through /proc later.
        if descriptor >= 0, unsafe access(procPath(of: descriptor), F_OK) != 0 {
            close(descriptor)
            descriptor = -1
        }
        if descriptor < 0 {
            let named = withFreeName(beside: target) {
                unsafe open($0, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, permissions.initialMode)
            }
            guard let named else { return (-1, nil) }
            (descriptor, temporary) = named
        }
        if let mode { fchmod(descriptor, mode) }
        permissions.restrict(descriptor)
        return (descriptor, temporary)
    }

    private static func procPath(of descriptor: Int32) -> String { "/proc/self/fd/\(descriptor)" }

    /// Calls `makeFile` with hidden paths next to the target until one is free. Returns that system call's result and
    /// the path. Returns nil, with `errno` set, if `makeFile` fails for another reason.
    private static func withFreeName(beside target: String, _ makeFile: (String) -> Int32) -> (
        result: Int32, path: String
    )? {
        // The temporary name does not include the target's name, because together they could exceed the file system's
        // limit on the length of a name.
        for attempt in 0..<100_000 {
            let path = folderName(target) + "/.relaxed-\(getpid())-\(attempt).partial"
            let result = makeFile(path)
            if result >= 0 { return (result, path) }
            if errno != EEXIST { break }
        }
        return nil
    }

    private static func reason(_ code: Int32) -> String { unsafe String(cString: strerror(code)) }
}

/// The kind of object that a path refers to. The initialiser follows links and checks permissions.
private enum Destination {
    /// An open descriptor of this process, such as standard output. Reopening its path would overwrite the file from
    /// its start.
    case stream(Int32)
    /// A device, pipe or socket, which has no content to replace.
    case direct(String)
    /// A regular file: an existing one with its mode, or a new one.
    case file(String, mode: mode_t?)

    init(of path: String, option: String?) throws(InputError) {
        func refusal(found: String, expected: String) -> InputError {
            InputError(at: option.map { "\($0) \(path)" } ?? path, found: found, expected: expected)
        }
        switch path {
        case "-", "/dev/stdout":
            self = .stream(STDOUT_FILENO)
            return
        case "/dev/stderr":
            self = .stream(STDERR_FILENO)
            return
        default: break
        }
        let endsInFileName = !path.isEmpty && path.utf8.last != UInt8(ascii: "/")
        guard endsInFileName, !path.utf8.contains(0) else {
            throw refusal(found: path.isEmpty ? "an empty path" : "no file name", expected: "the path of a file")
        }

        let folder = folderName(path)
        var info = stat()
        guard unsafe stat(folder, &info) == 0 else {
            throw refusal(found: "no folder \"\(folder)\"", expected: "a folder that exists")
        }
        guard info.st_mode & S_IFMT == S_IFDIR else {
            throw refusal(found: "\"\(folder)\", which is not a folder", expected: "a folder that exists")
        }

        if unsafe stat(path, &info) == 0 {
            let kind = info.st_mode & S_IFMT
            if kind == S_IFDIR { throw refusal(found: "a folder", expected: "the path of a file") }
            guard unsafe access(path, W_OK) == 0 else {
                throw refusal(found: "a file without write permission", expected: "a writable file")
            }
            guard kind == S_IFREG else {
                self = .direct(path)
                return
            }
            guard let absolute = unsafe realpath(path, nil) else {
                throw refusal(found: "a path that cannot be resolved", expected: "the path of a file")
            }
            defer { unsafe free(absolute) }
            self = unsafe .file(String(cString: absolute), mode: info.st_mode & 0o7777)
        } else if unsafe lstat(path, &info) == 0 {  // `stat` follows links, and `lstat` does not
            throw refusal(found: "a dangling symbolic link", expected: "the path of a file")
        } else {
            self = .file(path, mode: nil)
        }
        if case .file(let target, _) = self {
            // A symbolic link may have led into another folder, and the new file is created there.
            let targetFolder = folderName(target)
            guard unsafe access(targetFolder, W_OK | X_OK) == 0 else {
                throw refusal(
                    found: "folder \"\(targetFolder)\" without write permission", expected: "a writable folder")
            }
        }
    }
}

/// The folder that contains the file at `path`.
package func folderName(_ path: String) -> String {
    guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")) else { return "." }
    return slash == path.startIndex ? "/" : String(decoding: path.utf8[..<slash], as: UTF8.self)
}
