// Grows the arrays of a data set while it is read. The reading thread grows them between the passes; workers fill
// separate ranges.

internal import Glibc
internal import Platform

/// The rows of LIBSVM text.
struct ParsedRows {
    let dataset: SparseDataset
    let textBytes: Int
    /// For libffm's format `FIELD:INDEX:VALUE`: the number of fields that have features of their own; otherwise nil.
    var fieldCount: Int?
}

/// Converts LIBSVM text to compressed sparse rows, one portion (round) at a time.
struct RowRounds: ~Copyable {
    private let name: String
    private let team: WorkerTeam
    private let chunkBytes: Int
    private var rowOffsets: PageBuffer<Int>
    private var indices: PageBuffer<UInt32>
    private var values: PageBuffer<Float>
    private var labels: PageBuffer<Double>
    /// Empty unless the text is in libffm's format.
    private var fields: PageBuffer<UInt32>
    /// The rounding errors of integer labels that a Double cannot hold exactly.
    private var remainders: [LabelRemainder] = []
    private var greatestIndex = 0
    /// Whether any row has the index 0.
    private var hasZero = false
    /// Whether the text is in libffm's format; nil until the first feature has been seen.
    private var hasFields: Bool?
    private var lines = 0
    private var textBytes = 0

    init(name: String, team: WorkerTeam, chunkBytes: Int) throws(InputError) {
        let rowOffsets = try PageBuffer<Int>(count: 1)
        // Reading rows in random order is about 1.5 times as fast with huge pages.
        let indices = try PageBuffer<UInt32>(count: 0, hugePages: true)
        let values = try PageBuffer<Float>(count: 0, hugePages: true)
        let labels = try PageBuffer<Double>(count: 0)
        let fields = try PageBuffer<UInt32>(count: 0)
        self.name = name
        self.team = team
        self.chunkBytes = chunkBytes
        self.rowOffsets = rowOffsets
        self.indices = indices
        self.values = values
        self.labels = labels
        self.fields = fields
    }

    /// Appends the rows of a round. Meanwhile, one worker prepares the next round.
    mutating func append(_ text: UnsafeBufferPointer<UInt8>, from source: any TextSource) throws(InputError) {
        let markBytes = unsafe textBytes > 0 ? 0 : try ByteOrderMark.length(in: text, name: name)
        let text = unsafe UnsafeBufferPointer(rebasing: text[markBytes...])
        textBytes += markBytes
        var chunks = [Chunk](repeating: Chunk(), count: (text.count + chunkBytes - 1) / chunkBytes)
        if hasFields == nil, let begin = text.baseAddress {
            hasFields = unsafe RowParser(begin: begin, end: begin + text.count).detectFields()
        }
        unsafe count(text, &chunks)
        try makeRoom(&chunks)
        let target = unsafe RowTarget(
            rowOffsets: rowOffsets.pointer, indices: indices.pointer, values: values.pointer, labels: labels.pointer,
            fields: fields.pointer)
        if let (k, fault) = unsafe parse(text, &chunks, target, meanwhile: source) {
            let linesBeforeChunk = chunks[..<k].reduce(lines) { $0 + $1.counts.newlines }
            let line = linesBeforeChunk + fault.line + 1
            throw InputError(at: "\(name):\(line)", found: fault.found, expected: fault.expected)
        }
        remainders += chunks.flatMap(\.remainders)
        greatestIndex = chunks.reduce(greatestIndex) { max($0, Int($1.greatestIndex)) }
        hasZero = hasZero || chunks.contains(where: \.hasZero)
        lines += chunks.reduce(0) { $0 + $1.counts.newlines }
        textBytes += text.count
    }

