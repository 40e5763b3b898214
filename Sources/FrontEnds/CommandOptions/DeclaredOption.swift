// Declares an option of the command: its name, value, help and verbs.

package import Platform

/// An option of the command line. Help, errors and documents take the option's name from this declaration.
///
/// It is a class, because a key path would copy a whole struct each time that an option is read.
package final class DeclaredOption<Value: Sendable>: Sendable, CustomStringConvertible {
    package let facts: OptionFacts
    /// Parses the text of the option's value. Errors name `place`, which is the option as the user typed it.
    let read: @Sendable (_ text: String, _ place: String) throws(InputError) -> Value

    init(facts: OptionFacts, read: @escaping @Sendable (_ text: String, _ place: String) throws(InputError) -> Value) {
        self.facts = facts
        self.read = read
    }

    /// The option as users type it, such as `--step-size`.
    package var description: String { facts.description }
}

/// The description of an option, without the type of its value.
package struct OptionFacts: Sendable, CustomStringConvertible {
    /// The name without hyphens, such as `step-size`.
    package let name: String
    /// The placeholder for the value in the help, such as `file`; nil for a flag, which has no value.
    package let valueName: String?
    /// What the option does, then its default, in one or two sentences.
    package let help: String
    /// Replaces `help` in verbs for which the option means something else or has another default.
    let ownHelp: [Verb: String]
    /// The verbs that accept the option.
    package let verbs: Set<Verb>
    /// The verbs whose help shows the option only with `--help-hidden`.
    package let rareVerbs: Set<Verb>
    /// Other names that users may try, such as those of other programs. If a user types one, the error suggests this option.
    package let soughtAs: [String]
    /// All accepted values; empty if the option does not have a fixed list of them.
    package let choices: [String]
    /// An example of a valid value.
    package let example: String
    /// Joins the values of an option that is given several times. If nil, only the last value counts.
    package let separator: String?
    /// Whether the value may begin with a hyphen.
    package let takesHyphens: Bool

    /// The help that `verb` shows.
    package func help(for verb: Verb) -> String { ownHelp[verb] ?? help }

    /// The option's name as a `Setting`, which the library uses in errors.
    package var setting: Setting { Setting(name) }
    /// Whether several paths may follow the option, as a shell's `*.csv` gives them.
    package var takesFiles: Bool { valueName == "file" && separator != nil }
    package var isFlag: Bool { valueName == nil }
    package var description: String { name.count == 1 ? "-\(name)" : "--\(name)" }
}

/// Properties that most options leave at their defaults.
struct OptionTraits {
    /// Whether the short help hides the option for all verbs.
    var rare = false
    /// The verbs whose short help hides the option. Ignored if `rare` is true.
    var rareVerbs: Set<Verb> = []
    /// See `OptionFacts` for this and for `separator`.
    var soughtAs: [String] = []
    var separator: String?
    /// Replacement help texts for verbs in which the option means something else or has another default.
    var help: [Verb: String] = [:]
}

/// Builds an option. The functions below call it, one for each kind of value.
private func declared<Value: Sendable>(
    _ name: Setting, _ valueName: String?, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits,
    choices: [String] = [], example: String = "", takesHyphens: Bool = true,
    read: @escaping @Sendable (String, String) throws(InputError) -> Value
) -> DeclaredOption<Value> {
    DeclaredOption(
        facts: OptionFacts(
            name: name.name, valueName: valueName, help: help, ownHelp: traits.help, verbs: verbs,
            rareVerbs: traits.rare ? verbs : traits.rareVerbs, soughtAs: traits.soughtAs, choices: choices,
            example: example, separator: traits.separator, takesHyphens: takesHyphens), read: read)
}

/// An option without a value.
func flag(
    _ name: Setting, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits()
) -> DeclaredOption<Bool> {
    declared(name, nil, help, verbs, traits) { _, _ in true }
}

/// An option with any text. The code that uses the value parses it and reports errors.
func text(
    _ name: Setting, _ valueName: String, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits(),
    example: String, takesHyphens: Bool = true
) -> DeclaredOption<String> {
    declared(name, valueName, help, verbs, traits, example: example, takesHyphens: takesHyphens) { text, _ in text }
}

