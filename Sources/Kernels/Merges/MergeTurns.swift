// Lets racing merges take turns. All workers use it at the same time.

internal import CPlatformShims
internal import Synchronization

/// A flag for each chunk of a common copy, which is set while a worker merges that chunk.
///
/// The flags only prevent lost changes: a worker that has waited for some microseconds merges anyway. So a wait does
/// not grow with N, and an interrupted worker stops no other.
@safe package struct MergeTurns {
    static let chunkFloats = 256
    /// Flags are 128 bytes apart.
    private static let spacing = 32
    private static let mostPauses = 256

    private let flags: UnsafeMutablePointer<Atomic<UInt32>>

    /// The words of `memory` for a copy of `floats` floats.
    package static func wordCount(floats: Int) -> Int { (floats / chunkFloats + 1) * spacing }

    /// The turns in `memory`, which is 0 at first.
    package init(_ memory: UnsafeMutablePointer<UInt32>) {
        unsafe flags = UnsafeMutableRawPointer(memory).assumingMemoryBound(to: Atomic<UInt32>.self)
    }

    /// Waits for the chunk that begins at float `first`. Returns whether the caller has got it, and must call `leave`.
    func enter(_ first: Int) -> Bool {
        let flag = unsafe flags + first / Self.chunkFloats * Self.spacing
        var pauses = 0
        // The acquire pairs with the release in `leave`. The relaxed loads only wait.
        while unsafe flag.pointee.exchange(1, ordering: .acquiring) != 0 {
            repeat {
                pauses += 1
                if pauses > Self.mostPauses { return false }
                relaxed_pause()
            } while unsafe flag.pointee.load(ordering: .relaxed) != 0
        }
        return true
    }

    func leave(_ first: Int) { unsafe flags[first / Self.chunkFloats * Self.spacing].store(0, ordering: .releasing) }
}
