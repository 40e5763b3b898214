// Holds what a `SurveyRequest` has measured.

import Platform
package import Reporting

/// The findings of a survey. Its description is what `relaxed survey` prints.
public struct SurveyResult: Sendable, CustomStringConvertible {
    /// The JSON text that `relaxed survey` writes. `relaxed report` and `relaxed bench compare` read it.
    public let record: String
    /// Which parts are missing, and why their figures may be wrong.
    public let warnings: [String]
    /// Nil if nothing was measured.
    private let report: ReportFigures?
    private let name: String

    /// `name` is that of the record's file.
    package init(_ measured: SurveyRecord, _ environment: RunEnvironment, name: String) throws {
        record = try JSONOutput.text(of: HeadedRecord(environment: environment, body: measured))
        warnings = measured.warnings
        report = measured.isEmpty ? nil : try ReportFigures([StoredRecord(Array(record.utf8), name: name)])
        self.name = name
    }

    public var description: String { report?.surveyText ?? "nothing was measured\n" }

    /// The page as HTML; nil if nothing was measured. Without gnuplot it has no figures, and `hint` says how to add them.
    public func page() throws -> (html: String, hint: String?)? {
        try report?.surveyPage(command: "relaxed report \(baseName(name).shellWord)")
    }
}
