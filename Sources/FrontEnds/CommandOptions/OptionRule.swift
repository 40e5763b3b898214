// Checks which options exclude or need each other.

import Platform

/// A rule that `option` needs `other`, or that the two exclude each other.
package struct OptionRule: Sendable {
    package let option: OptionFacts
    package let other: OptionFacts
    /// Whether `option` needs `other`; otherwise they exclude each other.
    package let isRequirement: Bool
    /// The values of `other` that the rule is about; nil for all values.
    package let values: [String]?
    /// The verbs for which the rule holds.
    package let verbs: Set<Verb>

    init(_ option: OptionFacts, excludes other: OptionFacts, of values: [String]? = nil, verbs: Set<Verb>? = nil) {
        self.option = option
        self.other = other
        self.values = values
        isRequirement = false
        self.verbs = option.verbs.intersection(other.verbs).intersection(verbs ?? option.verbs)
    }

    init(_ option: OptionFacts, needs other: OptionFacts, of values: [String]? = nil, verbs: Set<Verb>? = nil) {
        self.option = option
        self.other = other
        self.values = values
        isRequirement = true
        self.verbs = option.verbs.intersection(verbs ?? option.verbs)
    }

    /// Throws if `given` breaks the rule. The error names both options.
    func check(_ given: GivenOptions, for verb: Verb) throws(InputError) {
        guard verbs.contains(verb), given.has(option) else { return }
        let value = given.text(of: other)
        let isValueCovered = values?.contains(value ?? "") ?? true
        let isOtherGiven = given.has(other) && isValueCovered
        if isRequirement && !isOtherGiven {
            let wanted = values?.map { "\(other) \($0)" }.joined(separator: " or ") ?? "\(other)"
            throw InputError(at: option.description, "needs \(wanted)")
        }
        if !isRequirement && isOtherGiven {
            let found = values == nil ? "\(other)" : "\(other) \(value ?? "")"
            throw InputError(at: option.description, "cannot be combined with \(found)")
        }
    }
}

extension DeclaredOption {
    func excludes(_ other: DeclaredOption<some Sendable>, of values: [String]? = nil) -> OptionRule {
        OptionRule(facts, excludes: other.facts, of: values)
    }

    func needs(_ other: DeclaredOption<some Sendable>) -> OptionRule { OptionRule(facts, needs: other.facts) }
}
