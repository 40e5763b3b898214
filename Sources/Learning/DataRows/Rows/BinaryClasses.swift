// Maps the labels of a binary objective to -1 and +1, and records which labels became -1 and which +1.

package import Platform

/// Which raw labels count as positive.
package enum PositiveRule: Sendable, Equatable {
    /// All labels are -1 or +1, or all are 0 or 1.
    case conventional
    /// These labels are positive and all others negative, as in `--positive 2,3,4,5,6`.
    case labels([Label])
    /// Labels must be the two that a model was trained on. If these are +1 and -1, or 1 and 0, either pair is accepted.
    case model(positive: Label, negative: Label)
}

/// The raw labels that became +1 and -1.
package struct BinaryClasses: Sendable, Equatable {
    /// The positive labels that occur in the data, ascending.
    package let positive: [Label]
    /// The negative labels that occur in the data, ascending.
    package let negative: [Label]
    /// The two labels that a saved model stores. They are the file's own two labels, or +1 and -1 if the classes were
    /// formed by `PositiveRule.labels`.
    package let modelLabels: (positive: Label, negative: Label)

    package static func == (a: BinaryClasses, b: BinaryClasses) -> Bool {
        a.positive == b.positive && a.negative == b.negative && a.modelLabels == b.modelLabels
    }
}

extension SparseDataset {
    /// The same rows with labels -1 and +1, sharing the nonzeros. Release the raw data set to free its labels.
    ///
    /// Rows of a single class are accepted, since a model may be evaluated on them. Throws if the labels do not fit the
    /// rule, or if no row has one of the labels of `PositiveRule.labels`.
    package func binary(positive rule: PositiveRule = .conventional) throws(InputError) -> SparseDataset {
        try binary(binaryClasses(rule))
    }

    /// The same rows with the label +1 for `classes.positive`, and -1 for all other labels.
    package func binary(_ classes: BinaryClasses) throws(InputError) -> SparseDataset {
        withLabels(try signs(positive: classes.positive), classes: classes)
    }

    /// Divides the labels of the data into the two classes. `needsPositive` requires a row with one of the labels
    /// of `PositiveRule.labels`.
    package func binaryClasses(_ rule: PositiveRule, needsPositive: Bool = true) throws(InputError) -> BinaryClasses {
        let summary = labelSummary()
        func refusal(_ expected: String) -> InputError {
            InputError(at: name, found: "labels \(summary.brief)", expected: expected)
        }
        // The distinct labels of the rows; nil if there are too many to be classes.
        let found: Set<Label>?
        if case .distinct(let counts) = summary { found = Set(counts.map(\.label)) } else { found = nil }
        let conventions: [(positive: Label, negative: Label)] = [(1, -1), (1, 0)]
        /// Returns the classes for the first of `pairs` that covers all labels in the data; nil if none does.
        func firstMatch(_ pairs: [(positive: Label, negative: Label)]) -> BinaryClasses? {
            guard let found, let pair = pairs.first(where: { found.isSubset(of: [$0.positive, $0.negative]) }) else {
                return nil
            }
            return BinaryClasses(
                positive: found.filter { $0 == pair.positive }, negative: found.filter { $0 == pair.negative },
                modelLabels: pair)
        }

        switch rule {
        case .conventional:
            if let classes = firstMatch(conventions) { return classes }
            throw refusal(
                "-1/+1 or 0/1; \(Setting.positive) chooses the positive labels, \(Setting.objective) squared fits real values"
            )
        case .model(let positive, let negative):
            let isConventional = conventions.contains { $0 == (positive, negative) }
            if let classes = firstMatch([(positive, negative)] + (isConventional ? conventions : [])) { return classes }
            let labels = [positive, negative].map(\.text)
            throw refusal("the model's labels \(labels[0]) and \(labels[1])")
        case .labels(let positive):
            guard let found else {
                throw refusal(
                    "at most \(LabelSummary.limit) distinct labels for \(Setting.positive); \(Setting.objective) squared fits real values"
                )
            }
            let classes = BinaryClasses(
                positive: found.intersection(positive).sorted(), negative: found.subtracting(positive).sorted(),
                modelLabels: (1, -1))
            if needsPositive && classes.positive.isEmpty {
                let labels = positive.map(\.text).joined(separator: ",")
                throw refusal("at least one row with a label of \(Setting.positive) \(labels)")
            }
            return classes
        }
    }

    /// Throws if all rows have the same class, since nothing can be learned from them.
    ///
    /// - Precondition: `binary` has mapped the labels.
    package func refuseOneClass() throws(InputError) {
        guard let classes else { preconditionFailure("\(name): the labels are not classes") }
        if !classes.positive.isEmpty && !classes.negative.isEmpty { return }
        let labels = (classes.positive + classes.negative).map(\.text)
        throw InputError.oneClass(labels.joined(separator: ", "), in: name)
    }

    /// +1 for each row with a `positive` label, and -1 for the others.
    private func signs(positive: [Label]) throws(InputError) -> LabelPages {
        guard positive.count == 1 else {
            let ascending = positive.sorted()
            return try labels.mapped { ascending.place(of: $0) == nil ? -1 : 1 }
        }
        // Compute `label == only ? 1 : -1` without a branch, which the processor would mispredict on random labels.
        let only = positive[0]
        return try labels.mapped { label in
            let isPositive = (label.value == only.value ? 1 : 0) & (label.remainder == only.remainder ? 1 : 0)
            return Float(2 &* isPositive &- 1)
        }
    }
}

extension InputError {
    /// The error for rows that all have the same class, in any format.
    package static func oneClass(_ label: String, in name: String) -> InputError {
        InputError(at: name, found: "rows of one class, \"\(label)\"", expected: "rows of at least two classes")
    }
}

extension LabelSummary {
    /// The labels in a few words, for error messages: `1, 2, 3`, or `1, 2, …, 20 (20 in all)`, or a range.
    package var brief: String {
        switch self {
        case .distinct(let counts):
            let texts = counts.map { $0.label.text }
            if texts.count <= 8 { return texts.joined(separator: ", ") }
            return texts.prefix(4).joined(separator: ", ") + ", …, \(texts[texts.count - 1]) (\(texts.count) in all)"
        case .real(let minimum, let maximum, _):
            return "from \(minimum.text) to \(maximum.text) (more than \(Self.limit) distinct ones)"
        }
    }
}

extension [Label] {
    /// The index of a label in an ascending array; nil if it is not there.
    @inlinable @inline(__always) package func place(of label: Label) -> Int? {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < label { low = middle + 1 } else { high = middle }
        }
        return low < count && self[low] == label ? low : nil
    }
}
