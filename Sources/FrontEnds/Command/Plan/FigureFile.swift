// Writes a single figure to the file of --out. Runs on the main thread.

import CommandOptions
import Platform
import Reporting
import SwitchModel

/// The output file of a figure. Its extension selects the format, and standard output gets SVG.
struct FigureFile {
    private let path: String
    /// The drawing's format; nil for CSV.
    let format: Gnuplot.Format?
    /// The option that named the file, for error messages.
    private var option = "\(Options.output.out)"

    /// Returns nil if the name has no known extension.
    init?(named path: String) {
        let pathExtension = path.contains(".") ? path.split(separator: ".").last?.lowercased() ?? "" : ""
        let ending = path == "-" ? "svg" : pathExtension
        self.path = path
        format = Gnuplot.Format(rawValue: ending)
        if format == nil && ending != "csv" { return nil }
    }

    /// Throws if the name has no known extension.
    init(_ path: String) throws(InputError) {
        guard let file = FigureFile(named: path) else {
            throw InputError(
                at: "\(Options.output.out) \(path)", found: "a name without a known format",
                expected: "a name that ends in .svg, .pdf, .png or .csv")
        }
        self = file
    }

    /// Makes the file of --svg if its name asks for PDF or PNG. Returns nil for all other names, which get SVG.
    init?(converting path: String) {
        guard let file = FigureFile(named: path), file.format == .pdf || file.format == .png else { return nil }
        self = file
        option = "\(Options.files.svg)"
    }

    func write(_ figure: Figure, theme: FigureTheme = .light) throws {
        try write(format.map { try Gnuplot.draw(figure, as: $0, theme: theme) } ?? Array(figure.csv.utf8))
    }

    /// Writes a drawing of this size.
    func write(_ figure: Figure, theme: FigureTheme, size: FigureSize) throws {
        try write(Gnuplot.draw(figure, as: format ?? .svg, theme: theme, size: size))
    }

    func write(
        _ timeline: Timeline, title: String, axisEnd: Double = 0, isRing: Bool = false, rank name: (Int) -> String
    ) throws {
        let place = "\(option) \(path)"
        guard let format else {
            throw InputError(at: place, found: "CSV for a timeline", expected: "a name that ends in .svg, .pdf or .png")
        }
        try write(timeline.drawing(as: format, title: title, axisEnd: axisEnd, isRing: isRing, at: place, rank: name))
    }

    func write(svg: String) throws { try write(SVGConverter.convert(svg, to: format ?? .svg)) }

    private func write(_ bytes: [UInt8]) throws {
        var file = try AtomicFile(replacing: console.file(path), option: option)
        try unsafe file.write(bytes.span.bytes)
        try file.commit()
    }

    /// Throws if `path`, which is meant for an HTML page, has the extension of another well-known format, such as
    /// `.docx`.
    static func refuseOtherFormats(_ path: String) throws(InputError) {
        let endings = "doc docx xls xlsx ppt pptx odt ods odp rtf md json tsv jpg jpeg gif webp tif tiff eps ps".split(
            separator: " ")
        guard let ending = endings.first(where: { path.lowercased().hasSuffix("." + $0) }) else { return }
        throw InputError(
            at: "\(Options.output.out) \(path)", found: "the format .\(ending)", expected: "a name such as page.html")
    }
}

extension GivenOptions {
    /// The output path for a verb that can draw only the figure `name`. Nil without --figure. Throws if --figure names
    /// a different figure.
    func file(ofFigure name: String) throws(InputError) -> String? {
        guard let figure = self.figure else { return nil }
        guard figure == name else { throw InputError(at: "\(Options.tools.figure)", unknown: figure, expected: [name]) }
        return self.out ?? name + ".svg"
    }
}
