internal import CPlatformShims
internal import Glibc
internal import Platform
internal import Synchronization

/// Runs ranks one at a time. A rank that receives control sees all writes made before the handover. `FiberRanks` runs
/// all ranks on one thread, `ThreadRanks` each on its own.
protocol RankTurns: AnyObject, Sendable {
    /// The number of threads that the ranks need.
    var threadCount: Int { get }

    /// Suspends `rank` and runs `next`, which starts if it has not run yet. Returns when another rank hands control
    /// back. Only the running rank may call this.
    func handOver(from rank: Int, to next: Int)

    /// Returns the function that each thread must run. Together the threads run `body` on all ranks, beginning with
    /// `first`.
    ///
    /// - `body`: runs one rank to its end. It returns the rank to run next, or nil if all have ended.
    func threadBody(first: Int, _ body: @escaping @Sendable (Int) -> Int?) -> @Sendable (Int) -> Void
}

/// Runs ranks as fibers: each rank has its own stack, and one thread switches between them.
///
/// A stack is 256 KB of address space above a guard page, which faults when it is touched. Only touched pages take
/// memory.
@safe final class FiberRanks: RankTurns, @unchecked Sendable {
    // Sendable: one thread runs all ranks.

    /// The size of a stack: a multiple of every page size that Linux has, which is at most 64 KB.
    private static let stackBytes = 256 << 10
    private static let guardBytes = Page.bytes
    /// The address space that each rank takes.
    static var bytesPerRank: Int { stackBytes + guardBytes }

    /// The argument of `entryPoint`: which rank starts on the new stack.
    private struct Start {
        unowned(unsafe) let ranks: FiberRanks
        let rank: Int
    }

    private let count: Int
    private let stacks: UnsafeMutableRawPointer
    /// The saved stack pointer of each rank; nil before the rank begins. The last entry is for the thread's own stack.
    /// The entries are only accessed through pointers, because no access to a Swift property may be open while stacks
    /// are switched.
    private let stackPointers: UnsafeMutablePointer<UnsafeMutableRawPointer?>
    private let starts: UnsafeMutablePointer<Start>
    private var body: ((Int) -> Int?)?

    /// Throws if there is not enough memory for `count` stacks.
    init(count: Int) throws(InputError) {
        self.count = count
        let stride = Self.stackBytes + Self.guardBytes
        let memory = unsafe mmap(
            nil, count * stride, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0)
        guard let memory = unsafe memory, unsafe memory != MAP_FAILED else { throw Self.refusal(count) }
        unsafe stacks = memory
        unsafe stackPointers = .allocate(capacity: count + 1)
        unsafe stackPointers.initialize(repeating: nil, count: count + 1)
        unsafe starts = .allocate(capacity: count)
        for rank in 0..<count {
            unsafe (starts + rank).initialize(to: Start(ranks: self, rank: rank))
            if unsafe mprotect(memory + rank * stride, Self.guardBytes, PROT_NONE) != 0 { throw Self.refusal(count) }
        }
    }

    deinit {
        unsafe munmap(stacks, count * (Self.stackBytes + Self.guardBytes))
        unsafe stackPointers.deallocate()
        unsafe starts.deallocate()
    }

    private static func refusal(_ count: Int) -> InputError {
        InputError(
            at: "memory", found: "\(count) stacks of \(stackBytes >> 10) KB, which the kernel refuses",
            expected: "fewer ranks, or a larger vm.max_map_count")
    }

    func handOver(from rank: Int, to next: Int) {
        unsafe Self.jump(from: stackPointers + rank, to: next, stackPointers, starts, stacks)
    }

    /// All ranks share one extra thread, so that switching stacks never interrupts the code on the caller's thread.
    var threadCount: Int { 1 }

    func threadBody(first: Int, _ body: @escaping @Sendable (Int) -> Int?) -> @Sendable (Int) -> Void {
        { thread in
            if thread > 0 { return }
            self.body = body
            // The index `count` stands for the thread's own stack.
            self.handOver(from: self.count, to: first)
            self.body = nil
        }
    }

