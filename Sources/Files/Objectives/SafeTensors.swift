internal import Datasets
package import Platform

/// Named tensors of 32- and 64-bit floats with text metadata, in the format of
/// https://github.com/huggingface/safetensors.
package struct SafeTensors: Sendable, Equatable {
    /// How numbers are stored in the file. The raw value is the format's name for the type.
    package enum ElementType: String, Sendable {
        case float = "F32"
        case double = "F64"

        var byteCount: Int { self == .float ? 4 : 8 }
    }

    /// A row-major array. The product of its shape is the number of values. In the file, each value is rounded to the
    /// tensor's type.
    package struct Tensor: Sendable, Equatable {
        var shape: [Int]
        package var type: ElementType
        private var storage: Storage

        /// Floats stay floats, because a large model would take twice the memory as doubles.
        private enum Storage {
            case floats(ArraySlice<Float>)
            case doubles([Double])
        }

        /// For a tensor of floats, each access makes a copy.
        package var values: [Double] {
            get {
                switch storage {
                case .doubles(let values): values
                case .floats(let floats): Blocks.elements(of: floats.count) { Double(floats[floats.startIndex + $0]) }
                }
            }
            set { storage = .doubles(newValue) }
        }

        /// The values, rounded to floats.
        var floats: ArraySlice<Float> {
            switch storage {
            case .doubles(let values): Blocks.elements(of: values.count) { Float(values[$0]) }[...]
            case .floats(let floats): floats
            }
        }

        package static func == (a: Tensor, b: Tensor) -> Bool {
            a.shape == b.shape && a.type == b.type && a.values == b.values
        }

        package init(shape: [Int], values: [Double], type: ElementType = .float) {
            precondition(shape.reduce(1, *) == values.count, "\(values.count) values of shape \(shape)")
            self.shape = shape
            storage = .doubles(values)
            self.type = type
        }

        /// Makes a vector.
        package init(_ values: [Double], type: ElementType = .float) {
            self.init(shape: [values.count], values: values, type: type)
        }

        fileprivate var byteCount: Int { type.byteCount * shape.reduce(1, *) }

        init(shape: [Int], floats: ArraySlice<Float>) {
            precondition(shape.reduce(1, *) == floats.count, "\(floats.count) values of shape \(shape)")
            self.shape = shape
            storage = .floats(floats)
            type = .float
        }

        /// Passes the values to `body` as the bytes of the file. Both the file and the processor are little-endian.
        fileprivate func withBytes(_ body: (RawSpan) throws -> Void) rethrows {
            switch type {
            case .float: try unsafe floats.withUnsafeBytes { try unsafe body($0.bytes) }
            case .double: try unsafe values.withUnsafeBytes { try unsafe body($0.bytes) }
            }
        }
    }

    package var metadata: [String: String]
    package var tensors: [String: Tensor]

    package init(metadata: [String: String] = [:], tensors: [String: Tensor] = [:]) {
        self.metadata = metadata
        self.tensors = tensors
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
    package func write(to path: String, option: String?) throws {
        let (header, tensors) = try parts()
        var file = try AtomicFile(replacing: path, option: option)
        try unsafe file.write(header.span.bytes)
        for tensor in tensors { try tensor.withBytes { try file.write($0) } }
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

    /// Parses the bytes of a file. `name` is for messages.
    ///
    /// Every tensor must be F32 or F64, no key may be repeated, and the tensors must fill the file without gaps or
    /// overlaps, as the format requires.
    package init(parsing bytes: ArraySlice<UInt8>, name: String) throws(InputError) {
        // Estimate the memory before the header is parsed. Its little-endian length fits into the first 4 of 8 bytes.
        let statedLength = bytes.prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
        let headerBytes = min(bytes.count, statedLength)
        var memory = MemoryEstimate(ofNamesIn: bytes.prefix(headerBytes))
        memory.add(bytes.count)
        try memory.requireFit(at: name, "a model")
        let (header, dataStart) = try SafeTensorsHeader.parse(bytes, name: name)
        let data = bytes.dropFirst(dataStart)
        metadata = header.metadata
        tensors = [:]
        for (tensor, position) in try header.layout(dataBytes: data.count, name: name) {
            guard let type = ElementType(rawValue: tensor.type.description) else {
                throw InputError(
                    at: "\(name), tensor \(tensor.name)", found: "the type \(tensor.type)", expected: "F32 or F64")
            }
            func elements<Element: BitwiseCopyable>() -> [Element] {
                unsafe data.withUnsafeBytes { raw in
                    Blocks.elements(of: tensor.count) {
                        unsafe raw.loadUnaligned(fromByteOffset: position + type.byteCount * $0, as: Element.self)
                    }
                }
            }
            tensors[tensor.name] =
                switch type {
                case .float: Tensor(shape: tensor.shape, floats: elements()[...])
                case .double: Tensor(shape: tensor.shape, values: elements(), type: type)
                }
        }
    }
}
