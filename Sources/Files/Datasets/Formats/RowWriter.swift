// Writes data sets as text. The main thread uses this code.

package import Platform

/// Writes rows to a file, in pieces of about 4 MiB.
package struct RowWriter: ~Copyable {
    private var file: AtomicFile
    private var text = ""

    package init(_ file: consuming AtomicFile) { self.file = file }

    package mutating func add(_ line: String) throws {
        text += line
        if text.utf8.count > 1 << 22 {
            try file.write(text)
            text = ""
        }
    }

    /// Adds a row of LIBSVM text. Indices are counted from 0 here, and from 1 in the file.
    package mutating func addSparse(_ label: Label, _ nonzeros: [(index: Int, value: Double)]) throws {
        try add(label.text + nonzeros.map { " \($0.index + 1):\($0.value.shortest)" }.joined() + "\n")
    }

    package consuming func commit() throws {
        try file.write(text)
        try file.commit()
    }
}

extension Double {
    /// The shortest text that parses back to this number, such as `3` or `0.1`. If Float represents the number exactly,
    /// the text only needs to parse back to the same Float.
    package var shortest: String {
        if self == rounded() && magnitude < 1e15 { return "\(Int(self))" }
        let float = Float(self)
        return Double(float) == self ? "\(float)" : "\(self)"
    }
}
