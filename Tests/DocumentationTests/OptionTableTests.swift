import CommandOptions
import Testing

/// The article Options shows the declarations of each verb's options.
@Suite struct OptionTableTests {
    @Test func `the tables of options are those of their declarations`() throws {
        let markdown = Verb.allCases.flatMap(paragraphs).joined(separator: "\n")
        try GeneratedTable(article: "Options", name: "by verb", markdown: markdown).check()
    }

    /// An option is explained under the first verb in which it has that meaning. Later verbs refer to that one.
    private func paragraphs(of verb: Verb) -> [String] {
        func options(of section: [OptionFacts], explainedUnder first: Verb) -> [OptionFacts] {
            section.filter { option in
                let verbs = Verb.allCases.filter(option.verbs.contains)
                return verbs.contains(verb) && first == verbs.first { option.help(for: $0) == option.help(for: verb) }
            }
        }
        let sections = Options.sections.map { (title: $0.title, options: $0.options.map(\.facts)) }
        let all = sections.flatMap(\.options)
        let isLong = options(of: all, explainedUnder: verb).count > 30
        var paragraphs = ["## relaxed \(verb.rawValue)\n"]
        for section in isLong ? sections : [("", all)] {
            let rows = options(of: section.options, explainedUnder: verb).map { row(of: $0, in: verb) }
            if rows.isEmpty { continue }
            if isLong { paragraphs.append("### \(section.title)\n") }
            paragraphs.append(GeneratedTable.table(["option", "meaning"], rows))
        }
        for other in Verb.allCases where other != verb {
            let names = options(of: all, explainedUnder: other).map { "`\($0)`" }.joined(separator: ", ")
            if !names.isEmpty { paragraphs.append("These options work as in `relaxed \(other.rawValue)`: \(names).\n") }
        }
        return paragraphs
    }

    private func row(of option: OptionFacts, in verb: Verb) -> [String] {
        let rules = Options.rules.filter { $0.option.name == option.name && $0.verbs == option.verbs }
        return [
            "`\(option)\(option.valueName.map { " " + $0.uppercased() } ?? "")`",
            ([escaped(option.help(for: verb))] + rules.map(sentence)).joined(separator: " "),
        ]
    }

    private func sentence(on rule: OptionRule) -> String {
        let others = rule.values?.map { "`\(rule.other) \($0)`" } ?? ["`\(rule.other)`"]
        return (rule.isRequirement ? "It needs " : "It excludes ") + others.joined(separator: " or ") + "."
    }

    /// The text for a cell of a Markdown table. Options become code, because a renderer may join two hyphens to a dash.
    private func escaped(_ help: String) -> String {
        let pieces = help.replacing("|", with: "\\|").split(separator: "`", omittingEmptySubsequences: false)
        return pieces.enumerated().map { place, piece in
            guard place.isMultiple(of: 2) else { return String(piece) }
            return String(piece).replacing(/[*<]/) { "\\\($0.0)" }.replacing(/--[a-z][a-z0-9-]*/) { "`\($0.0)`" }
        }.joined(separator: "`")
    }
}
