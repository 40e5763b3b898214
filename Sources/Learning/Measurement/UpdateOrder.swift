/// Reconstructs the order of the updates to one window (a server's part of the model) from the workers' traces. It
/// finds which worker made each update, whose updates delayed that update, and how many gradients were in flight.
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
    /// Zeros with which the arrays are extended for the next updates. Copying them is faster than appending them one by
    /// one.
    private static let noWriters = [UInt8](repeating: 0, count: partLength)
    private static let noSteps = [Int32](repeating: 0, count: partLength)

    private let workers: Int
    /// Row i, column j: the updates by rank j between the reads and the writes of rank i. Excludes the delays counted
    /// in `steady`.
    private var delays: [UInt64]
    /// The delays that are counted without examining each update.
    private var steady: SteadyOrder
    /// The number of updates that were examined one by one, and the largest number of gradients in flight at any of
    /// them.
    private var examined: UInt64 = 0
    private var most = 0
    /// The number of updates whose delays are in the matrix.
    package var covered: UInt64 { examined + steady.covered }
    /// The largest number of gradients in flight when a covered update was applied, including its own.
    package var mostUnderWay: Int { max(most, steady.mostUnderWay) }

    /// The version of the first elements of `writers` and `steps`.
    private var first: UInt64 = 0
    private var writers: [UInt8] = []
    /// For each version, how many more gradients are in flight than at the version before.
    private var steps: [Int32] = [0]
    /// The running prefix sum of `steps`. `count` is the number of elements summed so far, and `value` is the total
    /// since the start of the run.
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
        // All workers run the same program, so all of them record their first reads, or none does. A worker that has
        // not read the model yet has made no updates.
        if traces.contains(where: { $0.firstRead != nil }) {
            steady.merge(traces, start: start, known: recordedEnd, end: end)
            for trace in traces { trace.begin(at: end) }
            return
        }
        var taken = Array(repeating: 0, count: traces.count)
        var begin = start
        var additions = 0
        while begin < recordedEnd {
            let next = min(recordedEnd, begin + UInt64(Self.partLength))
            let parts = zip(traces, taken).map { $0.part(from: $1, before: Int(next - start)) }
            for (rank, part) in parts.enumerated() { taken[rank] += part.count }
            merge(parts, of: Int(begin - first)..<Int(next - first), &additions)
            begin = next
            if writers.count > 4 * Self.history { forget(before: begin - UInt64(Self.history)) }
        }
        if recordedEnd < end { forget(before: end) }
        for trace in traces { trace.begin(at: end) }
    }

    // The following functions run for every update while training waits between two segments. For speed, they check the
    // indices once and then use raw pointers.

    /// Adds the next updates. `places` are their versions, counted from `first`.
    private func merge(_ parts: [TracePart], of places: Range<Int>, _ additions: inout Int) {
        precondition(places.lowerBound == writers.count && steps.count == writers.count + 1, "\(places)")
        writers += Self.noWriters.prefix(places.count)
        steps += Self.noSteps.prefix(places.count)
        // The new elements are 0, which is already right for rank 0.
        for (rank, part) in parts.enumerated().dropFirst() { note(rank, part) }
        addDelays(parts, of: places, &additions)
    }

    /// Records in `writers` that `rank` made the updates in `part`.
    private func note(_ rank: Int, _ part: TracePart) {
        let offset = Int(part.start) - Int(first)
        let writer = UInt8(rank)
        unsafe writers.withUnsafeMutableBufferPointer { writers in
            for index in 0..<part.count {
                let place = unsafe offset &+ part.place(of: part.entries[index])
                if UInt(bitPattern: place) < UInt(writers.count) { unsafe writers[place] = writer }
            }
        }
    }

    private func addDelays(_ parts: [TracePart], of places: Range<Int>, _ additions: inout Int) {
        // If an update takes several gradients, there are more entries than versions.
        let hasOneEntryPerVersion = parts.reduce(0) { $0 + $1.count } == places.count
        var sums = Sums(summed: summed.count, additions: additions, least: summed.count)
        unsafe delays.withUnsafeMutableBufferPointer { delays in
            unsafe steps.withUnsafeMutableBufferPointer { steps in
                unsafe writers.withUnsafeBufferPointer { writers in
                    for (rank, part) in parts.enumerated() {
                        let order = unsafe PartOrder(
                            parts: hasOneEntryPerVersion ? parts : [], begin: places.lowerBound, end: places.upperBound,
                            offset: Int(part.start) - Int(first), writers: writers.baseAddress!)
                        unsafe Self.addDelays(
                            rank, part, order, steps.baseAddress!, row: delays.baseAddress! + rank * workers, &sums)
                    }
                }
            }
        }
        examined += sums.covered
        additions = sums.additions
        noteMostUnderWay(sums, until: places.upperBound)
    }

    /// Finds which rank made which version. Versions are counted from `first`.
    @unsafe private struct PartOrder {
        /// The parts of all traces; empty if an update can have several entries.
        let parts: [TracePart]
        /// `begin` and `end` are the versions at which the parts begin and end. `offset` is the version at which the
        /// segment began.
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
    /// between its first read and its last update. Such a sequence of updates is counted in one step.
    @unsafe private static func addDelays(
        _ rank: Int, _ part: TracePart, _ order: PartOrder, _ steps: UnsafeMutablePointer<Int32>,
        row: UnsafeMutablePointer<UInt64>, _ sums: inout Sums
    ) {
        let entries = unsafe part.entries
        let offset = unsafe order.offset
        let hasOneEntryPerVersion = unsafe !order.parts.isEmpty
        // These describe the current sequence: its first read, its last update, and the number of updates between the
        // two. `last` is -1 before the first sequence.
        var read = 0
        var last = -1
        var between = UInt64(0)
        func finish(_ sums: inout Sums) {
            if last < 0 { return }
            if read < sums.summed {
                sums.early &+= 1
                sums.least = min(sums.least, read)
            }
            unsafe steps[read] &+= 1
            unsafe steps[last &+ 1] &-= 1
            sums.additions &+= unsafe order.add(read..<last, to: row)
            unsafe row[rank] &-= between
        }
        var next = 0
        while next < entries.count {
            let entry = unsafe entries[next]
            next &+= 1
            let place = offset &+ part.place(of: entry)
            let tau = Int(truncatingIfNeeded: entry & 0xFFFF_FFFF)
            if unsafe place >= order.end || tau > place || sums.additions > mostAdditions { continue }
            sums.covered &+= 1
            finish(&sums)
            read = place &- tau
            last = place
            between = 0
            let following = hasOneEntryPerVersion ? part.countReadRightBehind(from: next) : 0
            if following > 0 {
                next &+= following
                between = UInt64(following)
                sums.covered &+= between
                last = unsafe offset &+ part.place(of: entries[next &- 1])
            }
        }
        finish(&sums)
    }

    /// The counters of one merge.
    private struct Sums {
        /// The number of elements of `steps` that had been summed before.
        let summed: Int
        var additions: Int
        var covered: UInt64 = 0
        /// How many new reads fall in the part of `steps` that was already summed, and the index of the earliest such
        /// read.
        var early = 0
        var least: Int
    }

    /// Updates the maximum number of gradients in flight. Only `steps` from the earliest read of the new updates
    /// onwards has changed.
    private func noteMostUnderWay(_ sums: Sums, until end: Int) {
        var sum = summed.value + sums.early
        for index in sums.least..<sums.summed { sum &-= Int(steps[index]) }
        var most = most
        unsafe steps.withUnsafeBufferPointer { buffer in
            guard let steps = buffer.baseAddress else { return }
            precondition(end <= buffer.count, "\(end) of \(buffer.count)")
            let block = 64
            var begin = sums.least
            while begin < end {
                let next = min(begin &+ block, end)
                // Most elements are 0. Checking a block without branches handles several of them at once.
                var changes: Int32 = 0
                for index in begin..<next { unsafe changes |= steps[index] }
                if changes != 0 {
                    for index in begin..<next {
                        sum &+= unsafe Int(steps[index])
                        most = max(most, sum)
                    }
                }
                begin = next
            }
        }
        self.most = most
        summed = (end, sum)
    }

    /// Drops the history of the versions before `version`.
    private func forget(before version: UInt64) {
        let forgotten = min(Int(version - first), writers.count)
        writers.removeFirst(forgotten)
        steps.removeFirst(forgotten)
        first = version
        // After a gap, nothing is known about earlier versions.
        if writers.isEmpty { steps = [0] }
        summed = writers.isEmpty ? (0, 0) : (summed.count - forgotten, summed.value)
    }
}

