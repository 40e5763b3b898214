internal import Datasets
public import Platform

/// Named tensors of 32- and 64-bit floats with text metadata, in the format of
/// https://github.com/huggingface/safetensors.
@_documentation(visibility: internal)
public struct SafeTensors: Sendable, Equatable {
    /// How numbers are stored in the file. The raw value is the format's name for the type.
    public enum ElementType: String, Sendable {
        case float = "F32"
        case double = "F64"

        var byteCount: Int { self == .float ? 4 : 8 }
    }

    /// A row-major array. The product of its shape is the number of values. In the file, each value is rounded to the
    /// tensor's type.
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

        /// Makes a tensor of some floats.
        init(shape: [Int], floats: ArraySlice<Float>) {
            let values: [Double] = unsafe Blocks.array(of: floats.count) { block, values in
                for k in block { unsafe values[k] = Double(floats[floats.startIndex + k]) }
            }
            self.init(shape: shape, values: values)
        }

        /// The values as bytes, in the format of the file.
        fileprivate var bytes: [UInt8] {
            let size = type.byteCount
            return unsafe Blocks.array(of: byteCount, length: size * Blocks.usualLength) { block, start in
                let bytes = UnsafeMutableRawPointer(start)
                let own = block.lowerBound / size..<block.upperBound / size
                switch type {
                case .float:
                    for k in own {
                        unsafe bytes.storeBytes(
                            of: Float(values[k]).bitPattern.littleEndian, toByteOffset: 4 * k, as: UInt32.self)
                    }
                case .double:
                    for k in own {
                        unsafe bytes.storeBytes(
                            of: values[k].bitPattern.littleEndian, toByteOffset: 8 * k, as: UInt64.self)
                    }
                }
            }
        }
    }

    public var metadata: [String: String]
    public var tensors: [String: Tensor]

    public init(metadata: [String: String] = [:], tensors: [String: Tensor] = [:]) {
        self.metadata = metadata
        self.tensors = tensors
    }

    /// Returns the bytes of the file. The same content gives the same bytes.
    public func bytes() throws -> [UInt8] {
        let (header, tensors) = try parts()
        return tensors.reduce(into: header) { $0 += $1.bytes }
    }

    /// The bytes of the header, and the tensors in the order of the file.
    private func parts() throws -> (header: [UInt8], tensors: [Tensor]) {
        // Doubles come first, so that they are aligned to 8 bytes.
        let sorted = tensors.sorted { (-$0.value.type.byteCount, $0.key) < (-$1.value.type.byteCount, $1.key) }
        let stored = sorted.map {
            StoredTensor(name: $0, shape: $1.shape, type: TensorType($1.type.rawValue), byteCount: $1.byteCount)
        }
        return (try SafeTensorsHeader(stored, metadata: metadata).bytes(), sorted.map(\.value))
    }

    /// Writes the file, replacing any file at `path`. `option` is the argument that named it, for errors.
    func write(to path: String, option: String?) throws {
        let (header, tensors) = try parts()
        var file = try AtomicFile(replacing: path, option: option)
        try unsafe file.write(header.span.bytes)
        for tensor in tensors {
            let bytes = tensor.bytes
            try unsafe file.write(bytes.span.bytes)
        }
        try file.commit()
    }

    /// Returns the metadata value for `key`, or throws if it is missing. `name` (the file) and `expected` (a
    /// description of the value) are for the error.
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
    /// Every tensor must be F32 or F64, no key may be repeated, and the tensors must fill the file without gaps or
    /// overlaps, as the format requires.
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
            let values: [Double] = unsafe data.withUnsafeBytes { raw in
                unsafe Blocks.array(of: tensor.count) { block, values in
                    switch type {
                    case .float:
                        for k in block {
                            let bits = unsafe raw.loadUnaligned(fromByteOffset: position + 4 * k, as: UInt32.self)
                            unsafe values[k] = Double(Float(bitPattern: UInt32(littleEndian: bits)))
                        }
                    case .double:
                        for k in block {
                            let bits = unsafe raw.loadUnaligned(fromByteOffset: position + 8 * k, as: UInt64.self)
                            unsafe values[k] = Double(bitPattern: UInt64(littleEndian: bits))
                        }
                    }
                }
            }
            tensors[tensor.name] = Tensor(shape: tensor.shape, values: values, type: type)
        }
    }
}
