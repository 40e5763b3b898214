import CommandOptions
import Testing

/// The tables in the article Options show the declarations of all options.
@Suite struct OptionTableTests {
    @Test func `the tables of options are those of their declarations`() throws {
        for section in Options.sections {
            let rows = section.options.map(\.facts).filter { !$0.verbs.isEmpty }.map { option in
                [
                    "`\(option)\(option.valueName.map { " " + $0.uppercased() } ?? "")`", meaning(of: option),
                    verbs(option.verbs),
                ]
            }
            try GeneratedTable(
                article: "Options", name: section.title, header: ["option", "meaning", "verbs"], rows: rows
            )
            .check()
        }
    }

    /// The help, the help of verbs that have their own, and the rules.
    private func meaning(of option: OptionFacts) -> String {
        let verbsByHelp = Dictionary(grouping: option.verbs, by: option.help(for:))
        let own = verbsByHelp.filter { $0.key != option.help }.map { "In \(verbs(Set($1))): \(escaped($0))" }
        let usual = verbsByHelp[option.help] == nil ? [] : [escaped(option.help)]
        let rules = Options.rules.filter { $0.option.name == option.name && $0.verbs == option.verbs }
        return (usual + own.sorted() + rules.map(sentence)).joined(separator: " ")
    }

    private func sentence(on rule: OptionRule) -> String {
        let others = rule.values?.map { "`\(rule.other) \($0)`" } ?? ["`\(rule.other)`"]
        return (rule.isNeed ? "It needs " : "It excludes ") + others.joined(separator: " or ") + "."
    }

    private func verbs(_ verbs: Set<Verb>) -> String {
        Verb.allCases.filter(verbs.contains).map(\.rawValue).joined(separator: ", ")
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
