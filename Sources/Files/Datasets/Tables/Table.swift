// Finds the rows of a table in a text, for all formats that are tables. The reading thread uses this code.

internal import Platform

/// A text whose separator, column names and rows have been found.
@safe final class Table {
    /// The text up to the end of the rows, with one separator between fields. It has the line numbers of the file, and
    /// is valid as long as `self` and the file's text exist.
    let text: UnsafeBufferPointer<UInt8>
    let form: TableForm
    /// The column names, and where the rows begin.
    let head: TableHead
    /// Notes for the user on lines that were left out.
    let notes: [String]
    let name: String
    /// The separator, header and decimal mark of the training file, if there is one.
    let trainingDialect: TableDialect?
    /// The separator as the file has it, and whether the user has given it.
    private let separator: (byte: UInt8, isGiven: Bool)
    /// Owns `text` if the separators had to be replaced.
    private let copy: BlankRuns?

    /// Throws if the text has no rows, or if its first lines are not valid.
    init(_ file: UnsafeBufferPointer<UInt8>, name: String, options: TableOptions) throws(InputError) {
        guard !file.isEmpty else { throw InputError(at: name, found: "no text", expected: options.expected) }
        var form = unsafe try TableForm(file, name: name, options: options)
        let separator = form.syntax.separator
        var copy: BlankRuns?
        if form.hasBlankRuns {
            copy = unsafe try BlankRuns(file)
        } else if form.hasDoubleColons, unsafe Self.hasSingleColon(file) {
            // The parsers split at every colon, so a single colon inside a field would shift the later fields. Replace
            // `::` with tabs instead.
            copy = unsafe try BlankRuns(doubleColonsIn: file)
        }
        let whole = unsafe copy?.text ?? file
        if copy != nil {
            // The copy has tabs between its fields, so examine it anew.
            var tabOptions = options
            tabOptions.separator = UInt8(ascii: "\t")
            if tabOptions.trainingDialect?.separator == separator {
                tabOptions.trainingDialect?.separator = UInt8(ascii: "\t")
            }
            form = unsafe try TableForm(whole, name: name, options: tabOptions)
        }
        guard form.sample.lines.contains(where: { !$0.isBare }) else {
            throw InputError(at: name, found: "no rows", expected: options.expected)
        }
        var head: TableHead
        do throws(CSVFault) {
            head = unsafe try TableHead(whole, form, options: options)
        } catch {
            throw unsafe InputError(error, in: whole, of: name)
        }
        let (endOfRows, endNote) = head.endOfRows()
        var end = endOfRows
        if options.keepsEmptyRows {
            head.includeEmptyRows(of: form.sample)
            let rows = min(head.dataStart, end)..<end
            end = unsafe EmptyRows.end(of: rows, in: whole, separator: form.syntax.separator)
        }
        unsafe text = unsafe UnsafeBufferPointer(rebasing: whole[..<end])
        notes = head.notes + [endNote].compactMap(\.self)
        self.form = form
        self.head = head
        self.name = name
        self.copy = copy
        self.separator = (separator, options.separator != nil)
        trainingDialect = options.trainingDialect
    }

    /// The spelling of this table, given what its reader has decided.
    func spelling(columns: [String], hasNames: Bool, decimal: DecimalMark?) -> TableDialect {
        TableDialect(
            separator: separator.byte, isSeparatorGiven: separator.isGiven, columns: columns, hasNames: hasNames,
            hasDecimalComma: decimal == .comma)
    }

    /// Cuts the rows into chunks of about `bytes` bytes. Each chunk reserves one row per line, and `room` is the total.
    func chunks(ofBytes bytes: Int, team: WorkerTeam) throws(InputError) -> (chunks: [CSVChunk], room: Int) {
        var chunks = unsafe CSVChunk.cut(text, from: min(head.dataStart, text.count), chunkBytes: bytes, team: team)
        var room = 0
        for k in chunks.indices {
            chunks[k].rows = room..<room + chunks[k].lines
            room += chunks[k].lines
        }
        if room > Int(UInt32.max) {
            throw InputError(at: name, found: "more than \(UInt32.max) rows", expected: "a smaller file")
        }
        return (chunks, room)
    }

