// Reads what a sweep varies: `--sweep NAME=A,B,C` and its short forms.

import CommandOptions
import Platform

/// An option, or a setting of algorithms, with the values that a sweep gives it.
struct SweepAxis {
    /// The name as it was typed. With two hyphens it can only mean an option.
    let key: String
    let values: [String]

    /// Options that take a list as a short form of `--sweep`.
    private static let optionsWithLists: [OptionFacts] = [
        Options.run.workers.facts, Options.run.batchSize.facts, Options.run.stepSize.facts,
        Options.clock.bandwidth.facts, Options.clock.latency.facts,
    ]

    init(key: String, values: [String]) {
        self.key = key
        self.values = values
    }

    /// Parses `NAME=A,B,C`. A value may have commas of its own: `codec=qsgd:levels=4,bucket=64,sign` has the two values
    /// `qsgd:levels=4,bucket=64` and `sign`. If the list contains a semicolon, only semicolons separate the values.
    init(parsing text: String) throws(InputError) {
        let halves = text.split(separator: "=", maxSplits: 1).map(String.init)
        guard halves.count == 2 else {
            throw InputError(at: "\(Options.run.sweep)", found: "\"\(text)\"", expected: "NAME=A,B,C")
        }
        try self.init(halves[0], list: halves[1], at: "\(Options.run.sweep) \(halves[0])")
    }

    private init(_ key: String, list: String, at place: String) throws(InputError) {
        let values = SettingTree.items(of: list, semicolons: true).map { String($0.drop(while: \.isWhitespace)) }
        var seen: Set<String> = []
        for value in values {
            // Refuse a value with a leading zero, because "1,024" is more likely one number than two.
            let hasLeadingZero = value.hasPrefix("0") && value.dropFirst().first?.isNumber == true
            if value.isEmpty || hasLeadingZero {
                throw InputError(at: place, found: "\"\(list)\"", expected: "values separated by commas, such as 8,64")
            }
            if !seen.insert(value).inserted {
                throw InputError(at: place, found: "\(value) twice", expected: "different values")
            }
        }
        self.key = key
        self.values = values
    }

    /// Removes all sweeps from `texts`, which maps option names to values. Returns the sweeps.
    static func take(from texts: inout [String: String], for verb: Verb) throws(InputError) -> [SweepAxis] {
        let workers = Options.run.workers.facts
        var axes: [SweepAxis] = []
        // If --sweep is given several times, its text has one line for each.
        let sweeps = texts.removeValue(forKey: Options.run.sweep.facts.name)
        for text in sweeps?.split(separator: "\n", omittingEmptySubsequences: false) ?? [] {
            let axis = try SweepAxis(parsing: String(text))
            if axis.option?.name == workers.name && texts[workers.name] == nil {
                // Treat `--sweep workers=A,B` like `--workers A,B`, which the next loop handles.
                texts[workers.name] = axis.values.joined(separator: ",")
            } else {
                axes.append(axis)
            }
        }
        for option in optionsWithLists {
            guard var list = texts[option.name] else { continue }
            if option.name == workers.name {
                // A list of worker counts is a sweep only for `train`. `staleness` iterates over the counts itself,
                // because the defaults of its runs depend on the largest count.
                let isListOrRange = list.contains(",") || list.wholeMatch(of: /\d+-(\d+|all)/) != nil
                guard verb == .train, isListOrRange else { continue }
                let counts = try GivenOptions([option.name: list], for: verb).workerCounts() ?? []
                list = counts.map { "\($0)" }.joined(separator: ",")
            } else if !list.contains(",") {
                continue
            }
            texts[option.name] = nil
            axes.append(try SweepAxis("\(option)", list: list, at: "\(option)"))
        }
        return axes
    }

    /// The option of this name; nil if there is none.
    var option: OptionFacts? { Options.named(key: key) }
}

extension OptionFacts {
    /// Whether the runs of one command may differ in this option.
    func canVary(in verb: Verb) -> Bool {
        let run = Options.run
        let fixed =
            [run.algorithm.facts, run.seed.facts, run.seeds.facts, run.sweep.facts, run.tune.facts, run.jobs.facts]
            + [run.outerOptimizer.facts, run.withTrain.facts, Options.data.log.facts]
            + (Options.output.options + Options.files.options).map(\.facts)
        return verbs.contains(verb) && !fixed.contains { $0.name == name }
    }
}

extension Options {
    /// The option that `key` names, with or without its two hyphens.
    static func named(key: String) -> OptionFacts? { named(key.hasPrefix("--") ? String(key.dropFirst(2)) : key) }
}
