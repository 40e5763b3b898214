// Expands the sweeps of a command line into ordinary command lines. It reads no files and prints nothing.

import CommandOptions
import Planning
import Platform
import Training

/// The options of `train` or `staleness`, with one variant for each algorithm and point of a sweep. A benchmark has
/// a variant for each distance that it compares.
struct OptionGrid {
    /// One algorithm at one point of the sweep.
    struct Variant {
        /// The options, each with a single value.
        let given: GivenOptions
        /// The algorithms of --algorithm, without their options; nil if --algorithm was not given.
        var algorithms: [Algorithm]?
        /// Selects this variant's algorithm; nil if the variant has all algorithms of `given`, or the default ones.
        var focus: AlgorithmChoice.Focus?
        /// The algorithm as it was typed; nil without `focus`.
        var label: String?
        /// The values of the swept settings that apply to the algorithm, by name.
        var swept: [String: String] = [:]
        /// The options that were typed for this algorithm only.
        var own: [String: String] = [:]
    }

    static let verbs: Set<Verb> = [.train, .staleness]
    static let mostRuns = 100_000

    /// The variants, ordered by algorithm and then by swept value. The last swept setting changes fastest. Never empty.
    private(set) var variants: [Variant] = []
    /// The names of the swept settings.
    let swept: [String]
    /// The distances to compare; nil without `--placement distances`.
    let compared: ComparedDistances?
    /// Whether the command has neither a sweep nor an option that applies to only one algorithm.
    let isSingleVariant: Bool
    /// For `bench collectives`: the list of `--latency`, of which the options have the first. Otherwise empty.
    private(set) var latencies: [Double] = []
    private let verb: Verb

    /// `texts` has the values of the options by name, as for `GivenOptions`. Throws if any variant is invalid.
    init(_ texts: [String: String], for verb: Verb) throws(InputError) {
        self.verb = verb
        var texts = texts
        var axes = Self.verbs.contains(verb) ? try SweepAxis.take(from: &texts, for: verb) : []
        compared = try ComparedDistances.take(from: &texts, for: verb, beside: axes)
        if let compared { axes.append(compared.axis) }
        swept = axes.map(Self.name)
        let latency = Options.clock.latency.facts
        if verb == .benchCollectives,
            let list = texts[latency.name]?.split(separator: ",", omittingEmptySubsequences: false)
        {
            latencies = try list.map { text throws(InputError) in
                try TimeText.seconds(parsing: String(text.drop { $0 == " " }), at: "\(latency)")
            }
            texts[latency.name] = String(list[0])
        }
        var listed: [ListedAlgorithm] = []
        let outer = texts[Options.run.outerOptimizer.facts.name]
        if let list = texts[Options.run.algorithm.facts.name], Self.verbs.contains(verb), list != "help" {
            for algorithm in try Algorithm.list(parsing: list, adding: console.parts.algorithms) {
                listed.append(try .init(algorithm, outer: outer, for: verb))
            }
        }
        if outer != nil && !listed.contains(where: { $0.hasSetting(ListedAlgorithm.outerKey) }) {
            let withOuterStep = Algorithm.builtIn.map { $0.facts }.filter {
                $0.settings.contains { $0.key == ListedAlgorithm.outerKey }
            }
            throw InputError(
                at: "\(Options.run.outerOptimizer)",
                "needs an algorithm of " + withOuterStep.map(\.name).joined(separator: ", "))
        }
        isSingleVariant = axes.isEmpty && listed.allSatisfy(\.options.isEmpty)
        if isSingleVariant {
            variants = [
                Variant(
                    given: try GivenOptions(texts, for: verb),
                    algorithms: listed.isEmpty ? nil : listed.map(\.algorithm))
            ]
            return
        }

        // For each algorithm and axis, what the axis changes; nil if nothing. Without --algorithm there is one row.
        let targets: [[ListedAlgorithm.Target?]] =
            listed.isEmpty
            ? [axes.map { $0.option.flatMap { $0.canVary(in: verb) ? .option($0) : nil } }]
            : listed.map { algorithm in axes.map { algorithm.target(of: $0, in: verb) } }
        for (index, axis) in axes.enumerated() { try check(axis, targets.compactMap { $0[index] }, listed, texts) }
        var axesByAlgorithm: [[(SweepAxis, ListedAlgorithm.Target)]] = []
        for row in targets {
            axesByAlgorithm.append(zip(axes, row).compactMap { axis, target in target.map { (axis, $0) } })
        }
        // Count in `Double`, because the product of many axes can overflow an `Int`.
        var variantCount = 0.0
        for ownAxes in axesByAlgorithm { variantCount += ownAxes.reduce(1.0) { $0 * Double($1.0.values.count) } }
        try Self.check(runs: variantCount * Double(repeats(texts)))
        for (index, ownAxes) in axesByAlgorithm.enumerated() {
            try expand(ownAxes, of: listed.isEmpty ? nil : index, among: listed, texts)
        }
        if Set(variants.map { $0.given.clockKind == .mpi }).count > 1 {
            throw InputError(
                at: "\(Options.clock.clock) mpi", "cannot be combined with a sweep over other clocks")
        }
    }

    /// The options of the first variant. The options about output and seeds are the same in all variants.
    var given: GivenOptions { variants[0].given }

