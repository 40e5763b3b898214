// Caches the small files that options and settings name, so that each is read once.

/// A cache of file contents, by path. It is needed because a pipe can be read only once, and all runs of a command must
/// see the same graph or trace file.
package final class InputFiles: Sendable {
    private static let installed = TaskLocal<InputFiles?>(wrappedValue: nil)
    private let filesByPath = Locked<[String: (name: String, bytes: [UInt8])]>([:])
    private let unpack: Unpacker?

    /// Reads a compressed file. This module has no decoders, so a front end supplies it.
    package typealias Unpacker =
        @Sendable (_ path: String, _ expected: String, _ limit: Int) throws(InputError) -> [UInt8]

    package init(unpack: Unpacker? = nil) { self.unpack = unpack }

    /// The cache that `serve` has installed on this thread, if any.
    static var current: InputFiles? { installed.get() }

    /// Runs `body` with this cache installed, so that its calls of `contents` on this thread use it.
    package func serve<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        try Self.installed.withValue(self) { Result(catching: body) }.get()
    }

    /// Like `TextLines.contents`, but uses the current cache, so that each file is read only once.
    package static func contents(
        of path: String, expected: String, atMost limit: Int = TextLines.maximumBytes, beginning magic: [UInt8] = []
    ) throws(InputError) -> (name: String, bytes: [UInt8]) {
        if let file = current?.filesByPath.withLock({ $0[path] }), file.bytes.starts(with: magic) { return file }
        let file = try TextLines.contents(of: path, expected: expected, atMost: limit, beginning: magic)
        current?.filesByPath.withLock { $0[path] = file }
        return file
    }

    /// Like `contents`, but decompresses the file if it is compressed and the current cache has an `Unpacker`.
    package static func unpackedContents(of path: String, expected: String) throws(InputError) -> (
        name: String, bytes: [UInt8]
    ) {
        let file = try contents(of: path, expected: expected)
        let head = Array(file.bytes.prefix(FileCompression.headBytes))
        guard FileCompression(head: head) != nil, let unpack = current?.unpack else { return file }
        return (file.name, try unpack(path, expected, TextLines.maximumBytes))
    }
}
