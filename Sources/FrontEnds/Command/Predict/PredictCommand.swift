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

    /// The results for all rows.
    struct Prediction {
        let rows: Int
        /// The name of the loss. Nil if the model has none, such as LIBLINEAR's one-versus-rest models without
        /// probabilities.
        let lossName: String?
        /// Nil if the rows have no labels, or labels that the model does not have.
        var evaluation: Evaluation?
        /// The number of rows that `evaluation` covers; nil if it covers all.
        var labelledRows: Int?
        /// The mean squared error of a regression, in the squared unit of the targets.
        var meanSquaredError: Double?
        /// The classes of a softmax, in the order of its scores.
        var classes: [String]?
        /// The class that the scores of a binary model are for.
        var positiveClass: String?
        /// For ratings: how many users and items the model does not have.
        var unknown: RatingsDataset.Unknown?
        /// A line for each row; nil without `--out`.
        let lines: BlockText?

        /// Takes the scores of the rows that have labels.
        mutating func takeScores(of labelled: Prediction) {
            evaluation = labelled.evaluation
            meanSquaredError = labelled.meanSquaredError
            labelledRows = evaluation == nil ? nil : labelled.rows
        }
    }

    var form: PredictionForm { given.write.flatMap(PredictionForm.init) ?? .labels }

    private var writesCSV: Bool { given.out?.lowercased().hasSuffix(".csv") == true }

    /// The separator between the numbers of a line. A regression with several outputs always uses blanks.
    var separator: Unicode.Scalar { writesCSV ? "," : " " }

    /// Formats a name for `--out`. In a CSV file it is escaped, so that it stays one field and no spreadsheet reads it
    /// as a formula.
    func field(_ name: String) -> String {
        writesCSV ? CSVCell(name: name).csvField : name
    }

    func run() throws {
        let output = try OutputPlan(given, inputs: [model, data])
        let plan = try DataPlan(given, path: data)
        let workers = try given.workerCount()
        let model = try Stage.reading.time { try SavedModel(contentsOf: self.model) }
        if form == .probabilities, let loss = model.lossWithoutProbabilities {
            throw InputError(
                at: "\(Options.tools.write)", found: "probabilities for a \(loss) model", expected: "labels or scores")
        }
        // With --top, use all cores, because ranking all items for each user takes far longer than reading.
        let usual = given.top == nil ? try plan.readers(on: .ignoringLoad()) : nil
        let placement = try given.place(workers: workers ?? usual).placement
        let isRatings = if case .ratings = model { true } else { false }
        for option in [Options.tools.top.facts, Options.tools.user.facts] where given.has(option) && !isRatings {
            throw InputError(at: option.description, "needs a model of ratings")
        }
        let input = try plan.open(as: isRatings ? .ratings : nil, after: model.reading)
        input.keepsText = given.top == nil && (isRatings || given.out != nil)
        let reader = DataReader(plan, team: try WorkerTeam(placement: placement), after: model.reading)
        let found: Prediction
        if case .ratings(let model) = model {
            if let top = given.top {
                try Stage.predicting.time { try list(top, of: input, by: model, reader, output) }
                return output.showStages()
            }
            found = try Stage.predicting.time { try predict(input, by: model, reader) }
        } else {
            found = try Stage.predicting.time { try predict(input, by: model, reader) }
        }
        if model.history?.unfinished != nil { given.note("the last run of this model did not finish") }
        if let out = given.out, var text = found.lines {
            text.head = head(of: found)
            try Stage.writing.time { try text.write(to: console.file(out), option: "\(Options.output.out)") }
        }
        output.show(table(found).rendered())
        let record: JSONObject = [
            "model": self.model, "data": data, "rows": found.rows, "evaluation": found.evaluation,
            "meanSquaredError": found.meanSquaredError, "classes": found.classes, "unknown": found.unknown,
            "labelledRows": found.labelledRows,
        ]
        try output.writeJSON(record)
        output.showStages()
    }

    /// The header line of the output. In a CSV file it names the class of each score or probability.
    private func head(of found: Prediction) -> String {
        guard writesCSV, form != .labels, let names = found.classes ?? found.positiveClass.map({ [$0] }) else {
            return ""
        }
        return CSVRow.text(names.map { CSVCell(name: $0.printable) })
    }

    private func table(_ found: Prediction) -> TextTable {
        let figures = found.evaluation
        func fixed(_ figure: Double?) -> String? { figure.map { Quantity.fixed($0, decimals: 5) } }
        let unknown = found.unknown.flatMap { $0.ratings > 0 ? $0 : nil }
        let lines = [
            ("rows with labels", found.labelledRows.map { Quantity.grouped($0) }),
            ("RMSE", fixed(figures?.rmse)),
            ("predicted from biases", unknown.map { Quantity.grouped($0.ratings) }),
            ("unknown users", unknown.map { Quantity.grouped($0.users) }),
            ("unknown items", unknown.map { Quantity.grouped($0.items) }),
            (found.lossName ?? "", found.lossName == nil ? nil : fixed(figures?.loss)),
            ("accuracy", fixed(figures?.accuracy)), ("AUC", fixed(figures?.auc)), ("R2", fixed(figures?.r2)),
            ("mean squared error", found.meanSquaredError.map { Quantity.number($0, digits: 6) }),
        ]
        return TextTable(
            lines.filter { $0.1 != nil },
            [.text("rows") { $0.0 }, .number(Quantity.grouped(found.rows)) { $0.1 ?? "" }])
    }
}

extension SavedModel {
    /// The loss of a model that gives no probabilities; nil for one that does.
    fileprivate var lossWithoutProbabilities: String? {
        switch self {
        case .linear(let model): model.loss == .logistic ? nil : model.loss.rawValue
        case .softmax(let model): model.oneVersusRest.flatMap { $0 == .logistic ? nil : $0.rawValue }
        case .dense(let model): model.network.loss == .softmax ? nil : model.network.loss.rawValue
        case .ratings: "ratings"
        }
    }
}
