// Joins the spellings of users and items by the rules for the categories of a table. One thread calls it, and all cores
// work.

internal import Platform

extension NameTable {
    /// The names in their normal spelling, such as `1005` for `1005.0`; nil if that changes none, as in most files.
    private var normalisedNames: NameList? {
        unsafe list.withTexts { texts in
            let changed = Blocks.firstIndex(of: count, length: Blocks.shortLength) {
                unsafe Spellings.joined(texts[$0]) != nil
            }
            guard changed != nil else { return nil }
            return NameList(count: count) { k, name in unsafe name += Spellings.joined(texts[k]) ?? Array(texts[k]) }
        }
    }

    /// The table with only the first spelling of each name, and the new number of each name. Nil if nothing changes.
    func joiningSpellings() -> (table: NameTable, numbers: [UInt32])? {
        guard let merged = normalisedNames.map({ MergedNames([$0]) }), merged.table.count < count else { return nil }
        return (NameTable(distinct: list.selecting(merged.firsts)), merged.numbers)
    }

    /// These names, followed by those of `other` that are not among them in any spelling.
    func adding(_ other: NameTable) -> NameTable {
        let known = numbers(ofAnySpelling: other)
        let new = Blocks.indices(of: known.count) { known[$0] == Rating.unknown }
        return NameTable(distinct: NameList(joining: [list, other.list.selecting(new)]))
    }

    /// The number that each name of `other` has in this table, in any spelling, or `Rating.unknown`. An exact match
    /// takes priority, so a model that distinguishes two spellings keeps doing so.
    package func numbers(ofAnySpelling other: NameTable) -> [UInt32] {
        let exact = numbers(of: other)
        guard exact.contains(Rating.unknown) else { return exact }
        let normalised = normalisedNames
        let otherNormalised = other.normalisedNames
        if normalised == nil && otherNormalised == nil { return exact }
        // This table's names come first, so a known name first occurs at its number.
        let merged = MergedNames([normalised ?? list, otherNormalised ?? other.list])
        return Blocks.elements(of: exact.count) { k in
            let first = merged.firsts[Int(merged.numbers[count + k])]
            return exact[k] == Rating.unknown && first < count ? UInt32(first) : exact[k]
        }
    }
}
