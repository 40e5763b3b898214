import CommandOptions
import Platform
import Testing

/// Properties that every option must have.
struct DeclarationTests {
    @Test func `every option has a name of its own and a help that ends as a sentence`() {
        let names = Options.all.map(\.facts.name)
        #expect(names.count > 100 && Set(names).count == names.count)
        for option in Options.all {
            #expect(option.facts.help.last == "." || option.facts.help.hasSuffix(": ."), "\(option.facts)")
            #expect(!option.facts.verbs.isEmpty, "\(option.facts)")
        }
    }

    @Test func `every option takes its own example and all of its choices`() throws {
        for option in Options.all {
            guard let verb = option.facts.verbs.min(by: { $0.rawValue < $1.rawValue }) else { continue }
            for text in option.facts.choices + [option.facts.example] {
                // The value is valid, so the only allowed error is that the option needs another option.
                do { _ = try GivenOptions([option.facts.name: text], for: verb) } catch {
                    #expect(error.description.contains(" needs "), "\(option.facts) \(text): \(error)")
                }
            }
        }
    }
}
