// Keeps a copy of data as private as the files that it comes from.

import Glibc

/// What the group and other users may do with a copy: at most what they may do with each of its sources.
package struct CopyPermissions {
    private var sources: [(mode: mode_t, group: gid_t)] = []

    /// The owner of a copy has read its sources, and must be able to replace it.
    private static let ofOwner: mode_t = 0o7700

    /// `-` is standard input. Only regular files set a limit, so a pipe sets none.
    package init(of paths: [String]) {
        for path in paths {
            var status = stat()
            let outcome = unsafe path == "-" ? fstat(STDIN_FILENO, &status) : stat(path, &status)
            if outcome == 0, status.st_mode & S_IFMT == S_IFREG { sources.append((status.st_mode, status.st_gid)) }
        }
    }

    /// The mode with which to create the copy, before its group is known.
    var initialMode: mode_t { sources.reduce(0o666) { $0 & ($1.mode | Self.ofOwner) } }

    /// Takes the permissions that its sources lack away from an open file.
    package func restrict(_ descriptor: Int32) {
        var status = stat()
        guard !sources.isEmpty, unsafe fstat(descriptor, &status) == 0 else { return }
        let present = status.st_mode & 0o7777
        var mode = present
        for source in sources {
            // If the groups differ, any user may be in the group of one file and outside that of the other.
            let ofEveryone = (source.mode >> 3) & source.mode & 0o7
            mode &= Self.ofOwner | (source.group == status.st_gid ? source.mode : ofEveryone << 3 | ofEveryone)
        }
        if mode != present { fchmod(descriptor, mode) }
    }
}
