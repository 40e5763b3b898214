public import Foundation

/// A temporary folder for one test. It is removed with this object.
public final class Scratch: Sendable {
    public let path: String

    public init() throws {
        path = NSTemporaryDirectory() + "relaxed-test-" + UUID().uuidString
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    /// The path of a file or folder in this one.
    public subscript(name: String) -> String { path + "/" + name }

    /// The names of all files, hidden ones included.
    public var names: [String] {
        get throws { try FileManager.default.contentsOfDirectory(atPath: path).sorted() }
    }

    /// Writes a file and the folders in which it lies, and returns its path.
    ///
    /// Does not wait until the file is on the disk, as `Data.write` does. That takes some milliseconds, and tests write
    /// thousands of files.
    @discardableResult
    public func file(_ name: String, _ bytes: some Sequence<UInt8>) throws -> String {
        let path = self[name]
        if name.contains("/") {
            try FileManager.default.createDirectory(
                atPath: (path as NSString).deletingLastPathComponent, withIntermediateDirectories: true)
        }
        guard let file = fopen(path, "w") else {
            throw CocoaError(.fileNoSuchFile, userInfo: [NSFilePathErrorKey: path])
        }
        let data = Data(bytes)
        let written = data.withUnsafeBytes { fwrite($0.baseAddress, 1, $0.count, file) }
        guard fclose(file) == 0, written == data.count else { throw CocoaError(.fileWriteUnknown) }
        return path
    }

    @discardableResult
    public func file(_ name: String, _ text: String) throws -> String { try file(name, text.utf8) }

    public func bytes(_ name: String) throws -> Data { try Data(contentsOf: URL(fileURLWithPath: self[name])) }

    public func text(_ name: String) throws -> String { String(decoding: try bytes(name), as: UTF8.self) }
}
