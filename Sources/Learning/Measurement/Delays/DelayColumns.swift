// Parses plain files of delays that other programs write.

internal import Platform

/// The delays in a table: one column, one column for each worker, or the columns `worker` and `tau`. A table
/// with a column `tau` may be a histogram, which also has a column `count`.
struct DelayColumns {
    /// Names of columns that weight the lines, but do not say how many updates there were.
    private static let shareNames: Set = ["share", "fraction", "probability", "proportion", "percent", "weight"]
    /// The limit on the sum of all delays of a histogram, which keeps that sum from overflowing.
    private static let mostWeightedSum = 1e18
    /// Names of columns that only number the lines.
    private static let indexNames: Set = ["", "index", "t", "step", "update", "iteration"]
    /// Values from this one on look like time stamps: seconds since 1970 are above it, and plausible delays are far
    /// below it.
    static let leastTimeStamp: UInt64 = 1_000_000_000

    /// The delays of each worker, in the order of the file.
    private(set) var byWorker: [Int: [UInt64]] = [:]
    /// The delays of all workers, line by line; nil unless the caller has asked for them.
    private(set) var inOrder: [UInt64]?
    /// For a histogram, the number of updates with each delay of `byWorker`. Otherwise empty.
    private(set) var counts: [Int: [UInt64]] = [:]
    /// A note on a column that was read as counts without being called so, or that may hold counts and was not used.
    private(set) var note: String?

    private var table: LogTable
    private var header: [String] = []
    /// The number of fields in a row; nil until the header or the first row has been read.
    private var width: Int?
    /// The columns with delays, and the column with the worker, if there is one.
    private var places: [Int] = []
    private var workerPlace: Int?
    private var countPlace: Int?
    /// The unused columns in which all values so far could be counts.
    private var possibleCounts: [Int] = []
    private var weightedSum = 0.0

    /// Skips missing values: columns may differ in length.
    init(_ table: LogTable, keepsOrder: Bool) throws(InputError) {
        self = try Self(table, keepsOrder: keepsOrder, countPlace: nil)
        guard countPlace == nil, let first = possibleCounts.first else { return }
        let doubtful = LogColumns(header).doubtfulCount.flatMap { possibleCounts.contains($0) ? $0 : nil }
        let column = TextLines.shown(header[doubtful ?? first])
        // A histogram has each delay once.
        if let doubtful, byWorker.values.allSatisfy({ Set($0).count == $0.count }) {
            self = try Self(table, keepsOrder: keepsOrder, countPlace: doubtful)
            note = "the column \(column) was read as the number of updates with each delay"
        } else {
            note = "each line was read as one update; if the column \(column) counts updates, call it count"
        }
    }

    /// Reads the table once. `countPlace` is a column to read as counts, whatever its name.
    private init(_ table: LogTable, keepsOrder: Bool, countPlace: Int?) throws(InputError) {
        inOrder = keepsOrder ? [] : nil
        self.table = table
        self.countPlace = countPlace
        // Each field takes 8 bytes, in an array that needs up to three times as much while it grows.
        try table.requireMemory(bytesPerLine: 24, bytesPerField: 24)
        if let header = table.header { try take(header: header) }
        for row in table.rows where !row.line.isComment { try read(row) }
        if byWorker.isEmpty {
            throw InputError(at: table.name, found: "no update", expected: StalenessSummary.expectedDelays)
        }
        if workerPlace == nil && (places.count > 1 || header.isEmpty) { try checkValues() }
    }

    /// Throws if a column's values do not look like delays: if they count up, look like time stamps or are sorted.
    private func checkValues() throws(InputError) {
        let columns = places.map { byWorker[$0] ?? [] }
        let areSorted = columns.map { zip($0, $0.dropFirst()).allSatisfy { $0 <= $1 } }
        for (k, values) in columns.enumerated() {
            let found: String
            if Self.countsUp(values) {
                found = "counts up like a step or a version"
            } else if values.first ?? 0 >= Self.leastTimeStamp {
                found = "looks like time stamps"
            } else if areSorted[k], areSorted.contains(false), zip(values, values.dropFirst()).count(where: <) >= 8 {
                found = "is sorted like a key"
            } else {
                continue
            }
            throw InputError(
                at: table.name, found: "column \(places[k] + 1) \(found)",
                expected: "the delays of a worker in each column, or a header that names one column tau")
        }
    }

