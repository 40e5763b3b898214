// Writes the staleness of runs to a separate file.

public import Measurement
public import Platform

/// Writes a file with only the staleness data, as CSV or as the JSON object that run records contain.
@_documentation(visibility: internal)
public enum StalenessFile {
    private static let option = "\(Setting.stalenessOut)"

    /// Throws if `path` ends neither in `.csv` nor in `.json`.
    public static func check(_ path: String) throws(InputError) { _ = try isCSV(path) }

    public static func write(_ staleness: StalenessSummary, to path: String) throws {
        if try isCSV(path) {
            try AtomicFile.write(csv(staleness), to: path, option: option)
        } else {
            try JSONOutput.write(staleness, to: path, option: option)
        }
    }

    /// Writes several runs. The CSV has three more columns: algorithm, workers and seed. The JSON is a list of objects,
    /// which have these three keys and `staleness`.
    public static func write(_ runs: [RunRecord], to path: String) throws {
        try write(RunRecords(runs, isList: true), to: path)
    }

    /// Writes several runs. If `records` has the runs' line numbers in the printed table, they are added as the column
    /// or key `tableLine`.
    package static func write(_ records: RunRecords, to path: String) throws {
        let runs = records.runs.enumerated().map { (run: $1, line: records.tableLines?[$0]) }
        if try isCSV(path) {
            var text =
                "table,index,value,count,algorithm,workers,seed\(records.tableLines == nil ? "" : ",tableLine")\n"
            for (run, tableLine) in runs {
                let settings = run.settings
                let end =
                    ",\(settings.algorithm.withoutFormula.quotedField),\(settings.workers),\(settings.seed)"
                    + (tableLine.map { ",\($0)\n" } ?? "\n")
                for line in csv(run.staleness).split(separator: "\n").dropFirst() { text += line + end }
            }
            try AtomicFile.write(text, to: path, option: option)
        } else {
            let all: [JSONObject] = runs.map { run, tableLine in
                [
                    "algorithm": run.settings.algorithm, "workers": run.settings.workers, "seed": run.settings.seed,
                    "staleness": run.staleness, "tableLine": tableLine,
                ]
            }
            try JSONOutput.write(all, to: path, option: option)
        }
    }

    private static func isCSV(_ path: String) throws(InputError) -> Bool {
        if path.hasSuffix(".csv") { return true }
        if path.hasSuffix(".json") { return false }
        throw InputError(at: "\(option) \(path)", found: "an unknown file extension", expected: ".csv or .json")
    }

    /// The CSV, with the columns `table,index,value,count`:
    ///
    /// | table | index | value | count |
    /// | --- | --- | --- | --- |
    /// | `all` | | tau | updates |
    /// | `worker`, `server` | its number | tau | updates |
    /// | `readSpan` | | updates by others during a read | reads |
    /// | `delayedBy` | the delayed worker | the delaying worker | its updates that the delayed one's updates missed |
    /// | `overTime` | updates of the model until the end of the period | mean tau | updates |
    /// | `lockWait` | the shortest wait in seconds; the longest is twice that | mean tau | updates |
    public static func csv(_ staleness: StalenessSummary) -> String {
        var text = "table,index,value,count\n"
        func add(_ table: String, _ index: String, _ distribution: StalenessSummary.Distribution) {
            for pair in distribution.histogram { text += "\(table),\(index),\(pair[0]),\(pair[1])\n" }
        }
        add("all", "", staleness.all)
        for (rank, worker) in staleness.perWorker.enumerated() { add("worker", "\(rank)", worker) }
        for server in staleness.perServer ?? [] { add("server", "\(server.server ?? 0)", server) }
        if let span = staleness.readSpan { add("readSpan", "", span) }
        for (i, row) in (staleness.delayedBy ?? []).enumerated() {
            for (j, count) in row.enumerated() { text += "delayedBy,\(i),\(j),\(count)\n" }
        }
        for period in staleness.overTime ?? [] {
            text += "overTime,\(period.updates),\(period.mean.map { "\($0)" } ?? ""),\(period.count)\n"
        }
        for wait in staleness.lockWaits ?? [] {
            text += "lockWait,\(wait.atLeastSeconds),\(wait.meanStaleness),\(wait.count)\n"
        }
        return text
    }
}
