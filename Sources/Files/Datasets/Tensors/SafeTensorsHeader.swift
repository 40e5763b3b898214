// Parses and writes the header of a safetensors file (https://github.com/huggingface/safetensors).

internal import FoundationEssentials
package import Platform

/// The JSON object that lists the tensors of a file. Its length comes before it, in 8 bytes, and the elements follow
/// it.
package struct SafeTensorsHeader: Sendable {
    package var metadata: [String: String] { content.metadata }
    private var content = Content()

    static let metadataKey = "__metadata__"
    package static let expectedFile = "a complete safetensors file"

    /// The header for tensors whose elements are stored in this order.
    package init(_ tensors: [StoredTensor], metadata: [String: String] = [:]) {
        content.metadata = metadata
        var end = 0
        for tensor in tensors {
            content.entries[tensor.name] = TensorEntry(
                dtype: tensor.type.description, shape: tensor.shape, dataOffsets: [end, end + tensor.byteCount])
            end += tensor.byteCount
        }
    }

    private init(_ content: Content) { self.content = content }

    /// Whether a file begins with a little-endian length below 2^32 in 8 bytes, and then with a JSON object.
    static func begins(_ head: [UInt8]) -> Bool {
        head.count > 8 && head[4..<8].allSatisfy { $0 == 0 } && head[8] == UInt8(ascii: "{")
    }

    /// The bytes before the elements. The same content gives the same bytes.
    package func bytes() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var text = try Array(encoder.encode(content))
        // Spaces after the header align the tensors to 8 bytes.
        text += [UInt8](repeating: UInt8(ascii: " "), count: (8 - text.count % 8) % 8)
        return (0..<8).map { UInt8(truncatingIfNeeded: text.count >> (8 * $0)) } + text
    }

    /// The header of the file `bytes`, and the number of bytes before the elements. `name` is for messages.
    package static func parse(_ bytes: some RandomAccessCollection<UInt8>, name: String) throws(InputError) -> (
        header: Self, dataStart: Int
    ) {
        guard bytes.count >= 8 else {
            throw InputError(at: name, found: "\(bytes.count) bytes", expected: expectedFile)
        }
        let length = bytes.prefix(8).reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        // The format allows 100 MB.
        guard length <= min(bytes.count - 8, 100_000_000) else {
            throw InputError(
                at: name, found: "a header of \(length) bytes in a file of \(bytes.count)", expected: expectedFile)
        }
        let text = Array(bytes.dropFirst(8).prefix(Int(length)))
        guard let content = try? JSONDecoder().decode(Content.self, from: Data(text)) else {
            throw InputError(at: name, found: "a header that is not a JSON object of tensors", expected: expectedFile)
        }
        return (Self(content), 8 + text.count)
    }

    /// The tensors in the order of the file, each with its offset from the first element.
    ///
    /// Throws unless they fill the `dataBytes` after the header without gaps or overlaps, as the format requires.
    package func layout(dataBytes: Int, name: String) throws(InputError) -> [(tensor: StoredTensor, offset: Int)] {
        func sortKey(_ key: String, _ entry: TensorEntry) -> (Int, Int, String) {
            (entry.dataOffsets.first ?? 0, entry.dataOffsets.last ?? 0, key)
        }
        let inOrder = content.entries.sorted { sortKey($0.key, $0.value) < sortKey($1.key, $1.value) }
        var layout: [(StoredTensor, Int)] = []
        var position = 0
        for (key, entry) in inOrder {
            let place = "\(name), tensor \(key)"
            let type = TensorType(entry.dtype)
            let offsets = entry.dataOffsets
            guard offsets.count == 2, offsets[0] == position, offsets[1] >= position, offsets[1] <= dataBytes else {
                throw InputError(
                    at: place, found: "the offsets \(offsets)",
                    expected: "[\(position), …], at most \(dataBytes), in \(Self.expectedFile)")
            }
            let bytes = offsets[1] - position
            // The size of an unknown type cannot be checked.
            guard let count = StoredTensor.elements(of: entry.shape),
                type.byteCount.map({ $0 * count == bytes }) ?? true
            else {
                throw InputError(
                    at: place, found: "the shape \(entry.shape) for \(bytes) bytes",
                    expected: type.byteCount.map { "\($0) bytes for each element" } ?? Self.expectedFile)
            }
            layout.append((StoredTensor(name: key, shape: entry.shape, type: type, byteCount: bytes), position))
            position = offsets[1]
        }
        guard position == dataBytes else {
            throw InputError(
                at: name, found: "\(dataBytes - position) bytes that belong to no tensor", expected: Self.expectedFile)
        }
        return layout
    }
}

private struct TensorEntry: Codable {
    let dtype: String
    let shape: [Int]
    /// Where the tensor's bytes begin and end, counted from the end of the header.
    let dataOffsets: [Int]

    enum CodingKeys: String, CodingKey {
        case dtype
        case shape
        case dataOffsets = "data_offsets"
    }
}

/// The header's JSON object, in which the metadata and the tensors are keys at the same level.
private struct Content: Codable {
    var metadata: [String: String] = [:]
    var entries: [String: TensorEntry] = [:]

    private static let metadataKey = StringKey(stringValue: SafeTensorsHeader.metadataKey)

    init() {}

    init(from decoder: any Swift.Decoder) throws {
        let container = try decoder.container(keyedBy: StringKey.self)
        metadata = try container.decodeIfPresent([String: String].self, forKey: Self.metadataKey) ?? [:]
        for key in container.allKeys where key.stringValue != SafeTensorsHeader.metadataKey {
            entries[key.stringValue] = try container.decode(TensorEntry.self, forKey: key)
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: StringKey.self)
        if !metadata.isEmpty { try container.encode(metadata, forKey: Self.metadataKey) }
        for (name, entry) in entries { try container.encode(entry, forKey: StringKey(stringValue: name)) }
    }
}
