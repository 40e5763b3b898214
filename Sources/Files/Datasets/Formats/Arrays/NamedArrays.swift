// Gives the readers one view of an NPZ file and of a program's arrays. The reading thread uses this code.

internal import Platform

/// Arrays with names.
protocol NamedArrays {
    /// The name of the file or of the program's arrays, for messages.
    var name: String { get }
    /// Calls `body` with each array, which it can read once, and only during that call.
    func forEachArray(_ body: (NamedArray) throws(InputError) -> Void) throws(InputError)
}

extension NamedArrays {
    func arrayNames() throws(InputError) -> [String] {
        var keys: [String] = []
        try forEachArray { keys.append($0.key) }
        return keys
    }
}

/// One array of `NamedArrays`, whose numbers have not been read yet.
struct NamedArray {
    enum Content {
        /// An NPY file.
        case file(any Decoder)
        case memory(RawArray)
    }

    let key: String
    /// `NamedArrays.name` and the key, for messages.
    let name: String
    let content: Content

    init(_ key: String, of whole: String, _ content: Content) {
        self.key = key
        name = "\(whole): \(key)"
        self.content = content
    }

    /// The numbers in row-major order. With `asLabels`, integers keep all their digits.
    func numbers(asLabels: Bool = false) throws(InputError) -> NumberArray {
        switch content {
        case .file(let decoder): try DenseReader.array(name, .npy, ByteReader(decoder), asLabels: asLabels)
        case .memory(let array):
            try NumberArray.read(
                name, shape: array.header.shape, type: array.header.type, isColumnMajor: array.header.isColumnMajor,
                asLabels: asLabels, from: ByteReader(array))
        }
    }

    /// The numbers in the type and order in which they are stored.
    func raw() throws(InputError) -> RawArray {
        switch content {
        case .file(let decoder): try RawArray(name, reading: ByteReader(decoder))
        case .memory(let array): array
        }
    }
}

extension ZipFile: NamedArrays {
    func forEachArray(_ body: (NamedArray) throws(InputError) -> Void) throws(InputError) {
        let archive = try ZipArchive(self)
        while let key = try archive.nextArray() { try body(NamedArray(key, of: name, .file(archive))) }
    }
}
