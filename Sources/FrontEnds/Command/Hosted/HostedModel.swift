// Keeps a model loaded for a host program, and predicts with it. Any thread may use it.

import CommandOptions
import Datasets
import Objectives
import Planning
import Platform
package import Prediction
import Preparation

/// The object behind a model handle of the C interface.
package struct HostedModel: Sendable {
    /// An error about unusable input, with the message that the command would print.
    package struct Refusal: Error { package let line: String }

    /// Smaller arrays are scored on the calling thread, because starting threads would take longer.
    private static let smallBytes = 1 << 18

    private let predictor: Predictor

    /// Parses the bytes of a model's file. The parser needs a zero byte after them.
    package init(_ bytes: some Collection<UInt8>) throws {
        predictor = Predictor(try SavedModel(parsing: Array(bytes) + [0], path: "the model"), name: "the model")
    }

    /// Predicts the rows at `path`, which names a file, or arrays that the host program has lent from its memory.
    /// `words` are options of `relaxed predict`.
    package func predict(_ path: String, as form: PredictionForm, words: [String]) throws(Refusal)
        -> (predictions: Predictions, notes: [String])
    {
        do {
            let lent = LentArrays.at(path)
            // Skip the parser if there are no options, because it takes longer than scoring a few rows.
            let given = lent != nil && words.isEmpty ? nil : try options(words, path: path)
            let plan = try given.map { try DataPlan($0, path: path) } ?? DataPlan(path: path)
            try predictor.check(form)
            let isSmall = lent.map { $0.byteCount < Self.smallBytes } ?? false
            let team = isSmall ? WorkerTeam(onCallingThread: ()) : try team(for: plan, given)
            let reader = DataReader(plan, team: team, after: predictor.reading)
            let scored = try MappingGuard.allowsMapping.withValue(false) {
                try predictor.score(predictor.open(plan), for: .predicting, reader)
            }
            guard let predictions = scored.predictions else { preconditionFailure("the task is to predict") }
            return (predictions, reader.notes.map(\.printable))
        } catch {
            throw Refusal(line: Relaxed.line(of: error, in: ["predict"] + words).printable)
        }
    }

    private func options(_ words: [String], path: String) throws -> GivenOptions {
        let all = ["predict"] + words + ["--", predictor.name, path]
        let command = try Relaxed.command(all)
        try Host(all, problem: nil).check(command)
        guard let given = (command as? PredictCommand)?.given, given.json == nil, given.out == nil, given.top == nil
        else { throw InputError(at: "the options", found: "one for output", expected: "only those for reading rows") }
        return given
    }

    private func team(for plan: DataPlan, _ given: GivenOptions?) throws -> WorkerTeam {
        let count = try given?.workerCount() ?? plan.readers(on: .ignoringLoad())
        return try WorkerTeam(placement: given?.place(workers: count).placement ?? .unpinned(workers: count))
    }
}
