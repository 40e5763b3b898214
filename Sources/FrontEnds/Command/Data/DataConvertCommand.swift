// `relaxed data convert` writes sparse or dense rows as LIBSVM text or CSV. Runs on the main thread.

import ArgumentParser
import CommandOptions
import DataTools
import Datasets
import Objectives
import Planning
import Platform
import Preparation
import Reporting

struct DataConvertCommand: VerbCommand {
    static let verb = Verb.dataConvert
    static let configuration = described(
        "Write the rows of a data set as LIBSVM text or CSV.", usage: "DATA FILE [OPTIONS]",
        more: """
            LIBSVM text leaves out zeros and numbers the columns from 1. In CSV, sparse rows get the columns label, \
            f1, f2, ... A text column becomes one 0/1 column per category, as in training. With --like, categories and \
            classes get the same numbers as in a file or model. Missing values of dense rows need CSV: in LIBSVM text they \
            would read as 0. A table that trains as sparse rows is written as these rows.
            """)

    @Argument(help: .init("A file, or - for standard input.", valueName: "data")) var data: String
    @Argument(help: .init("The file to write, or - for standard output.", valueName: "file")) var out: String

    @OptionGroup var arguments: VerbArguments<Self>

    private enum OutputFormat: String { case libsvm, csv }
    /// The numbers that the table or model of `--like` gives to columns and classes, and how it was read.
    private typealias Numbering = (columns: ColumnMap, labels: LabelMap?, reading: ReadingRules?)

    func run() throws {
        let outputFormat = given.to.flatMap(OutputFormat.init) ?? (out.lowercased().hasSuffix(".csv") ? .csv : .libsvm)
        try OutputTargets.requireDistinct([("DATA", data == "-" ? nil : data), ("FILE", out)])
        let plan = try DataPlan(given, path: data)
        let sources = [data] + DenseReader.labelFiles(named: [given.label], images: [data])
        try OutputTargets.requireDistinct([("FILE", out)], from: given.inputFiles + [given.like] + sources)
        let input = try plan.open()
        if input.format == .ratings {
            throw InputError(at: data, found: "ratings", expected: "sparse or dense rows")
        }
        let team = try WorkerTeam(placement: given.place(workers: plan.readers(on: .ignoringLoad())).placement)
        var file = try RowWriter(AtomicFile(replacing: console.file(out), copying: sources))
        let rows = try read(input, plan, outputFormat, team)
        given.noteIfNamedAsCompressed(out)
        if !rows.hasLabels {
            given.note(
                "\(data): the rows have no labels, so all get the label 0; "
                    + "\(Options.data.label) says where the labels are")
        }
        if outputFormat == .csv { try rows.writeCSV(to: &file) } else { try rows.writeLIBSVM(to: &file) }
        try file.commit()
    }

    /// Reads the rows, numbered and scaled as `--like` and `--scaled` ask.
    private func read(_ input: DataInput, _ plan: DataPlan, _ outputFormat: OutputFormat, _ team: WorkerTeam) throws
        -> ConvertedRows
    {
        var plan = plan
        // --like names a model or a table. Look for a model only in a regular file: peeking would consume a pipe.
        let model = try given.like.flatMap {
            OutputPlan.isReplaceable($0) && SavedModel.isModel($0) ? try SavedModel(contentsOf: $0) : nil
        }
        let preparation = model.flatMap(DataPreparation.init(of:))
        if given.scaled != nil && preparation == nil {
            throw InputError(at: "\(Options.tools.scaled)", "needs \(Options.tools.like) with a model")
        }
        let givenNumbering: Numbering? =
            if let preparation {
                (preparation.columns, preparation.labels.hasTextClasses ? preparation.labels : nil, preparation.reading)
            } else {
                try given.like.map { try numbering(of: $0, for: input, &plan, team) }
            }
        let reader = DataReader(plan, team: team, after: givenNumbering?.reading)
        var file = try reader.read(input, like: givenNumbering?.columns, for: .inspecting)
        for note in reader.notes { given.note(note) }
        // Only a dense model needs scaled rows: the weights of a sparse linear model already include its scales.
        if case .dense = model, let preparation, given.scaled != nil || !input.format.isDense {
            file.rows = try preparation.scalingFeatures(of: file.rows)
        }
        switch file.rows {
        case .dense(var rows):
            if givenNumbering == nil { noteNumbering(of: rows, outputFormat) }
            if file.hasLabels { rows = try givenNumbering?.labels?.applied(to: file.rows).dense ?? rows }
            if outputFormat == .libsvm { try requireValues(rows) }
            return ConvertedRows(rows)
        case .sparse(let rows):
            if givenNumbering == nil, let encoding = file.columns.encoding {
                noteNumbering(ofClasses: encoding.classNames ?? [])
                given.note(howToRepeat)
            }
            let features = model?.featureCount ?? rows.featureCount
            if outputFormat == .csv, features > 100_000 {
                throw InputError(at: data, found: "\(features) features", expected: "at most 100000 for CSV")
            }
            return ConvertedRows(rows, hasLabels: file.hasLabels, features: features)
        }
    }

