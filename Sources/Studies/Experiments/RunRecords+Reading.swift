// Opens stored records. Every file passes through `RecordMigration` here.

package import Measurement
package import Platform
package import Reporting
internal import Training

extension StoredRecord {
    /// Reads the record at `path`, or that in a survey's page, in today's shape. `-` is standard input.
    package init(opening path: String) throws(InputError) {
        try self.init(readingFrom: path)
        migrate()
    }

    /// Reads the text of a record file with training runs, in today's shape.
    package init(json: String) throws(InputError) {
        self = try RunRecords.decode(json) { (record: StoredRecord) in record.runs }
        migrate()
    }

    private mutating func migrate() { RecordMigration.migrate(&runs, respell: \.inTodaysNotation) }
}

extension RunRecords {
    /// The runs in the record at `path`. Throws if it is not a record of runs.
    package static func runs(in path: String) throws(InputError) -> [RunRecord] {
        let runs = try StoredRecord(opening: path).runs
        guard !runs.isEmpty, runs.allSatisfy({ $0.points.indices.contains($0.keptPoint) }) else {
            throw InputError(at: path, found: "a record without complete runs", expected: "a record of training runs")
        }
        return runs
    }
}
