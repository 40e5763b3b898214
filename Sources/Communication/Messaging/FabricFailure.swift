internal import Platform
internal import Synchronization

/// Records the first failure of a run, and tells all ranks that the run is over.
package final class FabricFailure: Sendable {
    private struct Failure: Sendable {
        let rank: Int
        let error: any Error
    }

    private let first = Locked<Failure?>(nil)
    /// The memory behind `signals`: 128 shared bytes, then one byte for each rank.
    private let flags: PageBuffer<UInt8>
    package let signals: FailureSignals

    private let gate: PauseGate

    init(count: Int, sleepers: RankSleepers, gate: PauseGate) throws(InputError) {
        self.gate = gate
        flags = try PageBuffer(count: 128 + count)
        unsafe signals = FailureSignals(flags: UnsafeMutableRawPointer(flags.pointer), sleepers: sleepers)
    }

    var isOver: Bool { signals.isOver }

    /// Records a failure, unless there was an earlier one. Wakes all ranks that sleep or pause.
    func note(rank: Int, _ error: any Error) {
        first.withLock { first in
            if first == nil { first = Failure(rank: rank, error: error) }
        }
        signals.markOver()
        gate.open()
    }

    var error: (any Error)? { first.withLock { $0?.error } }

    /// The error that the other ranks throw when they notice that the run is over.
    var forPeers: FabricError {
        first.withLock { first in
            guard let first else { preconditionFailure("the run is not over") }
            if let error = first.error as? FabricError, error.reachesPeersUnchanged { return error }
            return .rankFailed(rank: first.rank, reason: "\(first.error)")
        }
    }
}

/// The flags that waiting ranks poll: whether the run is over, and which ranks have left it. This type wraps a plain
/// pointer, because reference counting would make all ranks write to the same cache line.
///
/// | byte | holds |
/// | --- | --- |
/// | 0 | `isOver` |
/// | 1 | `endsWallWaits` |
/// | 64 | `invertedEndsBefore` |
/// | 72 | `leaverCounter` |
/// | 128 + rank | whether the rank has left |
@safe package struct FailureSignals: @unchecked Sendable {
    // Sendable: the pointer never changes, its memory is only accessed atomically, and the fabric outlives its ranks.

    private let flags: UnsafeMutableRawPointer
    private let sleepers: RankSleepers

    package init(flags: UnsafeMutableRawPointer, sleepers: RankSleepers) {
        unsafe self.flags = flags
        self.sleepers = sleepers
    }

    private func flag(atByte offset: Int) -> UnsafeMutablePointer<Atomic<Bool>> {
        unsafe (flags + offset).assumingMemoryBound(to: Atomic<Bool>.self)
    }

    /// Whether the run is over. Relaxed: the flag is never cleared, and the reason is read under the lock.
    var isOver: Bool { unsafe flag(atByte: 0).pointee.load(ordering: .relaxed) }

    func markOver() {
        unsafe flag(atByte: 0).pointee.store(true, ordering: .relaxed)
        sleepers.wakeAllForEnd()
    }

    /// Whether all waits for the wall clock have been ended. Relaxed, for the same reason as in `isOver`.
    var endsWallWaits: Bool { unsafe flag(atByte: 1).pointee.load(ordering: .relaxed) }

    func endWallWaits() {
        unsafe flag(atByte: 1).pointee.store(true, ordering: .relaxed)
        sleepers.wakeAllForEnd()
    }

    /// Records that `rank` has left the run: it sends nothing more and reads no peer's memory. Wakes the ranks that
    /// wait for it. `endsBefore` is the step before which the rank was asked to stop, or `.max` if it was not asked.
    func leave(_ rank: Int, endsBefore: UInt64 = .max) {
        // The smallest `endsBefore` has the largest inverted value. The loop replaces `Atomic.max`, which compares as
        // signed numbers in Swift 6.3. Relaxed: the flag below releases this value.
        let inverted = ~endsBefore
        var stored: UInt64 = 0
        while stored < inverted {
            stored = unsafe invertedEndsBefore.pointee
                .compareExchange(expected: stored, desired: inverted, ordering: .relaxed).original
        }
        // Relaxed: the flag below releases the count, so the count is never less than the number of set flags.
        if !hasLeft(rank) { unsafe leaverCounter.pointee.add(1, ordering: .relaxed) }
        // Releases the rank's sends and reads: pairs with the acquire in `hasLeft`.
        unsafe flag(atByte: 128 + rank).pointee.store(true, ordering: .releasing)
        sleepers.wakeAll(awaiting: rank)
    }

    /// The smallest `endsBefore` of all ranks that have left. The value is stored with its bits inverted, so that
    /// zeroed memory stands for `UInt64.max`, which means no stop.
    private var invertedEndsBefore: UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (flags + 64).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    /// The smallest `endsBefore` of all ranks that have left. Relaxed: callers read it after `hasLeft`, which acquires.
    var endKnownToLeavers: UInt64 { unsafe ~invertedEndsBefore.pointee.load(ordering: .relaxed) }

    private var leaverCounter: UnsafeMutablePointer<Atomic<Int>> {
        unsafe (flags + 72).assumingMemoryBound(to: Atomic<Int>.self)
    }

    /// The number of ranks that have left or are leaving. Relaxed: it only tells whether to check `hasLeft`.
    var leaverCount: Int { unsafe leaverCounter.pointee.load(ordering: .relaxed) }

    /// Whether all of `count` ranks except `rank` have left.
    package func isAlone(_ rank: Int, of count: Int) -> Bool {
        leaverCount + 1 >= count && (0..<count).allSatisfy { $0 == rank || hasLeft($0) }
    }

    /// Whether the rank has left. If so, everything that it sent before is visible.
    func hasLeft(_ rank: Int) -> Bool {
        // Acquires the rank's sends and reads: pairs with the release in `leave`.
        unsafe flag(atByte: 128 + rank).pointee.load(ordering: .acquiring)
    }

    /// Whether `rank` will send nothing more, because it has left or the run is over.
    func isLost(_ rank: Int) -> Bool { isOver || hasLeft(rank) }
}

