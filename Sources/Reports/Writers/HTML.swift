// Escapes text for HTML pages, and formats tables.

import Platform

/// Parts of HTML pages. Texts from files are escaped, so that they cannot contain markup.
package enum HTML {
    /// The text for use between tags or in a quoted attribute. Control characters are escaped, too.
    package static func escaped(_ text: String) -> String {
        text.printable.replacing(scalar: "&", with: "&amp;").replacing(scalar: "<", with: "&lt;")
            .replacing(scalar: ">", with: "&gt;").replacing(scalar: "\"", with: "&quot;")
    }

    /// The opening tags of a standalone SVG drawing with a white background. `content` has its styles and definitions.
    package static func drawing(_ title: String, width: String, height: String, fontSize: Int, _ content: String)
        -> String
    {
        """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(width) \(height)" \
        font-family="sans-serif" font-size="\(fontSize)">
        <title>\(escaped(title))</title>
        \(content)
        <rect width="100%" height="100%" fill="#fff"/>
        <text x="10" y="22" font-size="14">\(escaped(title))</text>

        """
    }

    /// A table. On a narrow page each row becomes a list, in which every cell has the name of its column.
    package static func table(_ head: [String], _ rows: [[String]]) -> String {
        let titles = head.map { "<th>\(escaped($0))</th>" }.joined()
        func cell(column: String, text: String) -> String {
            let style = text == "-" ? " class=\"none\"" : ""
            return "<td data-column=\"\(escaped(column))\"\(style)>\(escaped(text))</td>"
        }
        let lines = rows.map { row in "<tr>" + zip(head, row).map { cell(column: $0, text: $1) }.joined() + "</tr>\n" }
        return "<table>\n<thead><tr>\(titles)</tr></thead><tbody>\n\(lines.joined())</tbody></table>\n"
    }
}
