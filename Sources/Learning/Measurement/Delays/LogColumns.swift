// Recognises the columns of a log by their names.

/// Finds the indices of a log's columns by their names. Case and marks such as `_` are ignored.
struct LogColumns {
    static let delayNames: Set = ["tau", "delay", "staleness"]
    static let workerWords = ["worker", "rank", "thread"]
    private static let otherWorkerNames: Set<String> = {
        let words = workerWords + ["process", "client", "localrank", "globalrank"]
        let names = words.flatMap { word in ["", "id", "idx", "index", "no", "num", "number"].map { word + $0 } }
        return Set(names + ["workerrank", "wid", "tid", "pid"])
    }()
    private static let countNames: Set = ["count", "counts", "cnt", "frequency", "freq", "occurrences"]
    /// These may also name a counter, or the number of workers.
    private static let doubtfulCountNames: Set = [
        "n", "num", "number", "total", "size", "len", "samples", "updates", "nupdates", "numupdates",
    ]

    /// These weight the lines, but do not say how many updates there were.
    private static let shareNames: Set = [
        "share", "shares", "fraction", "probability", "proportion", "percent", "percentage", "weight",
    ]
    private static let stampNames = ["beforeread", "beforewrite", "afterwrite"]
    /// The units of time stamps, each with the decimal places that make nanoseconds.
    private static let timeUnits: [String: UInt8] = [
        "ns": 0, "nanoseconds": 0, "us": 3, "µs": 3, "microseconds": 3, "ms": 6, "milliseconds": 6, "s": 9, "sec": 9,
        "seconds": 9,
    ]

    private let names: [String]

    init(_ fields: [String]) {
        names = fields.map { $0.lowercased().filter { $0.isLetter || $0.isNumber } }
    }

    /// The column with the worker, such as `worker`, `rank` or `thread_id`.
    var worker: Int? {
        names.firstIndex(of: "worker") ?? names.firstIndex(where: Self.workerWords.contains)
            ?? names.firstIndex(where: Self.otherWorkerNames.contains)
    }

    /// The column with the delays; nil unless exactly one has such a name.
    var tau: Int? {
        let found = names.indices.filter { Self.delayNames.contains(names[$0]) }
        return found.count == 1 ? found[0] : nil
    }

    /// The column that says how many updates each line stands for.
    var count: Int? { names.firstIndex(where: Self.countNames.contains) }

    /// The column that says which share of the updates each line stands for.
    var share: Int? { names.firstIndex(where: Self.shareNames.contains) }

    /// A column whose name may mean the same as `count`.
    var doubtfulCount: Int? { names.firstIndex(where: Self.doubtfulCountNames.contains) }

    /// The columns of the worker, the read version and the write version; nil unless there are all three.
    var ofUpdates: [Int]? {
        let found = [worker, names.firstIndex(of: "readversion"), names.firstIndex(of: "writeversion")]
        return found.contains(nil) ? nil : found.compactMap(\.self)
    }

    /// The columns of the worker and of the three time stamps; nil unless there are all four, and the stamps have units.
    var ofStamps: [UpdateLogReader.Place]? {
        guard let worker else { return nil }
        var places: [UpdateLogReader.Place] = [(worker, .whole)]
        for stamp in Self.stampNames {
            guard let column = names.firstIndex(where: { $0.hasPrefix(stamp) }),
                let decimals = Self.timeUnits[String(names[column].dropFirst(stamp.count))]
            else { return nil }
            places.append((column, .scaled(decimals: decimals)))
        }
        return places
    }

    var mentionsStamps: Bool { names.contains { name in Self.stampNames.contains(where: name.hasPrefix) } }
}
