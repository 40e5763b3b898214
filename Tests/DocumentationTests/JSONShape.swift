import Foundation
import Measurement

/// The keys and types of a JSON value, derived from examples or from a Swift type.
///
/// The shape of a type is found by decoding it. A `Decodable` type asks its decoder for every key, with the type of its
/// value. The decoder below records each request, and answers with an arbitrary value of that type.
final class JSONShape {
    /// The name of the Swift type, without its module; empty for a shape that is known from examples only.
    private(set) var name = ""
    /// Whether the object can have no other keys. Examples cannot prove that, and algorithms add their own metrics.
    private(set) var isComplete = false
    /// The name of a type in JSON schema, such as `integer`; empty if only null was found.
    fileprivate(set) var type = ""
    /// Whether null can stand for the value: it does for a missing value, and for a number that is not finite.
    fileprivate(set) var isNullable = false
    /// The texts that an enumeration can have.
    private(set) var values: [String] = []
    /// The shape of a list's elements or a dictionary's values.
    fileprivate(set) var elements: JSONShape?
    /// The shape of each property, for an object with fixed keys.
    fileprivate(set) var properties: [String: JSONShape] = [:]
    /// The keys that every such object has.
    var required: Set<String> = []

    /// Adds the keys of a type.
    func add(_ type: any Decodable.Type) throws { _ = try type.init(from: ShapeDecoder(shape: self)) }

    /// Adds the keys and types of an example.
    func add(_ example: JSONShape) {
        // For numbers, the Swift type takes precedence over an example.
        isNullable = isNullable || example.isNullable && (type.isEmpty || example.type.isEmpty)
        if type.isEmpty { type = example.type }
        let hasAnyKeys = type == "object" && elements != nil
        for (key, value) in example.properties { (hasAnyKeys ? elements : part(key))?.add(value) }
        if let more = example.elements {
            elements = elements ?? JSONShape()
            elements?.add(more)
        }
    }

    /// The shape of a record within a list, which lacks the keys of `header`.
    func without(_ header: JSONShape) -> JSONShape {
        let body = JSONShape()
        body.properties = properties.filter { header.properties[$0.key] == nil }
        body.required = required.subtracting(header.required)
        return body
    }

    /// The shape of the value for a key. A new key is added.
    fileprivate func part(_ key: String) -> JSONShape {
        let part = properties[key] ?? JSONShape()
        properties[key] = part
        return part
    }

    /// Notes the shape of `type`, and returns any value of it.
    fileprivate func note<Value: Decodable>(_ type: Value.Type) throws -> Value {
        func note(_ name: String, _ value: Any) -> Value {
            self.type = name
            return value as! Value
        }
        switch type {
        case is Bool.Type: return note("boolean", false)
        case is String.Type: return note("string", "")
        case let number as any FixedWidthInteger.Type: return note("integer", number.init(0))
        case let number as any BinaryFloatingPoint.Type:
            isNullable = true
            return note("number", number.init(0))
        case let cases as any CaseIterable.Type:
            let all = Self.all(cases)
            values = all.compactMap { ($0 as? any RawRepresentable)?.rawValue as? String }
            return note("string", all[0])
        default:
            name = String(String(reflecting: type).drop { $0 != "." }.dropFirst())
            isComplete = !(type is any RecordWithFigures.Type)
            return try Value(from: ShapeDecoder(shape: self))
        }
    }

    private static func all<Cases: CaseIterable>(_ type: Cases.Type) -> [Any] { Array(type.allCases) }
}

extension JSONShape: Decodable {
    /// The shape of an example.
    convenience init(from decoder: any Decoder) throws {
        self.init()
        let value = try decoder.singleValueContainer()
        if value.decodeNil() {
            isNullable = true
        } else if (try? value.decode(Bool.self)) != nil {
            type = "boolean"
        } else if (try? value.decode(Double.self)) != nil {
            (type, isNullable) = ("number", true)
        } else if (try? value.decode(String.self)) != nil {
            type = "string"
        } else if let list = try? value.decode([JSONShape].self) {
            type = "array"
            let element = JSONShape()
            for example in list { element.add(example) }
            elements = element
        } else {
            type = "object"
            properties = try value.decode([String: JSONShape].self)
        }
    }
}

private struct ShapeDecoder: Decoder {
    let shape: JSONShape
    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        shape.type = "object"
        return .init(Keys(shape: shape))
    }
    func unkeyedContainer() -> any UnkeyedDecodingContainer { Elements(shape: shape) }
    func singleValueContainer() -> any SingleValueDecodingContainer { SingleValue(shape: shape) }
}

private struct Keys<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let shape: JSONShape
    var codingPath: [any CodingKey] { [] }
    /// A dictionary asks for this list. So does a record that looks for figures, after it has read its own keys.
    var allKeys: [Key] { shape.properties.isEmpty ? [Key(stringValue: "any key")].compactMap(\.self) : [] }

    private func part(_ key: Key) -> JSONShape {
        if key.stringValue != "any key" { return shape.part(key.stringValue) }
        let elements = shape.elements ?? JSONShape()
        shape.elements = elements
        return elements
    }

    func contains(_ key: Key) -> Bool { true }
    /// A type asks this only for an optional value, before it decodes the value.
    func decodeNil(forKey key: Key) -> Bool {
        part(key).isNullable = true
        return false
    }
    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        let part = part(key)
        if !part.isNullable && key.stringValue != "any key" { shape.required.insert(key.stringValue) }
        return try part.note(type)
    }
    func nestedContainer<Other>(keyedBy type: Other.Type, forKey key: Key) -> KeyedDecodingContainer<Other> {
        .init(Keys<Other>(shape: part(key)))
    }
    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedDecodingContainer { Elements(shape: part(key)) }
    func superDecoder() -> any Decoder { ShapeDecoder(shape: shape) }
    func superDecoder(forKey key: Key) -> any Decoder { ShapeDecoder(shape: part(key)) }
}

/// A list with a single element.
private struct Elements: UnkeyedDecodingContainer {
    let element = JSONShape()
    var codingPath: [any CodingKey] { [] }
    var count: Int? { 1 }
    var currentIndex = 0
    var isAtEnd: Bool { currentIndex > 0 }

    init(shape: JSONShape) {
        shape.type = "array"
        shape.elements = element
    }

    mutating func decodeNil() -> Bool { false }
    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        currentIndex += 1
        return try element.note(type)
    }
    mutating func nestedContainer<Key>(keyedBy type: Key.Type) -> KeyedDecodingContainer<Key> {
        .init(Keys<Key>(shape: element))
    }
    mutating func nestedUnkeyedContainer() -> any UnkeyedDecodingContainer { Elements(shape: element) }
    mutating func superDecoder() -> any Decoder { ShapeDecoder(shape: element) }
}

private struct SingleValue: SingleValueDecodingContainer {
    let shape: JSONShape
    var codingPath: [any CodingKey] { [] }

    func decodeNil() -> Bool {
        shape.isNullable = true
        return false
    }
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value { try shape.note(type) }
}
