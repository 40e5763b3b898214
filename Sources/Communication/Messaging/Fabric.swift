internal import CPlatformShims
package import Platform
public import SwitchModel
internal import Synchronization

/// How time passes on a fabric. The documentation page "Networks and clocks" compares the three clocks.
public enum FabricClock: Sendable {
    /// Real time without a model: messages are as fast as shared memory allows.
    case native
    /// Real time with the message delays of the switch model.
    case wall(NetworkCost)
    /// Simulated time that only the switch model advances. It is exact, deterministic and independent of the machine.
    case virtual(NetworkCost)

    /// Whether the switch model determines how long messages take.
    public var isModel: Bool {
        if case .native = self { false } else { true }
    }

    /// The cost of messages on a modelled clock; nil under the native clock.
    public var cost: NetworkCost? {
        switch self {
        case .native: nil
        case .wall(let cost), .virtual(let cost): cost
        }
    }

    /// Whether time is simulated. One thread then runs all ranks.
    package var isVirtual: Bool {
        if case .virtual = self { true } else { false }
    }
}

/// A group of N ranks that run the same program and can send each other messages. It works on every clock.
///
/// A window is a vector that other ranks can read and update without help from its owner's program.
package final class Fabric: Sendable {
    /// The number of ranks, N.
    let count: Int
    package let clock: FabricClock
    let straggler: Straggler
    /// The number of computations that each rank made before this run, for the straggler model.
    let firstStep: UInt64
    /// The memory node of each rank; nil for a rank that is not pinned.
    let memoryNodes: [Int?]
    private let windows = Locked<[WindowKey: WindowMemory]>([:])
    let gate: PauseGate
    private let isUsed = Atomic(false)
    private let updateCount = PaddedCounter()
    package let failure: FabricFailure
    /// `wall` is set only on the wall clock, and `scheduler` only on the virtual clock.
    let wall: WallClock?
    let scheduler: VirtualScheduler?
    let barrier: DisseminationBarrier
    let sleepers: RankSleepers
    let cores: RankCores
    /// The number of ranks that run a program.
    private let activeCount: Int
    /// Whether ranks synchronise in shared memory through a `TreeRendezvous`.
    private let synchronisesByTree: Bool
    /// The state that this process's ranks share with the link to other processes; nil if there is no such link.
    let processState: ProcessState?
    /// The recorded activity of each rank of this process. It is only kept if the fabric spans processes.
    package let activities: [RankActivity]
    /// The activity log of each rank, if ranks run on real threads in one process. A rank has a log if the run records
    /// a timeline, or if the rank is a straggler on the native clock.
    package let threadLogs: [ThreadLog?]
    let keepsThreadTimeline: Bool
    /// The memory behind `barrier`, `sharedMemory(of:)` and `sleepers`, in this order.
    private let synchronizationMemory: PageBuffer<UInt8>
    /// One for each rank; none on the virtual clock.
    private let arenas: [Arena]

    private struct WindowKey: Hashable {
        let name: WindowName
        let owner: Int
    }

    /// The mailboxes to one receiver, in memory on its node.
    private final class Arena: Sendable {
        let block: PageBuffer<UInt8>

        init(senders: Int, node: Int?) throws(InputError) {
            // The pages stay untouched until they are used, because most ranks have only a few peers.
            block = try unsafe PageBuffer(count: senders * MailboxSlots.blockBytes, touching: 0)
            if let node { block.bind(0..<block.count, toNode: node) }
        }
    }

    /// A fabric of `count` ranks. It can run one program only.
    ///
    /// On the virtual clock it records the first `keptEvents` messages and computations for `timeline`.
    ///
    /// - `straggler`: makes computations uneven; has no effect on the native clock.
    /// - `firstStep`: the straggler's first step, if this run continues an earlier one.
    /// - `placement`: where the ranks run, so that each mailbox lies on its receiver's memory node.
    package convenience init(
        count: Int, clock: FabricClock = .native, straggler: Straggler = .none, firstStep: UInt64 = 0,
        placement: Placement? = nil, keptEvents: Int = 0
    ) throws(InputError) {
        try self.init(
            count: count, clock: clock, straggler: straggler, firstStep: firstStep, placement: placement,
            keptEvents: keptEvents, processes: nil)
    }

    /// Like the initialiser above. With `processes`, this process runs only some of the ranks, and `placement`
    /// describes only the local ranks. The clock must then be native.
    ///
    /// - `passiveRanks`: how many of the last ranks run no program and only own windows.
    /// - `lanes`: on the virtual clock, how many background tasks each rank can run at a time: see `VirtualRank`.
    ///   Across processes, any number above 0 allows a `ProcessRank`.
    /// - `synchronisesByTree`: whether to use a `TreeRendezvous`. By default this depends on the number of cores.
    /// - `logsAllThreads`: whether each rank gets a `ThreadLog`, even without a timeline or a straggler.
    package init(
        count: Int, clock: FabricClock = .native, straggler: Straggler = .none, firstStep: UInt64 = 0,
        placement: Placement? = nil, keptEvents: Int = 0, processes: RankLayout?, passiveRanks: Int = 0,
        synchronisesByTree: Bool? = nil, lanes: Int = 0, logsAllThreads: Bool = false
    ) throws(InputError) {
        precondition(count >= 1, "a fabric of \(count) ranks")
        precondition(processes.map { !clock.isModel && count <= $0.capacity } ?? true, "\(count) ranks in processes")
        let local = processes?.ranks(among: count) ?? 0..<count
        self.count = count
        self.clock = clock
        self.straggler = straggler
        self.firstStep = firstStep
        memoryNodes = (0..<count).map {
            local.contains($0) ? placement?.workers[$0 - local.lowerBound].memoryNode : nil
        }
        var arenas: [Arena] = []
        if !clock.isVirtual {
            for rank in 0..<count {
                arenas.append(try Arena(senders: count, node: memoryNodes[rank]))
            }
        }
        self.arenas = arenas
        // The virtual clock needs no information about cores, because its ranks never spin or sleep.
        cores =
            clock.isVirtual
            ? RankCores([])
            : RankCores(count: count, passive: passiveRanks, placement: placement, spansProcesses: processes != nil)
        activeCount = count - passiveRanks
        // A tree only helps if the ranks have their own cores. Otherwise each level would cost another context switch.
        let exceedsOneGroup = count > RankTree.span(1)
        self.synchronisesByTree = synchronisesByTree ?? (exceedsOneGroup && cores.mostHaveOwnCore)
        let barrierBytes = DisseminationBarrier.byteCount(ranks: count)
        let sharedBytes = clock.isModel ? 0 : MemoryRendezvous.byteCount(ranks: count)
        synchronizationMemory = try PageBuffer(
            count: barrierBytes + sharedBytes + RankSleepers.byteCount(ranks: arenas.count))
        let memory = unsafe UnsafeMutableRawPointer(synchronizationMemory.pointer)
        sleepers = unsafe RankSleepers(cores, sleepsOften: clock.isModel, memory: memory + barrierBytes + sharedBytes)
        barrier = unsafe DisseminationBarrier(count: count, memory: memory, sleepers: sleepers)
        gate = PauseGate(count: local.count, oneStopsAll: clock.isVirtual, resumesTogether: cores.mostHaveOwnCore)
        processState = processes.map { ProcessState($0, count: count, hasTasks: lanes > 0) }
        activities = processes == nil ? [] : local.map { _ in RankActivity(keptEvents: keptEvents / count) }
        let hasThreads = !clock.isVirtual && processes == nil
        let recordsTimeline = hasThreads && keptEvents > 0
        let hasRealStragglers = hasThreads && !clock.isModel && straggler != .none
        let logsAll = recordsTimeline || (hasThreads && logsAllThreads)
        let logClock = logsAll || hasRealStragglers ? gate.makeLogClock() : nil
        keepsThreadTimeline = recordsTimeline
        threadLogs = (0..<count).map { rank in
            guard let logClock, logsAll || straggler.affects(rank) else { return nil }
            return ThreadLog(keptEvents: keptEvents, threads: count, logClock)
        }
        for case (let rank, let log?) in threadLogs.enumerated() { sleepers.logWaits(of: rank, in: log) }
        failure = try FabricFailure(count: count, sleepers: sleepers, gate: gate)
        switch clock {
        case .native:
            wall = nil
            scheduler = nil
        case .wall(let cost):
            wall = try WallClock(count: count, cost: cost, gate: gate)
            scheduler = nil
        case .virtual(let cost):
            wall = nil
            scheduler = try VirtualScheduler(
                owners: count, lanes: lanes, cost: cost, failure: failure,
                recorder: keptEvents > 0 ? TimelineRecorder(most: keptEvents, ranks: count) : nil)
        }
    }

    /// Runs `program` once on every rank, through all its pauses, and returns the results by rank; see `PausableRun`.
    ///
    /// `team` supplies the threads (default: new ones). Calls `whileWaiting` on the calling thread ten times a second.
    @discardableResult
    package func run<Result: Sendable>(
        on team: WorkerTeam? = nil, whileWaiting: () -> Void = {},
        _ program: @Sendable (Communicator) throws -> Result
    ) throws -> [Result] {
        try withoutActuallyEscaping(program) { program in
            let run = try PausableRun(self, on: team, program)
            while try run.advance(whileWaiting: whileWaiting) {}
            try run.awaitOtherProcesses()
            return run.results
        }
    }

    /// Ends all current and future waits for the wall clock, so that the ranks soon reach their next steps and can
    /// agree to stop. From then on a computation takes only as long as its code, and a message arrives as soon as it is
    /// sent. Any thread may call this. Has no effect on the other clocks.
    package func endWallWaits() { failure.signals.endWallWaits() }

    /// The time on the wall clock, as `Communicator.now` gives it; nil on other clocks.
    package var wallSeconds: Double? { wall?.seconds }

    /// Closes all windows: they take no more updates, and pushes that are still in flight on the wall clock are lost.
    /// Any thread may call this, but not on the virtual clock.
    package func closeWindows() {
        for window in windows.withLock({ Array($0.values) }) {
            window.withLock {
                if let wall { window.applyPostedPushes(until: wall.seconds) }
                window.close()
            }
        }
    }

    /// Makes the ranks take a shared window's lock in rank order. Call this while no rank runs.
    ///
    /// It has an effect only on the native clock in one process, with more than eight ranks and exactly one window.
    func lineUpRanks() {
        guard !clock.isModel, processState == nil, activeCount > RankTree.span(1) else { return }
        let opened = openedWindows
        if opened.count == 1 { opened[0].lineUp(ranks: activeCount) }
    }

    /// Marks the fabric as used. Traps if it has already run a program.
    func use() {
        // Relaxed: the flag orders nothing.
        precondition(!isUsed.exchange(true, ordering: .relaxed), "a fabric can run one program only")
    }

    var threadCount: Int { scheduler?.threadCount ?? localRanks.count }

    // MARK: What ranks use

    /// Opens a window on rank `owner` and returns its vector of `count` zeros. Call this before `run`.
    ///
    /// The caller may fill the vector before the run, and read it in a pause and after the run. Throws if the kernel
    /// refuses the memory.
    ///
    /// - `serverState`: the number of extra floats, initially zero, that pushes can use as state. No rank pulls them.
    /// - `isCounted`: whether `Communicator.newestVersion` counts this window's updates.
    /// - `lastVersion`: the window closes after this many updates. Later pushes throw `FabricError.windowClosed`.
    @discardableResult
    package func openWindow(
        _ name: WindowName, on owner: Int, count: Int, serverState: Int = 0, isCounted: Bool = true,
        lastVersion: UInt64 = .max
    ) throws(InputError) -> Vector {
        try openWindow(
            name, on: owner, count: count, serverState: serverState, isCounted: isCounted, lastVersion: lastVersion,
            isFair: true)
    }

    /// Without `isFair`, ranks get the window's lock in any order.
    package func openWindow(
        _ name: WindowName, on owner: Int, count: Int, serverState: Int, isCounted: Bool, lastVersion: UInt64,
        isFair: Bool
    ) throws(InputError) -> Vector {
        precondition((0..<self.count).contains(owner), "a window on rank \(owner) of \(self.count)")
        let vector = try Vector(count: count)
        // Binds the vector to the owner's memory node. Otherwise its pages would lie on the node of the coordinator,
        // which touches them first.
        if let node = memoryNodes[owner] { vector.place(onNodes: [node]) }
        let memory = try WindowMemory(
            owner: owner, vector: vector, serverState: Vector(count: serverState), ranks: self.count,
            isCounted: isCounted, lastVersion: lastVersion, lock: FairLock(threads: activeCount, isFair: isFair),
            signals: failure.signals)
        let replaced = windows.withLock { windows in
            memory.index = windows.count
            return windows.updateValue(memory, forKey: WindowKey(name: name, owner: owner))
        }
        precondition(replaced == nil, "window \(name.text) on rank \(owner), opened twice")
        return vector
    }

    /// The number of updates that ranks have counted with `Communicator.countUpdate`.
    package var updates: UInt64 { updateCount.value.load(ordering: .relaxed) }

    // Relaxed: the count publishes nothing. Pauses and the end of the run synchronise with every rank.
    func countUpdate() -> UInt64 { updateCount.value.wrappingAdd(1, ordering: .relaxed).oldValue }

    /// The update counts of a window. Call this in a pause or after the run.
    package func state(of name: WindowName, on owner: Int) -> WindowState {
        let window = windowMemory(name, on: owner)
        return window.withLock { window.snapshot }
    }

    /// The vector of a window. Call this in a pause or after the run.
    package func vector(of name: WindowName, on owner: Int) -> Vector { windowMemory(name, on: owner).vector }

    /// All windows, in the order in which they were opened.
    var openedWindows: [WindowMemory] { windows.withLock { $0.values.sorted { $0.index < $1.index } } }

    func windowMemory(_ name: WindowName, on owner: Int) -> WindowMemory {
        guard let memory = windows.withLock({ $0[WindowKey(name: name, owner: owner)] }) else {
            preconditionFailure("no window \(name.text) was opened on rank \(owner)")
        }
        return memory
    }

    /// The shared-memory rendezvous, as seen by `rank`; nil on a modelled clock and across processes.
    func sharedMemory(of rank: Int) -> MemoryRendezvous? {
        if clock.isModel || processState != nil { return nil }
        let memory =
            unsafe UnsafeMutableRawPointer(synchronizationMemory.pointer) + DisseminationBarrier.byteCount(ranks: count)
        return unsafe MemoryRendezvous(
            seenBy: rank, of: count, memory: memory, sleepers: sleepers, signals: failure.signals,
            byTree: synchronisesByTree)
    }

    /// `lane` is 0 for the rank's main program, and above 0 for its background tasks.
    func makeTransport(rank: Int, lane: Int) -> any Transport {
        if let scheduler { return VirtualTransport(fabric: self, rank: rank, lane: lane, scheduler: scheduler) }
        if let wall { return WallTransport(fabric: self, rank: rank, wall: wall) }
        if let processState {
            return ProcessTransport(fabric: self, rank: rank, processState: processState, task: lane)
        }
        return NativeTransport(fabric: self, rank: rank)
    }

    /// The memory for the messages from one rank to another; there is none on the virtual clock.
    func slots(from sender: Int, to receiver: Int) -> MailboxSlots {
        unsafe MailboxSlots(block: arenas[receiver].block.pointer + sender * MailboxSlots.blockBytes)
    }
}

