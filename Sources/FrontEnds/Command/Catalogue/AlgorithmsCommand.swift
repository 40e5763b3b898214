// `relaxed algorithms` and `relaxed codecs` list what is built in. Each algorithm and codec declares the facts that
// they print. They run on the main thread.

import ArgumentParser
import CommandOptions
import Compression
import Platform
import Reporting
import Training

struct AlgorithmsCommand: VerbCommand {
    static let verb = Verb.algorithms
    static let configuration = described("List the algorithms, or show one with its settings.", usage: "[NAME]")

    @Argument(help: .init("An algorithm, such as dsgd.", valueName: "name")) var name: String?
    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let entries = Algorithm.builtIn.map { CatalogueEntry($0.facts) }
        let place = "relaxed algorithms"
        try CatalogueEntry.show(entries, named: name, at: place, given) { unknown in
            // Let the parser throw, because its error knows the names that the book and other programs use.
            _ = try Algorithm.list(parsing: unknown, at: place)
        }
    }
}

/// An algorithm or a codec, for the tables and the JSON record.
struct CatalogueEntry: JSONRecord {
    let name: String
    let summary: String
    /// The source: a section of the book, or a paper.
    let section: String
    let settings: [SettingFacts]
    /// The options that this algorithm can use, without those that every algorithm can use. Empty for a codec.
    var options: [String] = []
    let example: String
    /// The update rule; nil for a codec.
    var rule: String?
    /// Where the code departs from `rule`; nil for a codec.
    var safeguards: [String]?

    init(_ facts: AlgorithmFacts) {
        name = facts.name
        summary = facts.summary
        section = facts.section
        settings = facts.settings
        rule = facts.rule
        safeguards = facts.safeguards
        options = facts.listedSettings.map(\.description).sorted()
        example = "relaxed train \(Options.run.algorithm) \(facts.name)"
    }

    init(_ facts: CodecFacts) {
        name = facts.name
        summary = facts.summary
        section = facts.section
        settings = facts.settings
        example = "relaxed bench codecs \(Options.exchange.codec) \(facts.examples.first ?? facts.name)"
    }

    var json: JSONObject {
        [
            "name": name, "summary": summary, "section": section, "options": options, "example": example, "rule": rule,
            "safeguards": safeguards,
            "settings": settings.map {
                ["name": $0.key, "standard": $0.standard, "summary": $0.summary] as JSONObject
            },
        ]
    }

    /// Prints one line per entry, or the details of the entry `name`, and writes the JSON record.
    ///
    /// `refuse` may throw a better error for a name that no entry has.
    static func show(
        _ entries: [Self], named name: String?, at place: String, _ given: GivenOptions,
        refuse: (String) throws -> Void = { _ in }
    ) throws {
        let output = try OutputPlan(given)
        guard let name else {
            output.show(list(entries))
            return try output.writeJSON(["rows": entries])
        }
        guard let entry = entries.first(where: { $0.name == name }) else {
            try refuse(name)
            throw InputError(at: place, unknown: name, expected: entries.map(\.name))
        }
        output.show(entry.text + "\n")
        try output.writeJSON(entry)
    }

    private static let chapters: [Character: String] = [
        "1": "serial methods", "2": "data-parallel SGD", "3": "compression", "4": "asynchrony", "5": "decentralization",
        "6": "local updates and other directions",
    ]

    /// One line per entry. Algorithms are in the order of the book, and each chapter gets a heading.
    private static func list(_ entries: [Self]) -> String {
        let width = entries.map(\.name.count).max() ?? 0
        var unprintedHeadings = chapters
        var text = ""
        for entry in entries {
            let isAlgorithm = entry.rule != nil
            if isAlgorithm, let chapter = entry.section.first,
                let title = unprintedHeadings.removeValue(forKey: chapter)
            {
                text += (text.isEmpty ? "" : "\n") + "Chapter \(chapter): \(title)\n"
            }
            text += entry.name + String(repeating: " ", count: width + 2 - entry.name.count) + entry.summary + "\n"
        }
        return text.replacing("`", with: "")
    }

    /// Each symbol of the update rules, and its explanation.
    private static let symbols: [(symbol: String, explanation: String)] = [
        ("x", "x: model"), ("x_n", "x_n: model of worker n"), ("x_read", "x_read: model that a worker read"),
        ("X", "X, G: all models and gradients, as columns"), ("g(", "g: gradient"),
        ("g_n", "g_n: gradient of worker n"),
        ("g_j", "g_j: gradient of worker j"), ("g_i", "g_i: gradient of row i"), ("gamma", "gamma: step size"),
        ("N", "N: number of workers"), ("tau", "tau: staleness"), ("W", "W: mixing matrix"), ("Q", "Q: codec"),
    ]

    /// Explains the symbols of an update rule, except those that the rule explains itself.
    private static func legend(of rule: String) -> String {
        let unexplained = symbols.filter { rule.contains($0.symbol) && !rule.contains("where \($0.symbol) ") }
        return unexplained.map(\.explanation).joined(separator: "; ")
    }

    /// The source in words, such as `book: 4.1; Niu et al. 2011`.
    private var source: String {
        section.first?.isNumber == true || section.hasPrefix("eq.") ? "book: \(section)" : section
    }

    private var text: String {
        var lines = ["\(name): \(summary) (\(source))"]
        if let rule { lines += ["", "update: \(rule)", Self.legend(of: rule)] }
        if let safeguards, !safeguards.isEmpty { lines += [""] + safeguards.map { "safeguard: \($0)" } }
        if !settings.isEmpty {
            lines += [
                "", "Settings follow the name, as in \(name):\(settings[0].key)=\(settings[0].standard ?? "...")",
            ]
            lines += settings.map { "\($0.key): \($0.summary)" + ($0.standard.map { ". Default: \($0)" } ?? "") }
        }
        if !options.isEmpty { lines += ["", "options besides the common ones: " + options.joined(separator: " ")] }
        return (lines + ["", "example: \(example)"]).joined(separator: "\n").replacing("`", with: "").wrapped()
    }
}