    /// Whether each of several columns was read as a worker.
    var hasColumnForEachWorker: Bool { workerPlace == nil && byWorker.count > 1 }

    /// Whether the table says which worker had each delay.
    var namesWorkers: Bool { workerPlace != nil || hasColumnForEachWorker }

    private mutating func read(_ row: LogTable.Row) throws(InputError) {
        let fields = row.fields
        if fields.allSatisfy(LogTable.isMissing) || fields == header { return }
        if width == nil {
            // These names do not fit the next row, which is then refused.
            if row.hasNames { return try take(header: row) }
            width = fields.count
            places = Array(fields.indices)
        }
        guard fields.count == width else { throw table.refusal(row, expected: "as many fields as in the first line") }
        func number(_ place: Int) throws(InputError) -> Int {
            if let number = LogTable.number(fields[place]) { return number }
            throw table.refusal(row, found: TextLines.shown(fields[place]), expected: "a whole number from 0")
        }
        possibleCounts.removeAll { place in
            let isCount = LogTable.number(fields[place]).map { $0 < Self.leastTimeStamp }
            return !(isCount ?? LogTable.isMissing(fields[place]))
        }
        for place in places where !LogTable.isMissing(fields[place]) {
            let worker = try workerPlace.map(number) ?? place
            let tau = try number(place)
            if let count = try countPlace.map(number) {
                if count == 0 { continue }
                weightedSum += Double(count) * (Double(tau) + 1)
                guard weightedSum < Self.mostWeightedSum else {
                    throw table.refusal(row, expected: "counts whose delays add up to less than 1e18")
                }
                counts[worker, default: []].append(UInt64(count))
            }
            byWorker[worker, default: []].append(UInt64(tau))
            inOrder?.append(UInt64(tau))
        }
    }

    /// Chooses the columns by their names.
    private mutating func take(header: LogTable.Row) throws(InputError) {
        let names = header.fields.map { $0.lowercased() }
        let columns = LogColumns(names)
        self.header = header.fields
        width = names.count
        workerPlace = columns.worker
        places = names.indices.filter { $0 != workerPlace && !Self.indexNames.contains(names[$0]) }
        if let tau = columns.tau {
            possibleCounts = places.filter { $0 != tau }
            places = [tau]
            countPlace = countPlace ?? columns.count
        }
        if countPlace == nil, names.contains(where: Self.shareNames.contains) {
            throw table.refusal(header, expected: "a line for each update, or a histogram with a column count")
        }
        // Next to a column of workers, only one column can hold their delays.
        if places.isEmpty || workerPlace != nil && places.count > 1 || !Self.mayHoldDelays(places.map { names[$0] }) {
            throw table.refusal(header, expected: "a header that names one column tau, or workers such as w0,w1")
        }
    }

    /// Whether the column names mention delays, or look like names of workers: `w0,w1` or `a,b`, but not `user,item`.
    private static func mayHoldDelays(_ names: [String]) -> Bool {
        let areNumbered =
            names.allSatisfy { $0.contains(where: \.isNumber) } && Set(names.map { $0.filter(\.isLetter) }).count == 1
        return areNumbered || names.allSatisfy { $0.count == 1 }
            || names.allSatisfy { name in mentionsDelays(name) || LogColumns.workerWords.contains { name.contains($0) }
            }
    }

    /// `text` is in lower case.
    static func mentionsDelays(_ text: String) -> Bool {
        (LogColumns.delayNames + ["stale", "lag"]).contains { text.contains($0) }
    }

    /// Whether the values look like a counter, not like delays: nearly every value exceeds the one eight lines above
    /// it.
    private static func countsUp(_ values: [UInt64]) -> Bool {
        let rises = zip(values, values.dropFirst(8)).count { $0 < $1 }
        return values.count >= 16 && 100 * rises >= 99 * (values.count - 8)
    }
}
