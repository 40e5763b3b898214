// Decides which algorithms run, and checks that they can use the settings.

package import Platform
internal import Reporting
package import Training

/// The algorithms of one variant (one point of a sweep): either those that the user named, or the default algorithms
/// that support the given settings.
package struct AlgorithmChoice {
    /// Selects one of the named algorithms for this variant. The others are not run, but still affect its defaults.
    package struct Focus {
        let index: Int
        /// The settings that were swept, or given to this algorithm alone. They always apply to this algorithm.
        let own: Set<Setting>

        package init(index: Int, own: Set<Setting>) {
            self.index = index
            self.own = own
        }
    }

    /// The algorithms that the user named; nil to use the default algorithms.
    package let named: [Algorithm]?
    let focus: Focus?
    /// The settings that differ from their defaults.
    private let given: Set<Setting>
    /// The algorithms to use if the user names none. A staleness study runs all of them. Training picks one, depending
    /// on whether the rows are sparse.
    private var defaultAlgorithms: [Algorithm]
    /// The default algorithms of a staleness study that must not make it fail. Each is left out if it cannot run.
    let optional: [(algorithm: Algorithm, isOnlyTimed: Bool)]
    /// The purpose whose default algorithms apply. With `--with-train`, a staleness study adds those of `.training`.
    let purpose: RunPurpose
    /// Notes on the default algorithms that a staleness study omits, because they do not support a given setting.
    let omissionNotes: [String]
    /// Whether the default training would use `hogwild` if there were no weight decay.
    let onlyWeightDecayExcludesHogwild: Bool

    /// Throws if the algorithms cannot use a `given` setting. `isHosted` is true if a program supplies its own model.
    package init(
        _ named: [Algorithm]?, focus: Focus?, given: Set<Setting>, clock: ClockKind, purpose: RunPurpose,
        isHosted: Bool, optimizer: OptimizerConfiguration = .sgd
    ) throws(InputError) {
        self.named = named
        self.focus = focus
        self.given = given
        self.purpose = purpose
        // Most optimizers make the steps dense, and hogwild would make one for each row.
        let denseStepSettings: [Setting] =
            optimizer.skipsZeros ? [] : [.momentum, .nesterov, .clipGradient, .optimizer]
        let denseStepSetting = isHosted ? nil : denseStepSettings.first(where: given.contains)
        let considersHogwild = !isHosted && denseStepSetting == nil
        let hogwild = considersHogwild ? [Algorithm(Hogwild.self)] : []
        let candidates =
            purpose == .staleness ? [Algorithm(ASGD.self)] + hogwild : hogwild + [Algorithm(GradientAggregation.self)]
        defaultAlgorithms = candidates.filter { SettingUse.firstUnsupported([$0], given) == nil }
        let notes = Self.notes(onOmitting: candidates, given: given, denseStepSetting: denseStepSetting)
        omissionNotes = purpose == .staleness && named == nil ? notes : []
        let hostedHogwild = isHosted ? [(Algorithm(Hogwild.self), false)] : []
        optional = purpose == .staleness && named == nil ? hostedHogwild + [(Algorithm(ADPSGD.self), true)] : []
        let isDefaultTraining = named == nil && purpose == .training
        onlyWeightDecayExcludesHogwild =
            isDefaultTraining && considersHogwild && optimizer == .sgd && given.contains(.weightDecay)
            && SettingUse.firstUnsupported(hogwild, given.subtracting([.weightDecay])) == nil
        if let named {
            try check(named, clock: clock)
        } else if defaultAlgorithms.isEmpty, let use = SettingUse.firstUnsupported(candidates.suffix(1), given) {
            throw InputError(at: use.setting, "needs \(Setting.algorithm) \(use.algorithmNames)")
        }
    }

    /// Says why candidates cannot run, and why `hogwild` is no candidate if a setting makes the steps dense.
    private static func notes(onOmitting candidates: [Algorithm], given: Set<Setting>, denseStepSetting: Setting?)
        -> [String]
    {
        let notes = candidates.compactMap { algorithm in
            reason(against: algorithm, given: given).map { "\(algorithm.name) is left out, because \($0)" }
        }
        guard let denseStepSetting else { return notes }
        let onlyByName = "with \(denseStepSetting) it runs only if \(Setting.algorithm) names it"
        return notes + [
            "hogwild is left out, because " + (reason(against: Algorithm(Hogwild.self), given: given) ?? onlyByName)
        ]
    }

    private static func reason(against algorithm: Algorithm, given: Set<Setting>) -> String? {
        SettingUse.firstUnsupported([algorithm], given).map { "it cannot use \($0.setting)" }
    }

    /// Why the given settings rule out `algorithm`; nil if they do not.
    func reason(against algorithm: Algorithm) -> String? { Self.reason(against: algorithm, given: given) }

    /// Throws if the algorithms that the user named cannot use a given setting.
    private func check(_ named: [Algorithm], clock: ClockKind) throws(InputError) {
        try SettingUse.check(named, given.subtracting(focus?.own ?? []), clock: clock)
        if let focus { try SettingUse.check([named[focus.index]], given.intersection(focus.own), clock: clock) }
        if given.contains(.order), let first = named.first, named.allSatisfy({ $0.facts.rowUse == .allRows }) {
            throw InputError(
                at: .order,
                "cannot be combined with \(Setting.algorithm) \(first.name), which uses all rows in every step")
        }
    }

    /// The choice of `algorithm` alone. Throws if it cannot use the given settings.
    func naming(_ algorithm: Algorithm, clock: ClockKind) throws(InputError) -> AlgorithmChoice {
        try AlgorithmChoice([algorithm], focus: nil, given: given, clock: clock, purpose: purpose, isHosted: false)
    }

    /// The choice if the user had also given `setting`, for a run with `optimizer`. Throws if the algorithms cannot use
    /// the setting.
    func adding(_ setting: Setting, optimizer: OptimizerConfiguration, clock: ClockKind) throws(InputError)
        -> AlgorithmChoice
    {
        try AlgorithmChoice(
            named, focus: focus, given: given.union([setting]), clock: clock, purpose: purpose, isHosted: false,
            optimizer: optimizer)
    }

    /// The algorithms to run on rows of this kind.
    package func running(on kind: RowKind) -> [Algorithm] {
        let all = compared(on: kind)
        return focus.map { [all[$0.index]] } ?? all
    }

    /// All algorithms of the comparison on rows of this kind, including those outside the `focus`.
    func compared(on kind: RowKind) -> [Algorithm] {
        if let named { return named }
        if purpose == .staleness { return defaultAlgorithms }
        // `hogwild` comes first and suits sparse rows. `gradient-aggregation` comes last.
        return [kind == .dense ? defaultAlgorithms[defaultAlgorithms.count - 1] : defaultAlgorithms[0]]
    }

    /// Makes `hogwild` the default on sparse rows again. Call this after weight decay has been turned into an L2
    /// penalty.
    mutating func restoreHogwild() { defaultAlgorithms.insert(Algorithm(Hogwild.self), at: 0) }

    /// Sets `layout=auto` for `hogwild` explicitly. Otherwise a staleness study would force it to use one shared model.
    mutating func keepFastestLayout() {
        for index in defaultAlgorithms.indices where defaultAlgorithms[index].facts.hasSetting("layout") {
            defaultAlgorithms[index].tree["layout"] = SettingValue(parsing: "auto")
        }
    }
}

