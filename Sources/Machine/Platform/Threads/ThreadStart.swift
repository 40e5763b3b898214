// Starts the threads of this project.

package import Glibc

/// The largest stack of a new thread, which is the usual value of `ulimit -s`.
private let mostStackBytes = 8 << 20

/// Starts a thread as `pthread_create` does, and returns its error number, or 0.
///
/// By default each thread would reserve the whole of `ulimit -s`. Cluster jobs often set that to gigabytes, which
/// leaves no room for threads under `ulimit -v`.
package func startThread(
    _ thread: inout pthread_t, _ main: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer?,
    _ argument: UnsafeMutableRawPointer?
) -> Int32 {
    var attributes = pthread_attr_t()
    unsafe pthread_attr_init(&attributes)
    defer { unsafe pthread_attr_destroy(&attributes) }
    var stackBytes = 0
    unsafe pthread_attr_getstacksize(&attributes, &stackBytes)
    unsafe pthread_attr_setstacksize(&attributes, min(stackBytes, mostStackBytes))
    return unsafe pthread_create(&thread, &attributes, main, argument)
}
