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
            content.entries[tensor.name] = Entry(
                dtype: tensor.type.description, shape: tensor.shape, dataOffsets: [end, end + tensor.byteCount])
            end += tensor.byteCount
        }
    }

    private init(_ content: Content) { self.content = content }

    /// The bytes before the elements. The same content gives the same bytes.
    package func bytes() throws -> [UInt8] {
        var text = try content.jsonOnAllCores() ?? content.json()
        // Spaces after the header align the tensors to 8 bytes.
        text += [UInt8](repeating: UInt8(ascii: " "), count: (8 - text.count % 8) % 8)
        return (0..<8).map { UInt8(truncatingIfNeeded: text.count >> (8 * $0)) } + text
    }

    /// The header of the file `bytes`, and the number of bytes before the elements. No key may be repeated. `name` is
    /// for messages.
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
        guard let (content, outline) = Content.decodingOnAllCores(text) ?? Content(json: text).map({ ($0, text) })
        else {
            throw InputError(at: name, found: "a header that is not a JSON object of tensors", expected: expectedFile)
        }
        if let key = JSONKeys.duplicate(in: outline) {
            throw InputError(
                at: name, found: "two keys \"\(key)\" in one object of its header", expected: "each key once")
        }
        return (Self(content), 8 + text.count)
    }

    /// The tensors in the order of the file, each with its offset from the first element.
    ///
    /// Throws unless they fill the `dataBytes` after the header without gaps or overlaps, as the format requires.
    package func layout(dataBytes: Int, name: String) throws(InputError) -> [(tensor: StoredTensor, offset: Int)] {
        let inOrder = content.entries.sorted {
            ($0.value.dataOffsets.first ?? 0, $0.value.dataOffsets.last ?? 0, $0.key)
                < ($1.value.dataOffsets.first ?? 0, $1.value.dataOffsets.last ?? 0, $1.key)
        }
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
            guard let count = StoredTensor.elements(of: entry.shape),
                type.byteCount.map({ $0 * count }) ?? bytes == bytes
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

private struct Entry: Codable {
    let dtype: String
    let shape: [Int]
    let dataOffsets: [Int]

    enum CodingKeys: String, CodingKey {
        case dtype
        case shape
        case dataOffsets = "data_offsets"
    }
}

private struct Content: Codable {
    var metadata: [String: String] = [:]
    var entries: [String: Entry] = [:]

    /// A key of the header: `__metadata__`, or the name of a tensor.
    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }
        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }

        static let metadata = Key(stringValue: SafeTensorsHeader.metadataKey)
    }

    init() {}

    init(from decoder: any Swift.Decoder) throws {
        let container = try decoder.container(keyedBy: Key.self)
        metadata = try container.decodeIfPresent([String: String].self, forKey: .metadata) ?? [:]
        for key in container.allKeys where key.stringValue != Key.metadata.stringValue {
            entries[key.stringValue] = try container.decode(Entry.self, forKey: key)
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Key.self)
        if !metadata.isEmpty { try container.encode(metadata, forKey: .metadata) }
        for (name, entry) in entries { try container.encode(entry, forKey: Key(stringValue: name)) }
    }
}

// The metadata of a ratings model holds the names of all users and items in very long strings, which Foundation
// converts slowly. So Foundation handles only an outline of the JSON, in which each long string is replaced by a
// marker. The long strings are converted separately, on all cores.
extension Content {
    private static let longBytes = 1 << 16

    private static func marker(_ number: Int) -> String { "long text \(number)" }

    init?(json: [UInt8]) {
        guard let content = try? JSONDecoder().decode(Content.self, from: Data(json)) else { return nil }
        self = content
    }

    func json() throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try Array(encoder.encode(self))
    }

    /// Returns the same bytes as `json()`, using all cores. Returns nil if there is no long string, or if another
    /// string equals a marker.
    func jsonOnAllCores() throws -> [UInt8]? {
        var outline = self
        var texts: [[UInt8]: String] = [:]
        for (key, text) in metadata where text.utf8.count > Self.longBytes {
            let marker = Self.marker(texts.count)
            outline.metadata[key] = marker
            texts[Array(marker.utf8)] = text
        }
        if texts.isEmpty { return nil }
        let json = try outline.json()
        let found = JSONStrings.contents(in: json).compactMap { range in texts[Array(json[range])].map { (range, $0) } }
        guard found.count == texts.count else { return nil }
        return JSONStrings.replacing(found.map(\.0), in: json, with: found.map { JSONStrings.escaped($0.1) })
    }

    /// Decodes a JSON text on all cores. Also returns its outline: the text with a marker in place of each long string.
    /// Returns nil if there is no long string, or if one is not a value of the metadata.
    static func decodingOnAllCores(_ json: [UInt8]) -> (Content, [UInt8])? {
        let long = JSONStrings.contents(in: json).filter { $0.count > longBytes }
        if long.isEmpty { return nil }
        let markers = long.indices.map(marker)
        let outline = JSONStrings.replacing(long, in: json, with: markers.map { [Array($0.utf8)] })
        guard var content = Content(json: outline) else { return nil }
        let short = content.metadata
        for (marker, range) in zip(markers, long) {
            let keys = short.filter { $0.value == marker }.map(\.key)
            guard keys.count == 1, let text = JSONStrings.decodedLines(range, in: json) else { return nil }
            content.metadata[keys[0]] = text
        }
        return (content, outline)
    }
}

private enum JSONKeys {
    /// Returns the first key that an object in `bytes` has twice; nil if there is none. `bytes` must be valid JSON.
    static func duplicate(in bytes: [UInt8]) -> String? {
        // The keys of each enclosing object; nil for an array.
        var open: [Set<String>?] = []
        var position = 0
        while position < bytes.count {
            switch bytes[position] {
            case UInt8(ascii: "{"): open.append([])
            case UInt8(ascii: "["): open.append(nil)
            case UInt8(ascii: "}"), UInt8(ascii: "]"): _ = open.popLast()
            case UInt8(ascii: "\""):
                let start = position
                position += 1
                while position < bytes.count && bytes[position] != UInt8(ascii: "\"") {
                    position += bytes[position] == UInt8(ascii: "\\") ? 2 : 1
                }
                let isKey = bytes[min(position + 1, bytes.count)...].first { !isBlank($0) } == UInt8(ascii: ":")
                guard isKey, position < bytes.count, open.last.flatMap({ $0 }) != nil else { break }
                // Decode the key, because escapes can write the same key in different ways.
                let literal = Data(bytes[start...position])
                let key =
                    (try? JSONDecoder().decode(String.self, from: literal)) ?? String(decoding: literal, as: UTF8.self)
                if open[open.count - 1]?.insert(key).inserted == false { return key }
            default: break
            }
            position += 1
        }
        return nil
    }

    private static func isBlank(_ byte: UInt8) -> Bool { [0x20, 0x09, 0x0A, 0x0D].contains(byte) }
}
