// Keeps workers from merging into the same part of the shared model at once. Runs on all worker threads concurrently.

internal import CPlatformShims
internal import Synchronization

/// Best-effort spin locks, one for each chunk of the shared copy of a model. A worker holds one while it merges that
/// chunk.
///
/// The locks only make lost updates rare: a worker that has waited for some microseconds merges anyway. So the wait
/// does not grow with N, and a preempted worker blocks no other.
@safe package struct MergeLocks {
    static let chunkFloats = 256
    /// The distance between two locks, in 32-bit words (128 bytes).
    private static let wordsPerLock = 32
    /// The number of spins after which a worker gives up on a lock.
    private static let mostPauses = 256

    private let flags: UnsafeMutablePointer<Atomic<UInt32>>

    /// The number of 32-bit words of `memory` needed for a model of `floats` floats.
    package static func wordCount(floats: Int) -> Int { (floats / chunkFloats + 1) * wordsPerLock }

    /// Keeps the locks in `memory`, which must initially be zero.
    package init(_ memory: UnsafeMutablePointer<UInt32>) {
        unsafe flags = UnsafeMutableRawPointer(memory).assumingMemoryBound(to: Atomic<UInt32>.self)
    }

    /// Tries to lock the chunk that begins at float `first`. Returns true if it succeeded, and the caller must then
    /// call `leave`.
    package func enter(_ first: Int) -> Bool {
        let flag = unsafe flags + first / Self.chunkFloats * Self.wordsPerLock
        var pauses = 0
        // The acquire pairs with the release in `leave`. The loads can be relaxed, because they only spin until the
        // next attempt.
        while unsafe flag.pointee.exchange(1, ordering: .acquiring) != 0 {
            repeat {
                pauses += 1
                if pauses > Self.mostPauses { return false }
                relaxed_pause()
            } while unsafe flag.pointee.load(ordering: .relaxed) != 0
        }
        return true
    }

    package func leave(_ first: Int) {
        unsafe flags[first / Self.chunkFloats * Self.wordsPerLock].store(0, ordering: .releasing)
    }
}
