// Defines the named values that algorithms add to a run record.

internal import Platform

/// A named value, called a figure, that only one algorithm reports. Records and tables show it without knowing the
/// algorithm.
public struct AlgorithmFigure: Sendable {
    /// The JSON objects of a record in which such a value can be stored.
    public enum Place: Sendable {
        /// The top level of the run's record.
        case record
        /// The object `exchange`, which describes what the workers sent.
        case exchange
        /// The object `faults`, which describes what the injected faults did.
        case faults
    }

    /// The figure's key in its object.
    public let name: String
    /// The value that the record stores under `name`.
    public let value: any Codable & Sendable
    /// The JSON object that gets the key.
    public let place: Place
    /// The sentence that tables print for this value; nil if they print none.
    public let text: FigureText?
    /// Whether `text` is also printed below tables that compare several runs.
    public let isRemark: Bool
    /// What to try first if the run diverged, such as `try a smaller consensus step`.
    public let advice: String?
    /// A short form for the default output of a single run. If nil, that output prints `text` as a note.
    package private(set) var summary: Summary?

    /// A few words that explain how the run's step size or number of workers was chosen.
    package struct Summary: Sendable {
        package enum Choice: Sendable { case stepSize, workers, layout }

        package let choice: Choice
        /// The words to print; nil if the value is only shown with `--details`.
        package let text: FigureText?
    }

    /// Creates a value that the record stores under the key `name`. Tables print it only if it has a `text`.
    public init(
        _ name: String, _ value: any Codable & Sendable, in place: Place = .record, text: FigureText? = nil,
        isRemark: Bool = false, advice: String? = nil
    ) {
        self.name = name
        self.value = value
        self.place = place
        self.text = text
        self.isRemark = isRemark
        self.advice = advice
    }

    /// Returns a copy with a summary. The default output appends `text` to its line about `choice`.
    package func summarised(under choice: Summary.Choice, as text: FigureText?) -> Self {
        var figure = self
        figure.summary = Summary(choice: choice, text: text)
        return figure
    }
}

/// A sentence whose numbers are formatted by the table that shows it: `"\(.count(rows)) rows in \(.seconds(time))"`.
public struct FigureText: Sendable, ExpressibleByStringInterpolation {
    /// A piece of the sentence: fixed text, or a number that the table formats.
    public enum Part: Sendable {
        /// Text that is printed as it is.
        case text(String)
        /// A number, rounded to `digits` significant digits.
        case number(Double, digits: Int)
        /// A whole number, which the table formats like its other counts.
        case count(Int)
        /// A count or rate with a prefix, such as `1.25 M`.
        case rate(Double)
        /// A share, shown in percent.
        case share(Double)
        /// A duration in seconds, which the table prints in a suitable unit.
        case seconds(Double)
    }

    /// Collects the parts of a string literal. The compiler calls its methods.
    public struct StringInterpolation: StringInterpolationProtocol {
        var parts: [Part] = []
        public init(literalCapacity: Int, interpolationCount: Int) {}
        public mutating func appendLiteral(_ text: String) { parts.append(.text(text)) }
        /// Appends `text` as it is.
        public mutating func appendInterpolation(_ text: String) { parts.append(.text(text)) }
        /// Appends the plain digits of `number`.
        public mutating func appendInterpolation(_ number: Int) { parts.append(.text("\(number)")) }
        /// Appends a part that the table formats, such as `.seconds(time)`.
        public mutating func appendInterpolation(_ part: Part) { parts.append(part) }
    }

    package private(set) var parts: [Part]

    public init(stringLiteral text: String) { parts = [.text(text)] }
    public init(stringInterpolation: StringInterpolation) { parts = stringInterpolation.parts }
    package static func += (text: inout FigureText, more: FigureText) { text.parts += more.parts }
}

/// The values that an algorithm has added to one JSON object of a record. They are encoded next to the object's own
/// keys.
public struct AlgorithmFigures: Codable, Sendable, Equatable {
    /// The values that have been added.
    public internal(set) var all: [AlgorithmFigure] = []

    /// Creates a collection without values.
    public init() {}
    package init(_ all: [AlgorithmFigure]) { self.all = all }
    public init(from decoder: any Decoder) throws {
        try self.init(decoder.container(keyedBy: StringKey.self), except: [])
    }

    /// Reads all keys of `object` that are not in `known`.
    ///
    /// Only the algorithm knows the types of its figures, so they stay untyped until the subscript reads them.
    init(_ object: KeyedDecodingContainer<StringKey>, except known: Set<String>) throws {
        all = try Set(object.allKeys.map(\.stringValue)).subtracting(known).sorted().map {
            AlgorithmFigure($0, try object.decode(UntypedValue.self, forKey: StringKey(stringValue: $0)))
        }
    }

    public func encode(to encoder: any Encoder) throws {
        var object = encoder.container(keyedBy: StringKey.self)
        for figure in all { try object.encode(any: figure.value, forKey: StringKey(stringValue: figure.name)) }
    }

    /// The value of the figure `name`; nil if there is none of this type.
    public subscript<Value: Codable & Sendable>(name: String) -> Value? {
        get {
            guard let value = all.first(where: { $0.name == name })?.value else { return nil }
            return value as? Value ?? UntypedValue.convert(value, to: Value.self)
        }
        set {
            all.removeAll { $0.name == name }
            if let newValue { all.append(AlgorithmFigure(name, newValue)) }
        }
    }

    public static func == (a: Self, b: Self) -> Bool {
        UntypedValue.convert(a, to: UntypedValue.self) == UntypedValue.convert(b, to: UntypedValue.self)
    }
}

/// A part of a record to which an algorithm can add its own named values.
package protocol RecordWithFigures: Codable {
    var figures: AlgorithmFigures { get set }
}

extension RecordWithFigures {
    /// Encodes each stored property under its name, and then the keys of `figures` into the same object.
    public func encode(to encoder: any Encoder) throws {
        var object = encoder.container(keyedBy: StringKey.self)
        for case (let name?, let value) in Mirror(reflecting: self).children where name != "figures" {
            let mirror = Mirror(reflecting: value)
            let isNilOrEmptyList = [.optional, .collection].contains(mirror.displayStyle) && mirror.children.isEmpty
            if isNilOrEmptyList { continue }
            guard let value = value as? any Encodable else { preconditionFailure("\(name) cannot be encoded") }
            try object.encode(any: value, forKey: StringKey(stringValue: name))
        }
        try figures.encode(to: encoder)
    }
}

extension KeyedEncodingContainer {
    fileprivate mutating func encode(any value: some Encodable, forKey key: Key) throws {
        try encode(value, forKey: key)
    }
}
