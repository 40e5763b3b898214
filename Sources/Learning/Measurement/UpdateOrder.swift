/// Reconstructs the order of the updates to one window (a server's part of the model) from the workers' traces. It
/// finds which worker made each update, whose updates delayed that update, and how many gradients were in flight.
///
/// A version is the window's number of updates. A gradient is in flight from its read until it is applied. The traces
/// arrive once per segment, the training between two possible evaluations.
package final class UpdateOrder {
    /// The most memory for all traces of a run, in bytes.
    package static let mostBytes = 64 << 20
    /// The largest number of workers for which the matrix `delayedBy` is computed. A larger matrix would be unreadable.
    package static let mostWorkers = 256
    /// The maximum number of additions to the matrix in one segment, which take a few tenths of a second. Once the
    /// limit is reached, further updates are left out of the matrix.
    private static let mostAdditions = 1 << 28
    /// How many earlier versions are remembered, each with the worker that wrote it. An update that read an older
    /// version may be left out.
    private static let history = 1 << 16
    /// The number of updates that are processed at once, so that their data stay in the caches.
    private static let partLength = 1 << 15
    /// Zeros that extend the arrays for the next updates. Copying them is faster than appending them one by one.
    private static let zeroWriters = [UInt8](repeating: 0, count: partLength)
    private static let zeroChanges = [Int32](repeating: 0, count: partLength)

    private let workers: Int
    /// Row i, column j: the updates by rank j between the reads and the writes of rank i. Excludes the delays counted
    /// in `steady`.
    private var delays: [UInt64]
    /// The delays of workers that read again right after each update. They are counted without examining each update.
    private var steady: SteadyOrder
    /// The number of updates that were examined one by one, and the most gradients in flight at any of them.
    private var examined: UInt64 = 0
    private var mostInFlight = 0
    /// The number of updates whose delays are in the matrix.
    package var covered: UInt64 { examined + steady.covered }
    /// The largest number of gradients in flight when a covered update was applied, including its own.
    package var mostUnderWay: Int { max(mostInFlight, steady.mostUnderWay) }

    /// The version of the first elements of `writers` and `inFlightChanges`.
    private var baseVersion: UInt64 = 0
    /// For each version, the rank that updated it.
    private var writers: [UInt8] = []
    /// For each version, how many more gradients are in flight than at the version before.
    private var inFlightChanges: [Int32] = [0]
    /// The running prefix sum of `inFlightChanges`. `count` is the number of elements summed so far, and `value` is the
    /// total since the start of the run.
    private var summed = (count: 0, value: 0)

    /// `workers` must be at most `mostWorkers`.
    package init(workers: Int) {
        precondition(workers <= Self.mostWorkers, "\(workers) workers")
        self.workers = workers
        delays = Array(repeating: 0, count: workers * workers)
        steady = SteadyOrder(workers: workers)
    }

    /// Row i, column j: updates by rank j between the reads and the updates of rank i.
    package var delayedBy: [[UInt64]] {
        var delays = delays
        steady.add(to: &delays)
        return (0..<workers).map { Array(delays[$0 * workers..<($0 + 1) * workers]) }
    }

    /// Adds one segment's traces, indexed by rank, and resets them for the next segment. `end` is the model's version
    /// at the boundary between the two segments.
    package func merge(_ traces: [UpdateTrace], end: UInt64) {
        let start = traces.first?.start ?? 0
        // All updates before this version are in the traces. Later ones may be missing, because a trace was full.
        var recordedEnd = end
        for trace in traces where !trace.isComplete {
            recordedEnd = min(recordedEnd, trace.count == 0 ? start : start + UInt64(trace[trace.count - 1].t) + 1)
        }
        // Only workers that read again right after each update have a `firstRead`. All workers run the same program, so
        // one such trace decides for all.
        if traces.contains(where: { $0.firstRead != nil }) {
            steady.merge(traces, start: start, recordedEnd: recordedEnd, end: end)
        } else {
            examineUpdates(of: traces, start: start, recordedEnd: recordedEnd)
            if recordedEnd < end { forget(before: end) }
        }
        for trace in traces { trace.begin(at: end) }
    }

    /// Adds the updates from version `start` to `recordedEnd`, in parts of `partLength`.
    private func examineUpdates(of traces: [UpdateTrace], start: UInt64, recordedEnd: UInt64) {
        var mergedEntries = Array(repeating: 0, count: traces.count)
        var begin = start
        var additions = 0
        while begin < recordedEnd {
            let next = min(recordedEnd, begin + UInt64(Self.partLength))
            let parts = zip(traces, mergedEntries).map { $0.part(from: $1, before: Int(next - start)) }
            for (rank, part) in parts.enumerated() { mergedEntries[rank] += part.count }
            merge(parts, of: Int(begin - baseVersion)..<Int(next - baseVersion), &additions)
            begin = next
            if writers.count > 4 * Self.history { forget(before: begin - UInt64(Self.history)) }
        }
    }

    // The following functions run for every update while training waits between two segments. For speed, they check the
    // indices once and then use raw pointers.

    /// Adds the next updates. `indices` are their versions, counted from `baseVersion`.
    private func merge(_ parts: [TracePart], of indices: Range<Int>, _ additions: inout Int) {
        precondition(indices.lowerBound == writers.count && inFlightChanges.count == writers.count + 1, "\(indices)")
        writers += Self.zeroWriters.prefix(indices.count)
        inFlightChanges += Self.zeroChanges.prefix(indices.count)
        // The new elements are 0, which is already right for rank 0.
        for (rank, part) in parts.enumerated().dropFirst() { recordWriter(rank, part) }
        addDelays(parts, of: indices, &additions)
    }

    /// Records in `writers` that `rank` made the updates in `part`.
    private func recordWriter(_ rank: Int, _ part: TracePart) {
        let offset = Int(part.start) - Int(baseVersion)
        let writer = UInt8(rank)
        unsafe writers.withUnsafeMutableBufferPointer { writers in
            for index in 0..<part.count {
                let version = unsafe offset &+ part.relativeVersion(of: part.entries[index])
                // The unsigned comparison also rejects a negative index.
                if UInt(bitPattern: version) < UInt(writers.count) { unsafe writers[version] = writer }
            }
        }
    }

    private func addDelays(_ parts: [TracePart], of indices: Range<Int>, _ additions: inout Int) {
        // If an update takes several gradients, there are more entries than versions.
        let hasOneEntryPerVersion = parts.reduce(0) { $0 + $1.count } == indices.count
        var counters = Counters(summedCount: summed.count, additions: additions, earliestRead: summed.count)
        unsafe delays.withUnsafeMutableBufferPointer { delays in
            unsafe inFlightChanges.withUnsafeMutableBufferPointer { changes in
                unsafe writers.withUnsafeBufferPointer { writers in
                    for (rank, part) in parts.enumerated() {
                        let lookup = unsafe WriterLookup(
                            parts: hasOneEntryPerVersion ? parts : [], begin: indices.lowerBound,
                            end: indices.upperBound,
                            offset: Int(part.start) - Int(baseVersion), writers: writers.baseAddress!)
                        unsafe Self.addDelays(
                            rank, part, lookup, changes.baseAddress!, row: delays.baseAddress! + rank * workers,
                            &counters)
                    }
                }
            }
        }
        examined += counters.covered
        additions = counters.additions
        updateMostInFlight(counters, until: indices.upperBound)
    }

    /// Finds which rank made which version. Versions are counted from `baseVersion`.
    @unsafe private struct WriterLookup {
        /// The parts of all traces; empty if an update can have several entries.
        let parts: [TracePart]
        /// The versions at which the parts begin and end, and at which the segment began.
        let begin: Int
        let end: Int
        let offset: Int
        let writers: UnsafePointer<UInt8>

        /// Adds the number of updates by rank j in `versions` to row[j]. Returns the number of additions.
        func add(_ versions: Range<Int>, to row: UnsafeMutablePointer<UInt64>) -> Int {
            var unsearched = versions
            var additions = 0
            let inParts = unsafe max(versions.lowerBound, begin)..<max(versions.upperBound, begin)
            // In a long range, two binary searches for each rank replace the visit of every version.
            if unsafe inParts.count > 64 * parts.count && !parts.isEmpty {
                for (rank, part) in unsafe parts.enumerated() {
                    let before = unsafe part.count(before: inParts.lowerBound - offset)
                    unsafe row[rank] &+= UInt64(part.count(before: inParts.upperBound - offset) - before)
                }
                unsearched = versions.lowerBound..<inParts.lowerBound
                additions = unsafe parts.count
            }
            for version in unsearched { unsafe row[Int(writers[version])] &+= 1 }
            return additions + unsearched.count
        }
    }

    /// Adds the delays of one rank's updates to the matrix.
    ///
    /// If a worker reads the model right after each of its updates, it is delayed by every update that others make
    /// between its first read and its last update. Such a chain of updates is counted in one step. `row` is the rank's
    /// row of the matrix, and versions are counted from `baseVersion`.
    @unsafe private static func addDelays(
        _ rank: Int, _ part: TracePart, _ lookup: WriterLookup, _ inFlightChanges: UnsafeMutablePointer<Int32>,
        row: UnsafeMutablePointer<UInt64>, _ counters: inout Counters
    ) {
        let entries = unsafe part.entries
        let offset = unsafe lookup.offset
        let hasOneEntryPerVersion = unsafe !lookup.parts.isEmpty
        // These describe the current chain: the versions of its first read and its last update, and the rank's own
        // updates between the two, which are no delays. `last` is -1 before the first chain.
        var read = 0
        var last = -1
        var ownUpdates = UInt64(0)
        func finishChain(_ counters: inout Counters) {
            if last < 0 { return }
            if read < counters.summedCount {
                counters.earlyReads &+= 1
                counters.earliestRead = min(counters.earliestRead, read)
            }
            unsafe inFlightChanges[read] &+= 1
            unsafe inFlightChanges[last &+ 1] &-= 1
            counters.additions &+= unsafe lookup.add(read..<last, to: row)
            unsafe row[rank] &-= ownUpdates
        }
        var next = 0
        while next < entries.count {
            let entry = unsafe entries[next]
            next &+= 1
            let version = offset &+ part.relativeVersion(of: entry)
            let tau = Int(truncatingIfNeeded: entry & 0xFFFF_FFFF)
            // With tau > version, the update's read is older than the remembered history.
            if unsafe version >= lookup.end || tau > version || counters.additions > mostAdditions { continue }
            counters.covered &+= 1
            finishChain(&counters)
            read = version &- tau
            last = version
            ownUpdates = 0
            let following = hasOneEntryPerVersion ? part.countWithoutReadGap(from: next) : 0
            if following > 0 {
                next &+= following
                ownUpdates = UInt64(following)
                counters.covered &+= ownUpdates
                last = unsafe offset &+ part.relativeVersion(of: entries[next &- 1])
            }
        }
        finishChain(&counters)
    }

    /// The counters of one merge.
    private struct Counters {
        /// The number of elements of `inFlightChanges` that had been summed before.
        let summedCount: Int
        var additions: Int
        var covered: UInt64 = 0
        /// How many new reads fall in the part of `inFlightChanges` that was already summed.
        var earlyReads = 0
        /// The index of the earliest such read; `summedCount` if there is none.
        var earliestRead: Int
    }

    /// Updates the maximum number of gradients in flight. The new updates have changed `inFlightChanges` only from
    /// their earliest read onwards, so the prefix sum is rewound to that read and continued from there.
    private func updateMostInFlight(_ counters: Counters, until end: Int) {
        var sum = summed.value + counters.earlyReads
        for index in counters.earliestRead..<counters.summedCount { sum &-= Int(inFlightChanges[index]) }
        var most = mostInFlight
        unsafe inFlightChanges.withUnsafeBufferPointer { buffer in
            guard let inFlightChanges = buffer.baseAddress else { return }
            precondition(end <= buffer.count, "\(end) of \(buffer.count)")
            let block = 64
            var begin = counters.earliestRead
            while begin < end {
                let next = min(begin &+ block, end)
                // Most elements are 0. Checking a block without branches handles several of them at once.
                var changes: Int32 = 0
                for index in begin..<next { unsafe changes |= inFlightChanges[index] }
                if changes != 0 {
                    for index in begin..<next {
                        sum &+= unsafe Int(inFlightChanges[index])
                        most = max(most, sum)
                    }
                }
                begin = next
            }
        }
        mostInFlight = most
        summed = (end, sum)
    }

    /// Drops the history of the versions before `version`.
    private func forget(before version: UInt64) {
        let forgotten = min(Int(version - baseVersion), writers.count)
        writers.removeFirst(forgotten)
        inFlightChanges.removeFirst(forgotten)
        baseVersion = version
        // After a gap, nothing is known about earlier versions.
        if writers.isEmpty { inFlightChanges = [0] }
        summed = writers.isEmpty ? (0, 0) : (summed.count - forgotten, summed.value)
    }
}

