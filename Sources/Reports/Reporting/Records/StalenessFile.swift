// Writes the staleness of runs to a separate file.

package import Measurement
package import Platform
import Writers

/// Writes a file with only the staleness data, as CSV or as the JSON object that run records contain.
package enum StalenessFile {
    private static let option = "\(Setting.stalenessOut)"

    /// Throws if `path` ends neither in `.csv` nor in `.json`.
    package static func check(_ path: String) throws(InputError) { _ = try isCSV(path) }

    package static func write(_ staleness: StalenessSummary, to path: String) throws {
        if try isCSV(path) {
            try AtomicFile.write(csv(staleness), to: path, option: option)
        } else {
            try JSONOutput.write(staleness, to: path, option: option)
        }
    }

    /// Writes several runs. The CSV has three more columns: algorithm, workers and seed. The JSON is a list of objects,
    /// which have these three keys and `staleness`.
    ///
    /// If `records` has the runs' line numbers in the printed table, they are added as the column
    /// or key `tableLine`.
    package static func write(_ records: RunRecords, to path: String) throws {
        let runs = records.runs.enumerated().map { (run: $1, line: records.tableLines?[$0]) }
        if try isCSV(path) {
            let runColumns = ["algorithm", "workers", "seed"] + (records.tableLines == nil ? [] : ["tableLine"])
            var text = CSVRow.text(columns + runColumns)
            for (run, tableLine) in runs {
                var runCells: [any CSVValue] = [run.settings.algorithm, run.settings.workers, run.settings.seed]
                if let tableLine { runCells.append(tableLine) }
                for row in rows(of: run.staleness) { text += CSVRow.text(row + runCells) }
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
    package static func csv(_ staleness: StalenessSummary) -> String {
        CSVRow.text(columns) + rows(of: staleness).map(CSVRow.text).joined()
    }

    private static let columns = ["table", "index", "value", "count"]

    private static func rows(of staleness: StalenessSummary) -> [[any CSVValue]] {
        var rows: [[any CSVValue]] = []
        func add(_ table: String, _ index: Int?, _ distribution: StalenessSummary.Distribution) {
            for tauAndCount in distribution.histogram { rows.append([table, index, tauAndCount[0], tauAndCount[1]]) }
        }
        add("all", nil, staleness.all)
        for (rank, worker) in staleness.perWorker.enumerated() { add("worker", rank, worker) }
        for server in staleness.perServer ?? [] { add("server", server.server ?? 0, server) }
        if let span = staleness.readSpan { add("readSpan", nil, span) }
        for (i, row) in (staleness.delayedBy ?? []).enumerated() {
            for (j, count) in row.enumerated() { rows.append(["delayedBy", i, j, count]) }
        }
        for period in staleness.overTime ?? [] { rows.append(["overTime", period.updates, period.mean, period.count]) }
        for wait in staleness.lockWaits ?? [] {
            rows.append(["lockWait", wait.atLeastSeconds, wait.meanStaleness, wait.count])
        }
        return rows
    }
}
