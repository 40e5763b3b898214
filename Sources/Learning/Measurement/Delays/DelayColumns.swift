// Parses plain files of delays that other programs write.

internal import Platform

/// The delays in a table: one column, one column for each worker, or the columns `worker` and `tau`. A table
/// with a column `tau` may be a histogram, which also has a column `count`.
struct DelayColumns {
    private static let delayNames: Set = ["tau", "delay", "staleness"]
    private static let workerNames: Set = ["worker", "rank", "thread"]
    /// Names of columns that weight the lines, but do not say how many updates there were.
    private static let shareNames: Set = ["share", "fraction", "probability", "proportion", "percent", "weight"]
    /// The limit on the sum of all delays of a histogram, which keeps that sum from overflowing.
    private static let mostWeightedSum = 1e18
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

    private var name: String
    private var header: [LogLine.Field] = []
    /// The number of fields in a line, and their separator; nil until the first line with fields has been read.
    private var form: (count: Int, separator: UInt8)?
    /// The columns with delays, and the column with the worker, if there is one.
    private var places: [Int] = []
    private var workerPlace: Int?
    private var countPlace: Int?
    /// The unused columns in which all values so far could be counts.
    private var possibleCounts: [Int] = []
    private var weightedSum = 0.0

    /// Skips empty lines, comments after `#`, and missing values: columns may differ in length.
    init(_ bytes: ArraySlice<UInt8>, name: String, keepsOrder: Bool) throws(InputError) {
        self = try Self(bytes, name: name, keepsOrder: keepsOrder, countPlace: nil)
        guard countPlace == nil, let first = possibleCounts.first else { return }
        let doubtful = LogColumns(header).doubtfulCount.flatMap { possibleCounts.contains($0) ? $0 : nil }
        let column = LogLine.shown(header[doubtful ?? first])
        // A histogram has each delay once.
        if let doubtful, byWorker.values.allSatisfy({ Set($0).count == $0.count }) {
            self = try Self(bytes, name: name, keepsOrder: keepsOrder, countPlace: doubtful)
            note = "the column \(column) was read as the number of updates with each delay"
        } else {
            note = "each line was read as one update; if the column \(column) counts updates, call it count"
        }
    }

    private init(_ bytes: ArraySlice<UInt8>, name: String, keepsOrder: Bool, countPlace: Int?) throws(InputError) {
        inOrder = keepsOrder ? [] : nil
        self.name = name
        self.countPlace = countPlace
        // Each field takes 8 bytes, in an array that needs up to three times as much while it grows.
        let separators = bytes.count { $0 == 9 || $0 == 32 || $0 == 44 || $0 == 59 }
        try TextLines.requireMemory(24 * (separators + TextLines.lineCount(of: bytes)), toRead: name)
        for line in LogLine.all(in: bytes) where !line.isComment { try read(line) }
        if byWorker.isEmpty {
            throw InputError(at: name, found: "no update", expected: StalenessSummary.expectedDelays)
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
                at: name, found: "column \(places[k] + 1) \(found)",
                expected: "the delays of a worker in each column, or a header that names one column tau")
        }
    }

    /// Whether each of several columns was read as a worker.
    var hasColumnForEachWorker: Bool { places.count > 1 }

    private mutating func read(_ line: LogLine) throws(InputError) {
        func refusal(_ found: String, _ expected: String) -> InputError {
            InputError(at: "\(name):\(line.number)", found: found, expected: expected)
        }
        let fields = line.fields(separator: form?.separator ?? line.separator)
        if fields.allSatisfy(LogLine.isMissing) || fields == header { return }
        if form == nil {
            form = (fields.count, line.separator)
            places = Array(fields.indices)
            if takeHeader(fields) {
                if countPlace == nil,
                    header.contains(where: { Self.shareNames.contains(LogLine.text($0).lowercased()) })
                {
                    throw refusal(
                        LogLine.shown(line.bytes), "a line for each update, or a histogram with a column count")
                }
                if !places.isEmpty { return }
                throw refusal(
                    LogLine.shown(line.bytes), "a header that names one column tau, or workers such as w0,w1")
            }
        }
        guard fields.count == form?.count else {
            throw refusal(LogLine.shown(line.bytes), "as many fields as in the first line")
        }
        func number(_ place: Int) throws(InputError) -> Int {
            if let number = LogLine.number(fields[place]) { return number }
            throw refusal(LogLine.shown(fields[place]), "a whole number from 0")
        }
        possibleCounts.removeAll { place in
            let isCount = LogLine.number(fields[place]).map { $0 < Self.leastTimeStamp }
            return !(isCount ?? LogLine.isMissing(fields[place]))
        }
        for place in places where !LogLine.isMissing(fields[place]) {
            let worker = try workerPlace.map(number) ?? place
            let tau = try number(place)
            if let count = try countPlace.map(number) {
                if count == 0 { continue }
                weightedSum += Double(count) * (Double(tau) + 1)
                guard weightedSum < Self.mostWeightedSum else {
                    throw refusal(LogLine.shown(line.bytes), "counts whose delays add up to less than 1e18")
                }
                counts[worker, default: []].append(UInt64(count))
            }
            byWorker[worker, default: []].append(UInt64(tau))
            inOrder?.append(UInt64(tau))
        }
    }

    /// Chooses the columns by their names. Returns false if `fields` are not names.
    private mutating func takeHeader(_ fields: [LogLine.Field]) -> Bool {
        let names = fields.map { LogLine.text($0).lowercased() }
        // pandas writes the names `,0,1,2` by default.
        let isNumbered = names.count > 1 && names == [""] + (0..<names.count - 1).map { "\($0)" }
        let areWords =
            fields.allSatisfy { $0.isEmpty || !LogLine.isMissing($0) } && names.allSatisfy { Double($0) == nil }
        guard isNumbered || areWords else { return false }
        header = fields
        let named = names.indices.filter { Self.delayNames.contains(names[$0]) }
        workerPlace = LogColumns(fields).worker
        places = places.filter { $0 != workerPlace && !Self.indexNames.contains(names[$0]) }
        if named.count == 1 {
            possibleCounts = places.filter { $0 != named[0] }
            places = named
            countPlace = countPlace ?? LogColumns(fields).count
        }
        // Next to a column of workers, only one column can hold their delays.
        if workerPlace != nil && places.count > 1 || !Self.mayHoldDelays(places.map { names[$0] }) { places = [] }
        return true
    }

    /// Whether the column names mention delays, or look like names of workers: `w0,w1` or `a,b`, but not `user,item`.
    private static func mayHoldDelays(_ names: [String]) -> Bool {
        let areNumbered =
            names.allSatisfy { $0.contains(where: \.isNumber) } && Set(names.map { $0.filter(\.isLetter) }).count == 1
        return areNumbered || names.allSatisfy { $0.count == 1 }
            || names.allSatisfy { name in mentionsDelays(name) || workerNames.contains { name.contains($0) } }
    }

    /// `text` is in lower case.
    static func mentionsDelays(_ text: String) -> Bool {
        (delayNames + ["stale", "lag"]).contains { text.contains($0) }
    }

    /// Whether the values look like a counter, not like delays: nearly every value exceeds the one eight lines above
    /// it.
    private static func countsUp(_ values: [UInt64]) -> Bool {
        let rises = zip(values, values.dropFirst(8)).count { $0 < $1 }
        return values.count >= 16 && 100 * rises >= 99 * (values.count - 8)
    }
}
