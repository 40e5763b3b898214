// Tests the figures that gnuplot draws.

import Foundation
import Testing

@testable import Reporting

@Suite struct GnuplotTests {
    static let isInstalled = (ProcessInfo.processInfo.environment["PATH"] ?? "").split(separator: ":")
        .contains { FileManager.default.isExecutableFile(atPath: "\($0)/gnuplot") }

    @Test(.enabled(if: isInstalled, "gnuplot is not installed"), arguments: Gnuplot.Format.allCases)
    func `a drawing depends only on its script`(format: Gnuplot.Format) throws {
        let home = FileManager.default.temporaryDirectory.appendingPathComponent("home-\(UUID())")
        try FileManager.default.createDirectory(at: home, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: home) }
        // Each of these lines would change or break a drawing.
        try Data("set title 'mine'\nset xrange [5:6]\nset output '/nosuch/file'\n".utf8)
            .write(to: home.appendingPathComponent(".gnuplot"))
        let terminal =
            switch format {
            case .svg: "svg"
            case .pdf: "pdfcairo"
            case .png: "pngcairo"
            }
        let script = "set terminal \(terminal)\nplot x\n"
        var environment = ProcessInfo.processInfo.environment
        environment["GNUTERM"] = nil
        environment["HOME"] = "/nosuch"
        let plain = try Gnuplot.run(script, as: format, environment: environment)
        environment["GNUTERM"] = "qt"
        environment["HOME"] = home.path
        let other = try Gnuplot.run(script, as: format, environment: environment)
        // A PDF contains the time at which it was made.
        if format == .pdf { #expect(abs(other.count - plain.count) < 16) } else { #expect(other == plain) }
    }

    @Test(
        .enabled(if: isInstalled, "gnuplot is not installed"),
        arguments: [("w[i]]>8", "w[i]]&gt;8"), ("a&#x", "a&amp;#x")])
    func `a name cannot break the XML of a drawing`(name: String, escaped: String) throws {
        let script = "set terminal svg noenhanced\nplot x title '\(name)'\n"
        let bytes = try Gnuplot.run(script, as: .svg, environment: ProcessInfo.processInfo.environment)
        let drawing = String(decoding: bytes, as: UTF8.self)
        #expect(drawing.contains(escaped) && !drawing.contains(name))
    }
}
