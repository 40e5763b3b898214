public import CPlatformShims
package import Platform
public import Synchronization

/// Decides which side pays for the memory fences that prevent a lost wake-up.
///
/// The waker changes a condition, then looks for sleepers. The sleeper announces its sleep in a futex word, then checks
/// the condition again. Without a full fence on both sides each may miss the other's write, and the sleeper never wakes
/// up.
///
/// If every thread has a processor, threads rarely sleep and send many messages. Then the sleeper asks the kernel to
/// fence all threads, and the waker pays nothing.
///
/// If threads outnumber processors, or the kernel has no such fence, each side executes its own fence. The futex word
/// is then never 0. So the waker always takes the slow path, in which it fences and reads the word again.
@usableFromInline package struct AsymmetricFence: Sendable {
    /// The value of the futex word while no thread sleeps on it: 0 if the sleeper fences all threads, and only the top
    /// bit if each side fences itself. A sleeper stores a token in the word, and tokens never use that bit.
    @usableFromInline package let idle: UInt32

    /// With `sleepsRarely`, the sleeper pays for both fences, if the kernel supports that.
    package init(sleepsRarely: Bool) { idle = sleepsRarely && Self.canFenceAll ? 0 : 1 << 31 }

    /// Whether the kernel can fence all threads of this process.
    private static let canFenceAll = relaxed_register_fence_all_threads() == 0

    /// The waker's fence, between changing a condition and checking for sleepers. Pairs with `beforeFinalCheck`.
    func afterChange() {
        if idle != 0 { atomicMemoryFence(ordering: .sequentiallyConsistent) } else { relaxed_compiler_barrier() }
    }

    /// The sleeper's fence, between announcing its sleep and checking the condition a last time. Pairs with
    /// `afterChange`, and with the fence in `sleeper(at:found:)`.
    func beforeFinalCheck() {
        if idle != 0 { atomicMemoryFence(ordering: .sequentiallyConsistent) } else { relaxed_fence_all_threads() }
    }

    /// Reads a sleeper's word after a condition has changed. 0 means that no thread sleeps there; pass any other value
    /// to `sleeper(at:found:)`.
    @inlinable @inline(__always) package func loadSleeperWord(at word: UnsafeMutablePointer<Atomic<UInt32>>) -> UInt32 {
        relaxed_compiler_barrier()
        // Relaxed: this load is ordered by the sleeping thread's fence, or by the fence in `sleeper(at:found:)`.
        return unsafe word.pointee.load(ordering: .relaxed)
    }

    /// The token of the thread that sleeps on `word`, or 0 if none does. `found` is the result of `loadSleeperWord`.
    /// Pairs with `beforeFinalCheck`.
    package func sleeper(at word: UnsafeMutablePointer<Atomic<UInt32>>, found: UInt32) -> UInt32 {
        if idle == 0 { return found }
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        return unsafe word.pointee.load(ordering: .relaxed) & ~idle
    }

    /// Wakes the thread that sleeps on `word`.
    package func wake(at word: UnsafeMutablePointer<Atomic<UInt32>>) {
        // Relaxed: the kernel compares the word under its own lock. A second waker may find the word idle and skip its
        // wake-up. That is safe, because this thread wakes the sleeper.
        unsafe word.pointee.store(idle, ordering: .relaxed)
        unsafe Futex.wake(1, on: word)
    }

    /// Waits until `condition` holds: spins, yields, then sleeps without a time limit. The caller must already have
    /// found the condition false.
    ///
    /// While the thread sleeps, `word` holds `token`, which must be in 1 ..< 2^31. The thread may wake up for no
    /// reason, so it checks the condition again.
    ///
    /// The first spins are inlined: an answer often comes within 50 ns, so a function call for each check would be a
    /// noticeable cost.
    @inline(__always) package func wait(
        at word: UnsafeMutablePointer<Atomic<UInt32>>, token: UInt32, _ spinning: Spinning, until condition: () -> Bool
    ) {
        if !spinBriefly(spinning, until: condition) {
            unsafe keepWaiting(at: word, token: token, spinning, until: condition)
        }
    }

    /// The first part of `wait`. Returns whether `condition` came to hold.
    @inline(__always) package func spinBriefly(_ spinning: Spinning, until condition: () -> Bool) -> Bool {
        for _ in 0..<(spinning == .never ? 0 : Backoff.spinRounds) {
            relaxed_pause()
            if condition() { return true }
        }
        return false
    }

    /// The second part of `wait`: completes a long spin, yields, then sleeps.
    @inline(never) package func keepWaiting(
        at word: UnsafeMutablePointer<Atomic<UInt32>>, token: UInt32, _ spinning: Spinning, until condition: () -> Bool
    ) {
        // A brief spin is already over, so only a long one continues here.
        var backoff = Backoff(spinning == .long ? .long : .never)
        while backoff.pauseBriefly() {
            if condition() { return }
        }
        while !condition() {
            // Relaxed: the fence below orders this store, and the kernel compares the word under its own lock.
            unsafe word.pointee.store(token | idle, ordering: .relaxed)
            beforeFinalCheck()
            if condition() { break }
            unsafe Futex.wait(on: word, while: token | idle)
        }
        // Relaxed: at worst a waker makes a system call that wakes no thread.
        unsafe word.pointee.store(idle, ordering: .relaxed)
    }
}
