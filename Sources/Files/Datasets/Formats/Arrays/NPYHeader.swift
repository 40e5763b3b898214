// Parses the header of a NumPy array, versions 1 to 3. The reading thread uses this code.

internal import Platform

/// The contents of an NPY header. In the file, the header is a Python dictionary that comes after the magic bytes, the
/// version and the header's length.
struct NPYHeader {
    let shape: [Int]
    let type: NumberType
    let isColumnMajor: Bool
    /// The file's type code if it is one of `aliases`; otherwise nil. For an alias, only the element size in `type` is
    /// meaningful.
    let alias: String?

    static let magic: [UInt8] = [0x93] + Array("NUMPY".utf8)

    /// `aliases` lists additional types to accept. It maps their NumPy codes, such as `<V2`, to their sizes in bytes.
    init(name: String, _ bytes: ByteReader, aliases: [String: Int] = [:]) throws(InputError) {
        let header = try Self.readDictionary(from: bytes, name: name)
        func malformed(_ key: String) -> InputError {
            InputError(
                at: name, found: "a header without a usable '\(key)'",
                expected: "{'descr': '<f4', 'fortran_order': False, 'shape': (ROWS, COLUMNS)} or the like")
        }
        guard let description = Self.value(of: "descr", in: header) else { throw malformed("descr") }
        // The description begins with the type code in quotes.
        let code = String(description.dropFirst().prefix { $0 != description.first })
        alias = aliases[code] == nil ? nil : code
        type =
            if let size = aliases[code] { NumberType(kind: .unsigned, byteCount: size) } else {
                try Self.type(description, name: name)
            }
        switch Self.value(of: "fortran_order", in: header).map({ $0.prefix { $0.isLetter } }) {
        case "True": isColumnMajor = true
        case "False": isColumnMajor = false
        default: throw malformed("fortran_order")
        }
        guard let tuple = Self.value(of: "shape", in: header), tuple.first == "(", let end = tuple.firstIndex(of: ")")
        else { throw malformed("shape") }
        var shape: [Int] = []
        for part in tuple[..<end].dropFirst().split(separator: ",") {
            var digits = part.drop { $0 == " " }
            while digits.last == " " { digits.removeLast() }
            if digits.isEmpty { continue }
            // Python 2 writes long integers with an L.
            if digits.last == "L" { digits.removeLast() }
            guard let extent = Int(digits), extent >= 0 else { throw malformed("shape") }
            shape.append(extent)
        }
        self.shape = shape
    }

    /// Reads the magic bytes, the version and the length, and returns the text of the dictionary that follows.
    private static func readDictionary(from bytes: ByteReader, name: String) throws(InputError) -> String {
        let start = try bytes.header(8)
        guard start.starts(with: magic), start.count == 8 else {
            throw InputError(
                at: name, found: start.isEmpty ? "an empty file" : "first bytes \(hexadecimal(start))",
                expected: "a NumPy array: 93 4e 55 4d 50 59")
        }
        let version = start[6]
        guard (1...3).contains(version) else {
            throw InputError(at: name, found: "version \(version) of the NPY format", expected: "version 1, 2 or 3")
        }
        // The length is little-endian. A dictionary of more than 1 MiB is refused.
        let lengthSize = version == 1 ? 2 : 4
        let lengthBytes = try bytes.header(lengthSize)
        let length = lengthBytes.reversed().reduce(0) { $0 << 8 | Int($1) }
        let text = try bytes.header(min(length, 1 << 20))
        guard lengthBytes.count == lengthSize, text.count == length else {
            throw InputError(
                at: name, found: "a header of \(text.count) bytes", expected: "a NumPy header of \(length) bytes")
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// The header of an array in memory. `code` is NumPy's, such as `<f8`.
    init(name: String, code: String, shape: [Int], isColumnMajor: Bool) throws(InputError) {
        type = try Self.type("'\(code)'", name: name)
        self.shape = shape
        self.isColumnMajor = isColumnMajor
        alias = nil
    }

    /// The size of all numbers in bytes. Throws if an extent is negative or the size overflows.
    func byteCount(name: String) throws(InputError) -> Int {
        if shape.allSatisfy({ $0 >= 0 }) {
            // `multiplied` returns `Int.max` after an overflow.
            let bytes = shape.reduce(type.byteCount) { $0.multiplied(by: $1) }
            if bytes < .max { return bytes }
        }
        throw InputError(
            at: name, found: "an array of \(NumberArray.text(shape))", expected: "an array that fits into memory")
    }

    /// The text after `'key':`; nil unless the key occurs exactly once.
    private static func value(of key: String, in header: String) -> Substring? {
        var values: [Substring] = []
        for quote in ["'", "\""] {
            let parts = header.split(separator: "\(quote)\(key)\(quote)", omittingEmptySubsequences: false)
            for part in parts.dropFirst() {
                let rest = header[part.startIndex...].drop { $0 == " " }
                if rest.first == ":" { values.append(rest.dropFirst().drop { $0 == " " }) }
            }
        }
        return values.count == 1 ? values[0] : nil
    }

    /// What the letters of NumPy's other types stand for. Floats are among them only if their size is unusual.
    private static let otherKinds: [Character: String] = [
        "U": "text", "S": "text", "c": "complex numbers", "M": "dates", "m": "durations",
        "f": "floats of another precision", "V": "raw bytes or a type such as bfloat16",
    ]

    /// Parses a quoted code such as `'<f4'`: an optional byte order, a letter for the kind, and the size in bytes.
    private static func type(_ description: Substring, name: String) throws(InputError) -> NumberType {
        let accepted = "numbers: f2, f4, f8, i1 to i8, u1 to u8 or bool"
        guard let quote = description.first, quote == "'" || quote == "\"",
            let end = description.dropFirst().firstIndex(of: quote)
        else { throw InputError(at: name, found: "an array of records", expected: accepted) }
        let code = description[..<end].dropFirst()
        let order = code.first.flatMap { "<>=|".contains($0) ? $0 : nil }
        let kindAndSize = order == nil ? code : code.dropFirst()
        if kindAndSize.first == "O" {
            throw InputError(
                at: name, found: "an array of Python objects (dtype '\(code)'), which holds pickled code",
                expected: accepted)
        }
        let kinds: [Character: NumberType.Kind] = ["f": .real, "i": .signed, "u": .unsigned, "b": .truth]
        let sizes: [NumberType.Kind: [Int]] = [
            .real: [2, 4, 8], .signed: [1, 2, 4, 8], .unsigned: [1, 2, 4, 8], .truth: [1],
        ]
        guard let letter = kindAndSize.first, let kind = kinds[letter], let size = Int(kindAndSize.dropFirst()),
            sizes[kind]!.contains(size)
        else {
            let content = kindAndSize.first.flatMap { otherKinds[$0] }.map { ", which holds \($0)" } ?? ""
            throw InputError(at: name, found: "an array of dtype '\(code)'\(content)", expected: accepted)
        }
        return NumberType(kind: kind, byteCount: size, isBigEndian: order == ">")
    }
}