/// An option whose value is a path, or - for standard input or output. A path must not begin with a hyphen. Otherwise,
/// if the user forgot the path, the next option would be taken for it.
func file(
    _ name: Setting, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits()
) -> DeclaredOption<String> {
    text(name, "file", help, verbs, traits, example: "file", takesHyphens: false)
}

/// An option whose value is one of `choices`.
func choice(
    _ name: Setting, _ valueName: String, _ choices: [String], _ help: String, _ verbs: Set<Verb>,
    _ traits: OptionTraits = OptionTraits()
) -> DeclaredOption<String> {
    declared(name, valueName, help, verbs, traits, choices: choices, example: choices[0], takesHyphens: false) {
        (text, place) throws(InputError) in
        if choices.contains(text) { return text }
        throw InputError(at: place, unknown: text, expected: choices)
    }
}

/// The settings of a step size search.
package struct StepSearch: Sendable {
    /// The number of trials; nil lets the search run as many as it needs.
    package let trials: Int?
    /// Whether the trials are compared on held-out training rows; nil leaves that to the library.
    package let byHeldOutRows: Bool?
}

/// An option that requests a search. Its value is `step-size`, optionally with the settings `trials=K` and
/// `by=held-out` or `by=training`.
func search(_ name: Setting, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits) -> DeclaredOption<StepSearch> {
    let choices = [Setting.stepSize.name]
    return declared(name, "option", help, verbs, traits, choices: choices, example: choices[0], takesHyphens: false) {
        (text, place) throws(InputError) in
        var settings = try NamedSettings(parsing: text, at: place)
        guard choices.contains(settings.name) else { throw InputError(at: place, unknown: text, expected: choices) }
        let notGiven = 0
        let trials = try settings.integer("trials", default: notGiven, in: 1...80)
        let criterion = settings.take("by")
        let criteria = ["training", "held-out"]
        if let criterion, !criteria.contains(criterion) {
            throw InputError(at: place, unknown: criterion, expected: criteria)
        }
        try settings.finish()
        return StepSearch(trials: trials == notGiven ? nil : trials, byHeldOutRows: criterion.map { $0 == "held-out" })
    }
}

/// A whole number such as 64, 25M or 25e6.
func count(
    _ name: Setting, value valueName: String = "count", in range: ClosedRange<Int> = 1...1_000_000_000, _ help: String,
    _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits()
) -> DeclaredOption<Int> {
    let example = min(max(2, range.lowerBound), range.upperBound)
    return declared(name, valueName, help, verbs, traits, example: "\(example)") {
        (text, place) throws(InputError) in try CountText.count(parsing: text, in: range, at: place)
    }
}

/// A finite number for which `isValid` returns true. Errors use `expected` to say which numbers are allowed.
func number(
    _ name: Setting, _ valueName: String, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits(),
    expected: String = "a number", example: String = "0.5",
    where isValid: @escaping @Sendable (Double) -> Bool = { _ in true }
) -> DeclaredOption<Double> {
    declared(name, valueName, help, verbs, traits, example: example) { (text, place) throws(InputError) in
        if let value = Double(text), value.isFinite, isValid(value) { return value }
        throw InputError(at: place, found: "\"\(text)\"", expected: expected)
    }
}

/// A duration in seconds, typed with a unit, such as 50us.
func time(
    _ name: Setting, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits(),
    in range: ClosedRange<Double> = 0...Double.greatestFiniteMagnitude
) -> DeclaredOption<Double> {
    declared(name, "time", help, verbs, traits, example: "1ms") { (text, place) throws(InputError) in
        let seconds = try TimeText.seconds(parsing: text, at: place)
        if range.contains(seconds) { return seconds }
        throw InputError(
            at: place, found: "\"\(text)\"", expected: "\(range.lowerBound) to \(range.upperBound) seconds")
    }
}

/// The seed of a random stream.
func seed(
    _ name: Setting, _ help: String, _ verbs: Set<Verb>, _ traits: OptionTraits = OptionTraits()
) -> DeclaredOption<UInt64> {
    declared(name, "number", help, verbs, traits, example: "7") { (text, place) throws(InputError) in
        if let value = UInt64(text) { return value }
        throw InputError(at: place, found: "\"\(text)\"", expected: "a whole number from 0 to \(UInt64.max)")
    }
}
