// Reads and summarises logs in which each update has three time stamps.

internal import Platform

/// The updates of a log whose lines have a worker and three readings of one clock. All times are in nanoseconds.
struct StampLog {
    static let columns = ["worker", "beforeReadNs", "beforeWriteNs", "afterWriteNs"]
    static let form = columns.joined(separator: ",")

    private var workers = LoggedWorkers()
    /// The updates of each of `workers`.
    private var stamps: [[UpdateTimes]] = []

    private var count: Int { stamps.reduce(0) { $0 + $1.count } }

    /// Adds the lines of a file.
    mutating func read(_ table: LogTable, notes: inout [String]) throws(InputError) {
        guard let header = table.header, LogColumns(header.fields).ofStamps != nil else {
            throw InputError(
                at: table.name, found: (table.header ?? table.firstRow)?.line.shown ?? "no header",
                expected: "the header \(Self.form) above four such columns; Us, Ms or Seconds may replace Ns")
        }
        var reader = try UpdateLogReader(table, names: Self.columns) { $0.ofStamps }
        // An array that grows needs up to three times its size, and the merge needs 24 bytes for each update.
        try table.requireMemory(bytesPerLine: 4 * MemoryLayout<UpdateTimes>.stride)
        while try reader.next() {
            let times = UpdateTimes(
                beforeRead: UInt64(reader.value(1)), beforeWrite: UInt64(reader.value(2)),
                afterWrite: UInt64(reader.value(3)))
            guard times.beforeRead <= times.beforeWrite, times.beforeWrite <= times.afterWrite else {
                throw reader.refusal(
                    found: "a time stamp below the one before it",
                    expected: "beforeRead <= beforeWrite <= afterWrite, from a monotonic clock")
            }
            let worker = try workers.index(of: reader.value(0), in: table.name)
            if worker == stamps.count { stamps.append([]) }
            stamps[worker].append(times)
        }
        notes += reader.notes
    }

    /// Puts each worker's updates into the order of time, and adds doubts about the log `name`.
    ///
    /// Throws if two updates of one worker overlap. The log then has several threads or runs under one number.
    mutating func sort(name: String, notes: inout [String]) throws(InputError) {
        if stamps.isEmpty {
            throw InputError(at: name, found: "no update", expected: "a line \(Self.form) for each update")
        }
        for worker in stamps.indices {
            stamps[worker].sort {
                ($0.beforeRead, $0.afterWrite, $0.beforeWrite) < ($1.beforeRead, $1.afterWrite, $1.beforeWrite)
            }
            for (earlier, later) in zip(stamps[worker], stamps[worker].dropFirst())
            where later.beforeRead < earlier.afterWrite {
                throw InputError(
                    at: name,
                    found: "a read of worker \(workers.ids[worker]) at \(later.beforeRead) ns, before its previous "
                        + "write ends at \(earlier.afterWrite) ns",
                    expected: "one update after the other; give each thread a number of its own")
            }
        }
        let withoutAge = stamps.reduce(0) { $0 + $1.count { $0.beforeRead == $0.beforeWrite } }
        if 10 * withoutAge > count {
            notes.append(
                "\(name.printable): \(withoutAge) of \(count) updates took no time from read to write, so the clock "
                    + "is too coarse for an exact tau")
        }
    }

    /// Call `sort` first.
    var summary: StalenessSummary {
        let count = UInt64(count)
        let periodCount = min(UInt64(VersionLog.mostPeriods), count)
        var periods = [(count: UInt64, sum: UInt64)](repeating: (0, 0), count: Int(periodCount))
        let updates = merged { versions in
            let period = Int(versions.write * periodCount / count)
            periods[period].count += 1
            periods[period].sum += versions.write - versions.read
        }
        var summary = updates.summary(secondsPerTick: 1e-9, ids: workers.ids.sorted())
        summary.shareTogether = shareTogether
        summary.overTime = zip(1...periodCount, periods).map { number, period in
            StalenessSummary.Period(
                updates: (number * count + periodCount - 1) / periodCount, count: period.count,
                mean: period.count > 0 ? Double(period.sum) / Double(period.count) : nil)
        }
        return summary
    }

    /// The tau of all updates, in the order of their writes. Call `sort` first.
    var delays: [UInt64] {
        var all: [StampedUpdates.Versions] = []
        _ = merged { all.append($0) }
        return all.sorted { $0.write < $1.write }.map { $0.write - $0.read }
    }

    private func merged(each: (StampedUpdates.Versions) -> Void) -> StampedUpdates {
        var updates = StampedUpdates(workers: stamps.count)
        updates.add(workers.byRank.map { stamps[$0] }) { _, versions in each(versions) }
        return updates
    }

    /// The share of a worker's time in which a given other worker trained, too. Nil for a single worker.
    private var shareTogether: Double? {
        let changes = stamps.flatMap {
            [(time: $0[0].beforeRead, workers: 1), (time: $0[$0.count - 1].afterWrite, workers: -1)]
        }
        .sorted { $0.time < $1.time }
        var training = 0.0
        var workTicks = 0.0
        var pairTicks = 0.0
        for (change, next) in zip(changes, changes.dropFirst()) {
            training += Double(change.workers)
            workTicks += training * Double(next.time - change.time)
            pairTicks += training * (training - 1) * Double(next.time - change.time)
        }
        return stamps.count > 1 && workTicks > 0 ? pairTicks / workTicks / Double(stamps.count - 1) : nil
    }
}
