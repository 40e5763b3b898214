// Encodes the tensors of a file and decodes them again, for `relaxed codecs --encode-file` and `--decode-file`. Runs on
// the main thread. A checkpoint is a model's file of tensors. A container is our file of their encoded messages.

import Benchmarks
import CommandOptions
import Compression
import Datasets
import FoundationEssentials
import Planning
import Platform
import Reporting

/// The tensors that were written to a container or read from it.
struct EncodedFile: JSONRecord {
    private let entries: [TensorContainer.Entry]

    /// Encodes the tensors of the checkpoint `path` that `--tensors` selects, and writes them to `out` with its
    /// metadata.
    ///
    /// A tensor whose numbers the codec refuses, such as a mask with -inf, is stored unchanged. Throws if this leaves
    /// nothing to encode.
    init(encoding path: String, with codec: CodecConfiguration, to out: String, _ given: GivenOptions) throws {
        let checkpoint = try Checkpoint(path)
        try OutputTargets.requireDistinct(
            [("\(Options.output.out)", out), ("\(Options.output.json)", given.json)], from: checkpoint.paths)
        let floats = try checkpoint.floats(matching: given.tensors).tensors
        // `floats(matching:)` throws unless it finds at least one tensor.
        let largest = floats.max { $0.count < $1.count }!
        let (tensors, nonNumeric) = try checkpoint.selection(matching: given.tensors)
        try Self.requireMemory(for: largest.shape, at: checkpoint.file(of: largest).place(of: largest.name))
        let buffer = try PageBuffer<Float>(count: largest.count, hugePages: true)
        // The layout lets decoding restore the checkpoint's shards and metadata. An empty layout is not stored.
        let metadata = try checkpoint.layout == CheckpointLayout() ? nil : checkpoint.layout.bytes()
        var writer = try ContainerWriter(
            tensorCount: tensors.count, metadata: metadata, to: Self.create(out, from: checkpoint.paths))
        var progressLine = ProgressLine(isQuiet: given.quiet != nil)
        var refusals: [(tensor: String, error: InputError)] = []
        for (index, tensor) in tensors.enumerated() {
            progressLine.update(Self.progress(index, of: tensors))
            let name = tensor.name
            let type = tensor.type.description
            let shape = tensor.shape
            let file = try checkpoint.file(of: tensor)
            if tensor.isEncodable {
                var values = unsafe MutableSpan(_unsafeStart: buffer.pointer, count: tensor.count)
                var refusal = try file.convert(tensor, into: &values)
                if refusal == nil {
                    refusal = try codec.refusal(at: file.place(of: name)) {
                        let draw = CodecDraw(seed: given.seed ?? 1, step: UInt64(index))
                        try writer.append(values.span, name: name, type: type, shape: shape, codec: codec, draw: draw)
                    }
                }
                guard let refusal else { continue }
                refusals.append((name, refusal))
            }
            // The tensor has no floats, or its numbers were refused. Store its bytes unchanged.
            try file.withBytes(of: tensor) { try writer.append(unencoded: $0, name: name, type: type, shape: shape) }
        }
        // The loop used the buffer through a raw pointer, so the buffer must live until here.
        _ = consume buffer
        progressLine.clear()
        if refusals.count == floats.count { throw refusals[0].error }
        entries = writer.entries
        try writer.finish().commit()
        for (names, what) in [
            (tensors.filter { !$0.isEncodable }.map(\.name), "without the codec"),
            (refusals.map(\.tensor), "unchanged, because of numbers that are infinite, NaN or too large"),
        ] where !names.isEmpty {
            given.note("stored \(Quantity.plural(names.count, "tensor")) \(what): \(names.abridged)")
        }
        if !nonNumeric.isEmpty { given.note("skipped what is not an array of numbers: \(nonNumeric.abridged)") }
    }

    /// Decodes the tensors that `--tensors` selects from the container at `path`, and writes them to `out`. If `out`
    /// names an index file, the tensors go to shard files in the same folder.
    init(decoding path: String, to out: String, _ given: GivenOptions) throws {
        let option = "\(Options.output.out)"
        let suffix = CheckpointLayout.indexSuffix
        let hasShards = out.hasSuffix(suffix)
        guard let format = hasShards ? .safetensors : TensorFormat.allCases.first(where: { out.hasSuffix($0.rawValue) })
        else {
            throw InputError(
                at: option, found: "\"\(out)\"",
                expected: "a name that ends in " + (TensorFormat.allCases.map(\.rawValue) + [suffix]).listed("or"))
        }
        let file = try FileBytes(path, expected: TensorContainer.expectedFile)
        let container = try file.withBytes { try TensorContainer(parsing: $0, name: file.name) }
        let layout = try Self.layout(of: container, in: file)
        let names = try given.tensors.map {
            try TensorPattern($0).select(from: container.entries.map(\.name), of: file.name)
        }
        entries = container.entries.filter { names?.contains($0.name) ?? true }
        // Put the tensors with the widest element type first, so that all tensors are aligned.
        func elementBytes(_ part: Part) -> Int { part.tensor.type.byteCount ?? 1 }
        let parts: [Part] = try entries.map { ($0, try Self.decoded($0, of: container)) }
            .sorted { elementBytes($0) > elementBytes($1) }
        let targets =
            hasShards
            ? Self.shards(of: parts, layout, stem: out.dropLast(suffix.count))
            : [Target(path: out, metadata: layout.mergedMetadata, parts: parts)]
        try OutputTargets.requireDistinct(
            targets.map { (option, $0.path) } + [("\(Options.output.json)", given.json)],
            from: [path] + given.inputFiles)
        // Existing shards may be replaced only together with their index.
        let createsIndex = hasShards && !FileManager.default.fileExists(atPath: out)
        for target in targets where createsIndex && FileManager.default.fileExists(atPath: target.path) {
            throw InputError(at: target.path, "exists without the index \(out); give \(option) another name")
        }
        let largest = entries.filter { $0.codec != nil }.max { $0.count < $1.count }
        if let largest { try Self.requireMemory(for: largest.shape, at: container.place(of: largest)) }
        let buffer = try PageBuffer<Float>(count: largest?.count ?? 0, hugePages: true)
        var progressLine = ProgressLine(isQuiet: given.quiet != nil)
        let tensors = targets.flatMap(\.tensors)
        var done = 0
        var files = FileSet()
        for target in targets {
            let header = try format.header(of: target.tensors, metadata: target.metadata, at: option)
            var output = try Self.create(target.path, from: [path])
            try unsafe output.write(header.span.bytes)
            for (entry, tensor) in target.parts {
                progressLine.update(Self.progress(done, of: tensors))
                try file.withBytes { bytes in
                    guard entry.codec != nil else { return try output.write(bytes.extracting(entry.payload)) }
                    var values = unsafe MutableSpan(_unsafeStart: buffer.pointer, count: entry.count)
                    try container.decode(entry, from: bytes, into: &values)
                    if let byteFloat = tensor.type.byteFloat {
                        // Convert the values back to the tensor's 8-bit floats.
                        let codes = byteFloat.codes(of: values.span)
                        try unsafe output.write(codes.span.bytes)
                    } else {
                        try unsafe output.write(values.span.bytes)
                    }
                }
                file.releasePages()
                done += 1
            }
            try file.checkUnchanged()
            try files.add(output)
        }
        progressLine.clear()
        if hasShards {
            var output = try Self.create(out, from: [path])
            try output.write(
                String(decoding: layout.index(of: targets.map { (baseName($0.path), $0.tensors) }), as: UTF8.self))
            try files.add(output)
        }
        try files.commit()
    }

