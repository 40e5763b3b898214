// Parses plain files of delays that other programs write.

internal import Platform

/// The delays in a table: one column, one column for each worker, or the columns `worker` and `tau`. A table
/// with a column `tau` may be a histogram, which also has a column `count` or `share`.
struct DelayColumns {
    /// Shares become counts of this many updates in all.
    private static let updatesOfShares = 1e9
    /// The limit on the sum of all delays of a histogram, which keeps that sum from overflowing.
    private static let mostWeightedSum = 1e18
    private static let expectedCounts = "counts whose delays add up to less than 1e18"
    /// Names of columns that only number the lines.
    private static let indexNames: Set = ["", "index", "t", "step", "update", "iteration"]
    /// Values from this one on look like time stamps: seconds since 1970 are above it, and plausible delays are far
    /// below it.
    static let leastTimeStamp: UInt64 = 1_000_000_000

    /// The delays of each worker, in the order of the file. Without a column of workers, the key is a column's index.
    private(set) var byWorker: [Int: [UInt64]] = [:]
    /// The delays of all workers, line by line; nil unless the caller has asked for them.
    private(set) var inOrder: [UInt64]?
    /// For a histogram, the number of updates with each delay of `byWorker`. Otherwise empty.
    private(set) var counts: [Int: [UInt64]] = [:]
    /// A note on a column that was read as counts without being called so, or that may hold counts and was not used.
    private var note: String?

    private var name: String
    private var header: [String] = []
    /// The number of fields in a row; nil until the header or the first row has been read.
    private var width: Int?
    /// The indices of the columns with delays, and of those with the worker and the count, if the table has them.
    private var delayColumns: [Int] = []
    private var workerColumn: Int?
    private var countColumn: Int?
    private var shareColumn: Int?
    /// The values of `shareColumn`, as `counts` will have them.
    private var shares: [Int: [Double]] = [:]
    /// The unused columns in which all values so far could be counts.
    private var possibleCounts: [Int] = []
    /// The sum of count * (tau + 1) so far. The 1 makes it an upper bound on the sum of the counts, too.
    private var weightedSum = 0.0

    /// Reads the table, and skips missing values: columns may differ in length.
    ///
    /// If a column with an ambiguous name such as `n` turns out to hold a histogram's counts, the table is read again.
    init(_ table: LogTable, keepsOrder: Bool) throws(InputError) {
        self = try Self(table, keepsOrder: keepsOrder, countColumn: nil)
        guard countColumn == nil, !hasShares, let firstPossible = possibleCounts.first else { return }
        let doubtful = LogColumns(header).doubtfulCount.flatMap { possibleCounts.contains($0) ? $0 : nil }
        let name = TextLines.shown(header[doubtful ?? firstPossible])
        if let doubtful, hasEachDelayOnce {
            self = try Self(table, keepsOrder: keepsOrder, countColumn: doubtful)
            note = "the column \(name) was read as the number of updates with each delay"
        } else {
            note = "each line was read as one update; if the column \(name) counts updates, call it count"
        }
    }

    /// Reads the table once. `countColumn` is a column to read as counts, whatever its name.
    private init(_ table: LogTable, keepsOrder: Bool, countColumn: Int?) throws(InputError) {
        inOrder = keepsOrder ? [] : nil
        name = table.name
        self.countColumn = countColumn
        // Each field takes 8 bytes, in an array that needs up to three times as much while it grows.
        try table.requireMemory(bytesPerLine: 24, bytesPerField: 24)
        if let header = table.header { try take(header: header, of: table) }
        var cursor = LogCursor(table)
        while let line = cursor.next() {
            switch line {
            case .plain: add(cursor.numbers)
            case .other(let row) where row.line.isComment: continue
            case .other(let row):
                try read(row, of: table)
                cursor.columns = plainColumns
            }
            guard weightedSum < Self.mostWeightedSum else {
                throw table.refusal(cursor.row, expected: Self.expectedCounts)
            }
        }
        if byWorker.isEmpty { throw InputError(at: name, found: "no update", expected: StalenessLog.expected) }
        if hasShares { try countShares() }
        let areColumnsGuessed = workerColumn == nil && (delayColumns.count > 1 || header.isEmpty)
        if areColumnsGuessed { try checkValues() }
    }

    /// How to read a line that lacks no value. Shares are never plain, but a histogram has few lines.
    private var plainColumns: [LogCursor.Column] {
        guard let width, !hasShares else { return [] }
        let read = Set(delayColumns + possibleCounts + [workerColumn, countColumn].compactMap(\.self))
        return (0..<width).map { read.contains($0) ? .whole : .skipped }
    }

