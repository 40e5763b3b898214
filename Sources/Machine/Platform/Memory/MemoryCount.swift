// Counts the memory that a thread allocates for a run. Each thread has a count of its own.

internal import CPlatformShims

/// Counts a run's allocations, so that a run that does not fit into memory is refused before it uses that memory.
///
/// The pages of a `PageBuffer` take no memory until they are touched. So a run first makes all its buffers, which are
/// counted here, and touches them only if all of them fit.
///
/// A thread's count is the C struct `relaxed_memory_count`, with these fields:
/// - `bytes`: the memory counted so far, and `most`: the limit on it.
/// - `start`: `bytes` when `layOut` began, or `limitIsKnown` once `most` has been derived from the free memory.
/// - `refused`: what `bytes` would have been after a refused request, or `nothingRefused`.
/// - `reserved`: the address space with which `reserve` has lowered `most`.
package enum MemoryCount {
    /// The `InputError.place` of allocation failures outside `layOut`.
    static let place = "memory"
    private static let limitIsKnown = Int64.min
    private static let nothingRefused = Int64.min
    /// Sizes are capped at this number of bytes, so that adding them to a count cannot overflow.
    private static let sizeCap = 1 << 61

    /// The bytes that the calling thread has allocated and not yet freed.
    package static var bytes: Int { unsafe Int(relaxed_thread_memory().pointee.bytes) }

    /// Calls `body`, which creates the buffers of a run without touching them. Returns its result and the total size of
    /// the buffers.
    ///
    /// Throws as soon as the buffers do not fit into free memory, or if the kernel refuses one.
    ///
    /// - Parameters:
    ///   - place: the option or file that requires the memory.
    ///   - what: a description for the error, such as `a model of 5 parameters`.
    package static func layOut<Made>(
        at place: String, _ what: String, _ body: () throws(InputError) -> Made
    ) throws(InputError) -> (made: Made, bytes: Int) {
        let count = unsafe relaxed_thread_memory()!
        let before = unsafe count.pointee
        unsafe count.pointee.most = before.bytes + Int64(MemoryEstimate.smallBytes)
        unsafe count.pointee.start = before.bytes
        unsafe count.pointee.refused = nothingRefused
        unsafe count.pointee.reserved = 0
        defer {
            unsafe count.pointee.most = before.most
            unsafe count.pointee.start = before.start
            unsafe count.pointee.refused = before.refused
            unsafe count.pointee.reserved = before.reserved
        }
        do throws(InputError) {
            let made = try body()
            return unsafe (made, Int(count.pointee.bytes - before.bytes))
        } catch {
            // Replaces the error about a single allocation by one about the whole run.
            let refused = unsafe count.pointee.refused
            let reserved = unsafe Int(count.pointee.reserved)
            guard refused != nothingRefused && error.place == Self.place else { throw error }
            let needed = Int(refused - before.bytes)
            if reserved > 0, let addressBytes = availableAddressBytes() {
                throw InputError(
                    at: place, found: "\(what), which needs at least \((needed + reserved) >> 20) MiB of address space",
                    expected: "at most \(addressBytes >> 20) MiB, the rest of this process's limits (ulimit -v and -d)")
            }
            let free = availableMemoryBytes() ?? 0
            throw MemoryEstimate.refusal(at: place, "\(what), which takes at least", needed, free: free)
        }
    }

    /// Counts memory that is not in page buffers, such as an array. Call this before allocating it.
    ///
    /// Throws if it does not fit.
    package static func add(_ bytes: Int, times: Int = 1) throws(InputError) {
        let all = bytes.multiplied(by: times)
        if !take(all) { throw InputError(at: place, found: "a request for \(all) bytes", expected: "less") }
    }

    /// Calls `body`, which allocates memory. Counts `stated` bytes or the bytes counted during `body`, whichever is
    /// larger.
    package static func counting<Made>(
        atLeast stated: Int, _ body: () throws(InputError) -> Made
    ) throws(InputError) -> Made {
        let before = bytes
        let made = try body()
        try add(max(0, stated - (bytes - before)))
        return made
    }

    /// Counts address space that the run will map but never touch, such as the unused parts of stacks.
    ///
    /// Throws if a limit such as `ulimit -v` leaves no room for it.
    package static func reserve(_ bytes: Int) throws(InputError) {
        guard bytes > 0, let addressBytes = availableAddressBytes() else { return }
        let count = unsafe relaxed_thread_memory()!
        unsafe setLimitToFreeMemory(count)
        let most = unsafe count.pointee.bytes + Int64(addressBytes - bytes - MemoryEstimate.unreportedBytes)
        if unsafe most >= count.pointee.most { return }
        unsafe count.pointee.most = most
        unsafe count.pointee.reserved = Int64(bytes)
        // Adding nothing throws if the count already exceeds the lower limit.
        try add(0)
    }

    /// Adds `bytes` to the count. Returns false, without adding them, if the count would exceed the calling thread's
    /// limit.
    static func take(_ bytes: Int) -> Bool {
        let count = unsafe relaxed_thread_memory()!
        if unsafe Int64(bytes) > count.pointee.most - count.pointee.bytes { unsafe setLimitToFreeMemory(count) }
        if unsafe Int64(bytes) > count.pointee.most - count.pointee.bytes {
            unsafe count.pointee.refused = count.pointee.bytes + Int64(min(bytes, sizeCap))
            return false
        }
        unsafe count.pointee.bytes += Int64(bytes)
        return true
    }

    /// Sets the thread's limit to the free memory, once in each `layOut`. Until then the limit is only a few MiB, so
    /// that a small run need not ask the kernel.
    private static func setLimitToFreeMemory(_ count: UnsafeMutablePointer<relaxed_memory_count>) {
        guard unsafe count.pointee.start != limitIsKnown else { return }
        let free = min(availableMemoryBytes() ?? .max, sizeCap)
        unsafe count.pointee.most = count.pointee.start + Int64(max(0, free - MemoryEstimate.unreportedBytes))
        unsafe count.pointee.start = limitIsKnown
    }

    /// Subtracts freed memory from the count. If the kernel has refused a buffer, pass its size as `refused`, for the
    /// error message.
    static func give(back bytes: Int, refusing refused: Int = 0) {
        let count = unsafe relaxed_thread_memory()!
        unsafe count.pointee.bytes -= Int64(bytes)
        if refused > 0 { unsafe count.pointee.refused = count.pointee.bytes + Int64(min(refused, sizeCap)) }
    }

    /// Counts memory allocated outside page buffers. Pass a negative number when that memory is freed.
    package static func note(_ bytes: Int) { give(back: -bytes) }
}
