// Describes how a checkpoint is split into files, and writes its index.

internal import FoundationEssentials
package import Platform

/// The structure of a checkpoint: the metadata of its files, and which file holds which tensor.
package struct CheckpointLayout: Codable, Sendable, Equatable {
    package struct Shard: Codable, Sendable, Equatable {
        package var metadata: [String: String]
        /// The names of the shard's tensors. Tensors that no shard lists go to the first shard.
        var tensors: [String] = []
    }

    /// The files of the checkpoint. There is at least one.
    package internal(set) var shards = [Shard(metadata: [:])]
    /// The metadata of the `index.json` that lists the shards; nil if it has none.
    var index: [String: JSONValue]?

    package static let indexSuffix = ".safetensors.index.json"

    /// The layout of one file without metadata.
    package init() {}

    /// Reads what `bytes()` has written. `name` is for errors.
    package init(parsing bytes: [UInt8], name: String) throws(InputError) {
        guard let layout = try? JSONDecoder().decode(Self.self, from: Data(bytes)), !layout.shards.isEmpty else {
            throw InputError(at: name, found: "unusable metadata", expected: "a JSON object with a list of shards")
        }
        self = layout
    }

    /// The layout as JSON. The same layout gives the same bytes.
    package func bytes() throws -> [UInt8] { try Self.json(self, formatting: []) }

    /// The metadata of all shards, merged for a single file. If shards disagree on a key, the first one wins.
    package var mergedMetadata: [String: String] {
        shards.reduce(into: [:]) { $0.merge($1.metadata) { first, _ in first } }
    }

    /// Returns the position in `shards` of the shard that holds each of `names`.
    package func shardNumbers(of names: [String]) -> [Int] {
        let pairs = shards.enumerated().flatMap { number, shard in shard.tensors.map { ($0, number) } }
        let numbers = Dictionary(pairs) { first, _ in first }
        return names.map { numbers[$0] ?? 0 }
    }

    /// The bytes of the `index.json` for a checkpoint whose files have these names and tensors.
    package func index(of files: [(name: String, tensors: [StoredTensor])]) throws -> [UInt8] {
        var written = ShardIndex(metadata: index ?? [:], weightMap: [:])
        for file in files { for tensor in file.tensors { written.weightMap[tensor.name] = file.name } }
        written.metadata?["total_size"] = .integer(files.flatMap(\.tensors).reduce(0) { $0 + $1.byteCount })
        return try Self.json(written, formatting: .prettyPrinted) + [UInt8(ascii: "\n")]
    }

    private static func json(_ value: some Encodable, formatting: JSONEncoder.OutputFormatting) throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = formatting.union([.sortedKeys, .withoutEscapingSlashes])
        return try Array(encoder.encode(value))
    }
}

/// The `index.json` of a checkpoint in several files, as transformers writes it.
struct ShardIndex: Codable {
    var metadata: [String: JSONValue]?
    /// The name of the file of each tensor.
    var weightMap: [String: String]

    enum CodingKeys: String, CodingKey {
        case metadata
        case weightMap = "weight_map"
    }
}

/// Any value of JSON, to be written back unchanged.
enum JSONValue: Codable, Sendable, Equatable {
    case null
    case truth(Bool)
    case integer(Int)
    case number(Double)
    case text(String)
    case list([JSONValue])
    case object([String: JSONValue])

    init(from decoder: any Swift.Decoder) throws {
        let container = try decoder.singleValueContainer()
        func read<Value: Decodable>(_ make: (Value) -> Self) -> Self? { (try? container.decode(Value.self)).map(make) }
        let simple = [read(Self.truth), read(Self.integer), read(Self.number), read(Self.text)].compactMap(\.self)
        self = simple.first ?? read(Self.list) ?? read(Self.object) ?? .null
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .truth(let value): try container.encode(value)
        case .integer(let value): try container.encode(value)
        case .number(let value): try container.encode(value)
        case .text(let value): try container.encode(value)
        case .list(let value): try container.encode(value)
        case .object(let value): try container.encode(value)
        }
    }
}