/// The fast path of `UpdateOrder`, for workers that always have exactly one gradient in flight.
///
/// Such a worker is delayed by every update that the others make between its first read and its last update, in any
/// order. So it is enough to know how many updates each rank had made at these two moments.
struct SteadyOrder {
    /// A sequence of updates by one worker without gaps, from its first read to its last known update.
    private struct Stretch {
        /// The version that the worker read first, and how many updates each rank had made by then.
        let read: UInt64
        let before: [UInt64]
        /// The last update, and how many updates each rank had made before it. Nil if there is none yet.
        var last: UInt64?
        var made: [UInt64]
    }

    private let workers: Int
    /// The number of updates by each rank, until the end of the last segment.
    private var totals: [UInt64]
    private var stretches: [Stretch?]
    /// Sequences that ended because the following updates were not recorded.
    private var ended: [(rank: Int, stretch: Stretch)] = []
    private(set) var covered: UInt64 = 0

    init(workers: Int) {
        self.workers = workers
        totals = Array(repeating: 0, count: workers)
        stretches = Array(repeating: nil, count: workers)
    }

    /// Adds the traces of a segment from version `start` to `end`. All of its updates before version `known` were
    /// recorded.
    mutating func merge(_ traces: [UpdateTrace], start: UInt64, known: UInt64, end: UInt64) {
        let parts = traces.map { $0.part(from: 0, before: Int(known - start)) }
        func made(before version: UInt64) -> [UInt64] {
            zip(totals, parts).map { $0 + UInt64($1.count(before: Int(version - start))) }
        }
        for (rank, part) in parts.enumerated() {
            var count = part.count
            if stretches[rank] == nil {
                // Normally the sequence begins with the worker's very first read. If some updates were not recorded,
                // the read for its first update in this segment is unknown. The sequence then begins with the read that
                // follows that update.
                var read = traces[rank].firstRead
                if count > 0, read.map({ $0 < start }) ?? true {
                    read = start + UInt64(part.place(0)) + 1
                    count -= 1
                }
                guard let read, read >= start else { continue }
                let before = made(before: read)
                stretches[rank] = Stretch(read: read, before: before, made: before)
            }
            covered += UInt64(count)
            if count == 0 { continue }
            let last = start + UInt64(part.place(part.count - 1))
            stretches[rank]!.last = last
            stretches[rank]!.made = made(before: last)
        }
        for (rank, part) in parts.enumerated() { totals[rank] += UInt64(part.count) }
        if known == end { return }
        for rank in 0..<workers {
            if let stretch = stretches[rank], stretch.last != nil { ended.append((rank, stretch)) }
            stretches[rank] = nil
        }
    }

    private var all: [(rank: Int, stretch: Stretch)] {
        ended + stretches.enumerated().compactMap { rank, stretch in stretch.map { (rank, $0) } }
    }

    /// Adds the updates by rank j between the reads and the updates of rank i to row i, column j of `delays`.
    func add(to delays: inout [UInt64]) {
        for (rank, stretch) in all {
            for other in 0..<workers where other != rank {
                delays[rank * workers + other] += stretch.made[other] - stretch.before[other]
            }
        }
    }

    /// The largest number of gradients in flight at one version.
    var mostUnderWay: Int {
        var changes: [UInt64: Int] = [:]
        for (_, stretch) in all {
            guard let last = stretch.last else { continue }
            changes[stretch.read, default: 0] += 1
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
