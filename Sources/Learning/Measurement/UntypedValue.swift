internal import FoundationEssentials

/// A JSON value that was decoded without knowing its Swift type.
package enum UntypedValue: Codable, Sendable, Equatable {
    case null
    case flag(Bool)
    case integer(Int)
    /// An integer above `Int.max`, such as a seed.
    case unsigned(UInt64)
    case number(Double)
    case text(String)
    case list([UntypedValue])
    case object([String: UntypedValue])

    package init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        let readers: [() throws -> Self] = [
            { .flag(try value.decode(Bool.self)) }, { .integer(try value.decode(Int.self)) },
            { .unsigned(try value.decode(UInt64.self)) }, { .number(try value.decode(Double.self)) },
            { .text(try value.decode(String.self)) },
        ]
        if value.decodeNil() {
            self = .null
        } else if let scalar = readers.lazy.compactMap({ try? $0() }).first {
            self = scalar
        } else if (try? decoder.unkeyedContainer()) != nil {
            self = .list(try value.decode([Self].self))
        } else {
            self = .object(try value.decode([String: Self].self))
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .null: try container.encodeNil()
        case .flag(let value): try container.encode(value)
        case .integer(let value): try container.encode(value)
        case .unsigned(let value): try container.encode(value)
        case .number(let value): try container.encode(value)
        case .text(let value): try container.encode(value)
        case .list(let value): try container.encode(value)
        case .object(let value): try container.encode(value)
        }
    }

    /// Converts a value to another type with the same JSON. Returns nil if the JSON does not fit that type.
    static func convert<Target: Decodable>(_ value: some Encodable, to type: Target.Type) -> Target? {
        let encoder = JSONEncoder()
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return try? JSONDecoder().decode(type, from: encoder.encode(value))
    }
}
