// Finds where control groups are mounted, and the folders of a group there.

/// A mounted hierarchy of control groups, or a mounted part of one.
struct ControlGroupMount {
    /// The folder at which it is mounted.
    let point: String
    /// `cgroup`, `cgroup2` or `cpuset`.
    let type: String
    /// The options of the file system. In version 1 they name the controllers.
    let options: Set<String>
    /// The path of the group that the mount point shows. A container often sees only its own group.
    private let root: String

    /// The visible mounts, from `proc/self/mountinfo`. The fallback is `proc/mounts`. That file does not give a mount's
    /// root, so each mount is assumed to show its whole hierarchy.
    static func all(of files: MachineFiles) -> [ControlGroupMount] {
        func lines(_ path: String) -> [Substring]? {
            files.lines(path, maximumBytes: MachineFiles.maximumBytesOfMounts)
        }
        let mounts =
            lines("/proc/self/mountinfo")?.compactMap(Self.init(mountinfo:))
            ?? lines("/proc/mounts")?.compactMap(Self.init(mounts:)) ?? []
        // A mount hides the earlier ones at the same point.
        var points: Set<String> = []
        return mounts.reversed().filter { points.insert($0.point).inserted }.reversed()
    }

    /// Parses `ID PARENT DEVICE ROOT POINT FLAGS [TAG...] - TYPE SOURCE OPTIONS`.
    private init?(mountinfo line: Substring) {
        // Keeps empty fields, because SOURCE may be empty.
        let words = line.utf8.split(separator: UInt8(ascii: " "), maxSplits: 32, omittingEmptySubsequences: false)
            .map(Substring.init)
        guard let dash = words.dropFirst(6).firstIndex(of: "-"), dash + 3 < words.count else { return nil }
        self.init(point: words[4], type: words[dash + 1], options: words[dash + 3], root: words[3])
    }

    /// Parses `SOURCE POINT TYPE OPTIONS ...`.
    private init?(mounts line: Substring) {
        let words = line.split(separator: " ", maxSplits: 4)
        guard words.count >= 4 else { return nil }
        self.init(point: words[1], type: words[2], options: words[3], root: "/")
    }

    private init?(point: Substring, type: Substring, options: Substring, root: Substring) {
        guard ["cgroup", "cgroup2", "cpuset"].contains(type) else { return nil }
        self.point = Self.unescape(point)
        self.type = String(type)
        self.options = Set(options.split(separator: ",").map(Self.unescape))
        self.root = Self.unescape(root)
    }

    /// The folder of the group at `path`, followed by its ancestors up to the mount point. Empty if the mount shows
    /// another branch of the hierarchy, whose limits do not apply to the group. If the group's place is unknown,
    /// returns only the mount point.
    func folders(ofGroup path: String?) -> [String] {
        let prefix = point == "/" ? "" : point
        // Linux allows no path of more than 4096 bytes.
        guard let path, path.utf8.count <= 4_096 else { return [prefix] }
        let groupNames = path.split(separator: "/")
        let rootNames = root.split(separator: "/")
        // With `..`, the group or the mount lies outside this process's namespace, and the names between them are
        // unknown.
        if groupNames.contains("..") || rootNames.contains("..") { return [prefix] }
        guard groupNames.starts(with: rootNames) else { return [] }
        var folders = [prefix]
        for name in groupNames.dropFirst(rootNames.count) { folders.append("\(folders[folders.count - 1])/\(name)") }
        return folders.reversed()
    }

    /// A field with its octal escapes decoded: `\040` is a blank.
    private static func unescape(_ field: Substring) -> String {
        let parts = field.split(separator: "\\", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(String(parts[0])) { text, part in
            guard let code = UInt8(part.prefix(3), radix: 8) else { return text + "\\" + part }
            return text + String(UnicodeScalar(code)) + part.dropFirst(3)
        }
    }
}
