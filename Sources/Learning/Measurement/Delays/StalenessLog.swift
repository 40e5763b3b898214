// Summarises the logs and the plain files of delays that other programs write.

package import Platform

extension StalenessSummary {
    /// The format of a line.
    static let form = UpdateLogReader.columns.joined(separator: ",")
    package static let expectedDelays = "a line \(form) for each update, or columns of delays"
    private static let mostWorkers = 1 << 16
    /// The largest size of a log.
    package static let mostBytes = 1 << 32
    /// The maximum number of periods in `overTime`.
    private static let mostPeriods = 64

    /// Reads a log with a line `worker,readVersion,writeVersion` for each update, in any order. `-` is standard input.
    ///
    /// - `worker` is a whole number, such as a rank or a thread id. The summary lists workers in ascending order.
    /// - `readVersion` is the number of updates that the model had when the worker began to read it.
    /// - `writeVersion` is that number just before the worker's own update. tau is the difference of the two.
    ///
    /// With a header, the columns may be in any order, and other columns are ignored. If the log has every update of
    /// the model, the summary also says which workers delayed which.
    ///
    /// Throws an error with the line, what was found and what was expected.
    init(readingLog path: String) throws(InputError) {
        var notes: [String] = []
        try self.init(readingLog: path, notes: &notes)
    }

    /// Reads a log as `init(readingLog:)` does, and adds notes for the user, a sentence each.
    package init(readingLog path: String, notes: inout [String]) throws(InputError) {
        let expected = "a line \(Self.form) for each update"
        let (name, bytes) = try TextLines.contents(of: path, expected: expected, atMost: Self.mostBytes)
        let text = try DelayText.text(of: bytes, name: name, expected: expected)
        try self.init(log: CutLine.removed(from: text, name: name, notes: &notes), name: name, notes: &notes)
    }

    /// Reads a log from text in memory. Errors call it `name`.
    package init(log text: String, name: String = "log") throws(InputError) {
        var notes: [String] = []
        try self.init(log: Array(text.utf8)[...], name: name, notes: &notes)
    }

    /// Reads the bytes of a log as `init(readingLog:notes:)` does, or of a plain file of delays: one column, or one for
    /// each worker. Errors call it `name`. If the file names no workers, `perWorker` is empty.
    package init(delays all: [UInt8], name: String, notes: inout [String]) throws(InputError) {
        let text = try DelayText.text(
            of: all, name: name, expected: "\(Self.expectedDelays); \(TextLines.remedyForEncoding)")
        switch try DelayText(text, name: name, keepsOrder: false, notes: &notes) {
        case .updates(let updates): try self.init(updates, name: name, notes: &notes)
        case .columns(let columns): try self.init(columns, name: name)
        }
    }

    private init(_ columns: DelayColumns, name: String) throws(InputError) {
        let workers = columns.byWorker.count
        try Self.check(workers: workers, name: name)
        let ids = columns.byWorker.keys.sorted()
        self.init(workers: ids) { rank in
            let taus = columns.byWorker[ids[rank]] ?? []
            // Only a histogram has counts. Otherwise each line is one update.
            let counts = columns.counts[ids[rank]]
            return taus.enumerated().map { line, tau in (tau, counts?[line] ?? 1) }
        }
        if !columns.namesWorkers {
            perWorker = []
            workerIDs = nil
        }
    }

    private static func check(workers: Int, name: String) throws(InputError) {
        if workers == 0 { throw InputError(at: name, found: "no update", expected: "a line \(form) for each update") }
        if workers > mostWorkers {
            throw InputError(at: name, found: "\(workers) workers", expected: "at most \(mostWorkers)")
        }
    }

    init(log bytes: ArraySlice<UInt8>, name: String, notes: inout [String]) throws(InputError) {
        let table = LogTable(bytes, name: name, notes: &notes)
        let updates = try UpdateLogReader.updates(in: table, notes: &notes)
        try self.init(updates, name: name, notes: &notes)
    }