extension Fabric {
    /// The approximate number of bytes that a fabric takes for messages between its ranks.
    ///
    /// - `pairs`: how many ordered pairs (sender, receiver) exchange messages.
    /// - `messages`: the most messages that are in flight at the same time.
    /// - `bytes`: the total size of those messages.
    package static func memoryBytes(ranks: Int, clock: FabricClock, pairs: Int, messages: Int, bytes: Int) -> Int {
        if clock.isVirtual {
            // Each rank takes a stack and its state. Each pair takes an entry in a hash table that is a quarter to half
            // full. Each message takes a header and a copy of its bytes.
            return ranks.multiplied(by: 8 << 10) + pairs.multiplied(by: 72) + messages.multiplied(by: 48) + bytes
        }
        // Peers read posted messages in place, so only the mailboxes take memory. If few pairs exchange messages, only
        // the pages of their mailboxes are touched, so the second estimate is the smaller one.
        let allMailboxes = ranks.multiplied(by: PageBuffer<UInt8>.byteCount(of: ranks.multiplied(by: mailboxBytes)))
        return min(allMailboxes, pairs.multiplied(by: PageBuffer<UInt8>.byteCount(of: mailboxBytes)))
    }

    /// The approximate bytes of extra address space that the ranks map on the virtual clock but never touch.
    package static func reservedBytes(ranks: Int, clock: FabricClock) -> Int {
        // Each rank maps a stack, plus 56 KB for small buffers and the C library (measured with 16,000 workers).
        clock.isVirtual ? ranks.multiplied(by: FiberRanks.bytesPerRank + (56 << 10)) : 0
    }

    /// The memory of one ordered pair: its message slots, and 256 bytes for its `Mailbox`.
    private static var mailboxBytes: Int { unsafe MailboxSlots.blockBytes + 256 }
}
