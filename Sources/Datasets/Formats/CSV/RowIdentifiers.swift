// Finds columns that only identify the rows of a table. The reading thread uses it.

internal import Platform

extension TableFields {
    /// The minimum number of rows for detecting a row-number column. Fewer values may be consecutive by chance.
    private static let leastRowsToCount = 10

    /// Leaves out a feature that only numbers the rows. In a file sorted by class, it would reveal the class. Up to
    /// `leftOut` numbers may be missing.
    func removeRowNumbers(leftOut: Int) {
        guard let k = possibleRowNumbers.first(where: { numbersRows($0, most: Double(rowCount + leftOut)) }) else {
            return
        }
        let verb = column(k).contains { $0 >= 0x1p53 } ? "identifies" : "counts"
        remove(feature: k, because: "only \(verb) the rows and is left out; rename it to use it as a feature")
    }

    /// Leaves out the columns with a different text in each row that has one. Most rows must have one.
    func removeUniqueTexts() {
        for k in (0..<width).reversed() where width > 1 && rowCount >= Self.leastRowsToCount {
            guard let counts = texts(ofFeature: k)?.table.counts, 2 * counts.count > rowCount, counts.max() == 1,
                !layout.named.contains(layout.features[k])
            else {
                continue
            }
            remove(
                feature: k, because: "has a different text in each row and is left out; \(Setting.category) keeps it")
        }
    }

    /// Leaves out a column `id` with a different whole number in each row, as in a sample of a log.
    func removeUniqueNumbers() {
        guard let k = possibleRowNumbers.first(where: { isCalledID($0) && Self.areDistinctIntegers(column($0)) }) else {
            return
        }
        remove(
            feature: k, because: "has a different number in each row and is left out; rename it to use it as a feature")
    }

    private var possibleRowNumbers: [Int] {
        if rowCount < Self.leastRowsToCount || width < 2 { return [] }
        return (0..<width).filter {
            layout.possibleRowNumbers.contains(layout.features[$0]) && texts(ofFeature: $0) == nil
        }
    }

    private func isCalledID(_ k: Int) -> Bool { name(ofFeature: k).lowercased() == "id" }

    private func column(_ k: Int) -> [Double] {
        let (values, width) = unsafe (values.pointer, width)
        return (0..<rowCount).map { unsafe values[$0 * width + k] }
    }

    private static func areDistinctIntegers(_ numbers: [Double]) -> Bool {
        var seen: Set<Double> = []
        return numbers.allSatisfy { $0 == $0.rounded() && seen.insert($0).inserted }
    }

    private func numbersRows(_ k: Int, most: Double) -> Bool {
        let numbers = column(k)
        let (least, greatest) = (numbers.min()!, numbers.max()!)
        let isCounting =
            greatest - least < most
            && zip(numbers, numbers.dropFirst()).allSatisfy { $1 - $0 >= 1 && $1 - $0 == ($1 - $0).rounded() }
        // The index of a shuffled or filtered data frame has other numbers, but each of them only once.
        if layout.features[k] == 0 && layout.hasIndexColumn { return isCounting || Self.areDistinctIntegers(numbers) }
        guard isCalledID(k) else { return isCounting && least >= 0 && least == least.rounded() && greatest <= most }
        // Logs count from any number, or have keys with more digits than a Double can tell apart.
        if greatest >= 0x1p53 { return 2 * Set(numbers).count > rowCount }
        return isCounting || greatest - least < most && Self.areDistinctIntegers(numbers)
    }
}
