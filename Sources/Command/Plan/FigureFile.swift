// Writes a single figure to the file of --out. It runs on the main thread.

import CommandOptions
import Platform
import Reporting

/// The file of a figure. The ending of its name selects the format, and standard output gets SVG.
struct FigureFile {
    private let path: String
    /// Nil for CSV.
    private let format: Gnuplot.Format?

    /// Nil if the name has no known ending.
    init?(named path: String) {
        let ending = path == "-" ? "svg" : path.contains(".") ? path.split(separator: ".").last?.lowercased() ?? "" : ""
        self.path = path
        format = Gnuplot.Format(rawValue: ending)
        if format == nil && ending != "csv" { return nil }
    }

    /// Throws if the name has no known ending.
    init(_ path: String) throws(InputError) {
        guard let file = FigureFile(named: path) else {
            throw InputError(
                at: "\(Options.output.out) \(path)", found: "a name without a known format",
                expected: "a name that ends in .svg, .pdf, .png or .csv")
        }
        self = file
    }

    func write(_ figure: Figure, theme: FigureTheme = .light) throws {
        let bytes = try format.map { try Gnuplot.draw(figure, as: $0, theme: theme) } ?? Array(figure.csv.utf8)
        var file = try AtomicFile(replacing: console.file(path), option: "\(Options.output.out)")
        try unsafe file.write(bytes.span.bytes)
        try file.commit()
    }
}

extension GivenOptions {
    /// The file for the only figure that a verb can draw; nil without --figure. Throws if --figure names another one.
    func file(ofFigure name: String) throws(InputError) -> String? {
        guard let figure = self.figure else { return nil }
        guard figure == name else { throw InputError(at: "\(Options.tools.figure)", unknown: figure, expected: [name]) }
        return self.out ?? name + ".svg"
    }
}
