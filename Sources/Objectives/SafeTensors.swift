internal import Datasets
public import Platform

/// Named tensors of 32- and 64-bit floats with text metadata, in the format of https://github.com/huggingface/safetensors.
@_documentation(visibility: internal)
public struct SafeTensors: Sendable, Equatable {
    /// How numbers are stored in the file. The raw value is the format's name for the type.
    public enum ElementType: String, Sendable {
        case float = "F32"
        case double = "F64"

        var byteCount: Int { self == .float ? 4 : 8 }
    }

    /// A row-major array. The product of its shape is the number of values. In the file, each value is rounded to the tensor's type.
    public struct Tensor: Sendable, Equatable {
        public var shape: [Int]
        public var values: [Double]
        public var type: ElementType

        public init(shape: [Int], values: [Double], type: ElementType = .float) {
            precondition(shape.reduce(1, *) == values.count, "\(values.count) values of shape \(shape)")
            self.shape = shape
            self.values = values
            self.type = type
        }

        /// Makes a vector.
        public init(_ values: [Double], type: ElementType = .float) {
            self.init(shape: [values.count], values: values, type: type)
        }

        fileprivate var byteCount: Int { type.byteCount * values.count }
    }

    public var metadata: [String: String]
    public var tensors: [String: Tensor]

    public init(metadata: [String: String] = [:], tensors: [String: Tensor] = [:]) {
        self.metadata = metadata
        self.tensors = tensors
    }

    /// Returns the bytes of the file. The same content gives the same bytes.
    public func bytes() throws -> [UInt8] {
        // Doubles come first, so that they are aligned to 8 bytes.
        let sorted = tensors.sorted { (-$0.value.type.byteCount, $0.key) < (-$1.value.type.byteCount, $1.key) }
        let stored = sorted.map {
            StoredTensor(name: $0, shape: $1.shape, type: TensorType($1.type.rawValue), byteCount: $1.byteCount)
        }
        var bytes = try SafeTensorsHeader(stored, metadata: metadata).bytes()
        bytes.reserveCapacity(stored.reduce(bytes.count) { $0 + $1.byteCount })
        func append(_ word: some FixedWidthInteger) {
            unsafe withUnsafeBytes(of: word.littleEndian) { unsafe bytes.append(contentsOf: $0) }
        }
        for (_, tensor) in sorted {
            switch tensor.type {
            case .float: for value in tensor.values { append(Float(value).bitPattern) }
            case .double: for value in tensor.values { append(value.bitPattern) }
            }
        }
        return bytes
    }

    /// Writes the file, replacing any file at `path`. `option` is the argument that named it, for errors.
    func write(to path: String, option: String?) throws {
        let bytes = try bytes()
        var file = try AtomicFile(replacing: path, option: option)
        try unsafe file.write(bytes.span.bytes)
        try file.commit()
    }

    /// The text of a metadata key. In errors, `name` stands for the file, and `expected` says what the text should be.
    func text(_ key: String, _ expected: String, _ name: String) throws(InputError) -> String {
        if let found = metadata[key] { return found }
        throw InputError(at: name, found: "no \(key) in the metadata", expected: expected)
    }

    /// Throws unless the metadata name this format, version and kind of model.
    func check(format: String, version: String, kind: String, _ name: String) throws(InputError) {
        for (key, expected) in [("format", format), ("version", version), ("kind", kind)] {
            let found = try text(key, expected, name)
            if found != expected {
                throw InputError(at: name, found: "the \(key) \(found.debugDescription)", expected: expected)
            }
        }
    }

    /// Reads a file, a pipe or, for `-`, standard input.
    public init(contentsOf path: String) throws(InputError) {
        let file = try TextFile(path, expected: SafeTensorsHeader.expectedFile)
        // Drops the zero byte that `TextFile` adds at the end.
        let bytes = try file.contents { $0.count < 9 || SavedModel.isDense($0) }
        try self.init(parsing: bytes.dropLast(), name: path == "-" ? "standard input" : path)
    }

    /// Parses the bytes of a file. `name` is for messages.
    ///
    /// Every tensor must be F32 or F64, no key may be repeated, and the tensors must fill the file without gaps or overlaps, as the format requires.
    public init(parsing bytes: ArraySlice<UInt8>, name: String) throws(InputError) {
        let (header, dataStart) = try SafeTensorsHeader.parse(bytes, name: name)
        let data = bytes.dropFirst(dataStart)
        metadata = header.metadata
        tensors = [:]
        for (tensor, position) in try header.layout(dataBytes: data.count, name: name) {
            guard let type = ElementType(rawValue: tensor.type.description) else {
                throw InputError(
                    at: "\(name), tensor \(tensor.name)", found: "the type \(tensor.type)", expected: "F32 or F64")
            }
            let values = unsafe data.withUnsafeBytes { raw in
                (0..<tensor.count).map { i in
                    let place = position + type.byteCount * i
                    return switch type {
                    case .float:
                        unsafe Double(
                            Float(
                                bitPattern: UInt32(
                                    littleEndian: raw.loadUnaligned(fromByteOffset: place, as: UInt32.self))))
                    case .double:
                        unsafe Double(
                            bitPattern: UInt64(littleEndian: raw.loadUnaligned(fromByteOffset: place, as: UInt64.self)))
                    }
                }
            }
            tensors[tensor.name] = Tensor(shape: tensor.shape, values: values, type: type)
        }
    }
}
