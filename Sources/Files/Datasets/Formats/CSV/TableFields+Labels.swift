// Judges the labels of a table, and suggests a column if it has none. The reading thread uses this code.

internal import Platform

extension TableFields {
    private static let labelNames: Set = ["label", "target", "class", "y", "click", "clicked", "outcome"]

    /// Whether the labels look like classes. True without labels.
    var hasClassLabels: Bool {
        labelName == nil || classNames != nil || LabelSummary(of: labels).areClassesOfTable(rowCount: rowCount)
    }

    /// The error for training rows without labels. It lists the columns, and suggests a command that trains on the
    /// file.
    func missingLabelsError(path: String) -> InputError {
        let profiles = NumberProfile.all(of: self)
        let names = layout.names
        let hasNames = !names.allSatisfy { Int($0) != nil }
        // The features that could be labels: numbers that vary and are not dates, or strings that could be classes.
        let usable = (0..<width).filter { k in
            guard let count = texts(ofFeature: k)?.table.count else {
                return profiles[k].range != nil && !hasDates(feature: k)
            }
            return count > 1 && count <= min(CategoryTable.limit, rowCount - 1)
        }
        // A file without column names may be a click log, whose first column is the label.
        let likely = usable.first { k in
            if hasNames { return Self.labelNames.contains(name(ofFeature: k).lowercased()) }
            return k == 0 && profiles[0].range == 0...1
        }
        var expected = "\(Setting.label) with one of the columns "
        expected += names.prefix(40).joined(separator: ", ") + (names.count > 40 ? ", …" : "")
        func needsNoQuotes(_ word: String) -> Bool {
            word.allSatisfy { $0.isLetter || $0.isNumber || "_./-".contains($0) }
        }
        let command =
            "relaxed train " + (needsNoQuotes(path) ? path : "'\(path.replacing(scalar: "'", with: "'\\''"))'")
        if hasNames ? RatingColumns(names).areKnown : mayBeRatings(profiles) {
            expected += "; for users' ratings of items, try: \(command) \(Setting.factors) 16"
        } else if let k = likely ?? usable.last {
            let title = name(ofFeature: k)
            let column = needsNoQuotes(title) && title.first != "-" ? title : "\(layout.features[k] + 1)"
            expected += "; if you want to predict the column \(title), try: \(command) \(Setting.label) \(column)"
        }
        return InputError(at: name, found: "rows without labels", expected: expected)
    }

    /// Whether the columns look like a user, an item, a rating and perhaps a time stamp.
    private func mayBeRatings(_ profiles: [NumberProfile]) -> Bool {
        guard width == 3 || width == 4, let ratings = profiles[2].range else { return false }
        let startsWithClickLabel = profiles[0].range == 0...1
        let isRatingScale = ratings.lowerBound >= -10 && (2...10).contains(ratings.upperBound)
        return profiles[0].areWhole && profiles[1].areWhole && !startsWithClickLabel && isRatingScale
    }
}
