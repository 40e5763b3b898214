// `relaxed schema` prints the JSON schema of records, or explains one of their keys. Runs on the main thread.

import ArgumentParser
import Datasets
import FoundationEssentials
import Platform
import Reporting

struct SchemaCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "schema", abstract: "Explain the keys that --json writes.", usage: "relaxed schema [KEY]")

    @Argument(
        help: .init(
            "A key such as points, or a record such as train. Default: print the whole JSON schema.", valueName: "key"))
    var key: String?

    /// An object of the schema, or one of its keys.
    private final class Node: Decodable {
        enum CodingKeys: String, CodingKey {
            case description, properties, items
            case reference = "$ref"
            case objects = "$defs"
        }

        let description, reference: String?
        let properties, objects: [String: Node]?
        let items: Node?

        /// The children, sorted by name: the properties of an object, or the definitions at the schema's root.
        var keys: [(key: String, value: Node)] { (properties ?? objects ?? [:]).sorted { $0.key < $1.key } }
    }

    func run() throws {
        let bytes = try TextLines.contents(of: BundledData.recordSchema(), expected: "a schema", atMost: 1 << 24).bytes
        guard let key else { return console.show(String(decoding: bytes, as: UTF8.self)) }
        let schema = try JSONDecoder().decode(Node.self, from: Data(bytes))
        var seen: Set<String> = []
        func show(_ name: String, _ node: Node) {
            let line = "\(name): \(node.description ?? "")"
            if seen.insert(line).inserted { console.show(line.wrapped() + "\n") }
        }
        if let record = schema.objects?[key] { return record.keys.forEach(show) }
        // The key names no record. Show it wherever an object has it, with the keys of the object that it refers to.
        for node in schema.keys.compactMap({ $0.value.properties?[key] }) {
            show(key, node)
            let referenced = (node.items ?? node).reference.flatMap { schema.objects?[baseName($0)] }
            for (name, child) in referenced?.keys ?? [] { show("\(key).\(name)", child) }
        }
        if seen.isEmpty {
            throw InputError(at: "the key", found: "\"\(key)\"", expected: "one that `relaxed schema` has")
        }
    }
}