    /// Throws if a command would make too many runs.
    static func check(runs: Double) throws(InputError) {
        guard runs > Double(mostRuns) else { return }
        throw InputError(
            at: "\(Options.run.sweep) and \(Options.run.seeds)",
            found: "\(Int(exactly: runs).map { "\($0)" } ?? "\(runs)") runs",
            expected: "at most \(mostRuns)")
    }

    private static func name(of axis: SweepAxis) -> String { axis.option?.name ?? axis.key }

    /// The number of runs per variant: the number of seeds, times the number of worker counts for `staleness`.
    private func repeats(_ texts: [String: String]) throws(InputError) -> Int {
        let names = [Options.run.seed.facts, Options.run.seeds.facts, Options.run.workers.facts].map(\.name)
        let given = try GivenOptions(texts.filter { names.contains($0.key) }, for: verb)
        return try given.seedList().count * (verb == .staleness ? given.workerCounts()?.count ?? 1 : 1)
    }

    /// Throws if `axis` changes nothing, or if something else sets the same option.
    private func check(
        _ axis: SweepAxis, _ targets: [ListedAlgorithm.Target], _ listed: [ListedAlgorithm], _ texts: [String: String]
    ) throws(InputError) {
        let name = Self.name(of: axis)
        let place = "\(Options.run.sweep) \(name)"
        if swept.count(where: { $0 == name }) > 1 { throw InputError(at: place, "is given twice") }
        for case .option(let option) in targets where texts[option.name] != nil {
            throw InputError(at: place, "cannot be combined with \(option)")
        }
        guard targets.isEmpty else { return }
        // The axis changes nothing. Find the reason for the error message.
        if let option = axis.option, option.verbs.contains(verb), !option.canVary(in: verb) {
            let list = option.setting == .seed ? Options.run.seeds.facts : option
            let takesList = [.algorithm, .seeds].contains(list.setting)
            throw InputError(
                at: place, "is not possible: " + (takesList ? "\(list) takes a list" : "all runs share it"))
        }
        if axis.option?.canVary(in: verb) == true || listed.contains(where: { $0.hasSetting(axis.key) }) {
            throw InputError(
                at: place, "changes no run: each algorithm either has a value of its own or does not use \(name)")
        }
        let names =
            listed.flatMap { $0.facts.settings.map(\.key) }
            + Options.all.map(\.facts).filter { $0.canVary(in: verb) }.map(\.name)
        throw InputError(
            at: "\(Options.run.sweep)", found: "\"\(axis.key)\"",
            expected: "an option of \(verb.rawValue), or a setting of an algorithm in \(Options.run.algorithm)"
                + (names.nearest(to: axis.key).map { "; did you mean \($0)?" } ?? ""))
    }

    /// Adds a variant for each combination of the values of `axes`. `index` is the algorithm's place in `listed`,
    /// or nil without --algorithm. `shared` has the options of the command line.
    private mutating func expand(
        _ axes: [(SweepAxis, ListedAlgorithm.Target)], of index: Int?, among listed: [ListedAlgorithm],
        _ shared: [String: String]
    ) throws(InputError) {
        let ownOptions = index.map { listed[$0].options } ?? []
        // A point has one value for each axis.
        var points: [[String]] = [[]]
        for (axis, _) in axes { points = points.flatMap { point in axis.values.map { point + [$0] } } }
        for point in points {
            var texts = shared
            var options = ownOptions
            var algorithms = listed.map(\.algorithm)
            texts[Options.run.outerOptimizer.facts.name] = nil
            for ((_, target), value) in zip(axes, point) {
                switch target {
                case .setting(let key): algorithms[index ?? 0].tree.entries.append(ListedAlgorithm.entry(key, value))
                case .option(let option): options.append((option, SettingValue(parsing: value).text))
                }
            }
            for (option, value) in options { try Self.set(option, to: value, in: &texts) }
            // An algorithm with a step size of its own is not tuned.
            if ownOptions.contains(where: { $0.option.setting == .stepSize }) {
                texts[Options.run.tune.facts.name] = nil
            }
            // If the algorithm has its own run length, it replaces the common one, whether in epochs, rounds or steps.
            let lengths = [Options.run.epochs, Options.run.rounds, Options.run.steps].map(\.facts.name)
            let ownLengths = lengths.filter { name in ownOptions.contains { $0.option.name == name } }
            for name in lengths where ownLengths.count == 1 && name != ownLengths[0] { texts[name] = nil }
            variants.append(
                Variant(
                    given: try GivenOptions(texts, for: verb), algorithms: listed.isEmpty ? nil : algorithms,
                    focus: index.map { AlgorithmChoice.Focus(index: $0, own: Set(options.map(\.option.setting))) },
                    label: index.map { listed[$0].label },
                    swept: Dictionary(
                        uniqueKeysWithValues: zip(
                            axes.map { Self.name(of: $0.0) }, point.map { SettingValue(parsing: $0).text })),
                    own: Dictionary(uniqueKeysWithValues: ownOptions.map { ($0.option.name, $0.value) })))
        }
    }

    /// Sets an option in `texts`. A flag takes the value `yes` or `no`.
    private static func set(_ option: OptionFacts, to value: String, in texts: inout [String: String])
        throws(InputError)
    {
        texts[option.name] = nil
        if !option.isFlag {
            texts[option.name] = value
        } else if value == "yes" {
            texts[option.name] = ""
        } else if value != "no" {
            throw InputError(at: "\(option)", unknown: value, expected: ["yes", "no"])
        }
    }
}
