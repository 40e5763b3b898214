// Recognises unsupported formats that could otherwise be mistaken for a table or for sparse rows.

enum ForeignFormat {
    /// The formats that begin with a fixed text.
    private static let signatures = [
        ("MATLAB 5.0", "MATLAB"), ("MATLAB 7.3", "MATLAB 7.3"),
        ("<stata_dta>", "Stata"), ("$FL2@", "SPSS"), ("$FL3@", "SPSS"), ("HEADER RECORD*******", "SAS"),
        ("RDX2\n", "R"), ("RDX3\n", "R"), ("X\n\0\0\0", "R"), ("<?xml", "XML"), ("ORC\n", "ORC"),
    ]

    /// The Python call that reads each format as a data frame.
    private static let frameReaders = [
        "Parquet": "pandas.read_parquet", "Arrow": "pandas.read_feather", "JSON": "pandas.read_json",
        "Excel workbook (.xls)": "pandas.read_excel", "Stata": "pandas.read_stata", "SPSS": "pandas.read_spss",
        "SAS": "pandas.read_sas", "XML": "pandas.read_xml", "ORC": "pandas.read_orc", "R": "pyreadr.read_r",
        "ARFF": "scipy.io.arff.loadarff", "an SQLite database": "pandas.read_sql",
    ]
    /// The Python call that reads each format as arrays.
    private static let arrayReaders = ["MATLAB": "scipy.io.loadmat", "MATLAB 7.3": "h5py.File", "HDF5": "h5py.File"]

    private static let fastText = "sentences with fastText's labels"
    /// How to train on sentences.
    static let remedyForText =
        "text is not split into words here, so turn it into features first, as scikit-learn's TfidfVectorizer does"

    /// How to train on data in a format that `name` or `FileCompression.unknown` has found.
    static func remedy(for format: String) -> String {
        if format == fastText { return remedyForText + " (--format csv reads a table)" }
        if let reader = frameReaders[format] {
            return "read it in Python with \(reader), and pass a data frame to relaxed_sgd.train(frame, label=NAME)"
        }
        let how = arrayReaders[format].map { "it in Python with \($0)" } ?? "other formats in Python"
        return "read \(how), and call relaxed_sgd.train((rows, labels))"
    }

    /// The name of the format of data that begin with these bytes; nil if none is recognised.
    static func name(head: ArraySlice<UInt8>) -> String? {
        if let known = signatures.first(where: { head.starts(with: $0.0.utf8) }) { return known.1 }
        if isARFF(head) { return "ARFF" }
        if head.starts(with: [255, 255, 255, 255]) { return "an Arrow stream" }
        if head.starts(with: "Obj\u{1}".utf8) { return "Avro" }
        if head.starts(with: "SQLite format".utf8) { return "an SQLite database" }
        let start = head.prefix(64).filter { $0 > 32 }
        if start.starts(with: "{\"".utf8) || start.starts(with: "[{\"".utf8) { return "JSON" }
        let lines = head.split(separator: 10, maxSplits: 3).prefix(3).map { String(decoding: $0, as: UTF8.self) }
        if !lines.isEmpty && lines.allSatisfy(isOfFastText) { return fastText }
        return !lines.isEmpty && lines.allSatisfy(isOfVowpalWabbit) ? "lines of Vowpal Wabbit" : nil
    }

    /// Whether a line has mostly words, and begins or ends with a label such as `__label__spam`.
    private static func isOfFastText(_ line: String) -> Bool {
        let words = line.split { $0.isWhitespace || $0 == "," || $0 == ";" }
        let isLabel = { (word: Substring) in word.hasPrefix("__label__") }
        guard let first = words.first, let last = words.last, isLabel(first) || isLabel(last) else { return false }
        let others = words.filter { !isLabel($0) }
        return 2 * others.count { Double($0) == nil } > others.count
    }

    /// Whether the first line after the comments, which begin with %, declares a relation.
    private static func isARFF(_ head: ArraySlice<UInt8>) -> Bool {
        let lines = head.split(separator: 10).lazy.map { $0.drop { $0 <= 32 } }
        guard let first = lines.first(where: { !$0.isEmpty && $0.first != UInt8(ascii: "%") }) else { return false }
        let start = String(decoding: first.prefix(10), as: UTF8.self).lowercased()
        return start == "@relation " || start == "@relation\t"
    }

    /// Whether a line has Vowpal Wabbit's form, `LABEL [WEIGHT] [TAG]|NAMESPACE FEATURE[:VALUE] …`, and is not just a
    /// table row separated by bars.
    private static func isOfVowpalWabbit(_ line: String) -> Bool {
        let parts = line.split(separator: "|")
        guard parts.count > 1, parts[0].contains(" "), !parts[0].contains(where: "#,;\t".contains),
            parts[0].split(separator: " ").first.flatMap({ Double($0) }) != nil
        else { return false }
        return parts.dropFirst().allSatisfy { $0.split(separator: " ").count > 1 || $0.contains(":") }
    }
}
