// Describes how the columns of a table become sparse features.

internal import FoundationEssentials
internal import Glibc
package import Platform

/// The mapping from a table's columns to features. A model stores it, to read other tables in the same way as its
/// training rows.
///
/// Each column has consecutive features: one if it is numeric, or one for each of its categories ("codes"). Hashed
/// codes instead share `hashedFeatures` features, which follow the numeric ones.
package struct TableEncoding: Codable, Sendable, Equatable {
    /// Scales a number x to (x - offset) / divisor. If `isLogarithmic`, x is first replaced with sign(x) ln(1 + |x|).
    struct Scale: Codable, Equatable {
        let isLogarithmic: Bool
        var offset = 0.0
        var divisor = 1.0
        /// The value that replaces a missing one; nil if the row then gets no entry.
        var fill: Double?

        func callAsFunction(_ x: Double) -> Double {
            ((isLogarithmic ? Double(signOf: x, magnitudeOf: log1p(abs(x))) : x) - offset) / divisor
        }
    }

    /// The categories of a column, in the order of their features. In JSON they are a list of strings.
    struct Codes: Codable, Equatable {
        let table: NameTable

        init(_ table: NameTable) { self.table = table }
        init(from decoder: any Swift.Decoder) throws {
            let names = try decoder.singleValueContainer().decode([String].self)
            let list = NameList(count: names.count) { $1 += names[$0].utf8 }
            table = NameTable(unlessRepeated: list) ?? MergedNames([list]).table
        }
        func encode(to encoder: any Encoder) throws { try (0..<table.count).map { table[$0] }.encode(to: encoder) }
        static func == (a: Codes, b: Codes) -> Bool { a.table.list == b.table.list }
    }

    /// The encoding of one column. If its categories are hashed, both `scale` and `codes` are nil.
    package struct Column: Codable, Equatable {
        package let name: String
        var scale: Scale?
        fileprivate(set) var codes: Codes?
        /// Whether the day comes before the month in dates; nil if the order is unknown.
        let isDayFirst: Bool?
        /// True if the numbers stand for dates or times.
        var hasDates: Bool?
        /// True if `1005.0` and `1005` are the same category. If a saved model lacks this key, they are different
        /// categories.
        var joinsWholeNumbers: Bool?
        /// See `DenseColumn.firstYear`.
        var firstYear: Int?
        /// True if the training file had no value in this column.
        var wasEmpty: Bool?
        /// The spellings of true and false in a hashed column that had no other strings.
        var truthValues: [String]?

        var featureCount: Int { scale != nil ? 1 : codes?.table.count ?? 0 }
    }

    /// If all columns together have more categories than this, they are hashed into this many features.
    static let maxCategories = 1 << 22
    /// The valid values of `hashedFeatures`.
    package static let hashableFeatures = 1...1 << 30

    package var columns: [Column]
    /// The number of features that all categories share; nil if each category has its own.
    package let hashedFeatures: Int?
    /// True if all spellings of a category get the same hash. If a saved model lacks this key, the raw bytes of each
    /// field are hashed.
    let joinsSpellings: Bool?
    /// True if accents are composed before a category is looked up or hashed. Models of earlier versions lack this key.
    let composesAccents: Bool?
    /// The names of all columns of the training file, used to read other files that have no header.
    let fileColumns: [String]
    package let label: String?
    /// The class names that the labels 0, 1, … stand for; nil if the labels are numbers.
    package let classNames: [String]?
    /// The classes that are merged into label 1, while all others get 0; nil if no classes are merged.
    package let positive: [String]?

    package var classes: ClassNames? { classNames.map { ClassNames(names: $0, positive: positive) } }

    package var featureCount: Int { columns.reduce(hashedFeatures ?? 0) { $0 + $1.featureCount } }

    /// The index of each column's first feature, and then that of the first hashed feature.
    var firstFeatures: [Int] { columns.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1.featureCount) } }

    /// The number of features of each column, and then that of the hashed features.
    package var featureCounts: [Int] { columns.map(\.featureCount) + [hashedFeatures ?? 0] }

    /// Returns the encoding with a feature for each category of `fields` that it lacks.
    func addingCodes(of fields: TableFields) -> TableEncoding {
        var grown = self
        for (k, column) in columns.enumerated() {
            guard let known = column.codes?.table, let fileCodes = fields.texts(ofFeature: k)?.table else { continue }
            // `1` and `0` may be this file's spellings of `true` and `false`.
            let wereTruthValues = known.count == 2 && Spellings.areTruthValues([known[0], known[1]])
            if wereTruthValues && fileCodes.areTruthValues { continue }
            grown.columns[k].codes = Codes(known.adding(fileCodes.codes(composingAccents: composesAccents == true)))
        }
        return grown
    }

    /// The names of the numeric columns, by their features.
    package var numericColumns: [Int: String] {
        Dictionary(uniqueKeysWithValues: zip(firstFeatures, columns).filter { $1.scale != nil }.map { ($0, $1.name) })
    }

    /// The features that come from numeric columns.
    package var scaledFeatures: Set<UInt32> { Set(numericColumns.keys.map { UInt32($0) }) }

    /// Whether the values of any column become logarithms.
    package var hasLogarithms: Bool { columns.contains { $0.scale?.isLogarithmic == true } }

    /// The hash of a category in column k of `columns`: FNV-1a, with the high half folded in. Saved models depend on
    /// it.
    static func hash(_ code: UnsafeBufferPointer<UInt8>, column k: Int) -> UInt64 {
        let prime: UInt64 = 0x0000_0100_0000_01B3
        let offsetBasis: UInt64 = 0xCBF2_9CE4_8422_2325
        let hash = unsafe code.reduce((offsetBasis ^ UInt64(k)) &* prime) { ($0 ^ UInt64($1)) &* prime }
        return hash ^ hash &>> 32
    }
}

