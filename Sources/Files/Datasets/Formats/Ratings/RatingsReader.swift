// Reads ratings from a file into memory. The reading thread uses it, and has the workers parse the text.

package import Platform
internal import Synchronization

/// Reads lines with a user, an item and a rating, with all workers of a team. The result does not depend on the number
/// of workers.
///
/// Fields are separated by commas, semicolons, tabs, blanks or `::`; Matrix Market files are read, too. Users and items
/// are names, even if they look like numbers, and are numbered in the order in which they first occur.
package struct RatingsReader: Sendable {
    package struct Options: Sendable {
        /// The columns of the user, the item and the rating, by name or by number from 1. By default, they are found by
        /// their usual names. In a file without names, they are the first three.
        package var columns: [String]?
        package var header = DenseReader.Header.automatic
        /// The separator of the fields: an ASCII character; a blank for runs of blanks and tabs. Default: detected.
        package var separator: UInt8?
        /// The decimal mark of the ratings. Default: detected.
        package var decimal: DecimalMark?
        /// Whether the file must have a column of ratings. If true, lines with a missing rating are left out. If false,
        /// the column is optional and no line is left out; if the column exists, a missing rating is then an error.
        package var needsRatings = true
        /// Whether each line with separators must become a row, as for predictions. A missing user or item then counts
        /// as unknown. If any rating is missing, all ratings are ignored.
        package var needsEveryRow = false
        /// The users and items of the training data. By default, every user and item in the file counts as known.
        package var like: (users: NameTable, items: NameTable)?
        /// How the training data were read. These rules apply where the other options and the file do not decide.
        package var earlier: ReadingRules?

        package init() {}
    }

    /// A data set, and how it was read.
    package struct Loaded: Sendable {
        package let dataset: RatingsDataset
        /// The uncompressed size of the file in bytes.
        package let textBytes: Int
        package let seconds: Double
        /// Notes for the user on how the file was read, a sentence each.
        package let notes: [String]
        /// Nil for a Matrix Market file, and for a file without ratings.
        package let spelling: TableDialect?
    }

    /// The approximate number of bytes in a chunk. Default: few large chunks, since each has its own tables of names.
    package var chunkBytes: Int?
    private let team: WorkerTeam
    private let options: Options

    package init(team: WorkerTeam, options: Options = Options()) {
        self.team = team
        self.options = options
    }

    /// The names and ratings of one chunk.
    private struct Chunk {
        var lines: CSVChunk
        var users = NameTable()
        var items = NameTable()
    }

    /// The ratings, and the number of lines that were left out, with a note on them.
    private typealias Result = (dataset: RatingsDataset, leftOut: Int, notes: [String], spelling: TableDialect?)

    /// Reads the ratings of open data.
    ///
    /// Throws for the first line that has too few fields, a name that is missing or not text, or a rating that is not a
    /// finite number. Also throws if a Matrix Market file does not match its header.
    package func read(_ input: DataInput) throws(InputError) -> Loaded {
        let start = monotonicNanoseconds()
        let (result, textBytes) = try input.checkingForChanges { () throws(InputError) in
            let whole = try input.wholeText()
            defer { withExtendedLifetime(whole) {} }
            let result = unsafe try read(file: whole.text, name: input.name)
            return (result, unsafe whole.text.count)
        }
        return Loaded(
            dataset: result.dataset, textBytes: textBytes, seconds: Double(monotonicNanoseconds() - start) / 1e9,
            notes: result.notes, spelling: result.spelling)
    }

    private func read(file text: UnsafeBufferPointer<UInt8>, name: String) throws(InputError) -> Result {
        var tableOptions = RatingsLayout.tableOptions(options)
        guard let header = unsafe try MatrixMarketHeader(text, name: name, needsValues: options.needsRatings) else {
            return unsafe try read(Table(text, name: name, options: tableOptions), name: name)
        }
        let mirrored = unsafe try header.mirroredEntries(of: text)
        let whole = mirrored.count == 0 ? nil : unsafe try EditedText(text, appending: mirrored.text)
        defer { withExtendedLifetime(whole) {} }
        tableOptions.linesAbove = header.lineCount
        tableOptions.hasNames = false
        tableOptions.trainingDialect = nil
        tableOptions.separator = UInt8(ascii: " ")
        var result = unsafe try read(Table(whole?.text ?? text, name: name, options: tableOptions), name: name)
        result.spelling = nil
        try header.check(entries: result.dataset.rowCount + result.leftOut - mirrored.count)
        return result
    }

    private func read(_ table: Table, name: String) throws(InputError) -> Result {
        defer { withExtendedLifetime(table) {} }
        let text = unsafe table.text
        var layout = try RatingsLayout(table, name: name, options: options)
        let chunkCount = team.count == 1 ? 1 : 4 * team.count
        let chunkBytes = chunkBytes ?? max(64 << 10, text.count / chunkCount + 1)
        let (parts, rowCapacity) = try table.chunks(ofBytes: chunkBytes, team: team)
        var chunks = parts.map { Chunk(lines: $0) }
        if rowCapacity == 0 { throw InputError(at: name, found: "no ratings", expected: RatingsLayout.expected) }
        var ratings = try PageBuffer<Rating>(count: rowCapacity, hugePages: true)
        unsafe try parse(text, &chunks, layout, into: ratings.pointer, name)
        let unrated = chunks.flatMap(\.lines.unlabelled)
        var notes = try table.notes + layout.notes + table.checkStrayQuotes(in: chunks.map(\.lines))
        if !unrated.isEmpty && options.needsEveryRow {
            layout.removeRatings()
            chunks = chunks.map { Chunk(lines: $0.lines) }
            unsafe try parse(text, &chunks, layout, into: ratings.pointer, name)
        } else if let first = unrated.first {
            guard options.needsRatings else {
                let fault = CSVFault(
                    position: first.lowerBound, found: "a row without a rating",
                    expected: "ratings in all rows, or no column of ratings")
                throw unsafe InputError(fault, in: text, of: name)
            }
            notes.append(unsafe "left out: " + EditedText.describe(unrated, lacking: "rating", in: text))
            // Parse again without these lines, which also drops the users and items that occur only in them.
            let ratedText = unsafe try EditedText(text, blanking: unrated)
            defer { withExtendedLifetime(ratedText) {} }
            chunks = chunks.map { Chunk(lines: $0.lines) }
            unsafe try parse(ratedText.text, &chunks, layout, into: ratings.pointer, name)
        }
        let names = renumber(&chunks, in: ratings)
        let rowCount =
            unsafe Blocks.closeGaps(between: chunks.map(\.lines.rows), in: ratings.pointer).last?.upperBound ?? 0
        if rowCount == 0 { throw InputError(at: name, found: "no ratings", expected: RatingsLayout.expected) }
        try ratings.resize(to: rowCount)
        let dataset = RatingsDataset(
            name: name, users: names.users, items: names.items, unknown: names.unknown, ratings: ratings,
            columnNames: layout.columnNames)
        return (dataset, options.needsEveryRow ? 0 : unrated.count, notes, layout.spelling)
    }

    private func parse(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [Chunk], _ layout: RatingsLayout,
        into ratings: UnsafeMutablePointer<Rating>, _ name: String
    ) throws(InputError) {
        // Each chunk writes to its own rows.
        nonisolated(unsafe) let ratings = unsafe ratings
        unsafe try team.parse(&chunks, of: text, name: name) { base, chunk throws(CSVFault) in
            let parser = unsafe RatingsParser(
                base: base, begin: base + chunk.lines.text.lowerBound, end: base + chunk.lines.text.upperBound,
                layout: layout)
            let first = chunk.lines.rows.lowerBound
            let count = unsafe try parser.parse(
                into: ratings + first, users: &chunk.users, items: &chunk.items, unrated: &chunk.lines.unlabelled)
            chunk.lines.rows = first..<first + count
        }
    }

    /// Renumbers users and items so that all chunks agree.
    private func renumber(
        _ chunks: inout [Chunk], in ratings: borrowing PageBuffer<Rating>
    ) -> (users: NameTable, items: NameTable, unknown: RatingsDataset.Unknown) {
        let users = numbering(chunks.map(\.users), like: options.like?.users)
        let items = numbering(chunks.map(\.items), like: options.like?.items)
        // The numbers of a single chunk are final, unless training data prescribe others or spellings were merged.
        let keepsNames = users.names.count == chunks[0].users.count && items.names.count == chunks[0].items.count
        if options.like == nil && chunks.count == 1 && keepsNames {
            return (users.names, items.names, RatingsDataset.Unknown())
        }
        // Each chunk has its own rows.
        nonisolated(unsafe) let rows = unsafe ratings.pointer
        let unknownRatings = Atomic<Int>(0)
        team.share(&chunks) { index, chunk in
            let userNumbers = users.numbers[index]
            let itemNumbers = items.numbers[index]
            var count = 0
            for row in chunk.lines.rows {
                let rating = unsafe rows[row]
                let user = userNumbers[Int(rating.user)]
                let item = itemNumbers[Int(rating.item)]
                if user == Rating.unknown || item == Rating.unknown { count += 1 }
                unsafe rows[row] = Rating(user: user, item: item, value: rating.value)
            }
            // Relaxed ordering suffices: the end of the team's run orders the addition before the load below.
            unknownRatings.wrappingAdd(count, ordering: .relaxed)
        }
        var unknown = RatingsDataset.Unknown()
        unknown.users = users.unknown
        unknown.items = items.unknown
        unknown.ratings = unknownRatings.load(ordering: .relaxed)
        return (users.names, items.names, unknown)
    }

    /// Numbers the names of all chunks consistently. Returns the common table (`known`, if given), each chunk's mapping
    /// into that table, and the number of distinct names that `known` lacks.
    private func numbering(
        _ tables: [NameTable], like known: NameTable?
    ) -> (names: NameTable, numbers: [[UInt32]], unknown: Int) {
        let merged = tables.count > 1 ? MergedNames(tables.map(\.list)) : nil
        let all = merged?.table ?? tables[0]
        let places = merged?.numbersByList ?? [Array(0..<UInt32(all.count))]
        func renumbered(_ numbers: [UInt32]) -> [[UInt32]] {
            Blocks.elements(of: places.count, length: 1) { chunk in places[chunk].map { numbers[Int($0)] } }
        }
        guard let known else {
            guard let joined = all.joiningSpellings() else { return (all, places, 0) }
            return (joined.table, renumbered(joined.numbers), 0)
        }
        let numbers = known.numbers(ofAnySpelling: all)
        let unknown = Blocks.matches(of: numbers.count) { numbers[$0] == Rating.unknown }
        return (known, renumbered(numbers), unknown)
    }
}
