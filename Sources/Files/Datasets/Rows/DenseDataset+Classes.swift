// Converts labels to classes. One thread calls it before a run, and all cores work.

package import Platform

extension DenseDataset {
    /// The same rows with labels 0, 1, … that index `classNames`.
    ///
    /// By default, the classes are the distinct labels, ascending as numbers or as text. To evaluate a model on the
    /// rows, pass its classes as `names`. Throws if there are no labels, if more than `LabelSummary.limit` are
    /// distinct, or if one is not among `names`.
    package func classified(as names: [String]? = nil) throws(InputError) -> DenseDataset {
        guard let summary = labelSummary() else { throw missingLabelsError() }
        if let classNames, names == nil || names == classNames { return self }
        guard case .distinct(let counts) = summary else {
            throw InputError(
                at: name, found: "more than \(LabelSummary.limit) different labels",
                expected: "class labels")
        }
        let labelTexts = counts.map { count in classNames.map { $0[Int(count.label.value)] } ?? count.label.text }
        let names = names ?? labelTexts
        let numbers = names.places(ofLabels: labelTexts)
        var classes: [(label: Label, number: Float)] = []
        for (k, text) in labelTexts.enumerated() {
            guard let number = numbers[k] else {
                let known = names.prefix(20).joined(separator: ", ") + (names.count > 20 ? ", …" : "")
                throw InputError(
                    at: name, found: "label \"\(text)\"", expected: "one of the model's \(names.count) classes \(known)"
                )
            }
            classes.append((counts[k].label, Float(number)))
        }
        let sorted = classes.sorted { $0.label < $1.label }
        // Find the class of each row by binary search.
        let indices = try labels.mapped { label in sorted[sorted.partitioningIndex { $0.label >= label }].number }
        return with(labels: indices, classNames: names)
    }

    /// The `classNames` of `classified()`, without a copy of the labels.
    package func distinctClasses() throws(InputError) -> [String] {
        if classNames == nil, case .distinct(let counts) = labelSummary() { return counts.map(\.label.text) }
        return try classified().classNames ?? []
    }

    /// The same rows with two classes, called `names`. The labels in `positive` form the second class, and all others
    /// the first.
    package func binary(positive: [String], as names: [String]) throws(InputError) -> DenseDataset {
        let all = try classified()
        let chosen = (all.classNames ?? []).places(ofLabels: positive)
        return with(labels: try all.labels.changed { chosen.contains(Int($0)) ? 1 : 0 }, classNames: names)
    }

    /// Throws if all rows have the same class, since nothing can be learned from them.
    ///
    /// - Precondition: the labels are classes.
    package func refuseOneClass() throws(InputError) {
        guard let classNames else { preconditionFailure("\(name): the labels are not classes") }
        let first = label(ofRow: 0)
        if (1..<rowCount).contains(where: { label(ofRow: $0) != first }) { return }
        throw InputError.oneClass(classNames[Int(first)], in: name)
    }

    /// Whether the labels look like classes, and not like counts or years. False if there are no labels.
    ///
    /// They do if they are strings, two distinct numbers, or a few integers that begin at 0 or 1 and have hardly any
    /// gaps. If all rows have the same number, it counts as a class only if it is -1, 0 or 1.
    package var hasClassLabels: Bool {
        if classNames != nil { return true }
        return labelSummary()?.areClassesOfTable(rowCount: rowCount) ?? false
    }

    /// The same rows, after a check that their labels are numbers.
    ///
    /// Throws if there are no labels, or if they are strings.
    package func measured() throws(InputError) -> DenseDataset {
        if labelName == nil { throw missingLabelsError() }
        guard let classNames else { return self }
        throw InputError(
            at: name, found: "labels that are texts, such as \"\(classNames[0])\"",
            expected: "numeric labels for a squared loss")
    }

    private func missingLabelsError() -> InputError {
        let isRatings = RatingColumns(fileColumns ?? []).areKnown
        return InputError(
            at: name, found: "rows without labels",
            expected: "\(Setting.label) to say where the labels are"
                + (isRatings ? ", or \(Setting.factors) 16 to learn users' ratings of items" : ""))
    }
}

extension [String] {
    /// Returns the index of each label in this array of class names, or nil for a label that is not in it. Differences
    /// of spelling are ignored.
    package func places(ofLabels labels: [String]) -> [Int?] {
        /// One spelling for each number, so that `1.0` matches `1`. Other strings stay as they are.
        func normalised(_ text: String) -> String { Label(parsing: text)?.text ?? text }
        let byName = Spellings(self)
        let byNormalisedName = Spellings(map(normalised))
        return labels.map { byName[$0] ?? byName[normalised($0)] ?? byNormalisedName[normalised($0)] }
    }

    /// Merges these classes into a negative and a positive one, and returns the two names. Throws if a label in
    /// `positive` is not one of the classes.
    package func twoClasses(positive: [String]) throws(InputError) -> [String] {
        let chosen = places(ofLabels: positive)
        if let missing = chosen.firstIndex(of: nil) {
            throw InputError(
                at: "\(Setting.positive)", unknown: positive[missing], expected: Array(prefix(20)), as: "a label: ")
        }
        let negatives = indices.filter { !chosen.contains($0) }.map { self[$0] }
        let positiveName = indices.filter { chosen.contains($0) }.map { self[$0] }.joined(separator: " or ")
        return [negatives.count == 1 ? negatives[0] : "not \(positiveName)", positiveName]
    }
}
