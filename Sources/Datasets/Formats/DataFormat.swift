// Recognises the format of data from their first bytes. Any thread may use it.

internal import Platform

/// The formats of data sets.
public enum DataFormat: String, Sendable, CaseIterable {
    /// Sparse rows LABEL INDEX:VALUE ….
    case libsvm
    /// Rows of fields separated by commas, semicolons or tabs.
    case csv
    /// Arrays in the format of the MNIST family.
    case idx
    /// One NumPy array.
    case npy
    /// NumPy arrays in a zip file.
    case npz
    /// A user, an item and a rating in each line, read by `RatingsReader`. Only Matrix Market files and files with `::` between fields, as from
    /// MovieLens, are recognised.
    case ratings

    /// Whether the data become a dense matrix, read by `DenseReader`.
    public var isDense: Bool { self != .libsvm && self != .ratings }

    /// Recognises the format from the first bytes after a byte order mark.
    ///
    /// Text is CSV if the file name says so, or if its first lines have fields and are not `LABEL INDEX:VALUE …`.
    init(head: [UInt8], name: String) {
        if head.starts(with: NPYHeader.magic) {
            self = .npy
        } else if head.starts(with: [0x50, 0x4B, 3, 4]) || head.starts(with: [0x50, 0x4B, 5, 6]) {
            self = .npz
        } else if head.count >= 4 && head[0] == 0 && head[1] == 0 && head[3] > 0 {
            self = .idx
        } else if head.starts(with: MatrixMarketHeader.banner) {
            self = .ratings
        } else {
            let stem = FileCompression.stem(of: name.lowercased())
            let isNamedSo = stem.hasSuffix(".csv") || stem.hasSuffix(".tsv")
            self =
                TextSample.hasDoubleColons(head.prefix { $0 != UInt8(ascii: "\n") })
                ? .ratings : isNamedSo || Self.looksLikeCSV(head) ? .csv : .libsvm
        }
    }

    private static func looksLikeCSV(_ head: [UInt8]) -> Bool {
        // Reject bytes that are not text. The last character may be incomplete here.
        let letters = head.prefix(512)
        let isUnicode = (0...3).contains { String(validating: letters.dropLast($0), as: UTF8.self) != nil }
        if head.contains(0) || !isUnicode && 2 * letters.count(where: { $0 >= 0x80 }) > letters.count { return false }
        return unsafe head.withUnsafeBufferPointer { head in
            let sample = unsafe TextSample(head)
            let lines = sample.lines.filter { !$0.isBare && !$0.isComment }.prefix(5)
            if lines.contains(where: { unsafe isSparse(head[$0.range]) }) { return false }
            return unsafe sample.separator(in: head) != nil
        }
    }

    /// Whether a line is `LABEL INDEX:VALUE …`, possibly with another token, such as a weight or a query, before the first pair.
    private static func isSparse(_ line: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
        let tokens = unsafe line.split(whereSeparator: isSpace).map { unsafe Array($0) }
        guard tokens.count > 1 else { return false }
        // A date and a time, such as `2023-05-04 10:00`, look like a label and a pair.
        let isDate = { (token: [UInt8]) in
            !token.contains(UInt8(ascii: ","))
                && "-/.".utf8.contains { mark in token.dropFirst().count { $0 == mark } > 1 }
        }
        if tokens.prefix(2).contains(where: { !$0.contains(UInt8(ascii: ":")) && isDate($0) }) { return false }
        return isPair(tokens[1], behind: tokens[0]) || tokens.count > 2 && isPair(tokens[2], behind: tokens[0])
    }

    /// Whether a token is INDEX:VALUE.
    ///
    /// If the label is a number, a VALUE with a decimal comma counts, too, so that the LIBSVM reader reports the comma
    /// as an error. In all other tokens with a comma, the comma ends a field of CSV, for example a time of day.
    private static func isPair(_ token: [UInt8], behind label: [UInt8]) -> Bool {
        let isDigit = { (byte: UInt8) in byte &- 48 < 10 }
        guard token.first.map(isDigit) == true, token.contains(UInt8(ascii: ":")) else { return false }
        if !token.contains(UInt8(ascii: ",")) { return true }
        let value = token.drop(while: isDigit).dropFirst()
        let fraction = value.drop(while: isDigit)
        return !value.isEmpty && fraction.first == UInt8(ascii: ",") && fraction.dropFirst().allSatisfy(isDigit)
            && Double(String(decoding: label, as: UTF8.self)) != nil
    }
}
