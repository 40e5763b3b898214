// Makes JSON objects from keys and values.

import Platform

/// A JSON object, for records that exist only as JSON. A key whose value is nil is left out.
package struct JSONObject: Encodable, ExpressibleByDictionaryLiteral {
    private let values: [(key: String, value: any Encodable)]

    package init(dictionaryLiteral elements: (String, (any Encodable)?)...) {
        values = elements.compactMap { key, value in value.map { (key, $0) } }
    }

    private init(_ values: [(key: String, value: any Encodable)]) { self.values = values }

    /// Returns an object with the entries of both objects, which must not have any key in common.
    package func merging(_ other: JSONObject) -> JSONObject { JSONObject(values + other.values) }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: StringKey.self)
        for (key, value) in values { try container.encode(value, forKey: StringKey(stringValue: key)) }
    }
}

/// A value that is written as a JSON object with keys of its own, which need not be the names of its properties.
package protocol JSONRecord: Encodable {
    var json: JSONObject { get }
}

extension JSONRecord {
    package func encode(to encoder: any Encoder) throws { try json.encode(to: encoder) }
}