    /// An entry of the container, and the tensor that it decodes to.
    private typealias Part = (entry: TensorContainer.Entry, tensor: StoredTensor)

    /// A file that decoding writes.
    private struct Target {
        let path: String
        let metadata: [String: String]
        let parts: [Part]

        var tensors: [StoredTensor] { parts.map(\.tensor) }
    }

    /// The shard files that contain at least one of `parts`. Their names are derived from the index file's name, and
    /// never from text in the container.
    private static func shards(of parts: [Part], _ layout: CheckpointLayout, stem: Substring) -> [Target] {
        let groups = Dictionary(grouping: zip(parts, layout.shardNumbers(of: parts.map(\.entry.name))), by: \.1)
        // Files are named as in `model-00001-of-00004.safetensors`.
        func padded(_ number: Int) -> String {
            String(repeating: "0", count: max(0, 5 - "\(number)".count)) + "\(number)"
        }
        return groups.sorted { $0.key < $1.key }.enumerated().map { index, group in
            Target(
                path: "\(stem)-\(padded(index + 1))-of-\(padded(groups.count)).safetensors",
                metadata: layout.shards[group.key].metadata, parts: group.value.map(\.0))
        }
    }

    private static func layout(of container: TensorContainer, in file: FileBytes) throws -> CheckpointLayout {
        guard let place = container.metadata else { return CheckpointLayout() }
        let text = file.withBytes { unsafe $0.extracting(place).withUnsafeBytes { unsafe Array($0) } }
        return try CheckpointLayout(parsing: text, name: file.name)
    }

    /// The tensor that an entry decodes to. Its type is usually float32. An entry that was not encoded keeps its type.
    /// So does an entry of 8-bit floats, because other programs recognise quantised weights by their type.
    private static func decoded(_ entry: TensorContainer.Entry, of container: TensorContainer) throws -> StoredTensor {
        let storedType = TensorType(entry.type)
        let type = entry.codec == nil || storedType.byteFloat != nil ? storedType : .float32
        let bytes = type.byteCount.map { $0 * entry.count } ?? entry.payload.count
        guard entry.codec != nil || bytes == entry.payload.count else {
            throw InputError(
                at: container.place(of: entry), found: "\(entry.payload.count) bytes",
                expected: "\(bytes), for \(type) in the shape \(entry.shape)")
        }
        return StoredTensor(name: entry.name, shape: entry.shape, type: type, byteCount: bytes)
    }

    private static func create(_ out: String, from sources: [String]) throws -> AtomicFile {
        try AtomicFile(replacing: console.file(out), option: "\(Options.output.out)", copying: sources)
    }

    /// Throws unless a tensor fits into memory with its message and the codec's buffers.
    private static func requireMemory(for shape: [Int], at place: String) throws(InputError) {
        var memory = MemoryEstimate()
        // Allows three floats of 4 bytes for each element.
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

    private var count: Int { entries.reduce(0) { $0 + $1.count } }
    /// The size of the tensors in their original types. An unknown type counts as float32.
    private var storedBytes: Int {
        entries.reduce(0) {
            $0 + ($1.codec == nil ? $1.payload.count : $1.count * (TensorType($1.type).byteCount ?? 4))
        }
    }
    private var encodedBytes: Int { entries.reduce(0) { $0 + $1.payload.count } }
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
        guard entries.contains(where: { $0.codec != nil }) else {
            return "\(Quantity.plural(entries.count, "tensor")) without a codec\n"
        }
        return """
            \(Quantity.plural(entries.count, "tensor")), \(Quantity.grouped(count)) values: \
            \(Quantity.bytes(storedBytes)), encoded \(Quantity.bytes(encodedBytes)) \
            (\(Quantity.number(bitsPerValue, digits: 3)) bits per value)
            """.wrapped() + "\n"
    }
}
