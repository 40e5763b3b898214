// Makes the tables of benchmarks and of staleness studies for a paper.

import Measurement
import Platform

extension ReportFigures {
    /// The tables that the records have: of runs or of a staleness study, and of benchmarks.
    package var paperTables: [PaperTable] {
        let study = studyTable
        let runs = study == nil || targetLoss != nil ? runsPaperTable(targetLoss) : nil
        return [runs, study].compactMap(\.self)
            + zip(records, StoredRecord.shortNames(of: records)).compactMap { BenchTable($0)?.paperTable(from: $1) }
    }

    /// The table of a staleness study; nil for other runs.
    var studyTable: PaperTable? {
        groups.flatMap(\.runs).areOfStudy ? StudyTable(whole: studiedSeries).paperTable : nil
    }
}
