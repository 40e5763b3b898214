// Checks that no two outputs of one command go to the same place. The thread that reads the arguments uses this code.

internal import Glibc
package import Platform

/// The output files that the options of one command name.
package enum OutputTargets {
    /// Throws if two outputs would overwrite each other or mix, or if an output would overwrite one of `inputs`.
    ///
    /// Compares the files, not the spelling of their paths. As an output, `-` is the file or pipe that standard output
    /// leads to. In `inputs`, it is standard input. Several outputs may go to a device such as `/dev/null`, but only
    /// one to `-`. Options whose path is nil are ignored. The files are neither opened nor changed.
    package static func requireDistinct(
        _ outputs: [(option: String, path: String?)], from inputs: [String?] = []
    ) throws(InputError) {
        var owners: [Target: String] = [:]
        for case let input? in inputs {
            guard let target = Target(of: input == "-" ? "/dev/stdin" : input) else { continue }
            // Standard input needs protection only if it was redirected from a file.
            if input != "-" || target.isFile { owners[target] = "an input" }
        }
        for case (let option, let path?) in outputs {
            guard let target = Target(of: path) else { continue }
            if let other = owners.updateValue(option, forKey: target) {
                throw InputError(at: "\(option) \(path)", found: "the file of \(other)", expected: "another file")
            }
        }
    }

    /// Protects a default output path. Throws if a file exists there, unless it contains `mark`, which shows that the
    /// same verb wrote it.
    package static func requireWrittenByVerb(_ path: String, mark: String, option: String) throws(InputError) {
        guard Target(of: path)?.isFile == true, unsafe access(path, F_OK) == 0 else { return }
        // A file that cannot be read, or that is larger than 256 MiB, counts as foreign.
        let bytes = (try? TextLines.contents(of: path, expected: "", atMost: 1 << 28))?.bytes
        if bytes?.firstRange(of: Array(mark.utf8)) != nil { return }
        throw InputError(at: path, "exists, and this verb did not write it; name a file with \(option)")
    }

    /// Whether output to `path` goes to standard output. The command must then print nothing else there.
    package static func isStandardOutput(_ path: String?) -> Bool {
        path.flatMap { Target(of: $0) } == .standardOutput
    }
}

/// The file, pipe or socket that a path leads to.
private enum Target: Hashable {
    case standardOutput
    /// The absolute path without symbolic links. Two hard links to a file are two targets, because writing replaces a
    /// file by name.
    case file(String)
    /// A pipe or socket. Several paths can lead to it.
    case stream(device: UInt, inode: UInt)

    var isFile: Bool { if case .file = self { true } else { false } }

    /// Returns nil for a device, which has no content to overwrite.
    init?(of path: String) {
        if path == "-" || path == "/dev/stdout" {
            self = .standardOutput
            return
        }
        var info = stat()
        guard unsafe stat(path, &info) == 0 else {
            self = .file(Self.resolved(path))
            return
        }
        let kind = info.st_mode & S_IFMT
        if kind == S_IFCHR || kind == S_IFBLK { return nil }
        var output = stat()
        if unsafe fstat(STDOUT_FILENO, &output) == 0, output.st_dev == info.st_dev, output.st_ino == info.st_ino {
            self = .standardOutput
        } else if kind == S_IFREG {
            self = .file(Self.resolved(path))
        } else {
            self = .stream(device: info.st_dev, inode: info.st_ino)
        }
    }

    /// The absolute path of a file that may not exist yet. Its folder must exist; otherwise returns `path`.
    private static func resolved(_ path: String) -> String {
        if let whole = absolute(path) { return whole }
        let name = baseName(path)
        let folder = folderName(path)
        return absolute(folder).map { $0 + "/" + name } ?? path
    }

    private static func absolute(_ path: String) -> String? {
        guard let absolute = unsafe realpath(path, nil) else { return nil }
        defer { unsafe free(absolute) }
        return unsafe String(cString: absolute)
    }
}
