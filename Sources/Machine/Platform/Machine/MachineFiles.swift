// Reads the kernel's small text files, either those of this machine or copies from another one.

internal import Glibc

/// The files of `sys`, `proc` and the control groups below a root folder. The root is `/` for this machine, or a folder
/// with copies of another machine's files.
package struct MachineFiles {
    /// The root without its final slash: empty for this machine.
    private let root: String

    package init(root: String) {
        var root = Substring(root)
        while root.hasSuffix("/") { root.removeLast() }
        self.root = String(root)
    }

    /// The greatest length of a file that is read. It is enough for a list of 65,536 numbers.
    private static let maximumBytes = 512 << 10
    /// The greatest length of the list of mounts. It is enough for a machine with thousands of containers.
    static let maximumBytesOfMounts = 16 << 20

    /// The text of a regular file without leading and trailing blanks; nil if it cannot be read or is longer than
    /// `maximumBytes`.
    func text(_ path: String, maximumBytes: Int = Self.maximumBytes) -> String? {
        // Opens the file without blocking, and accepts only regular files. A copied folder might contain a pipe or a
        // device, and reading those could hang.
        let file = unsafe open(root + path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var info = stat()
        guard unsafe fstat(file, &info) == 0, info.st_mode & S_IFMT == S_IFREG else { return nil }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16_384)
        while true {
            let got = unsafe read(file, &chunk, chunk.count)
            if got < 0 { return nil }
            if got == 0 { break }
            bytes.append(contentsOf: chunk[..<got])
            if bytes.count > maximumBytes { return nil }
        }
        let isBlank = { (byte: UInt8) in byte <= UInt8(ascii: " ") }
        let first = bytes.firstIndex { !isBlank($0) } ?? bytes.endIndex
        let end = bytes.lastIndex { !isBlank($0) }.map { $0 + 1 } ?? first
        return String(decoding: bytes[first..<end], as: UTF8.self)
    }

    /// The lines of a file, with the same limits as `text`. Splitting bytes is much faster than splitting characters.
    func lines(_ path: String, maximumBytes: Int = Self.maximumBytes) -> [Substring]? {
        text(path, maximumBytes: maximumBytes)?.utf8.split(separator: UInt8(ascii: "\n")).map(Substring.init)
    }

    /// The words after `label` on the first line of a file that begins with it; nil if there is no such line.
    func words(after label: String, in path: String) -> [Substring]? {
        lines(path)?.first { $0.utf8.starts(with: label.utf8) }?
            .dropFirst(label.count).split { $0 == " " || $0 == "\t" }
    }

    func exists(_ path: String) -> Bool { unsafe access(root + path, F_OK) == 0 }

    /// The integer in a file.
    func integer(_ path: String) -> Int? { text(path).flatMap { Int($0) } }

    /// The numbers in a file with a list such as `0-3,8`. An empty file gives an empty set, and an unreadable one gives
    /// nil.
    func list(_ path: String) -> Set<Int>? { text(path).flatMap(Self.parseList) }

    /// Parses a list such as `0-3,8`. An empty text gives an empty set, and an invalid one gives nil.
    static func parseList(_ text: String) -> Set<Int>? {
        text.isEmpty ? [] : (try? CPUList.parse(text, at: "")).map { Set($0) }
    }

    /// Reads a set of numbers from the first readable file in `lists`. If none is readable, it tries the files in
    /// `masks`, which hold bit masks.
    func numbers(inLists lists: [String], masks: [String]) -> Set<Int>? {
        lists.lazy.compactMap { list($0) }.first ?? masks.lazy.compactMap { text($0).flatMap(CPUList.parseMask) }.first
    }

    /// The numbers in the names of a folder's entries, ascending: with the prefix `cpu`, the entry `cpu3` gives 3. Nil
    /// if the folder does not exist.
    func numbers(inFolder path: String, prefix: String, upTo largest: Int = CPUList.largest) -> [Int]? {
        guard let folder = unsafe opendir(root + path) else { return nil }
        defer { unsafe closedir(folder) }
        var numbers: Set<Int> = []
        while let entry = unsafe readdir(folder) {
            let name = unsafe withUnsafePointer(to: &entry.pointee.d_name) { bytes in
                unsafe bytes.withMemoryRebound(to: CChar.self, capacity: 256) { unsafe String(cString: $0) }
            }
            if name.hasPrefix(prefix), let number = CPUList.number(name.dropFirst(prefix.count), upTo: largest) {
                numbers.insert(number)
            }
        }
        return numbers.sorted()
    }

    /// The value of `MemTotal` in a meminfo file, in bytes.
    func memoryBytes(_ path: String) -> Int? {
        guard let line = text(path)?.split(separator: "\n").first(where: { $0.contains("MemTotal:") }) else {
            return nil
        }
        let words = line.split(separator: " ")
        guard words.count >= 2, words.last == "kB", let kibibytes = Int(words[words.count - 2]) else { return nil }
        let (bytes, overflow) = kibibytes.multipliedReportingOverflow(by: 1024)
        return overflow || bytes < 0 ? nil : bytes
    }
}
