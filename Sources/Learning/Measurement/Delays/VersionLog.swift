// Reads and summarises logs in which each update has two versions of the model.

internal import Platform

/// The updates of a log with the lines `worker,readVersion,writeVersion`. A version is the model's number of updates.
struct VersionLog {
    struct Update {
        /// The version just before the worker's write.
        let write: UInt64
        let tau: UInt32
        /// The worker's index in `LoggedWorkers`.
        let worker: UInt32

        var read: UInt64 { write - UInt64(tau) }
    }

    static let columns = ["worker", "readVersion", "writeVersion"]
    static let form = columns.joined(separator: ",")
    /// The maximum number of periods in `overTime`.
    static let mostPeriods = 64

    private(set) var updates: [Update] = []
    private var workers = LoggedWorkers()

    /// Adds the lines of a file.
    mutating func read(_ table: LogTable, notes: inout [String]) throws(InputError) {
        var reader = try UpdateLogReader(table, names: Self.columns, layout: Self.layout)
        // A sort needs a second array and a count for each version. The rest is a reserve for further files.
        let lines = try table.requireMemory(bytesPerLine: 4 * MemoryLayout<Update>.stride)
        let first = updates.count
        // Growing by a factor keeps many files from copying the updates again and again.
        if first + lines > updates.capacity {
            updates.reserveCapacity(max(first + lines, 2 * first))
            updates.adviseHugePages()
        }
        while try reader.next() {
            let (read, write) = (reader.value(1), reader.value(2))
            guard write >= read, let tau = UInt32(exactly: write - read) else {
                throw reader.refusal(
                    found: "readVersion \(read) and writeVersion \(write)",
                    expected: write < read
                        ? "a writeVersion that is not below readVersion" : "a tau of at most \(UInt32.max)")
            }
            let worker = try workers.index(of: reader.value(0), in: table.name)
            updates.append(Update(write: UInt64(write), tau: tau, worker: UInt32(worker)))
        }
        let added = updates[first...]
        if !reader.hasHeader, !added.isEmpty, added.allSatisfy({ $0.read >= DelayColumns.leastTimeStamp }) {
            throw InputError(
                at: table.name, found: "columns without a header that look like time stamps",
                expected: "counts of updates, or the header \(Self.form) or \(StampLog.form)")
        }
        notes += reader.notes
    }

    private static func layout(_ names: LogColumns) -> [UpdateLogReader.Place]? {
        names.ofUpdates?.map { (column: $0, reading: .whole) }
    }

    /// Whether most updates share their `writeVersion` with another one, as three columns of delays would.
    var repeatsVersions: Bool {
        let sorted = inOrder
        let versions = 1 + zip(sorted, sorted.dropFirst()).count { $0.write != $1.write }
        return 2 * versions < updates.count
    }

    /// Puts the updates into the order of their writes, and adds doubts about the log `name`.
    mutating func sort(name: String, notes: inout [String]) throws(InputError) {
        if updates.isEmpty {
            throw InputError(at: name, found: "no update", expected: "a line \(Self.form) for each update")
        }
        updates = inOrder
        guard countsOwnWrite else { return }
        notes.append(
            "\(name.printable): no update has tau 0, although some ran alone. If writeVersion is the version after "
                + "the update, every tau is 1 too high; log the version before it")
    }

    /// Call `sort` first.
    var summary: StalenessSummary {
        let byRank = workers.byRank
        var successive = Array(repeating: SuccessiveDelays(workers: byRank.count), count: byRank.count)
        var taus = [[UInt32]](repeating: [], count: byRank.count)
        for update in updates {
            successive[Int(update.worker)].record(UInt64(update.tau))
            taus[Int(update.worker)].append(update.tau)
        }
        var tally = DelayTally()
        var summary = StalenessSummary(workers: byRank.map { workers.ids[$0] }) { rank in
            for tau in taus[byRank[rank]] { tally.add(UInt64(tau)) }
            taus[byRank[rank]] = []  // Frees the memory early.
            return tally.drain()
        }
        summary.successiveCorrelation = SuccessiveDelays.correlation(of: byRank.map { successive[$0] })
        summary.delayedBy = delayMatrix.map { matrix in byRank.map { row in byRank.map { matrix[row][$0] } } }
        summary.overTime = periods
        return summary
    }

