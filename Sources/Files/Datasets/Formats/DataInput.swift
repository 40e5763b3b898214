// Opens data and recognises their format from the first bytes, even on standard input and pipes. The reading thread
// uses this code.

public import Platform

/// An open file, standard input, or arrays in a calling program's memory. The data are decompressed, and their format
/// is recognised. They can be read only once.
public final class DataInput {
    /// The path as the user gave it; `-` for standard input.
    public let path: String
    package let format: DataFormat
    /// The format that the first bytes suggest. It differs from `format` if an option or a model has overruled it.
    let recognisedFormat: DataFormat
    let file: TextFile
    /// Delivers all decompressed bytes, including those that were already examined to detect the format.
    let decoder: HeadDecoder
    /// Whether the data come unchanged from a regular file, which can be memory-mapped instead of using `decoder`.
    let canBeMapped: Bool
    /// The arrays of an NPZ file or of a program; nil for other data.
    let arrays: (any NamedArrays)?
    /// Whether the data are the arrays of a sparse matrix. The rows are then like those of LIBSVM text, with labels in
    /// a file of their own unless the matrix has `declaredLabels`.
    package let isSparseMatrix: Bool
    /// Nil unless a program has passed an array or a matrix with its labels.
    package let declaredLabels: DeclaredLabels?
    /// Whether a table keeps its text, so that it can be read again, even from a pipe.
    package var keepsText = false
    private var keptText: WholeText?
    private let isFormatGiven: Bool

    private static let formats =
        "LIBSVM text, CSV, ratings, IDX, NPY or NPZ, also in gzip, bzip2, xz, zstd or zip"
    private static let remedyForFormat = "load other formats in Python"

    /// The number of bytes that are examined to recognise the format. They usually hold more than the first line.
    private static let headBytes = 16 << 10
    /// The upper limit on the bytes that are examined. More than `headBytes` are needed if lines are long, or if the
    /// file begins with many comments.
    private static let mostHeadBytes = 1 << 20

    /// Opens `path`, or standard input for `-`. By default, the format is recognised from the first bytes.
    ///
    /// Throws if the file does not exist or is a directory, or if compressed data are damaged at the start.
    public convenience init(_ path: String, format: DataFormat? = nil) throws(InputError) {
        try self.init(path, format: format, encoding: nil)
    }

    /// Opens data for a model. The model's `earlier` rules decide the format if the first bytes leave a doubt.
    /// `encoding` is a name that `iconv -l` lists. Default: that of the `earlier` rules, otherwise UTF-8.
    package init(_ path: String, format: DataFormat?, encoding: String?, earlier: ReadingRules? = nil)
        throws(InputError)
    {
        self.path = path
        isFormatGiven = format != nil
        if let lent = LentArrays.at(path) {
            file = TextFile(standingFor: path)
            decoder = HeadDecoder()
            canBeMapped = false
            arrays = lent
            isSparseMatrix = SparseMatrix.isMatrix(try lent.arrayNames())
            declaredLabels = try DeclaredLabels.read(lent)
            recognisedFormat = isSparseMatrix ? .libsvm : .npz
            self.format = declaredLabels == nil ? format ?? recognisedFormat : recognisedFormat
            return
        }
        file = try TextFile(path, expected: "a data file")
        let (decoder, canBeMapped) = try file.decoder()
        // Up to three conversions are stacked on `head`: unzipping, another encoding, and other line ends.
        var head = try HeadDecoder(decoder, byteCount: Self.headBytes)
        var name = file.name
        var isConverted = false
        var zip: ZipFile?
        var isSparseMatrix = false
        if ZipFile.isZip(head.head) {
            let archive =
                canBeMapped
                ? try ZipFile(name: file.name, descriptor: file.descriptor)
                : try ZipFile(name: file.name, reading: head)
            if let table = try archive.onlyFile() {
                head = try HeadDecoder(table.content, byteCount: Self.headBytes)
                name = table.name
                isConverted = true
            } else {
                zip = archive
                isSparseMatrix = SparseMatrix.isMatrix(try archive.arrayNames())
            }
        }
        arrays = zip
        declaredLabels = nil
        self.isSparseMatrix = isSparseMatrix
        let isArray = DataFormat.ofArray(head: head.head) != nil
        // A byte order mark of UTF-8 and the first line of a data frame from Python both state the encoding.
        let isUTF8 = head.head.starts(with: "\u{FEFF}".utf8) || head.head.starts(with: DeclaredColumns.mark)
        if let known = encoding ?? earlier?.encoding, !isArray, !isUTF8 {
            let text = try EncodingDecoder(head, encoding: known, isRemembered: encoding == nil, name: file.name)
            head = try HeadDecoder(text, byteCount: Self.headBytes)
            isConverted = true
        }
        if let text = LineEndDecoder(head, head: head.head) {
            head = try HeadDecoder(text, byteCount: Self.headBytes)
            isConverted = true
        }
        self.canBeMapped = canBeMapped && !isConverted
        let mark = try ByteOrderMark.length(in: head.head, name: file.name)
        if !isArray { try Self.requireText(head.head, name: file.name) }
        let skipsDetection = isSparseMatrix || (format != nil && earlier == nil)
        if skipsDetection {
            let known = format ?? .libsvm
            recognisedFormat = known
            self.format = known
        } else {
            let found = try Self.format(of: &head, after: mark, name: name)
            recognisedFormat = found
            self.format = format ?? earlier?.format(recognised: found, head: head.head) ?? found
        }
        self.decoder = head
    }

