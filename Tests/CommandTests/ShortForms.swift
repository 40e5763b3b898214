// Short forms that only these tests need.

import ArgumentParser
import Platform

@testable import Command
@testable import Preparation

extension DataPreparation {
    /// Reads the labelled rows at `plan.path`, and prepares them like the training rows.
    func rows(of plan: DataPlan, team: WorkerTeam) throws -> (rows: StoredRows, notes: [String]) {
        let reader = DataReader(plan, team: team, after: reading)
        let file = try reader.read(plan.open(after: reading), like: columns, for: .training)
        return (try scales.applied(to: labels.applied(to: file.rows)), reader.notes)
    }
}

extension Relaxed {
    /// The type of the command that these words name, such as `bench` and `codecs`; nil if there is none.
    static func type(of words: [String]) -> (any ParsableCommand.Type)? {
        words.reduce(Self.self) { type, word in
            type?.configuration.subcommands.first { $0.configuration.commandName == word }
        }
    }
}