    /// The lines that repeat the header, as happens when files are concatenated.
    func repeatedHeaders(in chunks: [CSVChunk]) -> [Range<Int>] {
        let newline = UInt8(ascii: "\n")
        /// The line without a byte order mark and without its line ending.
        func content(_ line: Range<Int>) -> Slice<UnsafeBufferPointer<UInt8>> {
            var bytes = unsafe text[line]
            if unsafe bytes.starts(with: [0xEF, 0xBB, 0xBF]) { unsafe bytes = unsafe bytes.dropFirst(3) }
            while let last = unsafe bytes.last, last == newline || last == UInt8(ascii: "\r") {
                unsafe bytes = unsafe bytes.dropLast()
            }
            return unsafe bytes
        }
        // The header is the last line with values above the rows.
        guard head.names != nil, form.declared == nil, unsafe head.dataStart < text.count,
            let line = form.sample.lines.last(where: { !$0.isBare && $0.range.lowerBound < head.dataStart })
        else { return [] }
        let names = unsafe content(line.range)
        let ranges = chunks.map(\.text)
        let repeatsByChunk = Blocks.elements(of: ranges.count, length: 1) { chunk in
            let range = ranges[chunk]
            var repeats = [Range<Int>]()
            var start = range.lowerBound
            var isQuoted = false
            for k in range.lowerBound...range.upperBound {
                let byte = unsafe k < range.upperBound ? text[k] : newline
                if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
                guard byte == newline, !isQuoted else { continue }
                if unsafe !names.isEmpty && content(start..<k).elementsEqual(names) { repeats.append(start..<k) }
                start = k + 1
            }
            return repeats
        }
        return repeatsByChunk.flatMap(\.self)
    }

    /// Detects the decimal mark from the first numbers of one column; see `TableForm.decimal`.
    func decimal(ofColumn column: Int) -> (mark: DecimalMark?, isDoubtful: Bool) {
        let found = unsafe TableForm.decimal(
            in: text, form.sample, form.syntax.separator, onlyField: column * form.fieldsPerColumn,
            earlier: form.earlierDecimal)
        return (found.mark, found.isDoubtful)
    }

    /// Whether the text has a colon that is not part of `::`, as in `Alien: Resurrection` or `12:30:00`.
    private static func hasSingleColon(_ text: UnsafeBufferPointer<UInt8>) -> Bool {
        guard let bytes = text.baseAddress, text.count > 2 else { return false }
        // This has no branches, so that the compiler vectorises the loop.
        func colon(_ k: Int) -> UInt8 { unsafe bytes[k] == UInt8(ascii: ":") ? 1 : 0 }
        let foundByBlock = Blocks.map(of: text.count - 2, length: 1 << 20) { block in
            var found: UInt8 = 0
            // The term is 1 if byte k + 1 is a colon and neither of its neighbours is.
            for k in block { found |= ~colon(k) & colon(k &+ 1) & ~colon(k &+ 2) }
            return found
        }
        return foundByBlock.contains { $0 != 0 }
    }
}

extension WorkerTeam {
    /// Runs a pass over all chunks of a text; throws the earliest fault, with its line number.
    func parse<Chunk>(
        _ chunks: inout [Chunk], of text: UnsafeBufferPointer<UInt8>, name: String,
        _ body: @Sendable (_ base: UnsafePointer<UInt8>, inout Chunk) throws(CSVFault) -> Void
    ) throws(InputError) {
        let earliest = Locked<CSVFault?>(nil)
        // The text is only read, and does not change before the team has finished.
        nonisolated(unsafe) let base = text.baseAddress!
        share(&chunks) { _, chunk in
            do throws(CSVFault) {
                unsafe try body(base, &chunk)
            } catch {
                earliest.withLock { if $0 == nil || error.position < $0!.position { $0 = error } }
            }
        }
        if let fault = earliest.withLock({ $0 }) { throw unsafe InputError(fault, in: text, of: name) }
    }
}

extension InputError {
    init(_ fault: CSVFault, in text: UnsafeBufferPointer<UInt8>, of name: String) {
        var line = 1
        for k in 0..<fault.position where unsafe text[k] == UInt8(ascii: "\n") { line += 1 }
        self.init(at: "\(name):\(line)", found: fault.found, expected: fault.expected)
    }
}