extension TableEncoding {
    /// One line of JSON. The same encoding gives the same bytes.
    ///
    /// Foundation writes all but the lists of codes. It would take 0.4 s for a million codes, on one thread.
    package func json() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var outline = self
        for k in columns.indices where columns[k].codes != nil { outline.columns[k].codes = Codes(NameTable()) }
        // Encode the outline with empty lists, and insert the codes after each opening. No string can contain this
        // text, because its quotes would be escaped.
        let opening = Array(#"{"codes":["#.utf8)
        let between = Array(try encoder.encode(outline)).split(separator: opening, omittingEmptySubsequences: false)
        var pieces = [Array(between[0])]
        for (codes, rest) in zip(columns.compactMap(\.codes), between.dropFirst()) {
            pieces += [opening] + Self.elements(codes.table.list, encoder) + [Array(rest)]
        }
        return Blocks.concatenated(pieces)
    }

    /// The names as the elements of a JSON array, in pieces. Only those that need escapes go through the encoder.
    private static func elements(_ names: NameList, _ encoder: JSONEncoder) -> [[UInt8]] {
        let quote = UInt8(ascii: "\"")
        return unsafe names.withTexts { texts in
            Blocks.map(of: names.count, length: Blocks.shortLength) { block in
                var bytes: [UInt8] = []
                for k in block {
                    if k > 0 { bytes.append(UInt8(ascii: ",")) }
                    if unsafe texts[k].contains(where: { $0 < 0x20 || $0 == quote || $0 == UInt8(ascii: "\\") }) {
                        // Only numbers can fail to be encoded.
                        bytes += try! encoder.encode(unsafe String(decoding: texts[k], as: UTF8.self))
                    } else {
                        bytes.append(quote)
                        unsafe bytes.append(contentsOf: texts[k])
                        bytes.append(quote)
                    }
                }
                return bytes
            }
        }
    }

    /// Parses the result of `json()`. `place` names the file in errors.
    package init(json: ArraySlice<UInt8>, at place: String) throws(InputError) {
        try MemoryEstimate(ofNamesIn: json).requireFit(at: place, "a list of categories")
        guard String(validating: json, as: UTF8.self) != nil,
            let decoded = try? JSONDecoder().decode(Self.self, from: Data(json)), decoded.isValid
        else {
            throw InputError(at: place, found: "a damaged list of columns", expected: "the line that train wrote")
        }
        self = decoded
    }

    private var isValid: Bool {
        if let hashedFeatures, !Self.hashableFeatures.contains(hashedFeatures) { return false }
        if let classNames, classNames.isEmpty || Set(classNames).count != classNames.count { return false }
        guard positive == nil || classNames?.count == 2 else { return false }
        guard Set(columns.map(\.name)).count == columns.count else { return false }
        return columns.allSatisfy { column in
            if let scale = column.scale { return scale.divisor > 0 && column.codes == nil }
            return hashedFeatures == nil ? column.codes != nil : column.codes == nil
        }
    }
}
