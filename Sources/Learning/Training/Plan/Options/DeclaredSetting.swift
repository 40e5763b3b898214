// Declares a setting of a run: what it decides, how records spell its value, and which algorithms can use it.

package import Measurement
package import Platform

/// A setting of a run. Its declaration stands next to its property in `TrainingOptions`, `StepRule`, `ExchangeOptions`
/// or `ClockOptions`.
///
/// Three lists follow from the declarations: the run's identity, the facts of a recorded order, and `SettingUse.all`.
/// Reports name the settings in which identities differ.
package struct DeclaredSetting: Sendable {
    /// What a setting decides.
    enum Effect {
        /// The arithmetic of an update. A replay must have the same value.
        case updates
        /// The run's schedule: step sizes, length, evaluations or times. A replay takes these from its recorded order.
        case course
    }

    /// A value in its canonical spelling.
    struct Value {
        let text: String
        /// The checksums of the files that the value names.
        var checksums: [String] = []
    }

    package let setting: Setting
    let effect: Effect
    /// Nil if the setting is off. A new setting must be off by default, so that saved identities still match.
    let value: @Sendable (TrainingOptions) -> Value?
    /// Nil if every algorithm can use the setting, or if it is an `AlgorithmOption`.
    private(set) var use: SettingUse?

    /// The order of this list decides the order of the checksums in saved identities.
    package static let all: [DeclaredSetting] =
        TrainingOptions.declared + StepRule.declared + ExchangeOptions.declared + ClockOptions.declared

    /// The settings that change the updates of `algorithm`.
    static func ofUpdates(by algorithm: Algorithm) -> [DeclaredSetting] {
        all.filter { $0.effect == .updates && algorithm.facts.canUse($0.setting) }
    }

    init(_ setting: Setting, _ effect: Effect, value: @escaping @Sendable (TrainingOptions) -> Value?) {
        self.setting = setting
        self.effect = effect
        self.value = value
    }

    init(_ setting: Setting, _ effect: Effect, text: @escaping @Sendable (TrainingOptions) -> String?) {
        self.init(setting, effect, value: { text($0).map { Value(text: $0) } })
    }

    init(_ setting: Setting, _ effect: Effect, flag: @escaping @Sendable (TrainingOptions) -> Bool) {
        self.init(setting, effect, text: { flag($0) ? "" : nil })
    }

    /// The setting is off if its value is nil or `off`.
    init(_ setting: Setting, _ effect: Effect, off: Int? = nil, count: @escaping @Sendable (TrainingOptions) -> Int?) {
        self.init(setting, effect, text: { count($0).flatMap { $0 == off ? nil : String($0) } })
    }

    /// The setting is off if its value is nil or `off`.
    init(
        _ setting: Setting, _ effect: Effect, off: Double? = nil,
        number: @escaping @Sendable (TrainingOptions) -> Double?
    ) {
        self.init(setting, effect, text: { number($0).flatMap { $0 == off ? nil : RunIdentity.number($0) } })
    }

    /// Limits the setting to the algorithms that have one of `options`, or that list it in their `ownSettings`.
    ///
    /// With `isForAll`, all compared algorithms must be able to use it. That suits settings that would make a
    /// comparison unfair, such as extra costs.
    func limited(to options: Set<AlgorithmOption> = [], isForAll: Bool) -> DeclaredSetting {
        var limited = self
        limited.use = SettingUse(setting, with: options, isForAll: isForAll)
        return limited
    }
}

extension DeclaredSetting.Value {
    /// The canonical spelling of a list of values, some of which may name files.
    init(list: String, separator: Unicode.Scalar = ",") {
        let values = SettingValue.list(parsing: list, separator: separator)
        text = values.map(\.identity.text).joined(separator: String(separator))
        checksums = values.flatMap(\.paths).compactMap(RunIdentity.checksum(ofFile:))
    }
}

extension RunIdentity {
    /// Adds all of `options` that can change a result, apart from the seed.
    package mutating func add(_ options: TrainingOptions) {
        for declared in DeclaredSetting.all {
            let value = declared.value(options)
            self[declared.setting] = value?.text
            for checksum in value?.checksums ?? [] { addFile(checksum: checksum) }
        }
    }
}