/// Why a rank could not send, receive or wait.
public enum FabricError: Error, Sendable, Equatable, CustomStringConvertible {
    /// Another rank has failed, so the run cannot continue.
    case rankFailed(rank: Int, reason: String)
    /// A message is not as long as its receiver expects: the ranks disagree on the length.
    case lengthMismatch(from: Int, to: Int, foundBytes: Int, expectedBytes: Int)
    /// The peer does not exist, or is the calling rank itself.
    case noSuchPeer(rank: Int, peer: Int, count: Int)
    /// A rank waits for another one, whose program has ended without answering.
    case rankEnded(rank: Int, waiting: Int)
    /// The operation needs memory that all ranks share, which a modelled clock does not offer.
    case needsNativeClock(operation: String)
    /// A window takes no more updates: see `Fabric.openWindow`. The run continues.
    case windowClosed
    /// The coordinator has ended the run.
    case cancelled
    /// No rank can continue. Rank `waiting[i]` waits for rank `for[i]`. The ranks in `forAnybody` wait for a message
    /// from any of several peers, and those in `atWindow` wait for a window to change.
    indirect case deadlock(waiting: [Int], for: [Int], inBarrier: [Int], forAnybody: [Int] = [], atWindow: [Int] = [])

    public var description: String {
        switch self {
        case .rankFailed(let rank, let reason): "rank \(rank) failed: \(reason)"
        case .lengthMismatch(let from, let to, let found, let expected):
            "rank \(to): found a message of \(found) bytes from rank \(from), expected \(expected) bytes"
        case .noSuchPeer(let rank, let peer, let count):
            "rank \(rank): found peer \(peer), expected another rank from 0 to \(count - 1)"
        case .rankEnded(let rank, let waiting):
            "rank \(waiting) waits for rank \(rank), which has ended"
        case .needsNativeClock(let operation):
            "\(operation) needs memory that all ranks share: found a modelled clock, expected the native one"
        case .windowClosed: "the window takes no more updates"
        case .cancelled: "the run was cancelled"
        case .deadlock(let waiting, let peers, let inBarrier, let forAnybody, let atWindow):
            Self.describe(
                zip(waiting, peers).map { "rank \($0) waits for rank \($1)" }
                    + inBarrier.map { "rank \($0) waits in the barrier" }
                    + forAnybody.map { "rank \($0) waits for any of several ranks" }
                    + atWindow.map { "rank \($0) waits for a window to change" })
        }
    }

    private static func describe(_ waits: [String]) -> String {
        "deadlock: " + waits.prefix(8).joined(separator: ", ") + (waits.count > 8 ? " and \(waits.count - 8) more" : "")
    }

    /// Whether peers throw this error unchanged, instead of wrapping it in `rankFailed`.
    var reachesPeersUnchanged: Bool {
        switch self {
        case .deadlock, .rankEnded, .windowClosed, .cancelled, .needsNativeClock: true
        default: false
        }
    }
}
