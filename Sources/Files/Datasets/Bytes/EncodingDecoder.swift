// Converts text from another encoding to UTF-8. The thread that reads ahead in the file uses this code.

internal import Glibc
internal import Platform

/// The text of another decoder, converted to UTF-8 by `iconv`.
@safe final class EncodingDecoder: Decoder {
    private let decoder: any Decoder
    private let encoding: String
    private let name: String
    private let converter: iconv_t
    private let input: PageBuffer<UInt8>
    private let output: PageBuffer<UInt8>
    /// The bytes of `input` that are not converted yet, and those of `output` that are not read yet.
    private var unconverted = 0..<0
    private var unread = 0..<0
    private var line = 1
    private var isAtEnd = false
    /// Whether text in UTF-8 must be refused, because the encoding comes from a saved model and not from the user. It
    /// becomes false as soon as the bytes cannot be UTF-8.
    private var refusesUTF8: Bool

    /// `encoding` is a name that `iconv -l` lists. `name` is the file's name for errors. `isRemembered` means that the
    /// encoding is that of a model's earlier files.
    init(_ decoder: any Decoder, encoding: String, isRemembered: Bool = false, name: String) throws(InputError) {
        let input = try PageBuffer<UInt8>(count: 64 << 10)
        let output = try PageBuffer<UInt8>(count: 64 << 10)
        // For iconv, an empty name means the locale's encoding, and a slash begins options such as //IGNORE.
        guard !encoding.isEmpty, !encoding.contains("/"), let converter = unsafe iconv_open("UTF-8", encoding),
            Int(bitPattern: converter) != -1
        else {
            throw InputError(
                at: .encoding, found: TextLines.shown(encoding),
                expected: "a name that `iconv -l` lists, such as windows-1252, utf-16 or cp932")
        }
        self.decoder = decoder
        self.encoding = encoding
        self.name = name
        refusesUTF8 = isRemembered
        unsafe self.converter = unsafe converter
        self.input = input
        self.output = output
    }

    deinit { unsafe iconv_close(converter) }

    func read(into target: UnsafeMutablePointer<UInt8>, capacity: Int) throws(InputError) -> Int {
        while unread.isEmpty {
            try convert()
            if isAtEnd { break }
            if unread.isEmpty { try readMore() }
        }
        let count = min(capacity, unread.count)
        unsafe target.update(from: output.pointer + unread.lowerBound, count: count)
        unread.removeFirst(count)
        return count
    }

    /// Converts as many whole characters as `input` has and `output` takes.
    private func convert() throws(InputError) {
        var source: UnsafeMutablePointer<CChar>? = unsafe UnsafeMutableRawPointer(
            input.pointer + unconverted.lowerBound
        )
        .assumingMemoryBound(to: CChar.self)
        var target: UnsafeMutablePointer<CChar>? = unsafe UnsafeMutableRawPointer(output.pointer)
            .assumingMemoryBound(to: CChar.self)
        // Without a source, iconv flushes the letter that some encodings hold back in case an accent follows.
        if isAtEnd { unsafe source = nil }
        var inputLeft = unconverted.count
        var outputLeft = output.count
        let isInvalid = unsafe iconv(converter, &source, &inputLeft, &target, &outputLeft) == -1 && errno == EILSEQ
        let converted = unconverted.dropLast(inputLeft)
        unconverted = unconverted.suffix(inputLeft)
        unread = 0..<output.count - outputLeft
        if refusesUTF8 { try refuseUTF8(in: converted) }
        line += unread.count { unsafe output.pointer[$0] == UInt8(ascii: "\n") }
        if isInvalid { throw refusal("bytes that are not text in \(encoding)") }
    }

    /// Throws if these bytes of `input` are text in UTF-8 that the conversion has garbled.
    private func refuseUTF8(in range: Range<Int>) throws(InputError) {
        let bytes = unsafe Array(UnsafeBufferPointer(start: input.pointer + range.lowerBound, count: range.count))
        let newline = UInt8(ascii: "\n")
        // A character may be cut at either end, which leaves up to three of its bytes.
        let rest = bytes.drop(while: UTF8.isContinuation)
        let text = (0...3).lazy.compactMap { String(validating: rest.dropLast($0), as: UTF8.self) }.first
        refusesUTF8 = text != nil && !bytes.contains(0)
        // Even plain ASCII is garbled by an encoding such as UTF-16, and then loses its newlines.
        let hasLostLines = bytes.contains(newline) && !unread.contains { unsafe output.pointer[$0] == newline }
        let isChanged = unsafe !bytes.elementsEqual(UnsafeBufferPointer(start: output.pointer, count: unread.count))
        guard refusesUTF8, isChanged else { return }
        guard hasLostLines || text?.utf8.allSatisfy(UTF8.isASCII) == false else { return }
        throw InputError(
            at: name, found: "text that looks like UTF-8, but the model's data were in \(encoding)",
            expected: "\(Setting.encoding) utf-8 or \(Setting.encoding) \(encoding)")
    }

    /// Appends bytes to the incomplete character that `input` may still have.
    private func readMore() throws(InputError) {
        let kept = unconverted.count
        unsafe input.pointer.update(from: input.pointer + unconverted.lowerBound, count: kept)
        let count = unsafe try decoder.read(into: input.pointer + kept, capacity: input.count - kept)
        unconverted = 0..<kept + count
        if count == 0 && kept > 0 { throw refusal("an incomplete character of \(encoding) at the end") }
        isAtEnd = count == 0
    }

    private func refusal(_ found: String) -> InputError {
        InputError(at: "\(name):\(line)", found: found, expected: "that encoding; \(TextLines.remedyForEncoding)")
    }
}
