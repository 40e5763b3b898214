// Keeps a copy of data as private as the files that it comes from.

import Glibc

/// What the group and other users may do with a copy: at most what they may do with each of its sources.
package struct CopyPermissions {
    private var sources: [(mode: mode_t, group: gid_t)] = []

    /// The bits that the sources never limit: the special ones and the owner's. The owner of a copy has read its
    /// sources, and must be able to replace it.
    private static let unlimitedBits: mode_t = 0o7700

    /// `-` is standard input. Only regular files set a limit, so a pipe sets none.
    package init(of paths: [String]) {
        for path in paths {
            var status = stat()
            let outcome = unsafe path == "-" ? fstat(STDIN_FILENO, &status) : stat(path, &status)
            if outcome == 0, status.st_mode & S_IFMT == S_IFREG { sources.append((status.st_mode, status.st_gid)) }
        }
    }

    /// The mode with which to create the copy, before its group is known.
    var initialMode: mode_t { sources.reduce(0o666) { $0 & ($1.mode | Self.unlimitedBits) } }

    /// Removes each permission of the open copy that one of its sources lacks.
    package func restrict(_ descriptor: Int32) {
        var status = stat()
        guard !sources.isEmpty, unsafe fstat(descriptor, &status) == 0 else { return }
        let present = status.st_mode & 0o7777
        var mode = present
        for source in sources {
            // If the groups differ, a user may be in the group of one file and outside that of the other. The copy's
            // group and others then get only the bits that the source gives to both its group and others.
            let commonBits = (source.mode >> 3) & source.mode & 0o7
            let allowed = source.group == status.st_gid ? source.mode : (commonBits << 3) | commonBits
            mode &= Self.unlimitedBits | allowed
        }
        if mode != present { fchmod(descriptor, mode) }
    }
}
