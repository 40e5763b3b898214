// Measures how long a cache line takes to move from one CPU to another. The main thread starts the measurement, and
// pairs of pinned workers pass the lines back and forth.

package import Platform
import Synchronization

/// Two workers take turns to change a counter, so that each change has to fetch its cache line from the other CPU.
package enum CacheLineProbe {
    /// With this many round trips in a batch, reading the clock adds about 1 percent.
    private static let roundTrips: UInt64 = 48

    /// The cache lines of one pair, in pages of their own. There is one line for each batch of round trips, because the
    /// time also depends on which L3 slice holds the address.
    private final class Lines: Sendable {
        static let count = 9
        private let pages: PageBuffer<UInt8>

        init() throws(InputError) { pages = try PageBuffer(count: Self.count * MemoryLayout<PaddedCounter>.stride) }

        /// Writes the pages for the first time, which puts them on the calling thread's memory node. A line whose home
        /// is a third node takes a detour, so one of the pair must call this.
        func touch() {
            let counters = unsafe UnsafeMutableRawPointer(pages.pointer)
                .bindMemory(to: PaddedCounter.self, capacity: Self.count)
            for index in 0..<Self.count { unsafe (counters + index).initialize(to: PaddedCounter()) }
        }

        /// Takes one worker's turns on each line, and returns the mean time of a turn for each.
        func times(firstTurn: UInt64) -> [Double] {
            let counters = unsafe UnsafeMutableRawPointer(pages.pointer).assumingMemoryBound(to: PaddedCounter.self)
            return (0..<Self.count).map { unsafe pass(counters[$0], firstTurn: firstTurn) }
        }
    }

    /// The seconds to transfer a cache line between each pair of workers. The workers of `placement` must be pinned to
    /// different CPUs.
    ///
    /// N / 2 pairs measure at once, so the duration grows with N, not with N^2. Throws as soon as the rounds so far
    /// show that all would take longer than `mostSeconds`.
    package static func seconds(among placement: Placement, mostSeconds: Double = .infinity) throws(InputError)
        -> [[Double]]
    {
        let team = try WorkerTeam(placement: placement)
        var seconds = [[Double]](repeating: [Double](repeating: 0, count: team.count), count: team.count)
        let rounds = tournament(team.count)
        let start = monotonicNanoseconds()
        for (finishedRounds, partners) in rounds.enumerated() {
            let elapsedSeconds = Double(monotonicNanoseconds() - start) / 1e9
            // The first rounds say little about the others, so the estimate counts only after a quarter of the time.
            if finishedRounds > 0, elapsedSeconds > mostSeconds / 4,
                elapsedSeconds / Double(finishedRounds) * Double(rounds.count) > mostSeconds
            {
                throw InputError(at: .maxSeconds, "is too short for the latencies of \(team.count) CPUs")
            }
            for (rank, time) in try measure(partners, on: team) {
                seconds[rank][partners[rank]] = time
                seconds[partners[rank]][rank] = time
            }
        }
        return seconds
    }

    /// The time between the first and the last worker of `placement`; nil unless they are pinned to different CPUs.
    package static func seconds(across placement: Placement) throws(InputError) -> Double? {
        guard let pair = try pair(across: placement) else { return nil }
        return try seconds(among: pair)[0][1]
    }

    /// The first and the last worker of `placement`; nil unless they are pinned to different CPUs.
    static func pair(across placement: Placement) throws(InputError) -> Placement? {
        guard let first = placement.workers[0].cpu, let last = placement.workers.last?.cpu, first != last else {
            return nil
        }
        return try Placement(.explicit([first, last]), on: Topology.ofThisMachine())
    }

    /// For each round, the partner of each of `count` ranks. Any two ranks meet once. A rank that is its own partner
    /// sits the round out.
    package static func tournament(_ count: Int) -> [[Int]] {
        // Round-robin pairing among an odd number of ranks: in round r, two ranks are partners if their sum is r modulo
        // `oddCount`. One rank is left over. If `count` is even, it is paired with the last rank.
        let oddCount = count - 1 + count % 2
        return (0..<oddCount).map { round in
            var partners = (0..<oddCount).map { (round + oddCount - $0) % oddCount }
            if oddCount < count, let free = partners.indices.first(where: { partners[$0] == $0 }) {
                partners[free] = oddCount
                partners.append(free)
            }
            return partners
        }
    }

    /// The median one-way time of each pair, keyed by the pair's lower rank.
    private static func measure(_ partners: [Int], on team: WorkerTeam) throws(InputError) -> [Int: Double] {
        // The lower rank of each pair owns its lines.
        let lines = try partners.indices.map { rank throws(InputError) in rank < partners[rank] ? try Lines() : nil }
        team.run { rank in lines[rank]?.touch() }
        let medians = Locked<[Int: Double]>([:])
        team.run { rank in
            let partner = partners[rank]
            guard partner != rank, let shared = lines[min(rank, partner)] else { return }
            let times = shared.times(firstTurn: rank < partner ? 0 : 1)
            if rank < partner { medians.withLock { $0[rank] = times.median } }
        }
        return medians.withLock { $0 }
    }

    /// Takes one worker's turns, and returns the mean seconds of a turn. The counter holds the number of the next turn.
    /// The worker with `firstTurn` 0 takes the even turns, and its partner the odd ones.
    private static func pass(_ counter: borrowing PaddedCounter, firstTurn: UInt64) -> Double {
        // After its second turn a worker knows that its partner has arrived.
        let warmUpTrips: UInt64 = 2
        take(warmUpTrips, turnsOf: counter, from: firstTurn)
        let start = monotonicNanoseconds()
        take(roundTrips, turnsOf: counter, from: firstTurn + 2 * warmUpTrips)
        return Double(monotonicNanoseconds() - start) / 1e9 / Double(2 * roundTrips)
    }

    /// Takes `count` turns: `first`, `first + 2` and so on.
    ///
    /// It waits with compare-and-swap, which moves the line once for each turn. A load and a store would move it twice.
    private static func take(_ count: UInt64, turnsOf counter: borrowing PaddedCounter, from first: UInt64) {
        var turn = first
        var tries = 0
        var backoff = Backoff(.long)
        let end = first + 2 * count
        while turn < end {
            // Relaxed: the counter publishes nothing.
            if counter.value.compareExchange(expected: turn, desired: turn + 1, ordering: .relaxed).exchanged {
                turn += 2
                tries = 0
            } else {
                tries += 1
                // Backing off would count as latency, so a worker only does it when its partner seems to have been
                // descheduled.
                if tries > 2_000 { backoff.pause() }
            }
        }
    }
}
