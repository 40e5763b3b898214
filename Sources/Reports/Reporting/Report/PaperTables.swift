// Makes the tables of benchmarks and of staleness studies for a paper.

import Measurement
import Platform

extension ReportFigures {
    /// The tables that the records have: of runs or of a staleness study, and of benchmarks.
    package var paperTables: [PaperTable] {
        let ofStudy = studyTables.map(\.table.paperTable)
        let showsRuns = ofStudy.isEmpty || targetLoss != nil
        let ofRuns = showsRuns ? runsPaperTable(targetLoss) : nil
        return [ofStudy.isEmpty ? tauOfPlainStudy : nil, ofRuns].compactMap(\.self) + ofStudy
            + zip(records, StoredRecord.shortNames(of: records)).compactMap { BenchTable($0)?.paperTable(from: $1) }
    }

    /// The table of tau for a study that has compared nothing, so that only its command tells it from a training.
    private var tauOfPlainStudy: PaperTable? {
        guard records.contains(where: { $0.content.commandLine?.dropFirst().first == "staleness" }) else { return nil }
        let table = StudyTable(tauOf: studiedConfigs)
        return table.configs.isEmpty ? nil : table.paperTable
    }

    /// The main tables of a staleness study; empty for other runs.
    var studyTables: [(title: String, table: StudyTable)] {
        groups.flatMap(\.runs).areOfStudy ? StudyTable.main(of: studiedConfigs) : []
    }
}
