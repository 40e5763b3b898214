// Recognises the format of data from their first bytes.

internal import Platform

extension DataFormat {
    /// Detects the format from the first bytes, after any byte order mark. `isCertain` is false if more bytes could
    /// change the result.
    ///
    /// Text is CSV if the file name says so, or if its first lines have fields and are not `LABEL INDEX:VALUE …`.
    static func recognised(head: [UInt8], isWhole: Bool, name: String) -> (format: DataFormat, isCertain: Bool) {
        if let format = ofArray(head: head) { return (format, true) }
        if head.starts(with: MatrixMarketHeader.banner) { return (.ratings, true) }
        if head.starts(with: DeclaredColumns.mark) { return (.csv, true) }
        let stem = FileCompression.stem(of: name.lowercased())
        let text = TextFormat(
            head: head, isWhole: isWhole, isNamedTable: stem.hasSuffix(".csv") || stem.hasSuffix(".tsv"))
        return (text.format, text.isCertain)
    }

    /// The binary format that begins with these bytes; nil if there is none.
    static func ofArray(head: [UInt8]) -> DataFormat? {
        if head.starts(with: NPYHeader.magic) { return .npy }
        if ZipFile.isZip(head) { return .npz }
        // An IDX file begins with two zeros, the type, and the number of dimensions.
        return head.count >= 4 && head[0] == 0 && head[1] == 0 && head[3] > 0 ? .idx : nil
    }
}
