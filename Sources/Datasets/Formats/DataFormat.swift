// Recognises the format of data from their first bytes. Any thread may use this code.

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

    /// Detects the format from the first bytes, after any byte order mark. `isCertain` is false if more bytes could
    /// change the result.
    ///
    /// Text is CSV if the file name says so, or if its first lines have fields and are not `LABEL INDEX:VALUE …`.
    static func recognised(head: [UInt8], isWhole: Bool, name: String) -> (format: DataFormat, isCertain: Bool) {
        if head.starts(with: NPYHeader.magic) { return (.npy, true) }
        if head.starts(with: [0x50, 0x4B, 3, 4]) || head.starts(with: [0x50, 0x4B, 5, 6]) { return (.npz, true) }
        if head.count >= 4 && head[0] == 0 && head[1] == 0 && head[3] > 0 { return (.idx, true) }
        if head.starts(with: MatrixMarketHeader.banner) { return (.ratings, true) }
        let stem = FileCompression.stem(of: name.lowercased())
        let text = TextFormat(
            head: head, isWhole: isWhole, isNamedTable: stem.hasSuffix(".csv") || stem.hasSuffix(".tsv"))
        return (text.format, text.isCertain)
    }
}
