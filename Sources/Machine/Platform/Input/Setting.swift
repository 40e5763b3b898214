// Identifies a setting in errors, notes and records, so that each front end can show its own name for it.

/// The name of something that a user can set, such as the step size.
///
/// In the library's texts, a setting is its name after two hyphens: `--step-size`. A front end that spells names in
/// another way converts these texts with `respell(_:as:)`.
public struct Setting: Hashable, Sendable, CustomStringConvertible, ExpressibleByStringLiteral {
    /// Words in lower case, joined by hyphens, such as `step-size`. Records use this name as a key.
    public let name: String

    /// Creates a setting from its name without the leading hyphens, such as `step-size`.
    public init(_ name: String) { self.name = name }
    public init(stringLiteral name: String) { self.name = name }

    public var description: String { "--\(name)" }

    /// Replaces each setting in `text`, such as `--step-size`, by its `spelling`. Text in double quotes comes from the
    /// user and stays unchanged.
    static func respell(_ text: String, as spelling: (Setting) -> String) -> String {
        var result = ""
        var rest = text.unicodeScalars[...]
        var isQuoted = false
        while let scalar = rest.first {
            let previous: Unicode.Scalar = result.unicodeScalars.last ?? " "
            let beginsWord = " (`".unicodeScalars.contains(previous)
            if !isQuoted, beginsWord, let setting = Setting(beginning: rest) {
                result += spelling(setting)
                rest = rest.dropFirst(setting.description.utf8.count)
            } else {
                if scalar == "\"" { isQuoted.toggle() }
                result.unicodeScalars.append(rest.removeFirst())
            }
        }
        return result
    }

    /// Parses the setting at the start of `text`; nil if there is none.
    fileprivate init?(beginning text: Substring.UnicodeScalarView) {
        guard text.starts(with: "--".unicodeScalars) else { return nil }
        let word = text.dropFirst(2).prefix { ("a"..."z").contains($0) || ("0"..."9").contains($0) || $0 == "-" }
        guard let first = word.first, ("a"..."z").contains(first) else { return nil }
        name = String(word)
    }
}

extension InputError {
    /// Creates an error about the value of `setting`: what was given, and what it should be.
    public init(at setting: Setting, found: String, expected: String) {
        self.init(at: setting.description, found: found, expected: expected)
    }

    /// An error that reads as a sentence with the setting as its subject.
    public init(at setting: Setting, _ predicate: String) { self.init(at: setting.description, predicate) }

    /// The setting that has to change; nil if the place of the error is a file.
    public var setting: Setting? { Setting(beginning: place.unicodeScalars[...]) }

    /// The error as one line, with each setting spelt as a front end names it.
    public func description(spelling: (Setting) -> String) -> String { Setting.respell(description, as: spelling) }
}