    /// The rows. Features count from 0 if the file has a feature 0, or if `fromZero` is set. If `fieldCount` is nil,
    /// the rows decide whether their fields are kept apart.
    consuming func finish(fromZero: Bool, fieldCount: Int?) throws(InputError) -> ParsedRows {
        if labels.count == 0 {
            let found = textBytes == 0 ? "no text" : "no rows"
            throw InputError(at: name, found: found, expected: "rows LABEL INDEX:VALUE …")
        }
        let labels = try LabelPages(labels, remainders: remainders)
        let pairs = unsafe FieldNumbering(
            fields: fields.pointer, indices: indices.pointer, values: values.pointer, count: fields.count,
            greatestIndex: greatestIndex)
        var usedFieldCount = hasFields == true ? fieldCount : nil
        if hasFields == true, fieldCount == nil { usedFieldCount = try pairs.neededFieldCount() }
        var countsFromZero = hasZero || fromZero
        var featureCount = greatestIndex + (countsFromZero ? 1 : 0)
        if let usedFieldCount, usedFieldCount > 1 {
            featureCount = try pairs.keepApart(fieldCount: usedFieldCount, in: name)
            // These features do not depend on whether the file has an index 0.
            countsFromZero = fromZero
        } else if countsFromZero {
            // The parser has subtracted 1 from each index.
            let first = unsafe indices.pointer
            Blocks.forEach(of: indices.count, length: NonzeroPages.blockValues) { block in
                for k in block { unsafe first[k] = first[k] &+ 1 }
            }
        }
        try fields.resize(to: 0)
        let nonzeros: NonzeroPages
        if hasFields == true {
            nonzeros = try .sorting(rowOffsets: rowOffsets, indices: indices, values: values, team: team)
        } else {
            nonzeros = NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values)
        }
        let dataset = SparseDataset(
            name: name, featureCount: featureCount, countsFromZero: countsFromZero,
            nonzeros: nonzeros, labels: labels)
        return ParsedRows(dataset: dataset, textBytes: textBytes, fieldCount: usedFieldCount)
    }

    // MARK: The passes

    /// Pass 1: determines the lines of each chunk, and counts their rows and nonzeros.
    private func count(_ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [Chunk]) {
        // The text is only read, and does not change before the team has finished.
        nonisolated(unsafe) let text = unsafe text
        team.share(&chunks) { [chunkBytes] k, chunk in
            let range = unsafe wholeLines(in: text, beginningIn: k * chunkBytes..<min((k + 1) * chunkBytes, text.count))
            chunk.text = range
            unsafe chunk.counts = RowCounts.of(
                text.baseAddress! + range.lowerBound, text.baseAddress! + range.upperBound)
        }
    }

    /// Grows the arrays for all chunks, and assigns each chunk its ranges.
    private mutating func makeRoom(_ chunks: inout [Chunk]) throws(InputError) {
        var rows = labels.count
        var nonzeros = indices.count
        let colonsPerNonzero = hasFields == true ? 2 : 1
        for k in chunks.indices {
            chunks[k].rows = rows..<rows + chunks[k].counts.rows
            chunks[k].nonzeros = nonzeros..<nonzeros + chunks[k].counts.colons / colonsPerNonzero
            rows = chunks[k].rows.upperBound
            nonzeros = chunks[k].nonzeros.upperBound
        }
        if rows > Int(UInt32.max) {
            throw InputError(at: name, found: "more than \(UInt32.max) rows", expected: "a smaller file")
        }
        try rowOffsets.resize(to: rows + 1)
        try labels.resize(to: rows)
        try indices.resize(to: nonzeros)
        try values.resize(to: nonzeros)
        if hasFields == true { try fields.resize(to: nonzeros) }
    }

    /// Pass 2: parses all chunks. Returns the error in the earliest bad line, with the number of its chunk.
    private func parse(
        _ text: UnsafeBufferPointer<UInt8>, _ chunks: inout [Chunk], _ target: RowTarget,
        meanwhile source: any TextSource
    ) -> (chunk: Int, fault: RowFault)? {
        let earliest = Locked<(chunk: Int, fault: RowFault)?>(nil)
        // The text is only read, and each chunk writes to its own rows and nonzeros.
        nonisolated(unsafe) let text = unsafe text
        nonisolated(unsafe) let target = unsafe target
        team.share(&chunks, meanwhile: source) { [hasFields] k, chunk in
            let parser = unsafe RowParser(
                begin: text.baseAddress! + chunk.text.lowerBound, end: text.baseAddress! + chunk.text.upperBound,
                hasFields: hasFields == true)
            do throws(RowFault) {
                let found = try unsafe parser.parse(
                    into: target, rows: chunk.rows, nonzeros: chunk.nonzeros, remainders: &chunk.remainders)
                chunk.greatestIndex = found.greatest
                chunk.hasZero = found.hasZero
            } catch {
                earliest.withLock { if $0 == nil || k < $0!.chunk { $0 = (k, error) } }
            }
        }
        return earliest.withLock { $0 }
    }
}

/// A range of consecutive lines, and the rows and nonzeros that they fill.
private struct Chunk {
    var text = 0..<0
    var counts = RowCounts()
    var rows = 0..<0
    var nonzeros = 0..<0
    var greatestIndex: UInt32 = 0
    var hasZero = false
    var remainders: [LabelRemainder] = []
}
