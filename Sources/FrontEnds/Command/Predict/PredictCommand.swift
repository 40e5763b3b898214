// `relaxed predict` scores data with a saved model. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Datasets
import Objectives
import Planning
import Platform
import Prediction
import Preparation
import Reporting

struct PredictCommand: VerbCommand {
    static let verb = Verb.predict
    static let configuration = described(
        "Score data with a model that train or LIBLINEAR saved.", usage: "MODEL DATA [OPTIONS]",
        more: """
            Prints loss and accuracy if the rows have labels that the model knows. A table must have the columns that \
            the model was trained on, in any order if it has a header. A model of ratings predicts a rating for each \
            pair of user and item; with --top it recommends new items to each user.
            """)

    @Argument(help: .init("A model that `train` saved, or one in LIBLINEAR's text format.", valueName: "model"))
    var model: String

    @Argument(help: .init("Rows to score, in any format that `train` takes.", valueName: "data"))
    var data: String

    @OptionGroup var arguments: VerbArguments<Self>

    private var form: PredictionForm { given.write.flatMap(PredictionForm.init) ?? .labels }

    private var writesCSV: Bool { given.out?.lowercased().hasSuffix(".csv") == true }

    /// Formats a name for `--out`. In a CSV file it is escaped, so that it stays one field and no spreadsheet reads it
    /// as a formula.
    private func field(_ name: String) -> String {
        writesCSV ? CSVCell(name: name).csvField : name
    }

    func run() throws {
        let output = try OutputPlan(given, inputs: [model, data])
        let plan = try DataPlan(given, path: data)
        let workers = try given.workerCount()
        let predictor = Predictor(try Stage.reading.time { try SavedModel(contentsOf: model) }, name: model)
        try predictor.check(form)
        // With --top, use all cores, because ranking all items for each user takes far longer than reading.
        let defaultWorkers = given.top == nil ? try plan.readers(on: .ignoringLoad()) : nil
        let placement = try given.place(workers: workers ?? defaultWorkers).placement
        let ratings: RatingsModel? = if case .ratings(let model) = predictor.model { model } else { nil }
        for option in [Options.tools.top.facts, Options.tools.user.facts] where given.has(option) && ratings == nil {
            throw InputError(at: option.description, "needs a model of ratings")
        }
        let input = try predictor.open(plan)
        let reader = DataReader(plan, team: try WorkerTeam(placement: placement), after: predictor.reading)
        if let ratings, let top = given.top {
            try Stage.predicting.time { try recommend(top, of: input, by: ratings, reader, output) }
            return output.showStages()
        }
        let scored = try Stage.predicting.time {
            defer { for note in reader.notes { given.note(note) } }
            return try predictor.score(input, for: given.out == nil ? .evaluating : .both, reader)
        }
        if let out = given.out, let predictions = scored.predictions {
            var text = predictions.lines(as: form, separator: writesCSV ? "," : " ", field: field)
            text.head = head(of: scored)
            try Stage.writing.time { try text.write(to: console.file(out), option: "\(Options.output.out)") }
        }
        output.show(table(scored).rendered())
        let record: JSONObject = [
            "model": model, "data": data, "rows": scored.rows, "evaluation": scored.evaluation,
            "meanSquaredError": scored.meanSquaredError, "classes": scored.classes, "unknown": scored.unknown,
            "labelledRows": scored.labelledRows,
        ]
        try output.writeJSON(record)
        output.showStages()
    }

    /// Lists the `count` items with the highest predicted ratings for each user, without those that the user has rated
    /// in `input`. Prints a table, or with `--out` writes lines with user, item and rating, separated by tabs.
    private func recommend(
        _ count: Int, of input: DataInput, by model: RatingsModel, _ reader: DataReader, _ output: OutputPlan
    ) throws {
        guard count >= 1 else {
            throw InputError(at: "\(Options.tools.top)", found: "\(count)", expected: "at least 1")
        }
        let data = try reader.ratings(input, like: (model.users, model.items), needsValues: false).dataset
        for note in reader.notes { given.note(note) }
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

    /// The header line of a CSV file, which names the class of each score or probability. Empty for other output.
    private func head(of scored: ScoredRows) -> String {
        guard writesCSV, form != .labels, let names = scored.classes ?? scored.positiveClass.map({ [$0] }) else {
            return ""
        }
        return CSVRow.text(names.map { CSVCell(name: $0.printable) })
    }

    private func table(_ scored: ScoredRows) -> TextTable {
        let evaluation = scored.evaluation
        func fixed(_ value: Double?) -> String? { value.map { Quantity.fixed($0, decimals: 5) } }
        // A model of ratings predicts from its biases alone if it does not know the user or the item.
        let unknown = scored.unknown.flatMap { $0.ratings > 0 ? $0 : nil }
        let lines = [
            ("rows with labels", scored.labelledRows.map { Quantity.grouped($0) }),
            ("RMSE", fixed(evaluation?.rmse)),
            ("predicted from biases", unknown.map { Quantity.grouped($0.ratings) }),
            ("unknown users", unknown.map { Quantity.grouped($0.users) }),
            ("unknown items", unknown.map { Quantity.grouped($0.items) }),
            (scored.lossName ?? "", scored.lossName == nil ? nil : fixed(evaluation?.loss)),
            ("accuracy", fixed(evaluation?.accuracy)), ("AUC", fixed(evaluation?.auc)), ("R2", fixed(evaluation?.r2)),
            ("mean squared error", scored.meanSquaredError.map { Quantity.number($0, digits: 6) }),
        ]
        return TextTable(
            lines.filter { $0.1 != nil },
            [.text("rows") { $0.0 }, .number(Quantity.grouped(scored.rows)) { $0.1 ?? "" }])
    }
}