extension SettingUse {
    /// The first given setting that the algorithms cannot use; nil if they can use all.
    fileprivate static func firstUnsupported(_ algorithms: [Algorithm], _ given: Set<Setting>) -> SettingUse? {
        all.first { given.contains($0.setting) && !$0.suits(algorithms) }
    }

    /// The names of all algorithms that can use the setting, for errors.
    fileprivate var algorithmNames: String { Algorithm.builtIn.map { $0.facts }.filter(suits).map(\.name).listed("or") }

    /// Throws if the algorithms cannot use a given setting.
    package static func check(_ algorithms: [Algorithm], _ given: Set<Setting>, clock: ClockKind) throws(InputError) {
        guard let use = firstUnsupported(algorithms, given) else { return }
        // If all algorithms must be able to use the setting, name the first that cannot. Otherwise none of them can.
        let unsuited = use.isForAll ? algorithms.filter { !use.suits($0.facts) }.prefix(1) : algorithms[...]
        let names = unsuited.map(\.description)
        if use.setting == .clock && clock == .mpi {
            throw InputError(at: names.joined(), "needs shared memory, so it cannot run with \(use.setting) mpi")
        }
        // Nearly all algorithms have a clock, so their list would not help.
        let users = use.setting == .clock ? "algorithms that send messages, such as asgd:atomic=no" : use.algorithmNames
        throw InputError(
            at: use.setting,
            "cannot be combined with \(Setting.algorithm) \(names.joined(separator: ",")); it is for \(users)")
    }
}

extension ExchangeOptions {
    /// Returns these options without the ones that do not apply to `algorithm`.
    ///
    /// In a comparison, some algorithms serve as baselines and ignore options such as the codec: see
    /// `AlgorithmFacts.takes`. A Byzantine attack and the aggregation rule against it are always kept, and so are the
    /// settings in `own`.
    package func applying(to algorithm: Algorithm, among compared: [Algorithm], own: Set<Setting> = [])
        -> ExchangeOptions
    {
        // Settings that are listed together apply together. Unless one is in `own`, the first decides.
        func takes(_ settings: Setting...) -> Bool {
            !own.isDisjoint(with: settings) || algorithm.facts.takes(settings[0], among: compared)
        }
        var options = self
        if !takes(.codec) { options.codec = nil }
        if attack == nil && !takes(.aggregate) { options.aggregate = nil }
        if !takes(.layerwise, .overlap) { options.layerwise = nil }
        return options
    }
}
