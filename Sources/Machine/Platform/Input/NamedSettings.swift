// Reads and checks the settings of a component, such as the codec `quantize:bits=4,bucket=512`.

/// The name of a component and its settings, as in `quantize:bits=4`.
///
/// The caller takes the settings one by one; `finish` then refuses any that are left.
public struct NamedSettings: Sendable {
    /// The text before the colon.
    public let name: String
    /// The option from which the settings come, such as `--codec`. Errors name it.
    public let place: String
    private var untaken: [String: SettingValue]
    /// The keys that the caller has tried to take, present or not.
    private var requestedKeys: Set<String> = []

    /// Reads `NAME` or `NAME:key=value,key=value`.
    public init(parsing text: some StringProtocol, at place: String) throws(InputError) {
        try self.init(SettingTree(parsing: text), at: place)
    }

    /// Reads `key=value,key=value`. An empty text has no settings.
    public init(name: String, settings text: String, at place: String) throws(InputError) {
        try self.init(SettingTree(name, settings: text), at: place)
    }

    package init(_ tree: SettingTree, at place: String) throws(InputError) {
        name = tree.name
        self.place = place
        untaken = [:]
        for entry in tree.entries {
            guard let value = entry.value, untaken.updateValue(value, forKey: entry.key) == nil else {
                throw InputError(
                    at: place, found: "\"\(entry)\"", expected: "settings of the form key=value, each once")
            }
        }
    }

    /// Takes a setting as text; nil if it is absent.
    public mutating func take(_ key: String) -> String? { value(key)?.text }

    /// Takes a setting; nil if it is absent.
    package mutating func value(_ key: String) -> SettingValue? {
        requestedKeys.insert(key)
        return untaken.removeValue(forKey: key)
    }

    /// Takes an integer; `defaultValue` if the setting is absent.
    public mutating func integer(
        _ key: String, default defaultValue: Int, in range: ClosedRange<Int>
    ) throws(InputError) -> Int {
        guard let text = take(key) else { return defaultValue }
        guard let value = Int(text), range.contains(value) else {
            throw InputError(
                at: place, found: "\(key)=\(text)",
                expected: "\(key) to be a whole number in \(range.lowerBound)...\(range.upperBound)")
        }
        return value
    }

    /// Takes an integer. The user may write `word` instead, which stands for the value `meaning`.
    public mutating func integer(
        _ key: String, default defaultValue: Int, in range: ClosedRange<Int>, orWord word: String, meaning: Int
    ) throws(InputError) -> Int {
        if self.word(key, word) { return meaning }
        return try integer(key, default: defaultValue, in: range)
    }

    /// Takes a positive number of at most `upperBound`; nil if the setting is absent.
    public mutating func positiveNumber(
        _ key: String, upTo upperBound: Double = .greatestFiniteMagnitude
    ) throws(InputError) -> Double? {
        guard let text = take(key) else { return nil }
        guard let value = Double(text), value > 0, value <= upperBound else {
            let limit = upperBound == .greatestFiniteMagnitude ? "" : " and at most \(upperBound)"
            throw InputError(
                at: place, found: "\(key)=\(text)", expected: "\(key) to be a number greater than 0\(limit)")
        }
        return value
    }

    /// Takes a number that is positive and finite as a float32; nil if the setting is absent.
    package mutating func positiveFloat(_ key: String) throws(InputError) -> Float? {
        guard let text = take(key) else { return nil }
        guard let value = Float(text), value > 0, value.isFinite else {
            throw InputError(
                at: place, found: "\(key)=\(text)",
                expected:
                    "\(key) to be a number from \(Float.leastNonzeroMagnitude) to \(Float.greatestFiniteMagnitude)")
        }
        return value
    }

    /// Takes a number that is at least 0 and below 1; nil if the setting is absent.
    public mutating func share(_ key: String) throws(InputError) -> Float? {
        guard let text = take(key) else { return nil }
        guard let value = Float(text), value >= 0, value < 1 else {
            throw InputError(at: place, found: "\(key)=\(text)", expected: "\(key) to be a number from 0 to below 1")
        }
        return value
    }

    /// Takes a setting if its value is `word`, and returns whether it was.
    package mutating func word(_ key: String, _ word: String) -> Bool {
        requestedKeys.insert(key)
        guard untaken[key]?.text == word else { return false }
        untaken[key] = nil
        return true
    }

    /// Takes a setting whose value is one case of `Choice`. If it is absent, returns `defaultValue`, or else the first
    /// case.
    package mutating func choice<Choice: RawRepresentable & CaseIterable>(
        _ key: String, _: Choice.Type = Choice.self, default defaultValue: Choice? = nil
    ) throws(InputError) -> Choice where Choice.RawValue == String {
        guard let text = take(key) else {
            return defaultValue ?? Choice.allCases[Choice.allCases.startIndex]
        }
        guard let value = Choice(rawValue: text) else {
            let words = Choice.allCases.map(\.rawValue)
            let nearest = words.nearest(to: text).map { "; did you mean \($0)?" } ?? ""
            throw InputError(
                at: place, found: "\(key)=\(text)",
                expected: "\(key) to be \(words.joined(separator: " or "))\(nearest)")
        }
        return value
    }

    /// Throws if a setting was not taken.
    package func finish() throws(InputError) {
        guard let key = untaken.keys.min() else { return }
        let validKeys = requestedKeys.sorted()
        let accepted = validKeys.isEmpty ? "no settings" : "the settings \(validKeys.joined(separator: ", "))"
        let nearest = validKeys.nearest(to: key).map { "; did you mean \($0)?" } ?? ""
        throw InputError(at: place, found: "\(name) with the setting \(key)", expected: accepted + nearest)
    }
}
