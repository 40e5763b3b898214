// Lets a thread wait for another one. The thread first spins, then yields, then sleeps, so that threads progress even
// if they outnumber the cores. Each waiting thread has a `Backoff` of its own.

internal import CPlatformShims
internal import Glibc

/// How long a waiting thread spins before it gives up its core.
package enum Spinning: UInt8, Sendable, BitwiseCopyable {
    /// No spinning. This suits a thread that shares its core, perhaps with the thread that it waits for.
    case never
    /// Spins for a few microseconds.
    case briefly
    /// Spins for two milliseconds. This suits a thread with a core of its own.
    ///
    /// A brief spin would let one sleep cause the next. Waking a thread takes longer than a brief spin, so the threads
    /// that wait for the sleeper would fall asleep too.
    case long

    /// `long` if each of `threads` threads can have a CPU of its own, otherwise `never`.
    package init(threads: Int) { self = threads <= Affinity.processCPUCount ? .long : .never }
}

/// Lets another thread have this CPU, if one waits for it.
@usableFromInline func yieldProcessor() { sched_yield() }

/// The state of one wait. The waiting thread calls `pause` or `pauseBriefly` between two checks of its condition. The
/// first calls spin, and later ones yield the CPU or sleep.
package struct Backoff: Sendable {
    /// The number of processor pauses of a brief spin. Together they take a few microseconds.
    package static let spinRounds = 128
    /// The number of yields between spinning and sleeping.
    private static let yieldRounds = 8
    /// A long spin yields the CPU once in this many nanoseconds, in case another program needs it.
    private static let nanosecondsPerYield: UInt64 = 100_000
    private static let longSpinYields = 20

    /// The number of pauses so far, which selects the phase: spinning, yielding or sleeping. `extendSpin` sets it back.
    private var round: Int
    /// How many more times a long spin yields before it ends.
    private var yieldsLeft: Int
    /// When a long spin yields next; 0 before its first check of the clock.
    private var nextYield: UInt64 = 0

    /// A wait among `threads` threads. If they outnumber the CPUs, it does not spin, because the awaited thread may
    /// need this CPU.
    package init(threads: Int = 2) { self.init(threads <= Affinity.processCPUCount ? .briefly : .never) }

    package init(_ spinning: Spinning) {
        round = spinning == .never ? Self.spinRounds : 0
        yieldsLeft = spinning == .long ? Self.longSpinYields : 0
    }

    /// Pauses the processor once or, after spinning, yields the CPU. Returns false at once when it is time to sleep on
    /// a futex instead.
    package mutating func pauseBriefly() -> Bool {
        if round < Self.spinRounds {
            relaxed_pause()
        } else if yieldsLeft > 0 {
            extendSpin()
        } else if round < Self.spinRounds + Self.yieldRounds {
            sched_yield()
        } else {
            return false
        }
        round += 1
        return true
    }

    /// Extends a long spin by some rounds. The spin is timed by the clock, because a pause instruction takes 3 to 50
    /// ns, depending on the processor.
    private mutating func extendSpin() {
        let now = monotonicNanoseconds()
        if now >= nextYield {
            if nextYield != 0 {
                sched_yield()
                yieldsLeft -= 1
            }
            nextYield = now + Self.nanosecondsPerYield
        }
        // Spinning continues up to `spinRounds`, so the clock is read again after about 4 * `spinRounds` pauses.
        round = -3 * Self.spinRounds
    }

    /// Waits like `pauseBriefly`, and sleeps when that returns false: at first for 50 microseconds, later for up to a
    /// millisecond. Use this for waits that have no futex to sleep on.
    package mutating func pause() {
        if pauseBriefly() { return }
        let sleeps = round - (Self.spinRounds + Self.yieldRounds)
        // Each sleep is one step longer than the one before, until it has grown by `mostSteps`.
        let stepNanoseconds = 50_000
        let mostSteps = 20
        if sleeps < mostSteps { round += 1 }
        var time = timespec(tv_sec: 0, tv_nsec: stepNanoseconds * Int(sleeps + 1))
        unsafe nanosleep(&time, nil)
    }
}
