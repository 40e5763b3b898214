// Passes the declared options of a verb to ArgumentParser, and collects the parsed values. Runs on the main thread.
//
// ArgumentParser finds options by reflecting on properties. `VerbArguments` has a custom mirror that shows each
// declared option as such a property.

import ArgumentParser
import Collectives
import CommandOptions
import Compression
import Datasets
import Planning
import Platform
import Preparation
import SwitchModel
import Training

/// A command that accepts the options declared for its verb.
protocol VerbCommand: ParsableCommand {
    static var verb: Verb { get }
    var arguments: VerbArguments<Self> { get }
}

extension VerbCommand {
    /// The options given on the command line. They are valid after `check` has returned.
    var given: GivenOptions { arguments.given }

    /// Throws if an option has an invalid value or cannot be combined with another one.
    func check() throws { try arguments.check() }

    /// Coordinates with the other processes of `--clock mpi`. Throws if they run a different command, and otherwise
    /// finds out which of them share this process's CPUs.
    func joinOtherProcesses() throws {
        guard let group = Processes.group else { return Processes.warnIfAlone(Self.verb) }
        try Processes.requireSameCommand(Self.verb, arguments.grid().variants.map(\.given))
        try SharedCPUs.find(in: group, given.placementPolicy())
    }

    /// The help of the verb: one sentence, the arguments of each way to call it, and an explanation.
    static func described(
        _ abstract: String, usage: String..., more discussion: String = ""
    ) -> CommandConfiguration {
        let ways = usage.isEmpty ? ["[OPTIONS]"] : usage
        let hidesOptions = Options.all.contains { $0.facts.verbs.contains(verb) && $0.facts.rareVerbs.contains(verb) }
        let paragraphs = [discussion, hidesOptions ? "--help-hidden shows all options." : ""].filter { !$0.isEmpty }
        return CommandConfiguration(
            commandName: verb.rawValue.split(separator: " ").last.map(String.init), abstract: abstract,
            usage: ways.map { "relaxed \(verb.rawValue) \($0)" }.joined(separator: "\n"),
            discussion: paragraphs.joined(separator: "\n\n"))
    }
}

/// All options of a verb. They are in one group, because debug builds of ArgumentParser check nested groups many times.
struct VerbArguments<Command: VerbCommand>: ParsableArguments, CustomReflectable {
    /// Nil until a command line has been parsed.
    private var result: Result<OptionGrid, InputError>?

    init() {}

    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: StringKey.self)
        /// The text of each given option by its name; empty for flags.
        var texts: [String: String] = [:]
        for facts in Self.options {
            let name = facts.name
            let key = StringKey(stringValue: name)
            if facts.isFlag {
                if try container.decode(Flag<Bool>.self, forKey: key).wrappedValue { texts[name] = "" }
            } else {
                let values = try container.decode(Option<[String]>.self, forKey: key).wrappedValue
                // If an option is repeated, its values are joined if it has a separator. Otherwise the last one counts.
                texts[name] = facts.separator.map { values.isEmpty ? nil : values.joined(separator: $0) } ?? values.last
                for separator in facts.listSeparators { texts[name] = texts[name]?.withoutBlanks(around: separator) }
            }
        }
        result = Result { () throws(InputError) in try OptionGrid(texts.completedForReplay, for: Command.verb) }
    }

    /// Throws the error of `OptionGrid.init`.
    ///
    /// It is not thrown earlier: ArgumentParser would treat an error from `init(from:)` as its own, and an error from
    /// `validate` would hide the error about an unknown option.
    func check() throws { _ = try result?.get() }

    /// The given options, with the first value of each sweep; empty if `check` throws.
    var given: GivenOptions { (try? result?.get())?.given ?? GivenOptions() }

    /// The given options with their sweeps.
    func grid() throws(InputError) -> OptionGrid {
        if let result { try result.get() } else { try OptionGrid([:], for: Command.verb) }
    }

    var customMirror: Mirror {
        Mirror(self, children: Self.options.map { facts -> Mirror.Child in (facts.name, Self.argument(facts)) })
    }

    /// The options that are shown to ArgumentParser. The first attempt of `parsed` shows only the typed ones.
    private static var options: [OptionFacts] {
        let ofVerb = Options.all.map(\.facts).filter { $0.verbs.contains(Command.verb) }
        guard let typed = typedNames.get() else { return ofVerb }
        return ofVerb.filter { typed.contains($0.name) }
    }

    private static func argument(_ facts: OptionFacts) -> Any {
        let name = facts.name
        let isRare = facts.rareVerbs.contains(Command.verb) && !writesCompletions
        let visibility: ArgumentVisibility = isRare ? .hidden : .default
        let help = ArgumentHelp(facts.help(for: Command.verb), valueName: facts.valueName, visibility: visibility)
        let names: NameSpecification =
            name.count == 1 ? .customShort(Character(name)) : .customLong(name)
        if facts.isFlag { return Flag(wrappedValue: false, name: names, help: help) }
        let single: ArrayParsingStrategy = facts.takesHyphens ? .unconditionalSingleValue : .singleValue
        return Option<[String]>(
            wrappedValue: [], name: names, parsing: facts.takesFiles ? .upToNextOption : single, help: help,
            completion: facts.completion)
    }
}

