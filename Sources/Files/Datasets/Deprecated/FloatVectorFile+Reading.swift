// Reads files with one vector of float32. Only programs written against earlier versions do that.

public import Platform

extension FloatVectorFile {
    private static let expected = "raw little-endian float32 numbers, or a NumPy array '<f4' of one dimension"
    /// The first bytes of NumPy's format.
    private static let magic: [UInt8] = [0x93] + "NUMPY".utf8

    /// The finite numbers of `path`, or of standard input for `-`: raw, or an NPY file of a one-dimensional `<f4`
    /// array.
    ///
    /// Throws `InputError` if an element is not finite, or if the file has another format. A file named `.f32` is raw
    /// even if its first bytes are those of another format.
    public static func read(_ path: String) throws(InputError) -> [Float] {
        // `contents` appends a zero byte.
        let bytes = try TextFile(path, expected: "a file of \(expected)").contents().dropLast()
        let name = path == "-" ? "standard input" : path
        let isNumPy = bytes.starts(with: magic)
        if !isNumPy, !path.lowercased().hasSuffix(".f32"), let format = BinaryFormat.name(of: bytes) {
            throw InputError(
                at: name, found: "\(format) data",
                expected:
                    "raw float32 numbers, or a NumPy array: save one with numpy.save(FILE, x.ravel().astype('<f4')). "
                    + "A file named .f32 is always read as numbers")
        }
        let content = isNumPy ? try numPyContent(bytes, name: name) : bytes
        guard content.count.isMultiple(of: 4), !content.isEmpty else {
            throw InputError(at: name, found: "\(content.count) bytes", expected: expected)
        }
        var values: [Float] = []
        values.reserveCapacity(content.count / 4)
        for at in stride(from: content.startIndex, to: content.endIndex, by: 4) {
            let word = (0..<4).reduce(UInt32(0)) { $0 | UInt32(content[at + $1]) << (8 * $1) }
            let value = Float(bitPattern: word)
            guard value.isFinite else {
                throw InputError(at: "\(name), element \(values.count)", found: "\(value)", expected: "a finite number")
            }
            values.append(value)
        }
        return values
    }

    /// The numbers after the header of an NPY file of version 1, 2 or 3. The header must have the type `<f4` and the
    /// right length.
    private static func numPyContent(_ bytes: ArraySlice<UInt8>, name: String) throws(InputError) -> ArraySlice<UInt8> {
        let start = bytes.startIndex + magic.count
        guard bytes.count > 12, (1...3).contains(bytes[start]) else {
            throw InputError(at: name, found: "an incomplete or unknown NumPy header", expected: expected)
        }
        let lengthBytes = bytes[start] == 1 ? 2 : 4
        let length = (0..<lengthBytes).reduce(0) { $0 | Int(bytes[start + 2 + $1]) << (8 * $1) }
        let text = bytes[(start + 2 + lengthBytes)...].prefix(length)
        let content = bytes[text.endIndex...]
        let head = String(decoding: text, as: UTF8.self).filter { $0 != " " && $0 != "\n" }
        guard head.contains("'descr':'<f4'"),
            ["", "L"].contains(where: { head.contains("'shape':(\(content.count / 4)\($0),)") })
        else {
            let shown = head.filter { !$0.isNewline }.prefix(100)
            throw InputError(at: name, found: "a NumPy array \(shown)", expected: expected)
        }
        return content
    }
}
