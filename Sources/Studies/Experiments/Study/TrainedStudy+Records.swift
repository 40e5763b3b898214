// Keeps the results of a study in the records of its runs. The main thread uses this code.

import Measurement
import Platform
import Reporting
import Training

extension TrainedStudy {
    private static let budgetNotePrefix = "\(Setting("budget")) left time for fewer "

    /// The indices of a configuration's runs in `longRuns`.
    func runs(of config: Config) -> Range<Int> { config.hasRuns ? longRuns.series[config.number] : 0..<0 }

    /// The index of the run whose record holds the results of a configuration. One without runs uses another's.
    private func holder(of config: Config) -> Int { holder(ofConfig: config.number) }

    private func holder(ofConfig number: Int) -> Int {
        switch configs[number].role {
        case .run: longRuns.series[number].lowerBound + configs[number].first
        case .alternative(let other): holder(ofConfig: other)
        case .single: holder(ofConfig: configs.firstIndex { $0.single == number } ?? 0)
        }
    }

    private func finishedRuns(of config: Config) -> [(index: Int, record: RunRecord)] {
        runs(of: config).filter { !longRuns.skipped.contains($0) }.compactMap { index in
            longRuns.records[index].flatMap { $0.status != .interrupted && $0.updates > 0 ? (index, $0) : nil }
        }
    }

    /// The indices of the runs that this program has yet to make.
    func missingRuns(of config: Config) -> [Int] {
        runs(of: config).filter { index in
            !longRuns.skipped.contains(index) && (longRuns.records[index]?.status ?? .interrupted) == .interrupted
        }
    }

    /// The finished runs that can get more repeats.
    func repeatableRuns(of config: Config) -> [(index: Int, record: RunRecord)] {
        finishedRuns(of: config).filter { !closedRuns.contains($0.index) }
    }

    func progress(of config: Config) -> ConfigProgress {
        let held = longRuns.records[holder(of: config)]
        let records = runs(of: config).compactMap { longRuns.records[$0] }.filter { $0.status != .interrupted }
        let repeatable = repeatableRuns(of: config).map(\.record)
        var progress = ConfigProgress()
        progress.awaitsStep = records.isEmpty && !longRuns.skipped.isSuperset(of: runs(of: config))
        progress.lacksRuns = !missingRuns(of: config).isEmpty
        progress.isTuned = records.first?.tuning != nil
        progress.hasPlaceForResult = !longRuns.skipped.contains(holder(of: config))
        progress.repeatCount = repeatable.map(\.repeats.count).min()
        progress.lacksControls = repeatable.contains { $0.gradientError == nil && $0.controls == nil }
        switch prepared(config).role {
        case .run:
            progress.stored = held?.race
            progress.passOverRows = held?.exchange?.passOverRows ?? 0
            if let held, held.status == .completed { progress.rowsPerSecond = held.appliedRowsPerSecond }
        case .single:
            progress.hasPlaceForResult = false
            progress.passOverRows = held?.exchange?.passOverRows ?? 0
        case .alternative: progress.stored = held?.rival?.race
        }
        return progress
    }

    var tables: [LossTable] { storedTables + longRuns.records.flatMap { $0?.lossTables ?? [] } }

    func save(_ results: [(config: Config, race: RaceResult?)], lacking: [String]) {
        let recorded = longRuns.records.indices.filter { longRuns.records[$0] != nil && !longRuns.skipped.contains($0) }
        guard let fallback = recorded.first else { return }
        let notes = lacking.isEmpty ? [] : [Note(Self.budgetNotePrefix + lacking.listed("and") + " than planned")]
        let withAlternatives = results.map(\.config).filter { $0.alternativeTo != nil }.map(holder(of:))
        for index in recorded {
            // A study that is resumed with more workers may have another alternative.
            let hasLostAlternative = !withAlternatives.isEmpty && !withAlternatives.contains(index)
            if hasLostAlternative { longRuns.records[index]?.rival = nil }
            longRuns.records[index]?.lossTables = []
            longRuns.records[index]?.notes.removeAll { $0.text.hasPrefix(Self.budgetNotePrefix) }
            longRuns.records[index]?.notes += notes
        }
        // Each table of losses is saved once, in the record of the first configuration that uses it.
        let withTrials = results.map(\.config) + results.compactMap(\.config.onThreads)
        for sharing in withTrials.grouped(by: \.plan.identity) where sharing[0].losses.table.trialCount > 0 {
            let holder = holder(of: sharing[0])
            longRuns.records[recorded.contains(holder) ? holder : fallback]?.lossTables.append(sharing[0].losses.table)
        }
        for (config, race) in results {
            for (index, record) in finishedRuns(of: config) {
                longRuns.records[index]?.estimatedMemoryBytes = record.estimatedMemoryBytes.map {
                    max($0, prepared(config).peakBytes)
                }
            }
            if let race, race.mayReplace(config.progress.stored) { save(race, of: config) }
        }
        call.observer.amended()
    }

    /// An alternative has no record of its own, so it gets a key in that of another configuration.
    private func save(_ race: RaceResult, of config: Config) {
        let algorithm = prepared(config).firstRun.options.algorithm.description
        switch prepared(config).role {
        case .run: longRuns.records[holder(of: config)]?.race = race
        case .alternative: longRuns.records[holder(of: config)]?.rival = RivalResult(algorithm: algorithm, race: race)
        case .single: break
        }
    }
}

extension RaceResult {
    /// A resumed study repeats its searches from the fewest seeds on. The stored result stays until they catch up.
    func mayReplace(_ stored: RaceResult?) -> Bool {
        guard let stored, let known = stored.own else { return true }
        guard let own else { return false }
        let hasAsManySeeds = (own.seeds ?? 0) >= (known.seeds ?? 0)
        let isAsRealistic = known.isReplayed || !own.isReplayed
        return target != stored.target || (hasAsManySeeds && isAsRealistic)
    }
}