    /// The updates in the order of their writes. The sort is stable, and takes linear time if the versions have few gaps.
    private var inOrder: [Update] {
        var (lowest, highest) = (UInt64.max, UInt64.min)
        var isSorted = true
        for update in updates {
            isSorted = isSorted && update.write >= highest
            lowest = min(lowest, update.write)
            highest = max(highest, update.write)
        }
        if isSorted { return updates }
        guard highest - lowest < 2 * updates.count, updates.count < UInt32.max else {
            return updates.sorted { $0.write < $1.write }
        }
        // For each version, the place of its next update.
        var places = [UInt32](repeating: 0, count: Int(highest - lowest) + 2)
        for update in updates { places[Int(update.write - lowest) + 1] += 1 }
        for index in 1..<places.count { places[index] += places[index - 1] }
        var sorted = updates
        for update in updates {
            let index = Int(update.write - lowest)
            sorted[Int(places[index])] = update
            places[index] += 1
        }
        return sorted
    }

    /// Whether `writeVersion` seems to be off by one, because it counts the update itself.
    ///
    /// An update that overlaps with no other update must have tau 0. So the log is off by one if no tau is 0, and such
    /// an update has tau 1. Two kinds of update reveal this: the very first one, and one that seems to have missed only
    /// its own worker's previous update.
    private var countsOwnWrite: Bool {
        guard let first = updates.first, updates.allSatisfy({ $0.tau > 0 }) else { return false }
        if first.read == 0 && first.tau == 1 { return true }
        return zip(updates, updates.dropFirst()).contains { previous, update in
            update.tau == 1 && update.read == previous.write && update.worker == previous.worker
        }
    }

    /// The matrix of who delayed whom. Row i, column j counts the updates by worker j between the reads and the
    /// writes of worker i. Nil if the log lacks some updates, because their workers are then unknown.
    private var delayMatrix: [[UInt64]]? {
        let count = workers.ids.count
        guard count <= UpdateOrder.mostWorkers, let firstWrite = updates.first?.write else { return nil }
        // The log is complete if no read precedes its first write, and the write versions have no gap.
        let isComplete = updates.indices.allSatisfy {
            updates[$0].write == firstWrite + UInt64($0) && updates[$0].read >= firstWrite
        }
        guard isComplete else { return nil }
        // A long delay skips whole blocks of versions, so an update takes at most two blocks of steps.
        let block = 256
        let writers = updates.map { UInt8($0.worker) }
        // For the start of each block, the writes of each worker so far.
        var writesBefore = [[UInt32](repeating: 0, count: count)]
        for start in stride(from: 0, to: writers.count, by: block) {
            var writes = writesBefore[start / block]
            for writer in writers[start...].prefix(block) { writes[Int(writer)] += 1 }
            writesBefore.append(writes)
        }
        var delays = [UInt64](repeating: 0, count: count * count)
        for (write, update) in updates.enumerated() {
            let row = count * Int(update.worker)
            var read = write - Int(update.tau)
            if update.tau >= 2 * block {
                let (first, last) = (read / block + 1, write / block)
                for version in read..<first * block { delays[row + Int(writers[version])] += 1 }
                for j in 0..<count { delays[row + j] += UInt64(writesBefore[last][j] - writesBefore[first][j]) }
                read = last * block
            }
            for version in read..<write { delays[row + Int(writers[version])] += 1 }
        }
        return (0..<count).map { Array(delays[count * $0..<count * ($0 + 1)]) }
    }

    /// The mean staleness of consecutive parts of the log.
    private var periods: [StalenessSummary.Period] {
        let count = min(Self.mostPeriods, updates.count)
        return (0..<count).map { part in
            let period = updates[updates.count * part / count..<updates.count * (part + 1) / count]
            let sum = period.reduce(0) { $0 + UInt64($1.tau) }
            return StalenessSummary.Period(
                updates: period[period.endIndex - 1].write + 1, count: UInt64(period.count),
                mean: Double(sum) / Double(period.count))
        }
    }
}
