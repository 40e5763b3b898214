import CommandOptions
import Platform
import Testing

/// Options that break a rule are refused, and the error names both options.
struct RuleTests {
    /// A valid value for `option`, and for all options that it needs with this verb. Two options may need each other.
    private static func valid(_ option: OptionFacts, for verb: Verb, value: String? = nil) -> [String: String] {
        var texts = [option.name: value ?? option.example]
        let needs = Options.rules.filter { $0.isRequirement && $0.verbs.contains(verb) }
        while let rule = needs.first(where: { texts[$0.option.name] != nil && texts[$0.other.name] == nil }) {
            texts[rule.other.name] = rule.values?.first ?? rule.other.example
        }
        return texts
    }

    private static let cases: [(rule: OptionRule, verb: Verb)] = Options.rules.flatMap { rule in
        rule.verbs.sorted { $0.rawValue < $1.rawValue }.map { (rule, $0) }
    }

    @Test func `options that exclude each other, or need each other, are refused with both names`() throws {
        #expect(Self.cases.count > 60)
        for (rule, verb) in Self.cases {
            var texts = Self.valid(rule.option, for: verb)
            if rule.isRequirement {
                texts[rule.other.name] = nil
            } else {
                texts.merge(Self.valid(rule.other, for: verb, value: rule.values?.first)) { old, _ in old }
            }
            let what = "\(verb.rawValue) \(rule.option) \(rule.other)"
            let error = #expect(throws: InputError.self, "\(what)") { _ = try GivenOptions(texts, for: verb) }
            let line = error?.description ?? ""
            #expect(line.contains("\(rule.option)") && line.contains("\(rule.other)"), "\(what): \(line)")
            #expect(!line.contains("\n"))
        }
    }

    @Test func `options with all that they need are taken`() throws {
        for option in Options.all.map(\.facts) {
            for verb in option.verbs { _ = try GivenOptions(Self.valid(option, for: verb), for: verb) }
        }
    }
}
