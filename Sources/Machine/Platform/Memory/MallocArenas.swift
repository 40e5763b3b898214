// Keeps the C library's allocator from holding memory and addresses that it does not need.

internal import CPlatformShims
internal import Glibc

/// The arenas of malloc: separate heaps that let threads allocate without contention.
package enum MallocArenas {
    /// The addresses that an arena reserves, however little it holds. By default, each thread gets one.
    private static let reservedBytes: UInt = 64 << 20

    /// Without this, what one thread has freed stays in its arena, while other threads allocate more.
    package static func returnFreedMemory() { malloc_trim(0) }

    /// Lets the arenas take at most a sixteenth of the limit, if there is one. Call this before threads start.
    package static func fitAddressLimit() {
        var limit = rlimit()
        guard unsafe getrlimit(__rlimit_resource_t(RLIMIT_AS.rawValue), &limit) == 0 else { return }
        guard limit.rlim_cur < 1 << 46 else { return }  // a limit of 64 TiB or more counts as none
        // The first arena reserves nothing.
        mallopt(M_ARENA_MAX, 1 + Int32(limit.rlim_cur / 16 / reservedBytes))
    }
}
