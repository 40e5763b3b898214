// Tells whether a file has changed.

internal import Glibc

/// The size and the modification time of a source file. A cache is valid while they stay the same.
struct SourceStamp: Equatable {
    let bytes: Int
    let seconds: Int
    let nanoseconds: Int
}

extension SourceStamp {
    init(_ status: stat) {
        bytes = Int(status.st_size)
        seconds = Int(status.st_mtim.tv_sec)
        nanoseconds = Int(status.st_mtim.tv_nsec)
    }
}
