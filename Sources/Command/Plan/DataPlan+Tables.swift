// Reads a table as the dense or sparse rows that the options and the data call for. It runs on the main thread.

import CommandOptions
import Datasets
import Objectives
import Platform

extension DataPlan {
    /// The options that a table takes only as sparse rows, and only as dense rows.
    static let sparseOptions = [
        Options.model.intercept.facts, Options.model.noIntercept.facts,
    ]
    static let denseOptions = [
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
                    : "has a column with more than 1,000 categories: \(table.encoding.wideColumns.joined(separator: ", ")); \(Options.data.ignore) leaves columns out"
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
            input.format == .libsvm
                ? "cannot be combined with a network"
                : "is for libsvm; \(input.path) is csv, which \(Options.data.sparse) trains as sparse rows")
    }

    /// Reads sparse rows for a network. `columns` is its number of inputs; default: the features of the rows.
    func readAsDense(_ input: DataInput, labels: String? = nil, columns: Int?, fromZero: inout Bool, team: WorkerTeam)
        throws -> DenseReader.Loaded
    {
        try refuseSparseOptions(for: input)
        let loaded = try file(input, labels: labels, fromZero: fromZero).load(team: team, from: input)
        if columns != nil && loaded.dataset.countsFromZero && !fromZero {
            throw InputError(at: input.path, found: "a feature 0", expected: "features from 1, as in the training data")
        }
        fromZero = loaded.dataset.countsFromZero
        return try loaded.asDense(columns: columns, hasLabels: !input.isSparseMatrix || labels ?? given.label != nil)
    }

    /// --positive for sparse rows. `names` are the texts that their labels stand for, if they are texts.
    func positiveRule(among names: [String]?) throws(InputError) -> PositiveRule? {
        guard let text = given.positive else { return nil }
        guard let names else { return try PositiveRule(parsing: text) }
        guard names.count == 2, names.contains(text) else {
            throw InputError(
                at: "\(Options.data.positive)", found: "\"\(text)\" for the labels \(names.abridged)",
                expected: "one of two texts, or numeric labels")
        }
        return text == names[1] ? .model(positive: 1, negative: 0) : .model(positive: 0, negative: 1)
    }
}
