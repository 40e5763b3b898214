// Implements a barrier at which a fixed number of threads wait for each other repeatedly. Every participating thread
// calls `wait`.

internal import Synchronization

/// A reusable barrier for `count` threads. Everything that a thread wrote before the barrier is visible to all threads
/// after it.
///
/// Threads meet in groups of eight. The last thread of each group continues to a group of the next level, and releases
/// its own group when it returns. So at most eight threads use a cache line, and a wait takes time in proportion
/// to log N.
@safe package struct Barrier: ~Copyable, @unchecked Sendable {
    // Sendable: the pointer never changes, and the groups change only atomically.

    private struct Group: ~Copyable {
        /// The number of threads that meet here.
        let size: UInt64
        /// The group to which the last thread continues; nil at the top.
        let parent: Int?
        /// Arrivals since the barrier was made.
        let arrived = PaddedCounter()
        let sleepers = PaddedCounter()
        /// The number of rounds that are complete.
        let completed = Futex(0)
    }

    package let count: Int
    private let spinning: Spinning
    private let groupSize: Int
    /// The groups, level by level, from the lowest.
    private let groups: UnsafeMutablePointer<Group>
    private let groupCount: Int
    /// The calls of `wait()` so far.
    private let calls = PaddedCounter()

    /// A barrier for `count` threads, at least 1.
    package init(count: Int) {
        let spinning = Spinning(threads: count)
        // If threads share cores, they form a single group, because each level would cost another context switch.
        self.init(count: count, groupSize: spinning == .never ? count : 8, spinning)
    }

    package init(count: Int, groupSize: Int, _ spinning: Spinning) {
        precondition(count >= 1, "a barrier for \(count) threads")
        self.count = count
        self.groupSize = groupSize
        self.spinning = spinning
        var layout: [(size: Int, parent: Int?)] = []
        // The members of the lowest level are the threads. Each higher level has one member for each group below it.
        var members = count
        repeat {
            let groupsInLevel = (members + groupSize - 1) / groupSize
            let nextLevelStart = layout.count + groupsInLevel
            for index in 0..<groupsInLevel {
                let parent = groupsInLevel > 1 ? nextLevelStart + index / groupSize : nil
                layout.append((size: min(groupSize, members - index * groupSize), parent: parent))
            }
            members = groupsInLevel
        } while members > 1
        groupCount = layout.count
        unsafe groups = .allocate(capacity: layout.count)
        for (index, group) in layout.enumerated() {
            unsafe (groups + index).initialize(to: Group(size: UInt64(group.size), parent: group.parent))
        }
    }

    deinit {
        unsafe groups.deinitialize(count: groupCount)
        unsafe groups.deallocate()
    }

    /// Waits until all `count` threads have called this method.
    package func wait() {
        // Relaxed: the number only chooses a group. Each round uses each number once, because no thread can start the
        // next round before all have arrived.
        wait(rank: groupCount == 1 ? 0 : Int(calls.value.wrappingAdd(1, ordering: .relaxed).oldValue % UInt64(count)))
    }

    /// Like `wait()`, for threads that are numbered from 0. It is faster, because neighbouring ranks share a cache.
    package func wait(rank: Int) { unsafe arrive(at: groups + rank / groupSize) }

    private func arrive(at group: UnsafeMutablePointer<Group>) {
        // Acquire and release: each arrival releases its thread's writes to the last one, which acquires all of them.
        let arrival = unsafe group.pointee.arrived.value.wrappingAdd(1, ordering: .acquiringAndReleasing).oldValue
        let (round, position) = unsafe arrival.quotientAndRemainder(dividingBy: group.pointee.size)
        let completed = unsafe group.pointee.completed.word
        let completedAfterRound = UInt32(truncatingIfNeeded: round &+ 1)
        if unsafe position + 1 == group.pointee.size {
            if let parent = unsafe group.pointee.parent { unsafe arrive(at: groups + parent) }
            // Releases all threads' writes: pairs with the acquiring load below. Sequentially consistent, like the
            // count of sleepers: either this thread sees a sleeper, or the kernel sees the new round and does not let
            // that thread sleep.
            unsafe completed.pointee.store(completedAfterRound, ordering: .sequentiallyConsistent)
            if unsafe group.pointee.sleepers.value.load(ordering: .sequentiallyConsistent) > 0 {
                unsafe group.pointee.completed.wakeAll()
            }
            return
        }
        var backoff = Backoff(spinning)
        // Acquires all threads' writes: pairs with the store of the last thread to arrive. The loop waits for this
        // thread's own round, because the previous round may not have been marked as complete in this group yet.
        // The signed difference means `latest < completedAfterRound`, even if the count has wrapped around.
        while case let latest = unsafe completed.pointee.load(ordering: .acquiring),
            Int32(bitPattern: latest &- completedAfterRound) < 0
        {
            if backoff.pauseBriefly() { continue }
            unsafe group.pointee.sleepers.value.add(1, ordering: .sequentiallyConsistent)
            unsafe Futex.wait(on: completed, while: latest)
            // Relaxed: a count that is too high only costs a needless wake.
            unsafe group.pointee.sleepers.value.subtract(1, ordering: .relaxed)
        }
    }
}