    var hasShares: Bool { shareColumn != nil }

    /// Whether the table may be a histogram.
    private var hasEachDelayOnce: Bool { byWorker.values.allSatisfy { Set($0).count == $0.count } }

    /// Notes on how the table was understood.
    var notes: [String] {
        let onColumns = hasColumnForEachWorker ? "each column was read as the delays of one worker" : nil
        return [note, onColumns].compactMap { $0.map { "\(name.printable): \($0)" } }
    }

    /// Adds the delays of another file of the same run.
    mutating func append(_ other: DelayColumns) throws(InputError) {
        if hasShares || other.hasShares {
            throw InputError(at: other.name, found: "several files with shares", expected: "one file, or counts")
        }
        guard namesWorkers == other.namesWorkers, counts.isEmpty == other.counts.isEmpty else {
            throw InputError(at: other.name, found: "other columns", expected: "the columns of the first file")
        }
        weightedSum += other.weightedSum
        guard weightedSum < Self.mostWeightedSum else {
            throw InputError(at: other.name, found: "too many updates", expected: Self.expectedCounts)
        }
        byWorker.merge(other.byWorker, uniquingKeysWith: +)
        counts.merge(other.counts, uniquingKeysWith: +)
    }

    /// If the table names no workers, `perWorker` is empty. Errors call the table `name`.
    func summary(name: String) throws(InputError) -> StalenessSummary {
        let ids = byWorker.keys.sorted()
        guard ids.count <= LoggedWorkers.most else {
            throw InputError(at: name, found: "\(ids.count) workers", expected: "at most \(LoggedWorkers.most)")
        }
        var tally = DelayTally()
        var summary = StalenessSummary(workers: ids) { rank in
            // Only a histogram has counts. Otherwise each line is one update.
            let counts = counts[ids[rank]]
            for (line, tau) in byWorker[ids[rank], default: []].enumerated() {
                tally.add(tau, count: counts?[line] ?? 1)
            }
            return tally.drain()
        }
        if !namesWorkers {
            summary.perWorker = []
            summary.workerIDs = nil
        }
        // The errors of a fit follow from the number of updates.
        for index in (summary.fit?.estimates ?? []).indices where hasShares {
            summary.fit?.estimates?[index].standardError = nil
        }
        return summary
    }

    /// Turns `shares` into `counts`.
    private mutating func countShares() throws(InputError) {
        guard hasEachDelayOnce else {
            throw InputError(
                at: name, found: "a delay with several shares", expected: "a histogram with each delay once")
        }
        let total = shares.keys.sorted().reduce(0) { shares[$1, default: []].reduce($0, +) }
        let largest = byWorker.values.joined().max() ?? 0
        guard Self.updatesOfShares * Double(largest) < Self.mostWeightedSum else {
            throw InputError(at: name, found: "tau \(largest)", expected: "delays below 1e9 beside shares")
        }
        counts = shares.mapValues { $0.map { UInt64(max(1, ($0 / total * Self.updatesOfShares).rounded())) } }
        note = "the number of updates is unknown, so all counts are shares of 1,000,000,000"
    }

    /// Throws if a column's values do not look like delays: if they count up, look like time stamps or are sorted.
    private func checkValues() throws(InputError) {
        let columns = delayColumns.map { byWorker[$0] ?? [] }
        let areSorted = columns.map { zip($0, $0.dropFirst()).allSatisfy { $0 <= $1 } }
        for (k, values) in columns.enumerated() {
            let isSortedUnlikeOthers = areSorted[k] && areSorted.contains(false)
            let found: String
            if Self.countsUp(values) {
                found = "counts up like a step or a version"
            } else if let first = values.first, first >= Self.leastTimeStamp {
                found = "looks like time stamps"
            } else if isSortedUnlikeOthers, zip(values, values.dropFirst()).count(where: <) >= 8 {
                // A constant column is sorted, too, so the values must also rise several times.
                found = "is sorted like a key"
            } else {
                continue
            }
            throw InputError(
                at: name, found: "column \(delayColumns[k] + 1) \(found)",
                expected: "the delays of a worker in each column, or a header that names one column tau; "
                    + "time stamps need the header \(StampLog.form)")
        }
    }

    /// Whether each of several columns was read as a worker.
    private var hasColumnForEachWorker: Bool { workerColumn == nil && byWorker.count > 1 }

    /// Whether the table says which worker had each delay.
    private var namesWorkers: Bool { workerColumn != nil || hasColumnForEachWorker }

