// `relaxed report` draws the figures of records, as one HTML page or a single file. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Experiments
import Measurement
import Platform
import Reporting
import SwitchModel
import Training

struct ReportCommand: VerbCommand {
    static let verb = Verb.report
    static let configuration = described(
        "Draw records as one HTML page, or a single figure as a file.", usage: "RECORD... [OPTIONS]",
        more: """
            The page opens without a network connection. The name of the --out file selects the format of a single \
            figure: .svg, .pdf, .png or .csv. Drawing needs gnuplot, and a timeline as PDF or PNG needs rsvg-convert. \
            Without --figure, a .csv file gets the table of runs, and a .tex or .md file the tables of runs and benchmarks.

            Names of figures: MEASURE-AXIS, with loss, accuracy or gradient-norm, and epochs, iterations, seconds, \
            virtual-seconds or bytes. If runs differ in a setting: loss-by-NAME, and the heat map \
            loss-by-NAME-and-NAME; also with accuracy, updates-per-second, staleness, p99-staleness, max-staleness, \
            p99-overlap or max-overlap, and in a study with speed-up or rows-needed.
            """)

    @Argument(
        help: .init(
            "JSON files from survey, train, staleness, bench, simulate or machine --measure-latency, or the page of a survey; - is standard input.",
            valueName: "record"))
    var records: [String]

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let figure = given.figure
        let theme = given.theme.flatMap(FigureTheme.init)
        let out = given.out ?? (figure == nil ? "report.html" : "-")
        let place = "\(Options.output.out) \(out)"
        try AtomicFile.check(out, option: "\(Options.output.out)")
        let figureFile = try figure.map { _ throws(InputError) in try FigureFile(out) }
        // Without --figure, a .csv file gets the table of runs, and .svg, .pdf and .png are refused.
        let fileByExtension = figure == nil && out != "-" ? FigureFile(named: out) : nil
        // A `FigureFile` has a `format` if it is a drawing, and none if it is CSV.
        if fileByExtension?.format != nil {
            throw InputError(
                at: place, found: "the file name of a figure, but the page is HTML",
                expected: "a name such as report.html, or \(Options.tools.figure) to draw a single figure")
        }
        if given.pageTitle != nil, let file = figureFile ?? fileByExtension, file.format == nil {
            throw InputError(at: "\(Options.tools.pageTitle)", "cannot be combined with a CSV file")
        }
        let drawsCurves = figureFile?.format != nil && figure?.hasPrefix("timeline") != true
        if given.legend != nil, !drawsCurves {
            throw InputError(at: "\(Options.tools.legend)", "needs a drawing with curves, not a CSV file or a timeline")
        }
        let size = try given.size.map { try FigureSize(parsing: $0, at: "\(Options.tools.size)") }
        if size != nil, !drawsCurves {
            throw InputError(at: "\(Options.tools.size)", "cannot be combined with a CSV file or a timeline")
        }
        if given.targetLoss != nil, let figure {
            let drawsLossCurve = figureFile?.format != nil && figure.hasPrefix("loss-") && !figure.contains("-by-")
            guard drawsLossCurve else {
                throw InputError(
                    at: "\(Options.run.targetLoss)", "needs a page, a table, or a drawn loss curve such as loss-epochs")
            }
        }
        try OutputTargets.requireDistinct([("\(Options.output.out)", out)], from: records + given.inputFiles)
        if given.out == nil {
            // The default file may replace only an earlier page, which always has this heading.
            try OutputTargets.requireWrittenByVerb(
                out, mark: ReportFigures.originTitle, option: "\(Options.output.out)")
        }
        let isLaTeX = out.lowercased().hasSuffix(".tex")
        let isMarkdown = out.lowercased().hasSuffix(".md")
        if !isMarkdown { try FigureFile.refuseOtherFormats(out) }
        given.noteIfNamedAsCompressed(out)
        let selection = try given.select.map { try RunSelection(parsing: $0, at: "\(Options.tools.select)") }
        let stored = try records.map { path throws(InputError) in try StoredRecord(opening: path) }
        var figures = try ReportFigures(selection?.apply(to: stored) ?? stored)
        figures.targetLoss = given.targetLoss
        // Write one of five outputs: a timeline, another figure, tables for a paper, the runs as CSV, or the page.
        if let figureFile, let (path, timeline, isRing) = figure.flatMap(figures.timeline(named:)) {
            if theme == .dark { throw InputError(at: "\(Options.tools.theme)", "cannot be dark for a timeline") }
            try figureFile.write(timeline, title: given.pageTitle ?? path, isRing: isRing) { "\($0)" }
        } else if let figure, let figureFile {
            let drawn = try figures.figure(named: figure, at: "\(Options.tools.figure)")
            try write(drawn, to: figureFile, theme: theme ?? .light, size: size)
        } else if isLaTeX || isMarkdown {
            let tables = figures.paperTables.map { $0.titled(given.pageTitle) }
            if tables.isEmpty {
                throw InputError(
                    at: place, found: "records without training runs or benchmarks", expected: "such records")
            }
            let text = tables.map { isLaTeX ? $0.latex : $0.markdown }.joined(separator: "\n")
            try AtomicFile.write(text, to: out, option: "\(Options.output.out)")
        } else if fileByExtension != nil {
            guard let table = figures.runsCSV(targetLoss: given.targetLoss) else {
                throw InputError(
                    at: place, found: "records without training runs",
                    expected: "such runs, or \(Options.tools.figure) to write the numbers of a figure")
            }
            try AtomicFile.write(table, to: out, option: "\(Options.output.out)")
        } else {
            try AtomicFile.write(
                figures.page(theme: theme, targetLoss: given.targetLoss, title: given.pageTitle), to: console.file(out),
                option: "\(Options.output.out)")
            if given.out == nil { console.show("the page is \(out)\n") }
        }
    }

    /// Writes one figure, with the names of --legend and the title that the user has given.
    private func write(_ figure: Figure, to file: FigureFile, theme: FigureTheme, size: FigureSize?) throws {
        var drawn = figure
        if size != nil { drawn = drawn.withSharedLabels }
        if let names = given.legend?.split(separator: ";", omittingEmptySubsequences: false) {
            drawn = try drawn.renamed(names.map(String.init), at: "\(Options.tools.legend)")
        }
        let headings = [given.pageTitle, drawn.heading].compactMap(\.self)
        drawn.heading = headings.isEmpty ? nil : headings.joined(separator: ": ")
        if let size { try file.write(drawn, theme: theme, size: size) } else { try file.write(drawn, theme: theme) }
    }
}
