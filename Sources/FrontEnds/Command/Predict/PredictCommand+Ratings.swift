// `relaxed predict` with a matrix factorisation predicts ratings, or lists the best items for each user. Runs on the
// main thread.

import CommandOptions
import Datasets
import Objectives
import Platform
import Prediction
import Preparation
import Reporting

extension PredictCommand {
    func predict(_ input: DataInput, by model: RatingsModel, _ reader: DataReader) throws -> Prediction {
        let data = try read(input, for: model, reader)
        // If only some rows have ratings, they are read again as training would read them.
        let known = (model.users, model.items)
        let rated = data.hasValues ? data : try? reader.ratings(input, like: known).dataset
        let evaluation = try rated.map {
            try RatingsEvaluator(data: $0, shape: model.shape).evaluate(model.parameters.span, team: reader.team)
        }
        let lines = given.out == nil ? nil : PredictionForm.lines(ratings: model.predictions(for: data))
        return Prediction(
            rows: data.rowCount, lossName: "squared loss", evaluation: evaluation,
            labelledRows: data.hasValues ? nil : rated?.rowCount, unknown: data.unknown, lines: lines)
    }

    /// Lists the `count` items with the highest predicted ratings for each user, without those that the user has rated
    /// in `input`. Prints a table, or with `--out` writes lines with user, item and rating, separated by tabs.
    func list(
        _ count: Int, of input: DataInput, by model: RatingsModel, _ reader: DataReader, _ output: OutputPlan
    ) throws {
        guard count >= 1 else {
            throw InputError(at: "\(Options.tools.top)", found: "\(count)", expected: "at least 1")
        }
        let data = try read(input, for: model, reader)
        let user = try given.user.map { user throws(InputError) in
            let number = model.users.numbers(ofAnySpelling: NameTable([user]))[0]
            if number != Rating.unknown { return Int(number) }
            throw InputError(
                at: "\(Options.tools.user)", found: user.printable, expected: "a user of the training data")
        }
        let best = Recommendations(count, by: model, without: data, for: user)
        if let out = given.out {
            try AtomicFile.write(best.lines(field), to: console.file(out), option: "\(Options.output.out)")
        } else {
            output.show(best.table.rendered())
        }
        try output.writeJSON(best)
    }

    private func read(
        _ input: DataInput, for model: RatingsModel, _ reader: DataReader
    ) throws(InputError) -> RatingsDataset {
        if let write = given.write, write != PredictionForm.labels.rawValue {
            throw InputError(at: "\(Options.tools.write) \(write)", "cannot be used with a model of ratings")
        }
        // No row may be skipped when predictions are written, because line k must belong to row k of the file.
        let needsEveryRow = given.out != nil && given.top == nil
        let known = (model.users, model.items)
        let data = try reader.ratings(input, like: known, needsValues: false, needsEveryRow: needsEveryRow).dataset
        for note in reader.notes { given.note(note) }
        return data
    }
}