    /// Reads how the table at `path` numbers its columns and classes, so that the converted file can match it.
    private func numbering(of path: String, for input: DataInput, _ plan: inout DataPlan, _ team: WorkerTeam) throws
        -> Numbering
    {
        guard input.format.isDense else {
            throw InputError(
                at: "\(Options.tools.like)", found: "sparse rows in \(data)",
                expected: "a table, because sparse rows have no categories")
        }
        let other = try plan.openUnchecked(path)
        guard other.format.isDense else {
            throw InputError(
                at: "\(Options.tools.like) \(path)", found: "\(other.format.rawValue) data",
                expected: "a table with the columns of \(data)")
        }
        let file = try DataReader(plan, team: team).read(other, like: nil, for: .inspecting)
        // Forget the label option, because the column map already names the label column, and new rows may lack it.
        if file.rows.sparse != nil || plan.label == file.rows.dense?.labelName { plan.label = nil }
        let hasClassNames = file.rows.dense?.classNames != nil
        let labels = hasClassNames ? try LabelMap(fitting: file, loss: .softmax, positive: nil) : nil
        return (columns: file.columns, labels: labels, reading: nil)
    }

    private var howToRepeat: String {
        "\(data): to number another file the same way, give this one as \(Options.tools.like)"
    }

    private func noteNumbering(ofClasses names: [String]) {
        let shown = names.prefix(10).enumerated().map { "\($0) = \($1)" } + (names.count > 10 ? ["..."] : [])
        if !names.isEmpty { given.note("\(data): labels are numbered \(shown.joined(separator: ", "))") }
    }

    /// Prints which number each class and category was given, and how to number another file in the same way. The
    /// classes are not listed for CSV output, which keeps their names.
    private func noteNumbering(of rows: DenseDataset, _ outputFormat: OutputFormat) {
        let names = outputFormat == .csv ? [] : rows.classNames ?? []
        noteNumbering(ofClasses: names)
        let categories = rows.columns.enumerated().compactMap { k, column -> String? in
            if case .indicator = column.kind { "\(k + 1) for \(column.name)" } else { nil }
        }
        if outputFormat == .libsvm && !categories.isEmpty {
            let more = categories.count > 20 ? ", ...; the header of \(Options.tools.to) csv lists all" : ""
            given.note("\(data): features are numbered \(categories.prefix(20).joined(separator: ", "))\(more)")
        }
        if !names.isEmpty || !categories.isEmpty { given.note(howToRepeat) }
    }

    /// Throws if a value is missing. The error names the first one.
    private func requireValues(_ rows: DenseDataset) throws(InputError) {
        guard let (row, column) = rows.firstMissingValue else { return }
        let name = if case .indicator(let source, _) = column.kind { source } else { column.name }
        throw InputError(
            at: data, found: "no value in row \(row + 1) of column \(name)",
            expected: "a value, because LIBSVM text cannot mark missing ones; use \(Options.tools.to) csv")
    }
}
