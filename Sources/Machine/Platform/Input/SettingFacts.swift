// Describes a setting `key=value` that follows the name of a codec or an algorithm.

/// One setting of a codec or an algorithm, as the lists of settings show it.
public struct SettingFacts: Sendable {
    package let key: String
    /// The default, as the user would write it. Nil if there is no fixed default, or if the setting is an alternative
    /// to another one.
    package let standard: String?
    /// The accepted values and what they mean.
    public let summary: String

    /// Describes the setting `key`. The default is written as a user would write it, or is nil if no fixed value
    /// applies.
    public init(_ key: String, default standard: String?, _ summary: String) {
        self.key = key
        self.standard = standard
        self.summary = summary
    }
}
