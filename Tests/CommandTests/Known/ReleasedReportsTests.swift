import Experiments
import Foundation
import Reporting
import Testing

/// Compares what `report` shows for each released record with the file `RECORD.report` next to it. That file has the
/// tables of the page, and a checksum of each figure's numbers.
///
/// If a report changes on purpose, run these tests with `RELAXED_WRITE_TABLES=1`, and review the difference.
struct ReleasedReportsTests {
    private static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../../Shared/Released").standardizedFileURL

    private static let records = ((try? FileManager.default.subpathsOfDirectory(atPath: folder.path)) ?? [])
        .filter { ($0.hasSuffix(".json") || $0.hasSuffix(".gz")) && !$0.hasSuffix("parameters.json") }.sorted()

    @Test func `the released records are found`() { #expect(Self.records.count >= 28) }

    @Test(arguments: records) func `an old record keeps its tables and figures`(record: String) throws {
        let workspace = try Workspace()
        try workspace.write("stored", Data(contentsOf: Self.folder.appendingPathComponent(record)))
        try #require(try workspace.shell("gzip -cdf stored > record").code == 0)
        let outcome = try workspace.relaxed("report record --out page.html")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let figures = try ReportFigures([StoredRecord(opening: workspace.folder.path + "/record")]).all
        let found = try tables(in: workspace.text("page.html")) + figures.map(line(for:))

        let pinned = Self.folder.appendingPathComponent(record.replacing(".gz", with: "") + ".report")
        if ProcessInfo.processInfo.environment["RELAXED_WRITE_TABLES"] != nil {
            try Data((found.joined(separator: "\n") + "\n").utf8).write(to: pinned)
        }
        let expected = try String(contentsOf: pinned, encoding: .utf8).components(separatedBy: "\n").dropLast()
        let changes = Array(found.difference(from: expected))
        #expect(changes.isEmpty)
    }

    /// The rows of all tables but that of the record's origin. An empty line ends each table.
    private func tables(in page: String) -> [String] {
        elements("table", in: page).map { elements("tr", in: $0).map(cells) }
            .filter { !["record |", "survey |"].contains($0.first) }.flatMap { $0 + [""] }
    }

    private func elements(_ tag: String, in html: String) -> [String] {
        html.components(separatedBy: "<\(tag)").dropFirst().map { "<" + $0.components(separatedBy: "</\(tag)>")[0] }
    }

    private func cells(of row: String) -> String {
        row.replacing(/<\/t[dh]><t[dh]/, with: " | <").replacing(/<[^>]*>/, with: "")
            .trimmingCharacters(in: .whitespaces)
    }

    /// The checksum is FNV-1a. Numbers count with six digits, so that the math library does not matter.
    private func line(for figure: Figure) -> String {
        let csv = figure.csv
        var checksum: UInt32 = 0x811C_9DC5
        for field in csv.split(whereSeparator: { $0 == "," || $0 == "\n" }) {
            let number = field.contains(".") ? Double(field) : nil
            let text = number.map { String(format: "%.6g", $0) } ?? String(field)
            for byte in (text + ",").utf8 { checksum = (checksum ^ UInt32(byte)) &* 0x0100_0193 }
        }
        return "figure \(figure.name): \(csv.count { $0 == "\n" }) lines, " + String(format: "%08x", checksum)
    }
}
