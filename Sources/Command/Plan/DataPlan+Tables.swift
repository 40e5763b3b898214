// Reads a table as the dense or sparse rows that the options and the data call for. It runs on the main thread.

import CommandOptions
import Datasets
import Objectives
import Platform

extension DataPlan {
    /// The options that a table takes only as sparse rows, and only as dense rows.
    static let sparseOptions = [
        Options.data.positive.facts, Options.model.intercept.facts, Options.model.noIntercept.facts,
    ]
    private static let denseOptions = [
        Options.model.hidden.facts, Options.model.activation.facts, Options.data.standardise.facts,
    ]

    /// How training rows are read. With a `model`, they get its columns.
    func trainingOptions(like model: DenseModel?) -> DenseReader.Options {
        var options = denseOptions
        (options.like, options.usualLabel, options.groups) = (model?.columns, model?.labelName, partition?.groupColumn)
        return options
    }

    /// Reads a table or an array. With an `encoding`, the rows are sparse and get its features. Prints the notes on
    /// sparse rows. Throws if an option does not suit the rows.
    func readTable(
        _ input: DataInput, _ options: DenseReader.Options, like encoding: TableEncoding? = nil, team: WorkerTeam,
        isOwn: Bool = false
    ) throws(InputError) -> TableReader.Rows {
        let isSparse = given.sparse != nil || hashedFeatures != nil
        let form: TableReader.Form =
            encoding.map { .like($0) } ?? (isSparse ? .sparse(hashing: hashedFeatures) : .automatic)
        let rows = try TableReader(team: team, options: options).read(input, as: form)
        switch rows {
        case .dense: try refuseSparseOptions(for: input)
        case .sparse(let table, _, _, let notes):
            // A saved model without an encoding is one for dense rows.
            let others = Self.denseOptions + (encoding == nil ? [Options.files.modelIn.facts] : [])
            if let option = others.first(where: given.has) {
                let cause =
                    isSparse || encoding != nil
                    ? "is read as sparse rows"
                    : "has a column with more than 1,000 categories, which `relaxed data info` names"
                throw InputError(at: option.description, "is for dense rows; \(input.path) \(cause)")
            }
            for note in notes { given.note("\(table.dataset.name): \(note)", isOwn: isOwn) }
        }
        return rows
    }

    /// Reads a table with the features of the training data, or without an `encoding` as --sparse or --hash say.
    func readSparseTable(
        _ input: DataInput, _ options: DenseReader.Options, like encoding: TableEncoding?, team: WorkerTeam
    ) throws(InputError) -> SparseTable {
        guard input.format == .csv,
            case .sparse(let table, _, _, _) = try readTable(input, options, like: encoding, team: team)
        else {
            throw InputError(
                at: input.path, found: "data in the format \(input.format.rawValue)",
                expected: "a table, like the training data")
        }
        return table
    }

    func refuseSparseOptions(for input: DataInput) throws(InputError) {
        guard let option = Self.sparseOptions.first(where: given.has) else { return }
        throw InputError(
            at: option.description,
            "is for libsvm; \(input.path) is csv, which \(Options.data.sparse) trains as sparse rows")
    }
}
