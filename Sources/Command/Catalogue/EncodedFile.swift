// Encodes the tensors of a file and decodes them again, for `relaxed codecs --encode-file` and `--decode-file`. It runs
// on the main thread.

import CommandOptions
import Compression
import Datasets
import Platform
import Reporting

/// The tensors that were written to a container or read from it.
struct EncodedFile: JSONRecord {
    private let entries: [TensorContainer.Entry]

    /// Encodes the tensors in the file `path` that `--tensors` selects, and writes them to `out`.
    init(encoding path: String, with codec: CodecConfiguration, to out: String, _ given: GivenOptions) throws {
        let file = try TensorFile(path)
        let largest = try file.floats(matching: given.tensors).tensors.max { $0.count < $1.count }!
        let (tensors, others) = try file.selection(matching: given.tensors)
        try Self.requireMemory(for: largest.shape, at: file.place(of: largest.name))
        let buffer = try PageBuffer<Float>(count: largest.count, hugePages: true)
        var writer = try ContainerWriter(tensorCount: tensors.count, to: Self.create(out))
        var line = ProgressLine(isQuiet: given.quiet != nil)
        for (index, tensor) in tensors.enumerated() {
            line.update(Self.progress(index, of: tensors))
            let (name, type, shape) = (tensor.name, tensor.type.description, tensor.shape)
            guard tensor.isEncodable else {
                try file.withBytes(of: tensor) {
                    try writer.append(unencoded: $0, name: name, type: type, shape: shape)
                }
                continue
            }
            var values = unsafe MutableSpan(_unsafeStart: buffer.pointer, count: tensor.count)
            try file.read(tensor, into: &values)
            try codec.encoding(at: file.place(of: name)) {
                let draw = CodecDraw(seed: given.seed ?? 1, step: UInt64(index))
                try writer.append(values.span, name: name, type: type, shape: shape, codec: codec, draw: draw)
            }
        }
        _ = consume buffer
        line.clear()
        entries = writer.entries
        try writer.finish().commit()
        let copied = entries.filter { $0.codec == nil }.map(\.name)
        if !copied.isEmpty {
            given.note("stored \(Quantity.plural(copied.count, "tensor")) without the codec: \(copied.abridged)")
        }
        if !others.isEmpty { given.note("skipped what is not an array of real numbers: \(others.abridged)") }
    }

    /// Decodes the tensors in the container `path` that `--tensors` selects, and writes them to `out` as float32.
    init(decoding path: String, to out: String, _ given: GivenOptions) throws {
        guard let format = TensorFormat.allCases.first(where: { out.hasSuffix($0.rawValue) }) else {
            throw InputError(
                at: "\(Options.output.out)", found: "\"\(out)\"",
                expected: "a name that ends in " + TensorFormat.allCases.map(\.rawValue).listed("or"))
        }
        let file = try FileBytes(path, expected: TensorContainer.expectedFile)
        let container = try file.withBytes { try TensorContainer(parsing: $0, name: file.name) }
        let names = try given.tensors.map {
            try TensorPattern($0).select(from: container.entries.map(\.name), of: file.name)
        }
        entries = container.entries.filter { names?.contains($0.name) ?? true }
        // Wide elements come first, so that all are aligned.
        let inOrder = try entries.map { (entry: $0, tensor: try Self.decoded($0, of: container)) }
            .sorted { $0.tensor.type.byteCount ?? 1 > $1.tensor.type.byteCount ?? 1 }
        let tensors = inOrder.map(\.tensor)
        let header = try format.header(of: tensors, at: "\(Options.output.out)")
        let largest = entries.filter { $0.codec != nil }.max { $0.count < $1.count }
        if let largest { try Self.requireMemory(for: largest.shape, at: container.place(of: largest)) }
        let buffer = try PageBuffer<Float>(count: largest?.count ?? 0, hugePages: true)
        var target = try Self.create(out)
        try unsafe target.write(header.span.bytes)
        var line = ProgressLine(isQuiet: given.quiet != nil)
        for (index, entry) in inOrder.map(\.entry).enumerated() {
            line.update(Self.progress(index, of: tensors))
            try file.withBytes { bytes in
                guard entry.codec != nil else { return try target.write(bytes.extracting(entry.payload)) }
                var values = unsafe MutableSpan(_unsafeStart: buffer.pointer, count: entry.count)
                try container.decode(entry, from: bytes, into: &values)
                try unsafe target.write(values.span.bytes)
            }
            file.releasePages()
        }
        line.clear()
        try file.checkUnchanged()
        try target.commit()
    }

    /// The tensor that an entry decodes to.
    private static func decoded(_ entry: TensorContainer.Entry, of container: TensorContainer) throws -> StoredTensor {
        let type = entry.codec == nil ? TensorType(entry.type) : .float32
        let bytes = type.byteCount.map { $0 * entry.count } ?? entry.payload.count
        guard entry.codec != nil || bytes == entry.payload.count else {
            throw InputError(
                at: container.place(of: entry), found: "\(entry.payload.count) bytes",
                expected: "\(bytes), for \(type) in the shape \(entry.shape)")
        }
        return StoredTensor(name: entry.name, shape: entry.shape, type: type, byteCount: bytes)
    }

    private static func create(_ out: String) throws -> AtomicFile {
        try AtomicFile(replacing: console.file(out), option: "\(Options.output.out)")
    }

    /// Throws unless a tensor fits into memory with its message and the codec's buffers.
    private static func requireMemory(for shape: [Int], at place: String) throws(InputError) {
        var memory = MemoryEstimate()
        memory.add(3 * 4, times: shape.reduce(1, *))
        try memory.requireFit(at: place, "the shape \(shape)")
    }

    private static func progress(_ index: Int, of tensors: [StoredTensor]) -> ProgressLine.State {
        let sizes = tensors.map { Double($0.byteCount) }
        return ProgressLine.State(
            label: "tensor \(index + 1) of \(tensors.count)",
            fraction: sizes[..<index].reduce(0, +) / max(1, sizes.reduce(0, +)))
    }

    // MARK: Output

    private var encoded: [TensorContainer.Entry] { entries.filter { $0.codec != nil } }
    private var count: Int { encoded.reduce(0) { $0 + $1.count } }
    private var storedBytes: Int { encoded.reduce(0) { $0 + $1.count * (TensorType($1.type).byteCount ?? 4) } }
    private var encodedBytes: Int { encoded.reduce(0) { $0 + $1.payload.count } }
    private var bitsPerValue: Double { 8 * Double(encodedBytes) / Double(count) }

    var json: JSONObject {
        let tensors: [JSONObject] = entries.map {
            [
                "tensor": $0.name, "shape": $0.shape, "type": $0.type, "codec": $0.codec,
                "encodedBytes": $0.payload.count,
            ]
        }
        return [
            "tensors": tensors, "count": count, "storedBytes": storedBytes, "encodedBytes": encodedBytes,
            "bitsPerValue": bitsPerValue,
        ]
    }

    var text: String {
        guard count > 0 else { return "\(Quantity.plural(entries.count, "tensor")) without a codec\n" }
        return """
            \(Quantity.plural(encoded.count, "tensor")), \(Quantity.grouped(count)) values: \
            \(Quantity.bytes(storedBytes)), encoded \(Quantity.bytes(encodedBytes)) \
            (\(Quantity.number(bitsPerValue, digits: 3)) bits per value)
            """.wrapped() + "\n"
    }
}