    /// Throws unless the first line is text in UTF-8. The parsers check the other lines.
    private static func requireText(_ head: [UInt8], name: String) throws(InputError) {
        var line = head.prefix { $0 != UInt8(ascii: "\n") }
        // The head may end in the middle of a character.
        if line.count == headBytes { line = line.dropLast(line.reversed().prefix { $0 >= 0x80 }.count) }
        try TextLines.requireText(
            line, name: name, expected: "\(formats); \(Setting.encoding) names another encoding; \(remedyForFormat)")
    }

    /// Recognises the format from the first bytes, skipping a byte order mark of `mark` bytes. Reads more bytes into
    /// `head` until the format is certain or `mostHeadBytes` is reached.
    private static func format(of head: inout HeadDecoder, after mark: Int, name: String) throws(InputError)
        -> DataFormat
    {
        var byteCount = headBytes
        while true {
            let found = DataFormat.recognised(
                head: Array(head.head.dropFirst(mark)), isWhole: head.head.count < byteCount, name: name)
            if found.isCertain || byteCount >= mostHeadBytes { return found.format }
            byteCount *= 4
            head = try HeadDecoder(head, byteCount: byteCount)
        }
    }

    /// The path, or `standard input`, for messages.
    var name: String { file.name }

    /// Whether the data are an array or a sparse matrix, whose columns have a position and no other meaning.
    package var isArray: Bool { isSparseMatrix || format.isDense && format != .csv }

    /// What an array is called in messages; nil for text. A program that passes an array knows of no file or format.
    package var kindOfArray: String? {
        guard isArray else { return nil }
        return isSparseMatrix ? "a sparse matrix" : "an array"
    }

    /// The whole text at once.
    func wholeText() throws(InputError) -> WholeText {
        if let keptText { return keptText }
        let text = try WholeText(self)
        if keepsText { keptText = text }
        return text
    }

    /// The text, in portions of whole lines of about `roundBytes` each.
    func source(roundBytes: Int) throws(InputError) -> any TextSource {
        try file.refuseIfEmpty()
        return canBeMapped && MappingGuard.allowsMapping.get()
            ? try file.mapped(roundBytes: roundBytes) : try StreamText(decoder, roundBytes: roundBytes)
    }

    /// Calls `read` and returns its result. Throws if the file changed meanwhile. That error replaces any error from
    /// `read`, because the change is its likely cause.
    func checkingForChanges<Result: ~Copyable>(
        _ read: () throws(InputError) -> Result
    ) throws(InputError) -> Result {
        do throws(InputError) {
            let result = try read()
            try file.checkUnchanged()
            return result
        } catch {
            try file.checkUnchanged()
            // If not even the first line can be read, the file may have a format that is not supported.
            guard !isFormatGiven, error.place == "\(name):1" else { throw error }
            throw InputError(
                at: error.place, found: error.found,
                expected: "\(error.expected). The formats are \(Self.formats); \(Self.remedyForFormat)")
        }
    }
}

/// A decoder whose first bytes can be examined before they are read.
@safe final class HeadDecoder: Decoder {
    /// The first bytes, at most `byteCount`.
    let head: [UInt8]
    private let decoder: (any Decoder)?
    /// The number of bytes of `head` that `read` has returned.
    private var deliveredCount = 0

    /// A decoder without bytes.
    init() {
        head = []
        decoder = nil
    }

    init(_ decoder: any Decoder, byteCount: Int) throws(InputError) {
        self.decoder = decoder
        let buffer = try PageBuffer<UInt8>(count: byteCount)
        var count = 0
        while count < byteCount {
            let more = unsafe try decoder.read(into: buffer.pointer + count, capacity: byteCount - count)
            if more == 0 { break }
            count += more
        }
        head = unsafe Array(UnsafeBufferPointer(start: buffer.pointer, count: count))
    }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        let count = min(capacity, head.count - deliveredCount)
        if count == 0 { return unsafe try decoder?.read(into: target, capacity: capacity) ?? 0 }
        for k in 0..<count { unsafe target[k] = head[deliveredCount + k] }
        deliveredCount += count
        return count
    }
}
