// Keeps the results of a study in the records of its runs. The main thread uses this code.

import Measurement
import Platform
import Training

extension TrainedStudy {
    private static let onBudget = "\(Setting("budget")) left time for fewer "

    /// The indices of a line's runs in the table.
    func runs(of line: Int) -> Range<Int> { entries[line].role == .run ? table.series[line] : 0..<0 }

    /// The index of the run whose record holds the results of a line.
    private func holder(of line: Int) -> Int {
        switch entries[line].role {
        case .run: runs(of: line).lowerBound + entries[line].first
        case .rival(let other): holder(of: other)
        case .single: holder(of: entries.firstIndex { $0.single == line } ?? 0)
        }
    }

    private func finishedRuns(of line: Int) -> [(index: Int, record: RunRecord)] {
        runs(of: line).filter { !table.skipped.contains($0) }.compactMap { index in
            table.records[index].flatMap { $0.status != .interrupted && $0.updates > 0 ? (index, $0) : nil }
        }
    }

    func repeatableRuns(of line: Int) -> [(index: Int, record: RunRecord)] {
        finishedRuns(of: line).filter { !closedRuns.contains($0.index) }
    }

    func progress(of line: Int) -> LineProgress {
        let role = entries[line].role
        let held = table.records[holder(of: line)]
        let records = runs(of: line).compactMap { table.records[$0] }.filter { $0.status != .interrupted }
        var progress = LineProgress()
        progress.awaitsStep = records.isEmpty && !table.skipped.isSuperset(of: runs(of: line))
        progress.isTuned = records.first?.tuning != nil
        progress.isRacedElsewhere = role == .single || table.skipped.contains(holder(of: line))
        progress.repeatCount = repeatableRuns(of: line).map(\.record.repeats.count).min()
        progress.lacksControls = repeatableRuns(of: line).contains { $1.gradientError == nil && $1.controls == nil }
        if case .rival = role { return progress }
        progress.passOverRows = held?.exchange?.figures["passOverRows"] ?? 0
        if role == .run, let held, held.status == .completed { progress.rowsPerSecond = held.appliedRowsPerSecond }
        return progress
    }

    func stored(of line: Int) -> RaceResult? {
        let held = table.records[holder(of: line)]
        if case .rival = entries[line].role { return held?.rival?.race }
        return entries[line].role == .run ? held?.race : nil
    }

    var tables: [LossTable] { storedTables + table.records.flatMap { $0?.lossTables ?? [] } }

    func save(_ races: [RaceResult?], _ tables: [LossTable], lacking: [String]) {
        let own = table.records.indices.filter { table.records[$0] != nil && !table.skipped.contains($0) }
        guard let fallback = own.first else { return }
        let notes = lacking.isEmpty ? [] : [Note(Self.onBudget + lacking.joined(separator: " and ") + " than planned")]
        let rivals = entries.indices.filter { entries[$0].role != .run && entries[$0].role != .single }.map(holder)
        for index in own {
            // A study that is resumed with more workers has another rival.
            if !rivals.isEmpty && !rivals.contains(index) { table.records[index]?.rival = nil }
            table.records[index]?.lossTables = []
            table.records[index]?.notes.removeAll { $0.text.hasPrefix(Self.onBudget) }
            table.records[index]?.notes += notes
        }
        var saved: Set<RunIdentity> = []
        for (line, entry) in entries.enumerated() {
            let holder = holder(of: line)
            if tables[line].trialCount > 0, saved.insert(tables[line].identity).inserted {
                table.records[own.contains(holder) ? holder : fallback]?.lossTables.append(tables[line])
            }
            for (index, record) in finishedRuns(of: line) {
                table.records[index]?.estimatedMemoryBytes = record.estimatedMemoryBytes.map {
                    max($0, entry.peakBytes)
                }
            }
            // A result of a resumed record stays until a search replaces it.
            guard let race = races[line], race.own != nil || stored(of: line)?.own == nil else { continue }
            if entry.role == .run { table.records[holder]?.race = race }
            if case .rival = entry.role {
                table.records[holder]?.rival = RivalResult(
                    algorithm: entry.runs[0].options.algorithm.description, race: race)
            }
        }
        call.observer.amended()
    }
}
