// Describes an algorithm that a host program, such as Python, defines.

internal import Platform

/// The host's description of one algorithm.
struct HostedProgram: Sendable {
    let facts: AlgorithmFacts
    let link: HostLink
    let location: HostedModelLocation
    /// The host's text that changes whenever the algorithm's results would change.
    let fingerprint: String?
    /// Whether the host gave its settings as separate values instead of lines of text. Values may contain any
    /// character.
    let hasValues: Bool
    private let defaults: [SettingTree.Entry]

    init(
        name: String, _ link: HostLink, location: HostedModelLocation, defaults: [SettingTree.Entry],
        fingerprint: String?, hasValues: Bool
    ) {
        self.link = link
        self.location = location
        self.defaults = defaults
        self.fingerprint = fingerprint
        self.hasValues = hasValues
        let hasRounds = location.hasServer || defaults.contains { $0.key == "period" }
        facts = AlgorithmFacts(
            name: name, summary: "your own algorithm", section: "",
            settings: defaults.map { SettingFacts($0.key, default: $0.value?.text, "") }, options: location.options,
            ownSettings: hasRounds ? [.rounds] : [], evaluates: location.evaluates, isRacing: location.hasWindow,
            underFaults: "such messages never arrive")
    }

    /// Returns `tree` with defaults added for the missing settings.
    func completed(_ tree: SettingTree) -> SettingTree {
        var result = tree
        result.entries += defaults.filter { tree[$0.key] == nil }
        return result
    }
}