/// The fast path of `UpdateOrder`, for workers that always have exactly one gradient in flight.
///
/// Such a worker is delayed by every update that the others make between its first read and its last update, in any
/// order. So it is enough to know how many updates each rank had made at these two moments.
struct SteadyOrder {
    /// Consecutive updates by one worker, from its first read to its last recorded update.
    private struct UpdateChain {
        /// The version that the worker read first, and how many updates each rank had made by then.
        let read: UInt64
        let countsAtRead: [UInt64]
        /// The version of the last update, nil if there is none yet, and each rank's updates before it.
        var last: UInt64?
        var countsAtLast: [UInt64]
    }

    private let workers: Int
    /// The number of updates by each rank, until the end of the last segment.
    private var totals: [UInt64]
    /// Each rank's open chain, if it has one.
    private var chains: [UpdateChain?]
    /// Chains that ended because the following updates were not recorded.
    private var ended: [(rank: Int, chain: UpdateChain)] = []
    private(set) var covered: UInt64 = 0

    init(workers: Int) {
        self.workers = workers
        totals = Array(repeating: 0, count: workers)
        chains = Array(repeating: nil, count: workers)
    }

    /// Adds the traces of a segment from version `start` to `end`. They are complete up to `recordedEnd`.
    mutating func merge(_ traces: [UpdateTrace], start: UInt64, recordedEnd: UInt64, end: UInt64) {
        let parts = traces.map { $0.part(from: 0, before: Int(recordedEnd - start)) }
        func updateCounts(before version: UInt64) -> [UInt64] {
            zip(totals, parts).map { $0 + UInt64($1.count(before: Int(version - start))) }
        }
        for (rank, part) in parts.enumerated() {
            var count = part.count
            if chains[rank] == nil {
                // Normally the chain begins with the worker's very first read. If some updates were not recorded,
                // the read for its first update in this segment is unknown. The chain then begins with the read that
                // follows that update.
                var read = traces[rank].firstRead
                let isReadUnknown = read.map { $0 < start } ?? true
                if count > 0, isReadUnknown {
                    read = start + UInt64(part.relativeVersion(at: 0)) + 1
                    count -= 1
                }
                guard let read, read >= start else { continue }
                let counts = updateCounts(before: read)
                chains[rank] = UpdateChain(read: read, countsAtRead: counts, countsAtLast: counts)
            }
            covered += UInt64(count)
            if count == 0 { continue }
            let last = start + UInt64(part.relativeVersion(at: part.count - 1))
            chains[rank]!.last = last
            chains[rank]!.countsAtLast = updateCounts(before: last)
        }
        for (rank, part) in parts.enumerated() { totals[rank] += UInt64(part.count) }
        if recordedEnd == end { return }
        // Some updates are missing, so no chain can continue into the next segment.
        for rank in 0..<workers {
            if let chain = chains[rank], chain.last != nil { ended.append((rank, chain)) }
            chains[rank] = nil
        }
    }

    private var allChains: [(rank: Int, chain: UpdateChain)] {
        ended + chains.enumerated().compactMap { rank, chain in chain.map { (rank, $0) } }
    }

    /// Adds the updates by rank j between the reads and the updates of rank i to row i, column j of `delays`.
    func add(to delays: inout [UInt64]) {
        for (rank, chain) in allChains {
            for other in 0..<workers where other != rank {
                delays[rank * workers + other] += chain.countsAtLast[other] - chain.countsAtRead[other]
            }
        }
    }

    /// The largest number of gradients in flight at one version.
    var mostUnderWay: Int {
        var changes: [UInt64: Int] = [:]
        for (_, chain) in allChains {
            guard let last = chain.last else { continue }
            changes[chain.read, default: 0] += 1
            changes[last + 1, default: 0] -= 1
        }
        var sum = 0
        var most = 0
        for (_, change) in changes.sorted(by: { $0.key < $1.key }) {
            sum += change
            most = max(most, sum)
        }
        return most
    }
}
