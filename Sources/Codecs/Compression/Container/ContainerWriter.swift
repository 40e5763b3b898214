// Writes a container of encoded tensors to a file or to memory, one tensor at a time. Only one thread at a time uses an
// instance.

package import Platform

/// A destination for bytes.
package protocol ByteSink: ~Copyable {
    /// Appends all of `bytes`.
    mutating func write(_ bytes: RawSpan) throws
}

extension AtomicFile: ByteSink {}

extension [UInt8]: ByteSink {
    package mutating func write(_ bytes: RawSpan) { unsafe bytes.withUnsafeBytes { unsafe append(contentsOf: $0) } }
}

/// Writes the format that `TensorContainer` describes. After an error, the output is not a valid container.
package struct ContainerWriter<Sink: ByteSink & ~Copyable>: ~Copyable {
    /// The tensors written so far.
    package private(set) var entries: [TensorContainer.Entry] = []
    private var sink: Sink
    private let tensorCount: Int
    private let metadata: [UInt8]?
    private var byteCount = 0
    private var checksum = CRC32()

    /// Begins a container of exactly `tensorCount` tensors, whose names must differ. `metadata` is a JSON text.
    package init(tensorCount: Int, metadata: [UInt8]? = nil, to sink: consuming Sink) throws {
        self.sink = sink
        self.tensorCount = tensorCount
        self.metadata = metadata
        // The metadata is stored as one more tensor.
        try write(TensorContainer.start(tensorCount: tensorCount + (metadata == nil ? 0 : 1)))
    }

    /// Encodes a row-major tensor. `type` names the type from which the floats were converted.
    ///
    /// Throws `InputError` if the codec does not suit the shape, and `CodecError` if it refuses the values.
    package mutating func append(
        _ values: Span<Float>, name: String, type: String, shape: [Int], codec configuration: CodecConfiguration,
        draw: CodecDraw
    ) throws {
        let codec = try configuration.makeCodec(shape: shape)
        guard values.count == codec.count else {
            throw CodecError.wrongCount(found: values.count, expected: codec.count)
        }
        // Store an empty tensor without a codec name. The name could include settings that are invalid when it is
        // parsed again.
        guard values.count > 0 else { return try append(unencoded: RawSpan(), name: name, type: "F32", shape: shape) }
        let message = try PageBuffer<UInt8>(count: codec.maximumEncodedBytes, hugePages: true)
        var space = unsafe MutableRawSpan(_unsafeStart: message.pointer, byteCount: message.count)
        let length = try codec.encode(values, draw: draw, into: &space)
        try append(space.bytes.extracting(first: length), name: name, type: type, shape: shape, codec: codec.name)
        _ = consume message  // keeps the memory behind `space` alive until here
    }

    /// Stores the little-endian, row-major elements of a tensor as they are.
    package mutating func append(unencoded bytes: RawSpan, name: String, type: String, shape: [Int]) throws {
        try append(bytes, name: name, type: type, shape: shape, codec: nil)
    }

    /// Writes the metadata and the checksum, and returns the sink.
    package consuming func finish() throws -> Sink {
        precondition(entries.count == tensorCount, "\(entries.count) of \(tensorCount) tensors")
        if let text = metadata {
            try unsafe append(
                unencoded: text.span.bytes, name: "__metadata__", type: TensorContainer.metadataType,
                shape: [text.count])
        }
        try write(TensorContainer.end(checksum))
        return sink
    }

    private mutating func append(_ payload: RawSpan, name: String, type: String, shape: [Int], codec: String?) throws {
        try write(TensorContainer.head(name: name, type: type, codec: codec, shape: shape, bytes: payload.byteCount))
        entries.append(
            TensorContainer.Entry(
                name: name, type: type, codec: codec, shape: shape, payload: byteCount..<byteCount + payload.byteCount))
        try write(payload)
    }

    private mutating func write(_ bytes: [UInt8]) throws { try unsafe write(bytes.span.bytes) }

    private mutating func write(_ bytes: RawSpan) throws {
        checksum.add(bytes)
        byteCount += bytes.byteCount
        try sink.write(bytes)
    }
}

extension TensorContainer {
    static func start(tensorCount: Int) -> [UInt8] { magic + littleEndian(version) + littleEndian(tensorCount) }

    /// The part of a tensor before its payload of `bytes` bytes.
    static func head(name: String, type: String, codec: String?, shape: [Int], bytes: Int) -> [UInt8] {
        let texts: [String] = [name, type, codec ?? ""]
        let numbers: [Int] = [shape.count] + shape + [bytes]
        return texts.flatMap { littleEndian($0.utf8.count) + $0.utf8 } + numbers.flatMap { littleEndian($0) }
    }

    static func end(_ checksum: CRC32) -> [UInt8] { littleEndian(Int(checksum.value), bytes: 4) }

    private static func littleEndian(_ value: Int, bytes: Int = 8) -> [UInt8] {
        (0..<bytes).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
    }
}
