package import Datasets
internal import FoundationEssentials
internal import Platform

/// The lines after the weights in the file of a sparse model. They say how the training rows were prepared. LIBLINEAR
/// stops reading before them.
package struct ModelTrailer: Sendable, Equatable {
    /// The part of the trailer that is stored as one line of JSON.
    package struct Details: Codable, Sendable, Equatable {
        /// The numeric labels that were joined into the positive class.
        package var positive: [String]?
        /// The feature scales, which are already folded into the weights. They are needed for further training, and to
        /// apply `interceptRemainders`.
        package var scales: FeatureScales?
        /// What each intercept loses when it is rounded to a Float; see `ModelFile.interceptRemainders`.
        package var interceptRemainders: [Double]?
        /// The features that have never varied, with their scaled values. Their weights are 0.
        package var constants: ConstantFeatures?
        /// True if the features are the columns of an array.
        package var isArray: Bool?
        /// The data that the model was trained on; nil for models of other programs and of earlier versions.
        package var history: TrainingHistory?
        /// How these data were read; nil if there is nothing to remember, and for models of earlier versions.
        package var reading: ReadingRules?
    }

    /// Whether the training file numbered its features from 0 instead of 1.
    package var countsFromZero = false
    package var details = Details()
    /// How the rows were made from a table; nil for other data.
    package var table: TableEncoding?
    /// How firmly the rows so far have determined the weights, in the unit of the scaled rows.
    package var curvature: FeatureCurvature?
    package var optimizerState: OptimizerState?

    /// The classes for which the labels 0, 1, … stand; nil if the labels stand for themselves.
    package var classNames: [String]? { table?.classNames ?? details.reading?.classes?.names }

    static let zeroBasedLine = "# features count from 0"
    static let detailsPrefix = "# preparation "
    static let tablePrefix = "# table "

    package init() {}

    /// The trailer that a model carries; empty if it has none.
    init(_ attachment: ModelAttachment) { self = attachment.value as? Self ?? Self() }

    /// An empty trailer is not stored, so that a model from a plain file equals the same model made in code.
    var attachment: ModelAttachment { ModelAttachment(self == Self() ? nil : self) }

    package func text() throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        var text = ""
        if details != Details() {
            // The line is read word by word, which would shorten runs of blanks in names.
            let json = String(decoding: try encoder.encode(details), as: UTF8.self).replacing("  ", with: " \\u0020")
            text += Self.detailsPrefix + json + "\n"
        }
        if countsFromZero { text += Self.zeroBasedLine + "\n" }
        text += curvature?.line ?? ""
        text += optimizerState?.line ?? ""
        if let table { text += Self.tablePrefix + String(decoding: try table.json(), as: UTF8.self) + "\n" }
        return text
    }

    /// Parses the result of `text`, for a model with this many `features` and with intercepts.
    init(_ text: String, features: Int, at place: String) throws(InputError) {
        for line in text.split(separator: "\n") {
            if line.hasPrefix(Self.tablePrefix) {
                table = try TableEncoding(json: Array(line.utf8).dropFirst(Self.tablePrefix.utf8.count), at: place)
            } else if try !read(String(line), at: place) {
                throw InputError(at: place, found: "a damaged preparation", expected: "the one that train wrote")
            }
        }
        let tableFits = table.map { $0.featureCount == features } ?? true
        let scalesFit = details.scales?.fit(featureCount: features, hasIntercept: true) ?? true
        let constantsFit = details.constants?.features.allSatisfy { $0 < features } ?? true
        guard tableFits, scalesFit, constantsFit else {
            throw InputError(at: place, found: "a preparation for other inputs", expected: "one for \(features)")
        }
    }

    /// Parses a line with the curvature or the optimizer's state, for a model of this size. Returns false for any other
    /// line.
    mutating func read(numbers line: ArraySlice<UInt8>, features: Int, parameters: Int, at place: String)
        throws(InputError) -> Bool
    {
        func words(after prefix: String) -> [ArraySlice<UInt8>]? {
            guard line.starts(with: prefix.utf8) else { return nil }
            return line.dropFirst(prefix.utf8.count).split(
                separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
        }
        if let words = words(after: FeatureCurvature.prefix) {
            curvature = FeatureCurvature(words: words)
            if curvature?.isValid(featureCount: features) == true { return true }
        } else if let words = words(after: OptimizerState.prefix) {
            optimizerState = OptimizerState(words: words)
            if optimizerState?.isValid(parameters: parameters) == true { return true }
        } else {
            return false
        }
        throw InputError(
            at: place, found: "damaged numbers for further training", expected: "the line that train wrote")
    }

    /// Parses one line of a trailer. Returns false if the line does not belong to a trailer.
    mutating func read(_ line: String, at place: String) throws(InputError) -> Bool {
        if line == Self.zeroBasedLine {
            countsFromZero = true
            return true
        }
        guard line.hasPrefix(Self.detailsPrefix) else { return false }
        let json = Data(line.trimmingPrefix(Self.detailsPrefix).utf8)
        guard let found = try? JSONDecoder().decode(Details.self, from: json),
            found.history?.isValid ?? true, found.reading?.isValid ?? true
        else { throw InputError(at: place, found: "a damaged preparation", expected: "the line that train wrote") }
        details = found
        return true
    }
}