extension ParsableCommand {
    /// A faster `parseAsRoot`. ArgumentParser's time grows with the number of declared options, so the first attempt
    /// declares only the options that occur in `words`. If that fails, the second declares all, so that errors can
    /// suggest other names.
    static func parsed(_ words: [String]) throws -> any ParsableCommand {
        let names = words.filter { $0.hasPrefix("-") }.map { String($0.drop { $0 == "-" }.prefix { $0 != "=" }) }
        return try typedNames.withValue(Set(names)) { try? parseAsRoot(words) } ?? parseAsRoot(words)
    }
}

/// The option names that occur on the command line, without their dashes. It is set only during the first attempt of
/// `parsed`, and is nil otherwise.
private let typedNames = TaskLocal<Set<String>?>(wrappedValue: nil)

/// Whether the command writes a completion script. Options must not be hidden then, or ArgumentParser would omit them.
private var writesCompletions: Bool {
    console.commandLine.dropFirst().first?.hasPrefix("--generate-completion") == true
}

extension OptionFacts {
    /// The completions for the option: the accepted values, file names, or names such as those of algorithms.
    /// Nil if there are none.
    fileprivate var completion: CompletionKind? {
        if !choices.isEmpty { return .list(choices) }
        if valueName == "file" { return .file() }
        switch name {
        case Options.run.algorithm.facts.name: return .list(Algorithm.builtIn.map { $0.facts.name })
        case Options.exchange.codec.facts.name: return .list(CodecFacts.all.map(\.name))
        case Options.tools.pattern.facts.name: return .list(Pattern.allCases.map(\.rawValue))
        case Options.exchange.collective.facts.name:
            let names = AllReduceAlgorithm.allCases.map(\.rawValue) + CompressedCollective.allCases.map(\.rawValue)
            return .list(Set(names + [Pattern.allGather.rawValue]).sorted())
        case Options.data.format.facts.name: return .list(DataFormat.allCases.map(\.rawValue))
        case Options.model.objective.facts.name: return .list(ModelLoss.allCases.map(\.rawValue))
        case Options.run.placement.facts.name:
            return .list(PlacementRule.named.map(\.description) + [ComparedDistances.name])
        default: return nil
        }
    }
}

extension String {
    /// This help text with a heading above the options of each section.
    var withSections: String {
        var lines: [Substring] = []
        var heading = "OPTIONS"
        for line in split(separator: "\n", omittingEmptySubsequences: false) {
            if line == "OPTIONS:" { continue }
            // ArgumentParser begins the line of an option with two spaces and its name.
            if let name = line.prefixMatch(of: /\ \ -+([\w-]+)/)?.output.1 {
                let title = Options.sections.first { $0.options.contains { $0.facts.name == name } }?.title ?? "Options"
                let isBelowOwnHeading = title.uppercased() == heading && lines.contains("\(heading):")
                if !isBelowOwnHeading {
                    if lines.last?.isEmpty == false { lines.append("") }
                    heading = title.uppercased()
                    lines.append("\(heading):")
                }
            }
            lines.append(line)
        }
        return lines.joined(separator: "\n")
    }
}

extension OptionFacts {
    /// The characters between the items of a list; empty for other values. The titles of a legend are free text.
    fileprivate var listSeparators: [String] {
        if name == "codec" { return [",", ";"] }
        let valueNamesOfLists: Set = ["columns", "labels", "list", "names", "tokens", "widths"]
        let otherOptionsWithLists: Set = ["bandwidth", "collective", "seeds", "tensors", "workers"]
        let takesList = valueName.map(valueNamesOfLists.contains) == true || otherOptionsWithLists.contains(name)
        return takesList && name != "legend" ? [","] : []
    }
}

extension String {
    /// Removes the spaces around `separator`, so `a, b` becomes `a,b`. Spaces between quotes stay.
    fileprivate func withoutBlanks(around separator: String) -> String {
        let pieces = split(separator: "\"", omittingEmptySubsequences: false).enumerated().map { index, piece in
            var text = String(piece)
            // Pieces with an even index are outside quotes.
            while index.isMultiple(of: 2), text.contains(separator + " ") || text.contains(" " + separator) {
                text = text.replacing(separator + " ", with: separator).replacing(" " + separator, with: separator)
            }
            return text
        }
        return pieces.joined(separator: "\"")
    }
}
