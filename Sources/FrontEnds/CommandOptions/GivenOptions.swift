// Lists all options of the command, and stores those given on one command line.

package import Platform

/// A group of options under one heading of the help. Its stored properties are the options, in the order of the help.
///
/// Sections are classes, because reflection and key paths copy a whole struct for each option that they read. That
/// took a fifth of the time of a short command.
package protocol OptionSection: AnyObject, Sendable {
    var title: String { get }
    /// Which options exclude or need each other, including options of other sections.
    var rules: [OptionRule] { get }
}

extension OptionSection {
    /// The options in the order of their declarations.
    package var options: [AnyOption] { Options.bySection[ObjectIdentifier(Self.self)] ?? [] }

    fileprivate var declaredOptions: [AnyOption] {
        Mirror(reflecting: self).children.compactMap { ($0.value as? any AnyDeclaredOption)?.untyped }
    }
}

/// Every option of the command: `Options.run.stepSize` is `--step-size`.
package enum Options {
    package static let data = DataSection()
    package static let model = ModelSection()
    package static let run = RunSection()
    package static let files = FileSection()
    package static let exchange = ExchangeSection()
    package static let clock = ClockSection()
    package static let sweep = SweepSection()
    package static let tools = ToolSection()
    package static let output = OutputSection()

    package static let sections: [any OptionSection] = [tools, data, model, run, exchange, clock, sweep, files, output]

    /// The options of each section by its type. Stored, because reflection is slow.
    fileprivate static let bySection = Dictionary(
        uniqueKeysWithValues: sections.map { (ObjectIdentifier(type(of: $0)), $0.declaredOptions) })

    package static let all: [AnyOption] = sections.flatMap(\.options)
    package static let rules: [OptionRule] = sections.flatMap(\.rules)

    /// The option with this name.
    package static func named(_ name: String) -> OptionFacts? { indexByName[name].map { all[$0].facts } }

    /// Maps the name of each option to its index in `all`.
    fileprivate static let indexByName = Dictionary(uniqueKeysWithValues: zip(all.map(\.facts.name), all.indices))
}

/// An option without the type of its value.
package struct AnyOption: Sendable {
    package let facts: OptionFacts
    let read: @Sendable (_ text: String, _ place: String) throws(InputError) -> any Sendable

    fileprivate init<Value>(_ option: DeclaredOption<Value>) {
        facts = option.facts
        read = { (text, place) throws(InputError) in try option.read(text, place) }
    }
}

/// Lets reflection recognise a `DeclaredOption`, whatever the type of its value.
private protocol AnyDeclaredOption { var untyped: AnyOption { get } }
extension DeclaredOption: AnyDeclaredOption { fileprivate var untyped: AnyOption { AnyOption(self) } }

/// The options given on a command line: `given.stepSize` is the value of `--step-size`, or nil if it was not given.
///
/// Values and combinations are valid as far as this can be checked without data.
@dynamicMemberLookup package struct GivenOptions: Sendable {
    /// Both are keyed by the option's name: `values` has what was parsed, and `texts` what was typed.
    private var values: [String: any Sendable] = [:]
    private var texts: [String: String] = [:]

    /// A command line without options.
    package init() {}

    /// Parses the values of options. `texts` maps each option's name to the text of its value. The text of a flag is
    /// empty.
    ///
    /// Throws for an invalid value, and for options that cannot be combined.
    package init(_ texts: [String: String], for verb: Verb) throws(InputError) {
        // A sweep parses thousands of variants, so this visits only the given options.
        for index in Set(texts.keys.compactMap { Options.indexByName[$0] }).sorted() {
            let option = Options.all[index]
            let facts = option.facts
            guard let text = texts[facts.name] else { continue }
            self.texts[facts.name] = text
            values[facts.name] = try option.read(text, facts.description)
        }
        try Options.clock.refuseNetworkForHogwild(self, for: verb)
        for rule in Options.rules { try rule.check(self, for: verb) }
    }

    package func has(_ option: OptionFacts) -> Bool { texts[option.name] != nil }
    package func has(_ setting: Setting) -> Bool { texts[setting.name] != nil }
    package func text(of option: OptionFacts) -> String? { texts[option.name] }

    /// The given options with the texts of their values, in the order of the help.
    package var all: [(option: OptionFacts, text: String)] {
        Options.all.compactMap { option in texts[option.facts.name].map { (option.facts, $0) } }
    }

    /// The texts of the given options by name, leaving out `options`.
    package func texts(without options: [OptionFacts]) -> [String: String] {
        options.reduce(into: texts) { $0[$1.name] = nil }
    }

    private func value<Value>(_ option: DeclaredOption<Value>) -> Value? { values[option.facts.name] as? Value }

    package subscript<Value>(dynamicMember path: KeyPath<DataSection, DeclaredOption<Value>>) -> Value? {
        value(Options.data[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<ModelSection, DeclaredOption<Value>>) -> Value? {
        value(Options.model[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<RunSection, DeclaredOption<Value>>) -> Value? {
        value(Options.run[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<FileSection, DeclaredOption<Value>>) -> Value? {
        value(Options.files[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<ExchangeSection, DeclaredOption<Value>>) -> Value? {
        value(Options.exchange[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<ClockSection, DeclaredOption<Value>>) -> Value? {
        value(Options.clock[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<SweepSection, DeclaredOption<Value>>) -> Value? {
        value(Options.sweep[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<ToolSection, DeclaredOption<Value>>) -> Value? {
        value(Options.tools[keyPath: path])
    }
    package subscript<Value>(dynamicMember path: KeyPath<OutputSection, DeclaredOption<Value>>) -> Value? {
        value(Options.output[keyPath: path])
    }
}
