// Separates the settings of an algorithm in `--algorithm` from the options that only this algorithm gets.

import CommandOptions
import Platform
import Training

/// One algorithm of a list, as in `csgd:codec=qsgd:levels=4,bucket=64,step-size=0.1`.
struct ListedAlgorithm {
    /// The algorithm without its options.
    private(set) var algorithm: Algorithm
    /// The algorithm as it was typed, for tables.
    let label: String
    private(set) var options: [(option: OptionFacts, value: String)] = []

    /// Splits what the user typed into the algorithm's settings and its options. A key is a setting if the algorithm
    /// has one of that name, and otherwise an option. `--key` is always an option. An algorithm with an outer step gets
    /// the optimizer `outer`.
    init(_ typed: Algorithm, outer: String?, for verb: Verb) throws(InputError) {
        algorithm = typed
        if let outer, typed.facts.settings.contains(where: { $0.key == Self.outerKey }) {
            algorithm.tree.entries.insert(Self.entry(Self.outerKey, outer), at: 0)
        }
        label = algorithm.description
        for entry in algorithm.tree.entries {
            // Leave unknown keys in place, so that the algorithm reports them.
            guard !hasSetting(entry.key), let option = Options.named(key: entry.key), option.canVary(in: verb) else {
                continue
            }
            guard let value = entry.value, !options.contains(where: { $0.option.name == option.name }) else {
                throw InputError(
                    at: "\(Options.run.algorithm)", found: "\"\(entry)\"",
                    expected: "options of the form \(entry.key)=\(option.isFlag ? "yes" : "value"), each once")
            }
            options.append((option, value.text))
            algorithm.tree[entry.key] = nil
        }
    }

    /// The key of the setting that names an algorithm's outer optimizer, as in DiLoCo.
    static let outerKey = "outer"

    /// Makes a setting from a key and a value that were typed separately from the algorithm, as in a sweep.
    static func entry(_ key: String, _ text: String) -> SettingTree.Entry {
        .init(key, SettingValue(parsing: text, Algorithm.syntax.parts[key]))
    }

    var facts: AlgorithmFacts { algorithm.facts }
    func hasSetting(_ key: String) -> Bool { facts.settings.contains { $0.key == key } }

    /// The target of a sweep: a setting of the algorithm, or an option of the command.
    enum Target {
        case setting(String)
        case option(OptionFacts)
    }

    /// The setting or option that the sweep `axis` changes for this algorithm. Nil if the sweep does not apply, because
    /// the algorithm has a fixed value of its own or cannot use the option. The algorithm then runs once for the whole
    /// axis.
    func target(of axis: SweepAxis, in verb: Verb) -> Target? {
        if hasSetting(axis.key) { return algorithm.tree[axis.key] != nil ? nil : .setting(axis.key) }
        guard let option = axis.option, option.canVary(in: verb) else { return nil }
        let hasOwnValue = options.contains { $0.option.name == option.name }
        let sweepsWorkersOfSerialAlgorithm = option.setting == .workers && facts.isSerial
        if hasOwnValue || sweepsWorkersOfSerialAlgorithm { return nil }
        // Some options must be supported by all compared algorithms. Return such an option even if this algorithm
        // cannot use it, so that the plan reports the error later.
        let use = SettingUse.all.first { $0.setting == option.setting }
        // Every algorithm can use an option that has no `SettingUse`.
        let applies = use.map { $0.isForAll || $0.suits(facts) } ?? true
        return applies ? .option(option) : nil
    }
}
