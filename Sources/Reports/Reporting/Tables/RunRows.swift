// Turns training runs into rows of a CSV file, for `CSVText`.

package import Measurement

/// The run that a row belongs to.
private struct RunKey: Encodable {
    let algorithm: String
    /// NaN, which becomes an empty field, for a log that names no workers.
    let workers: Double
    let seed: UInt64
    let varied: [String: String]?

    init(_ record: RunRecord) {
        algorithm = record.settings.algorithm
        workers = record.settings.knownWorkers.map(Double.init) ?? .nan
        seed = record.settings.seed
        varied = record.varied
    }
}

/// A row with one evaluation of a run.
package struct PointRow: Encodable {
    private let key: RunKey
    private let point: TrainingPoint

    package static func all(of records: [RunRecord]) -> [PointRow] {
        records.flatMap { record in record.points.map { PointRow(key: RunKey(record), point: $0) } }
    }

    package func encode(to encoder: any Encoder) throws {
        try key.encode(to: encoder)
        try point.encode(to: encoder)
    }
}

/// A row with the staleness of one worker, or of all workers together. The row for all workers has no rank. It is the
/// only row that splits the mean staleness by cause.
package struct StalenessRow: Encodable {
    private enum CodingKeys: String, CodingKey {
        case counts, standardErrorUpdates, concurrencyUpdates, concurrencyStandardErrorUpdates
        case interruptionUpdates, interruptionStandardErrorUpdates, unit, unfinished
    }

    private let key: RunKey
    private let distribution: StalenessSummary.Distribution
    private let counts: StalenessSummary.Counted
    private let parts: StalenessParts?
    private let unit: String
    private let unfinished: String?

    package static func all(of records: [RunRecord]) -> [StalenessRow] {
        records.flatMap { record in
            let key = RunKey(record)
            let staleness = record.staleness
            func row(_ distribution: StalenessSummary.Distribution, _ parts: StalenessParts?) -> StalenessRow {
                StalenessRow(
                    key: key, distribution: distribution, counts: staleness.counts, parts: parts,
                    unit: staleness.counts.unit, unfinished: record.unfinished)
            }
            return staleness.perWorker.map { row($0, nil) } + [row(staleness.all, staleness.parts)]
        }
    }

    package func encode(to encoder: any Encoder) throws {
        try key.encode(to: encoder)
        try distribution.encode(to: encoder)
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(counts, forKey: .counts)
        for (value, key) in [
            (parts?.total.standardErrorUpdates, CodingKeys.standardErrorUpdates),
            (parts?.concurrency.meanUpdates, .concurrencyUpdates),
            (parts?.concurrency.standardErrorUpdates, .concurrencyStandardErrorUpdates),
            (parts?.interruption.meanUpdates, .interruptionUpdates),
            (parts?.interruption.standardErrorUpdates, .interruptionStandardErrorUpdates),
        ] { try container.encode(value, forKey: key) }
        try container.encode(unit, forKey: .unit)
        try container.encodeIfPresent(unfinished, forKey: .unfinished)
    }
}
