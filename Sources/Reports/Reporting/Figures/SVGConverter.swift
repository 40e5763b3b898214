// Converts SVG to PDF and PNG with the program rsvg-convert.

package import Platform

/// Converts the drawings that do not come from gnuplot.
package enum SVGConverter {
    /// Converts `svg` to the content of a file in `format`. A PNG has two pixels for each unit of the SVG.
    ///
    /// Throws `InputError` if rsvg-convert is needed and not installed, and `FileWriteError` if it fails.
    package static func convert(_ svg: String, to format: Gnuplot.Format) throws -> [UInt8] {
        if format == .svg { return Array(svg.utf8) }
        let program = DrawingProgram(
            name: "rsvg-convert", arguments: ["--format", format.rawValue, "--zoom", format == .png ? "2" : "1"],
            installation: "`apt install librsvg2-bin`, or without root `conda install librsvg`; SVG does not need it")
        return try program.run(svg, as: format)
    }

    /// Throws if `format` needs rsvg-convert, and it is not installed. A command calls it before a long run.
    package static func check(_ format: Gnuplot.Format) throws(InputError) {
        do {
            _ = try convert(#"<svg xmlns="http://www.w3.org/2000/svg" width="1" height="1"/>"#, to: format)
        } catch {
            // Other failures, such as a full disk, are reported when the real drawing is made.
            if let error = error as? InputError { throw error }
        }
    }
}
