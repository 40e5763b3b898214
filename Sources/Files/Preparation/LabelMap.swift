// Chooses the loss and the classes, and turns the labels of a file into targets. One thread uses it before a run.

package import Datasets
package import Platform

/// The loss of a model, and the labels that stand for its classes.
package struct LabelMap: Codable, Sendable {
    var loss: ModelLoss
    /// The label of each class, as the model's file has it. The negative class comes first. Empty for regression.
    var classes: [String] = []
    /// The labels of the positive class, if the user has named them.
    var positive: [String]?
    /// Whether all labels but `positive` are negative. Otherwise only `classes` may occur.
    var joinsLabels = false

    /// Whether any class has a name that is not a number.
    package var hasTextClasses: Bool { classes.contains { Label(parsing: $0) == nil } }

    /// Returns the rows with their labels converted to targets. Throws if a label does not suit the loss or the
    /// classes.
    package func applied(to rows: StoredRows) throws(InputError) -> StoredRows {
        switch rows {
        case .dense(let rows):
            if loss == .squared { return .dense(try rows.measured()) }
            if joinsLabels, let positive { return .dense(try rows.binary(positive: positive, as: classes)) }
            return .dense(try rows.classified(as: classes))
        case .sparse(let rows):
            let labels = classes.compactMap { Label(parsing: $0) }
            if loss == .squared { return .sparse(rows) }
            if loss == .softmax { return .sparse(try rows.classified(as: labels)) }
            if joinsLabels, let positive {
                let rule = try PositiveRule(parsing: positive.joined(separator: ","))
                let found = try rows.binaryClasses(rule, needsPositive: false)
                // Also accept a file whose labels are already merged into the model's two labels, because other
                // programs need the file in that form.
                let isAlreadyMerged = found.positive.isEmpty && found.negative == labels
                if !isAlreadyMerged { return .sparse(try rows.binary(found)) }
            }
            return .sparse(try rows.binary(positive: .model(positive: labels[1], negative: labels[0])))
        }
    }
}

extension LabelMap {
    /// Fits the classes to a file. If neither `loss` nor `positive` is given, the loss is chosen from the file's
    /// labels.
    package init(fitting file: DataReader.File, loss wanted: ModelLoss?, positive: [String]?) throws(InputError) {
        let given = wanted ?? (positive == nil ? nil : .logistic)
        if let given { self.init(loss: given) } else { self.init(loss: try Self.usualLoss(for: file)) }
        let texts = file.rows.dense?.classNames ?? file.classes?.names
        if loss == .squared {
            guard let text = texts?.first else { return }
            throw InputError(
                at: file.rows.name, found: "labels that are texts, such as \"\(text)\"",
                expected: "numeric labels for a squared loss")
        }
        switch file.rows {
        case .dense(let rows):
            classes = try rows.distinctClasses()
            if let positive {
                self.positive = positive
                joinsLabels = classes.count > 2 || positive.count > 1
                classes = try classes.twoClasses(positive: positive)
            }
            try requireAtMostTwo(classes, in: rows.name)
        case .sparse(let rows) where loss == .softmax: classes = try rows.distinctClasses().map(\.text)
        case .sparse(let rows):
            try requireAtMostTwo(texts ?? [], in: rows.name)
            let rule = try Self.binaryRule(positive, for: rows, of: file)
            let labels = try rows.binaryClasses(rule).modelLabels
            classes = [labels.negative.text, labels.positive.text]
            if case .labels(let named) = rule {
                self.positive = named.map(\.text)
                joinsLabels = true
            }
        }
    }

    /// Returns the map that uses the `positive` labels which the user has named for this file. Only a binary linear
    /// model can change its positive labels; for other models, a change throws.
    package func naming(_ positive: [String]?, in file: DataReader.File) throws(InputError) -> LabelMap {
        if positive == nil || positive == self.positive { return self }
        if file.rows.dense != nil { throw InputError(at: .positive, "cannot change the classes of a trained network") }
        if loss == .logistic || loss == .hinge { return try LabelMap(fitting: file, loss: loss, positive: positive) }
        throw InputError(at: .positive, "needs a binary model; this one has \(classes.count) classes")
    }

    /// The rule that selects the `positive` labels in sparse rows; nil if the user has named none. If the rows have
    /// named `classes`, their labels are the indices of these.
    package static func rule(_ positive: [String]?, _ classes: ClassNames?) throws(InputError) -> PositiveRule? {
        guard let positive else { return nil }
        guard let names = classes?.names else { return try PositiveRule(parsing: positive.joined(separator: ",")) }
        // If the reader has already merged these labels, they form class 1.
        let places = classes?.positive == positive ? [1] : names.places(ofLabels: positive)
        guard places.count == 1, let place = places[0] else {
            throw InputError(
                at: "\(Setting.positive)", unknown: positive.joined(separator: ","), expected: names, as: "a label: ")
        }
        return .model(positive: Label(place), negative: Label(1 - place))
    }

    /// The rule for a new binary model: the user's `positive` labels, or else the default.
    private static func binaryRule(_ positive: [String]?, for rows: SparseDataset, of file: DataReader.File)
        throws(InputError) -> PositiveRule
    {
        let chosen = try rule(positive, file.classes) ?? usualRule(for: rows)
        guard file.declaresLabels, case .labels(let named) = chosen,
            case .model(let larger, let smaller) = usualRule(for: rows)
        else { return chosen }
        // A program that passes two labels expects them back, so naming one of them only chooses their order.
        if named == [larger] { return .model(positive: named[0], negative: smaller) }
        if named == [smaller] { return .model(positive: named[0], negative: larger) }
        return chosen
    }

    /// The default rule. If the labels are two whole numbers, the larger one is positive.
    private static func usualRule(for rows: SparseDataset) -> PositiveRule {
        guard case .distinct(let counts) = rows.labelSummary(), counts.count == 2, counts.allSatisfy(\.label.isWhole)
        else { return .conventional }
        return .model(positive: counts[1].label, negative: counts[0].label)
    }

    /// The default loss, which depends on whether the labels look like two classes, more classes or measurements.
    private static func usualLoss(for file: DataReader.File) throws(InputError) -> ModelLoss {
        guard let rows = file.rows.sparse else {
            guard let rows = file.rows.dense, rows.hasClassLabels else { return .squared }
            return try rows.distinctClasses().count <= 2 ? .logistic : .softmax
        }
        let labels = rows.labelSummary()
        guard case .distinct(let counts) = labels, !labels.isOneMeasurement else { return .squared }
        if file.declaresClasses { return counts.count <= 2 ? .logistic : .softmax }
        guard let table = file.columns.encoding else {
            // The file is no table. A few whole numbers that rarely repeat could be classes or quantities. Choose the
            // logistic loss on purpose: it fails with an error that lists the labels, so that the user decides.
            let isUnclear = counts.count <= 10 && 2 * counts.count > rows.rowCount && counts.allSatisfy(\.label.isWhole)
            if counts.count <= 2 || isUnclear { return .logistic }
            return rows.hasManyClasses ? .softmax : .squared
        }
        guard table.classNames != nil || labels.areClassesOfTable(rowCount: rows.rowCount) else { return .squared }
        let isBinary = counts.count <= 2 && counts.allSatisfy(\.label.isWhole)
        return isBinary ? .logistic : .softmax
    }

    private func requireAtMostTwo(_ names: [String], in file: String) throws(InputError) {
        if loss == .softmax || names.count <= 2 { return }
        throw InputError(
            at: file, found: "\(names.count) classes",
            expected: "two for \(loss); use \(Setting.positive), or \(Setting.objective) softmax")
    }
}
