// Says which algorithm can use which setting.

public import Platform

/// A setting that only some algorithms can use. A run of any other algorithm ignores the setting, so a front end should
/// refuse it.
package struct SettingUse: Sendable {
    package let setting: Setting
    /// An algorithm with one of these options can use the setting. So can an algorithm that has it in `ownSettings`.
    private let options: Set<AlgorithmOption>
    /// Whether all compared algorithms must be able to use the setting. Otherwise one of them is enough.
    package let isForAll: Bool

    init(_ setting: Setting, with options: Set<AlgorithmOption>, isForAll: Bool) {
        self.setting = setting
        self.options = options
        self.isForAll = isForAll
    }

    package static let all: [SettingUse] = {
        let forSome: Set<AlgorithmOption> = [
            .collective, .codec, .errorFeedback, .allowBias, .denseMessages, .batchSize, .stalenessEvery,
        ]
        let ofOptions = AlgorithmOption.allCases.map {
            SettingUse($0.setting, with: [$0], isForAll: !forSome.contains($0))
        }
        // `--measure-cost` changes no result, so it is not among the declared settings.
        let measureCost = SettingUse(.measureCost, with: [.stalenessEvery], isForAll: false)
        return ofOptions + DeclaredSetting.all.compactMap(\.use) + [measureCost]
    }()

    package func suits(_ facts: AlgorithmFacts) -> Bool {
        options.contains { facts.listedSettings.contains($0.setting) } || facts.listedSettings.contains(setting)
    }

    /// Whether a comparison of `algorithms` can use the setting.
    package func suits(_ algorithms: [Algorithm]) -> Bool {
        isForAll ? algorithms.allSatisfy { suits($0.facts) } : algorithms.contains { suits($0.facts) }
    }
}

extension Setting {
    static let rounds = Setting("rounds")
    static let steps = Setting("steps")
    static let evaluateEvery = Setting("evaluate-every")
    static let warmUpSteps = Setting("warm-up-steps")
}

/// The kind of vectors that an algorithm averages. This decides which reducers (ways to average them) it can use.
enum AveragedVectors {
    /// The workers' minibatch gradients, as `RankWorker.computeGradient` makes them.
    case gradients
    /// Parts of a gradient that are only meaningful as a sum, so a robust rule cannot detect a wrong one.
    case terms
    /// Models after several local steps.
    case rounds

    fileprivate var settings: Set<Setting> {
        switch self {
        case .gradients: [.codec, .aggregate, .byzantine, .overlap, .layerwise, .fetchTime, .updateTime]
        case .terms: [.codec]
        case .rounds: [.codec, .aggregate, .byzantine, .rounds]
        }
    }
}

extension AlgorithmFacts {
    /// The settings of `options` and `ownSettings`, and those that come with the algorithm's reducer.
    package var listedSettings: Set<Setting> {
        ownSettings.union(options.map(\.setting)).union(averaged?.settings ?? [])
    }

    /// Whether the length of a run can be given in rounds.
    package var takesRounds: Bool { averaged == .rounds || ownSettings.contains(.rounds) }

    /// Whether `setting` applies to this algorithm in a comparison. A setting applies only to the compared algorithms
    /// that depend on it most. The other algorithms ignore it and serve as baselines.
    ///
    /// For example, a codec goes to `csgd` first, then to `model-aggregation`, and last to `local-sgd`.
    package func takes(_ setting: Setting, among compared: [Algorithm]) -> Bool {
        compared.allSatisfy { $0.facts.need(for: setting) <= need(for: setting) }
    }

    /// How much the algorithm depends on `setting`, from 0 (it cannot use it) to 3. A setting that only comes with a
    /// reducer has 1. One that the algorithm lists has 2 for plain SGD, and otherwise 3.
    private func need(for setting: Setting) -> Int {
        if averaged?.settings.contains(setting) == true { return 1 }
        if !canUse(setting) { return 0 }
        return theorem == .stochasticGradient ? 2 : 3
    }

    /// Whether the algorithm can use `setting`. True for the settings of every run, such as the step size.
    public func canUse(_ setting: Setting) -> Bool {
        SettingUse.all.first { $0.setting == setting }?.suits(self) ?? true
    }
}