    private init(_ logged: consuming [LoggedUpdate], name: String, notes: inout [String]) throws(InputError) {
        var updates = logged
        let ids = Set(updates.lazy.map(\.worker)).sorted()
        let workers = ids.count
        try Self.check(workers: workers, name: name)
        // Replace the log's worker numbers by ranks from 0.
        let ranks = Dictionary(uniqueKeysWithValues: zip(ids, 0...))
        for i in updates.indices { updates[i].worker = ranks[updates[i].worker]! }
        var taus = [[UInt64]](repeating: [], count: workers)
        for update in updates { taus[update.worker].append(update.tau) }
        self.init(workers: ids) { rank in
            defer { taus[rank] = [] }  // Frees the memory early.
            return taus[rank].map { ($0, 1) }
        }
        updates.sort { $0.write < $1.write }
        delayedBy = Self.delayMatrix(updates, workers: workers)
        overTime = Self.periods(updates)
        var successive = Array(repeating: SuccessiveDelays(workers: workers), count: workers)
        for update in updates { successive[update.worker].record(update.tau) }
        successiveCorrelation = SuccessiveDelays.correlation(of: successive)
        notes += Self.notes(onSorted: updates, name: name)
    }

    /// Doubts about a log whose `updates` are sorted by write version.
    static func notes(onSorted updates: [LoggedUpdate], name: String) -> [String] {
        guard countsOwnWrite(updates) else { return [] }
        return [
            "\(name.printable): no update has tau 0, although some ran alone. If writeVersion is the version after "
                + "the update, every tau is 1 too high; log the version before it"
        ]
    }

    /// Whether `writeVersion` seems to be off by one, because it counts the update itself. `updates` must be sorted by
    /// write version.
    ///
    /// An update that overlaps with no other update must have tau 0. So the log is off by one if no tau is 0, and such
    /// an update has tau 1. Two kinds of update reveal this: the very first one, and one that seems to have missed only
    /// its own worker's previous update.
    private static func countsOwnWrite(_ updates: [LoggedUpdate]) -> Bool {
        guard let first = updates.first, updates.allSatisfy({ $0.tau > 0 }) else { return false }
        if first.read == 0 && first.tau == 1 { return true }
        return zip(updates, updates.dropFirst()).contains { previous, update in
            update.tau == 1 && update.read == previous.write && update.worker == previous.worker
        }
    }

    /// Returns the matrix of who delayed whom. Row i, column j counts the updates by worker j between the reads and the
    /// writes of worker i. Nil if the log lacks some updates, because their workers are then unknown.
    /// `updates` must be sorted by write version.
    private static func delayMatrix(_ updates: [LoggedUpdate], workers: Int) -> [[UInt64]]? {
        guard workers <= UpdateOrder.mostWorkers, let firstWrite = updates.first?.write else { return nil }
        let byRead = updates.sorted { $0.read < $1.read }
        // The log is complete if no read precedes its first write, and the write versions have no gap.
        guard byRead[0].read >= firstWrite else { return nil }
        guard zip(updates, firstWrite...).allSatisfy({ update, version in update.write == version }) else { return nil }
        // Walk through the versions, and count each worker's writes. An update missed the counts at its write minus the
        // counts at its read. So a read subtracts the counts from its worker's row, and a write adds them.
        var writesSoFar = [Int](repeating: 0, count: workers)
        var delays = [[Int]](repeating: writesSoFar, count: workers)
        var nextRead = 0
        for update in updates {
            while nextRead < byRead.count, byRead[nextRead].read == update.write {
                for j in 0..<workers { delays[byRead[nextRead].worker][j] -= writesSoFar[j] }
                nextRead += 1
            }
            for j in 0..<workers { delays[update.worker][j] += writesSoFar[j] }
            writesSoFar[update.worker] += 1
        }
        return delays.map { row in row.map { UInt64($0) } }
    }

    /// The mean staleness of consecutive parts of the log, in the order of writes.
    private static func periods(_ updates: [LoggedUpdate]) -> [Period] {
        let count = min(mostPeriods, updates.count)
        return (0..<count).map { part in
            let period = updates[updates.count * part / count..<updates.count * (part + 1) / count]
            let sum = period.reduce(0.0) { $0 + Double($1.tau) }
            return Period(
                updates: period[period.endIndex - 1].write + 1, count: UInt64(period.count),
                mean: sum / Double(period.count))
        }
    }
}
