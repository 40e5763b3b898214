// Finds rows that two stray quotes have joined into one. The reading thread calls it, and all cores search.

internal import Platform

extension Table {
    /// Checks parsed chunks for a quoted field that spans several lines, each of which is a whole row on its own.
    ///
    /// Throws if tabs separate the fields. Such files often have no quoting, and their strings hardly ever contain
    /// tabs. With other separators the field may be real, such as an address with commas, so it only gets a note.
    func checkStrayQuotes(in chunks: [CSVChunk]) throws(InputError) -> [String] {
        // Only a chunk with fewer rows than lines can have joined lines.
        let suspects = chunks.filter { $0.rows.count < $0.lines }.map(\.text)
        guard form.fieldCount > 1, chunks.contains(where: { $0.quotes > 0 }) else { return [] }
        let found = Blocks.elements(of: suspects.count, length: 1) { joinedRows(in: suspects[$0]) }
        guard let joined = found.compactMap(\.self).first else { return [] }
        let line = 1 + Blocks.matches(of: joined.start) { unsafe text[$0] == UInt8(ascii: "\n") }
        let quote = "a quote that joins \(joined.rows) lines, each of which looks like a row"
        guard form.syntax.separator == UInt8(ascii: "\t") else {
            return ["line \(line) has \(quote); they are read as one row"]
        }
        throw InputError(
            at: "\(name):\(line)", found: quote,
            expected: "a field that contains a quote to be in quotes itself, with that quote doubled")
    }

    /// The first record in `range` whose quotes span several lines, each of which has the separators of a whole row.
    private func joinedRows(in range: Range<Int>) -> (start: Int, rows: Int)? {
        let separator = form.syntax.separator
        let separatorsPerRow = (form.fieldCount - 1) * form.fieldsPerColumn
        var record = (start: range.lowerBound, rows: 0, areWhole: true)
        var line = (start: range.lowerBound, separators: 0)
        var isQuoted = false
        for k in range.lowerBound...range.upperBound {
            let byte = unsafe k < range.upperBound ? text[k] : UInt8(ascii: "\n")
            if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
            if byte == separator { line.separators += 1 }
            guard byte == UInt8(ascii: "\n") else { continue }
            if line.separators == separatorsPerRow {
                record.rows += 1
            } else if k - line.start > 1 {
                // A shorter line counts as empty. It may have a carriage return.
                record.areWhole = false
            }
            line = (k + 1, 0)
            if isQuoted { continue }
            if record.areWhole && record.rows > 1 { return (record.start, record.rows) }
            record = (k + 1, 0, true)
        }
        return nil
    }
}
