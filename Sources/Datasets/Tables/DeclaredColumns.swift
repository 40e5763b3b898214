// Reads the types that the writer of a table has declared. The reading thread uses this code.

/// The types of a table's columns, if its first line declares them. The Python package writes data frames in this way:
///
///     #relaxed-frame:-c-,"# of rooms","hour","price"
///
/// The mark is followed by a letter for each column, and then by the names. `c` stands for categories. The fields of
/// other columns show their type themselves.
///
/// Nothing else is guessed about such a table. Commas separate its fields, and each line below the first is a row.
struct DeclaredColumns {
    static let mark = Array("#relaxed-frame:".utf8)

    let count: Int
    /// The columns with categories.
    let categories: [Int]
    /// Where the names begin in the text.
    let end: Int

    init?(_ text: UnsafeBufferPointer<UInt8>) {
        guard unsafe text.starts(with: Self.mark), let comma = unsafe text.firstIndex(of: UInt8(ascii: ",")) else {
            return nil
        }
        let letters = unsafe Array(text[Self.mark.count..<comma])
        count = letters.count
        categories = letters.indices.filter { letters[$0] == UInt8(ascii: "c") }
        end = comma + 1
    }
}
