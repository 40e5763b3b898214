package import Datasets
internal import FoundationEssentials
internal import Platform

/// The lines after the weights of a model of sparse rows, which say how its training rows were prepared. LIBLINEAR
/// stops reading before them.
package struct ModelTrailer: Sendable, Equatable {
    package struct Details: Codable, Sendable, Equatable {
        /// The numeric labels that were joined into the positive class.
        package var positive: [String]?
        /// The scales that are folded into the weights. Further training needs them, and so do `interceptRemainders`.
        package var scales: FeatureScales?
        /// See `ModelFile.interceptRemainders`.
        package var interceptRemainders: [Double]?
        /// True if the features are the columns of an array.
        package var isArray: Bool?
        /// Nil for models of other programs and of earlier versions.
        package var history: TrainingHistory?
    }

    package var countsFromZero = false
    package var details = Details()
    /// How the rows were made from a table; nil for other data.
    package var table: TableEncoding?

    static let zeroBasedLine = "# features count from 0"
    static let detailsPrefix = "# preparation "
    static let tablePrefix = "# table "

    package init() {}

    package func text() throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        var text = ""
        if details != Details() {
            text += Self.detailsPrefix + String(decoding: try encoder.encode(details), as: UTF8.self) + "\n"
        }
        if countsFromZero { text += Self.zeroBasedLine + "\n" }
        if let table { text += Self.tablePrefix + String(decoding: try table.json(), as: UTF8.self) + "\n" }
        return text
    }

    /// Takes in a line; returns false if it is not one of a trailer.
    mutating func read(_ line: String, at place: String) throws(InputError) -> Bool {
        if line == Self.zeroBasedLine {
            countsFromZero = true
            return true
        }
        guard line.hasPrefix(Self.detailsPrefix) else { return false }
        guard
            let found = try? JSONDecoder().decode(
                Details.self, from: Data(line.trimmingPrefix(Self.detailsPrefix).utf8)),
            found.history?.isValid != false
        else { throw InputError(at: place, found: "a damaged preparation", expected: "the line that train wrote") }
        details = found
        return true
    }
}