    private mutating func read(_ row: LogTable.Row, of table: LogTable) throws(InputError) {
        let fields = row.fields
        if fields.allSatisfy(LogTable.isMissing) || fields == header { return }
        if width == nil {
            // `LogTable` found no header, so names here do not fit the next row, which is then refused.
            if row.hasNames { return try take(header: row, of: table) }
            width = fields.count
            delayColumns = Array(fields.indices)
        }
        guard fields.count == width else { throw table.refusal(row, expected: "as many fields as in the first line") }
        func number(_ column: Int) throws(InputError) -> Int {
            if let number = LogTable.number(fields[column]) { return number }
            let hint = column == countColumn ? "; call a column of shares share" : ""
            throw table.refusal(row, found: TextLines.shown(fields[column]), expected: "a whole number from 0" + hint)
        }
        possibleCounts.removeAll { column in
            guard let value = LogTable.number(fields[column]) else { return !LogTable.isMissing(fields[column]) }
            return value >= Self.leastTimeStamp
        }
        for column in delayColumns where !LogTable.isMissing(fields[column]) {
            let worker = try workerColumn.map(number) ?? column
            let tau = try number(column)
            if let field = shareColumn.map({ fields[$0] }) {
                guard let share = Double(field.hasSuffix("%") ? String(field.dropLast()) : field),
                    (0...1e18).contains(share)
                else { throw table.refusal(row, found: TextLines.shown(field), expected: "a share from 0") }
                if share == 0 { continue }
                shares[worker, default: []].append(share)
            }
            add(tau: tau, of: worker, count: try countColumn.map(number))
        }
    }

    /// Adds a plain line.
    private mutating func add(_ numbers: [Int]) {
        if !possibleCounts.isEmpty { possibleCounts.removeAll { numbers[$0] >= Self.leastTimeStamp } }
        for column in delayColumns {
            let worker = workerColumn.map { numbers[$0] } ?? column
            add(tau: numbers[column], of: worker, count: countColumn.map { numbers[$0] })
        }
    }

    private mutating func add(tau: Int, of worker: Int, count: Int?) {
        if let count {
            if count == 0 { return }
            weightedSum += Double(count) * (Double(tau) + 1)
            counts[worker, default: []].append(UInt64(count))
        }
        byWorker[worker, default: []].append(UInt64(tau))
        inOrder?.append(UInt64(tau))
    }

    /// Chooses the columns by their names.
    private mutating func take(header: LogTable.Row, of table: LogTable) throws(InputError) {
        let names = header.fields.map { $0.lowercased() }
        let columns = LogColumns(names)
        self.header = header.fields
        width = names.count
        workerColumn = columns.worker
        delayColumns = names.indices.filter { $0 != workerColumn && !Self.indexNames.contains(names[$0]) }
        if let tau = columns.tau {
            possibleCounts = delayColumns.filter { $0 != tau }
            delayColumns = [tau]
            countColumn = countColumn ?? columns.count
            shareColumn = countColumn == nil ? columns.share : nil
        }
        // Next to a column of workers, only one column can hold their delays.
        let isAmbiguous = workerColumn != nil && delayColumns.count > 1
        if delayColumns.isEmpty || isAmbiguous || !Self.mayHoldDelays(delayColumns.map { names[$0] }) {
            throw table.refusal(header, expected: "a header that names one column tau, or workers such as w0,w1")
        }
    }

    /// Whether the column names mention delays, or look like names of workers: `w0,w1` or `a,b`, but not `user,item`.
    private static func mayHoldDelays(_ names: [String]) -> Bool {
        let areNumbered =
            names.allSatisfy { $0.contains(where: \.isNumber) } && Set(names.map { $0.filter(\.isLetter) }).count == 1
        if areNumbered || names.allSatisfy({ $0.count == 1 }) { return true }
        return names.allSatisfy { name in
            mentionsDelays(name) || LogColumns.workerWords.contains { name.contains($0) }
        }
    }

    /// Whether `text`, which must be in lower case, contains a word for delays.
    static func mentionsDelays(_ text: String) -> Bool {
        (LogColumns.delayNames + ["stale", "lag"]).contains { text.contains($0) }
    }

    /// Whether the values look like a counter, not like delays: at least 99 percent of them exceed the value eight
    /// lines above.
    private static func countsUp(_ values: [UInt64]) -> Bool {
        let rises = zip(values, values.dropFirst(8)).count { $0 < $1 }
        return values.count >= 16 && 100 * rises >= 99 * (values.count - 8)
    }
}
