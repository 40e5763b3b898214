// Records how the training data of a model were read.

internal import FoundationEssentials
package import Platform

/// The options that were given for a model's training data, and the properties of these data that were detected.
///
/// A model saves this value next to its columns, and each reader takes it as `earlier`. So a cell of a later file means
/// what it meant in training, without any option.
package struct ReadingRules: Codable, Sendable, Equatable {
    /// The key in the metadata of a safetensors file.
    package static let key = "reading"

    /// The raw value of the training file's format; nil if detection alone always suffices.
    private var format: String?
    /// The format that was detected, if an option has overruled it.
    private var mistakenFormat: String?
    /// The encoding of text files, if an option has named it.
    package var encoding: String?
    /// The separator, the header and the decimal mark of the training file, if it was a table.
    package var table: TableDialect?
    /// The lists of `DenseReader.Options` with the same names.
    package var missing, ignored, categories: [String]?
    /// The arrays of an NPZ file with the rows and with the labels.
    package var array, labelArray: String?
    /// The scaling of sparse rows; nil for LIBSVM rows that were not scaled.
    package var scaling: ColumnScaling?
    /// The type of the labels, if a program has declared it.
    package var labels: DeclaredLabels?
    /// The names of the classes of sparse rows that came from an array or a matrix.
    package var classes: ClassNames?
    /// The number of libffm's fields that have features of their own: see `FieldNumbering`. Nil if fields are ignored.
    package var fieldCount: Int?

    package init(format: DataFormat? = nil) { self.format = format?.rawValue }

    /// Parses saved rules. `place` names the file in errors.
    package init(json: String, at place: String) throws(InputError) {
        guard let decoded = try? JSONDecoder().decode(Self.self, from: Data(json.utf8)), decoded.isValid else {
            throw InputError(at: place, found: "damaged rules for reading data", expected: "the text that train wrote")
        }
        self = decoded
    }

    /// The rules as JSON; nil if there are none.
    package var json: String? {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return self == Self() ? nil : (try? encoder.encode(self)).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Whether rules that were read from a file are consistent.
    package var isValid: Bool {
        let hasValidFieldCount = fieldCount.map { $0 > 0 } ?? true
        return table?.isValid != false && classes?.isValid != false && hasValidFieldCount
    }

    /// Records the format of a training file, unless an earlier one had another format.
    package mutating func addFormat(of input: DataInput) {
        let isMistaken = input.recognisedFormat != input.format
        guard isMistaken || input.format == .csv || input.format == .ratings else { return }
        guard format == nil || format == input.format.rawValue else { return }
        format = input.format.rawValue
        if isMistaken { mistakenFormat = input.recognisedFormat.rawValue }
    }

    /// The format of a later file, which begins with `head` and looks like `recognised`.
    func format(recognised: DataFormat, head: [UInt8]) -> DataFormat {
        guard let trained = format.flatMap(DataFormat.init) else { return recognised }
        // A text without a known separator is recognised as LIBSVM, even if it has no INDEX:VALUE.
        let isUnknown = recognised == .libsvm && !head.contains(UInt8(ascii: ":"))
        let repeatsMistake = recognised.rawValue == mistakenFormat
        let mayBeRatings = trained == .ratings && recognised == .csv
        return isUnknown || repeatsMistake || mayBeRatings ? trained : recognised
    }

    /// Whether the user has named or declared this column of the training file as categorical.
    func isCategory(_ column: String) -> Bool {
        if table?.categoricalLabel == column { return true }
        guard let categories, let all = table?.columns else { return false }
        let names = ColumnNames(all)
        return categories.contains { names.place(ofNameOrNumber: $0).map { all[$0] } == column }
    }
}
