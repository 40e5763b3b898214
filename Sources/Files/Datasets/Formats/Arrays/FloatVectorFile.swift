// Writes files with one vector of float32.

internal import Platform

/// A file of little-endian float32 numbers (`.f32`).
package enum FloatVectorFile {
    /// Writes the numbers without a header. Other programs never see a partial file, because `AtomicFile` writes it.
    package static func write(_ values: [Float], to path: String, option: String? = nil) throws {
        let words = values.map(\.bitPattern.littleEndian)
        var file = try AtomicFile(replacing: path, option: option)
        try unsafe file.write(words.span.bytes)
        try file.commit()
    }
}
