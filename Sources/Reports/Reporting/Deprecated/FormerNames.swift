// Former names of public symbols. Programs written against earlier versions use them.

public import Measurement

@_documentation(visibility: internal)
@available(*, deprecated, renamed: "EvaluationTable") public typealias CourseTable = EvaluationTable

extension TrainingTables {
    @available(*, deprecated, renamed: "evaluations(of:)")
    public static func course(of record: RunRecord) -> String { evaluations(of: record) }
}

@available(*, deprecated, message: "StoredRecord reads runs as RunRecord.")
extension StoredRecord {
    public typealias Run = RunRecord
    public typealias Point = TrainingPoint
    public typealias Rows = RunRecord.Data
    public typealias Settings = RunRecord.Settings
    public typealias Exchange = RunRecord.Exchange
    public typealias Staleness = StalenessSummary
    public typealias Distribution = StalenessSummary.Distribution
    public typealias Machine = RunEnvironment.Machine
    public typealias Toolchain = RunEnvironment.Toolchain
}
