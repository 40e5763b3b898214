// Reads the types that the writer of a table has declared. The reading thread uses this code.

internal import FoundationEssentials

/// The types of a table's columns, if its first line declares them. The Python package writes data frames in this way:
///
///     #relaxed-frame:-c-,"# of rooms","hour","price"
///
/// The mark is followed by a letter for each column, and then by the names. `c` stands for categories, `s` for
/// strings, and `a` for a column of an array, whose numbers may be days since 1970. The fields of other columns show
/// their type themselves. A colon and the `DeclaredLabels` in base 64 may follow the letters.
///
/// Nothing else is guessed about such a table. Commas separate its fields, and each line below the first is a row.
struct DeclaredColumns {
    static let mark = Array("#relaxed-frame:".utf8)

    let count: Int
    /// The columns with categories.
    let categories: [Int]
    /// The columns with strings.
    let strings: [Int]
    /// The columns that come from an array.
    let ofArray: [Int]
    let labels: DeclaredLabels?
    /// Where the names begin in the text.
    let end: Int

    init?(_ text: UnsafeBufferPointer<UInt8>) {
        guard unsafe text.starts(with: Self.mark), let comma = unsafe text.firstIndex(of: UInt8(ascii: ",")) else {
            return nil
        }
        let declaration = unsafe Array(text[Self.mark.count..<comma])
        let letters = declaration.prefix { $0 != UInt8(ascii: ":") }
        labels = Data(base64Encoded: Data(declaration.dropFirst(letters.count + 1))).flatMap(DeclaredLabels.init(json:))
        count = letters.count
        categories = letters.indices.filter { letters[$0] == UInt8(ascii: "c") }
        strings = letters.indices.filter { letters[$0] == UInt8(ascii: "s") }
        ofArray = letters.indices.filter { letters[$0] == UInt8(ascii: "a") }
        end = comma + 1
    }
}
