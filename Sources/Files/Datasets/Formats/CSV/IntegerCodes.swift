// Finds the integer columns of a table that may really be categories, such as IDs. The reading thread uses this code.

internal import Platform

extension TableFields {
    /// A column whose name ends in one of these words probably holds categories.
    private static let codeWords: Set = ["id", "code", "key", "zip", "zipcode", "postcode", "sku", "user", "item"]
    /// In a table with fewer rows than this, IDs cannot repeat often enough to be learned.
    private static let leastRowsForCodes = 100
    /// An all-integer table with more columns than this probably holds pixels or counts, not IDs.
    private static let mostColumnsOfCodes = 100

    /// Adds a note on the integer columns that may really be categories.
    ///
    /// A table counts as a click log if it becomes sparse rows, or has hexadecimal IDs. Every integer column is then
    /// reported, unless it looks like a count. Other tables often have integer quantities, such as years. In these
    /// tables, a column is reported only if it is named like an ID, or if the whole table consists of integers, dates
    /// and declared categories.
    func noteIntegerCodes(isClickLog: Bool, profiles: [NumberProfile]? = nil) {
        guard isClickLog || rowCount >= Self.leastRowsForCodes else { return }
        let numeric = (0..<width).filter { texts(ofFeature: $0) == nil && !hasDates(feature: $0) }
        let profiles = profiles ?? NumberProfile.sampled(self)
        let hasOnlyDeclaredTexts = (0..<width).allSatisfy { texts(ofFeature: $0) == nil || isDeclaredCategorical($0) }
        let hasOnlyIntegers = numeric.allSatisfy { profiles[$0].areWhole }
        let mayBeTableOfIDs = width <= Self.mostColumnsOfCodes && hasOnlyIntegers && hasOnlyDeclaredTexts
        let names = numeric.filter { k in
            let profile = profiles[k]
            if isClickLog && profile.mayBeCodes { return true }
            if mayBeTableOfIDs && profile.mayBeIdentifiers { return true }
            return profile.hasSeveralWholeNumbers && Self.isCalledCode(name(ofFeature: k))
        }.map(name(ofFeature:))
        if names.isEmpty { return }
        notes.append(
            "some columns have whole numbers, which are read as quantities; if they are codes, add "
                + "\(Setting.category) \(names.prefix(40).joined(separator: ","))" + (names.count > 40 ? ",…" : ""))
    }

    /// Whether a name is like `store_id`, `movieId`, `userid` or `ZIP code`, but not like `paid`.
    private static func isCalledCode(_ name: String) -> Bool {
        guard let last = name.split(whereSeparator: { !$0.isLetter }).last else { return false }
        let word = last.lowercased()
        if codeWords.contains(word) { return true }
        if word.hasSuffix("id") && codeWords.contains(String(word.dropLast(2))) { return true }
        return ["Id", "ID", "Code"].contains { last.hasSuffix($0) && last.dropLast($0.count).last?.isLowercase == true }
    }
}
