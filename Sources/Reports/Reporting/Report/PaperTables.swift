// Makes the tables of benchmarks and of staleness studies for a paper.

import Measurement
import Platform

extension ReportFigures {
    /// The tables that the records have: of runs or of a staleness study, and of benchmarks.
    package var paperTables: [PaperTable] {
        let ofStudy = studyTables.map(\.table.paperTable)
        let showsRuns = ofStudy.isEmpty || targetLoss != nil
        let ofRuns = showsRuns ? runsPaperTable(targetLoss) : nil
        return [ofRuns].compactMap(\.self) + ofStudy
            + zip(records, StoredRecord.shortNames(of: records)).compactMap { BenchTable($0)?.paperTable(from: $1) }
    }

    /// The main tables of a staleness study; empty for other runs.
    var studyTables: [(title: String, table: StudyTable)] {
        groups.flatMap(\.runs).areOfStudy ? StudyTable.main(of: studiedConfigs) : []
    }
}