    /// Saves the current stack pointer in `slot` and switches to the stack of rank `next`, or starts that rank.
    @inline(__always) private static func jump(
        from slot: UnsafeMutablePointer<UnsafeMutableRawPointer?>, to next: Int,
        _ stackPointers: UnsafeMutablePointer<UnsafeMutableRawPointer?>, _ starts: UnsafeMutablePointer<Start>,
        _ stacks: UnsafeMutableRawPointer
    ) {
        if let target = unsafe stackPointers[next] { return unsafe relaxed_switch_stack(slot, target) }
        let bottom = unsafe stacks + next * (stackBytes + guardBytes) + guardBytes
        unsafe relaxed_start_stack(slot, bottom, bottom + stackBytes, entryPoint, starts + next)
    }

    /// The first function on a rank's stack.
    private static let entryPoint: @convention(c) (UnsafeMutableRawPointer?) -> Void = { argument in
        let start = unsafe argument!.assumingMemoryBound(to: Start.self)
        let next = unsafe FiberRanks.runBody(start)
        unsafe FiberRanks.abandonStack(start, for: next)
    }

    /// Runs the rank's program. It is not inlined, so that all its references are released before the stack is
    /// abandoned. Returns the rank to run next, or `count`, the thread's own stack, if all ranks have ended.
    @inline(never) private static func runBody(_ start: UnsafePointer<Start>) -> Int {
        let ranks = unsafe start.pointee.ranks
        return unsafe ranks.body!(start.pointee.rank) ?? ranks.count
    }

    @inline(never) private static func abandonStack(_ start: UnsafePointer<Start>, for next: Int) {
        let stackPointers = unsafe start.pointee.ranks.stackPointers
        let starts = unsafe start.pointee.ranks.starts
        let stacks = unsafe start.pointee.ranks.stacks
        let slot = unsafe stackPointers + start.pointee.rank
        unsafe jump(from: slot, to: next, stackPointers, starts, stacks)
        preconditionFailure("a rank continued after its end")
    }
}

/// Runs each rank on its own thread, but only one at a time: the rank that holds the token. This is for the sanitizers,
/// which cannot follow a switch of stacks.
@safe final class ThreadRanks: RankTurns, @unchecked Sendable {
    // Sendable: tokens are only accessed atomically.

    private let count: Int
    /// A futex word for each rank, 128 bytes apart. It is 1 when the rank has been given the token, and otherwise 0.
    private let tokens: PageBuffer<UInt8>

    init(count: Int) throws(InputError) {
        self.count = count
        tokens = try PageBuffer(count: 128 * count)
    }

    private func token(_ rank: Int) -> UnsafeMutablePointer<Atomic<UInt32>> {
        unsafe UnsafeMutableRawPointer(tokens.pointer + 128 * rank).assumingMemoryBound(to: Atomic<UInt32>.self)
    }

    private func take(_ rank: Int) {
        let word = unsafe token(rank)
        // Acquires what the previous holder wrote: pairs with the release in `give`.
        while unsafe word.pointee.load(ordering: .acquiring) == 0 { unsafe Futex.wait(on: word, while: 0) }
        unsafe word.pointee.store(0, ordering: .relaxed)
    }

    private func give(_ rank: Int) {
        // Releases everything this holder wrote: pairs with the acquire in `take`.
        unsafe token(rank).pointee.store(1, ordering: .releasing)
        unsafe Futex.wake(1, on: token(rank))
    }

    func handOver(from rank: Int, to next: Int) {
        give(next)
        take(rank)
    }

    var threadCount: Int { count }

    func threadBody(first: Int, _ body: @escaping @Sendable (Int) -> Int?) -> @Sendable (Int) -> Void {
        give(first)
        return { rank in
            self.take(rank)
            if let next = body(rank) { self.give(next) }
        }
    }
}
