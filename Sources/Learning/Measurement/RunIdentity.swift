// Defines the identity of a training run.

package import Platform

/// Everything that determines the result of a run: its parsed settings, and the checksums of the data and files that it
/// reads.
///
/// Values are normalised and file names are left out, so `1ms` equals `1000us`, and renaming a file changes nothing.
/// Identities are compared to resume runs, to pool seeds and to find the baseline of a speed-up.
public struct RunIdentity: Hashable, Codable, Sendable {
    /// The values in a canonical notation, by the names of their options. A flag has an empty value. Settings that are
    /// switched off are left out, so a new setting does not change the identity of earlier runs.
    public private(set) var values: [String: String]

    /// The key of the checksum of the training and test rows.
    package static let data: Setting = "data"
    /// The key of the checksums of networks, graphs and traces.
    package static let files: Setting = "files"
    /// The key of the factor by which the default batch size was lowered because the data has too few rows.
    package static let shareOfUsualBatch: Setting = "share-of-usual-batch"
    /// The key that is set if the search for the step size tries only one schedule.
    package static let keepsSchedule: Setting = "keeps-schedule"
    /// The key of the revised methods that a run relies on, such as `codecs 2`.
    package static let methods: Setting = "methods"
    /// The settings whose defaults can depend on the number of workers.
    package static let followingWorkers: [Setting] = [.batchSize, .stepSize, .collective, "rounds", shareOfUsualBatch]
    /// The version of the notation, which every new identity has among its `values`.
    private static let version = (key: "version", value: "2")

    package init() { values = [Self.version.key: Self.version.value] }

    package init(values: [String: String]) { self.values = values }

    public init(from decoder: any Decoder) throws { values = try [String: String](from: decoder) }
    public func encode(to encoder: any Encoder) throws { try values.encode(to: encoder) }

    /// The identity without the seed. Two runs have the same `series` if they differ only in their seed.
    public var series: RunIdentity { without([.seed]) }

    package subscript(setting: Setting) -> String? {
        get { values[setting.name] }
        set { values[setting.name] = newValue }
    }

    package func without(_ settings: [Setting]) -> RunIdentity {
        var rest = self
        for setting in settings { rest[setting] = nil }
        return rest
    }

    /// The settings in which `identities` differ, in alphabetical order.
    package static func differences(among identities: [RunIdentity]) -> [Setting] {
        Set(identities.flatMap(\.values.keys)).sorted().map { Setting($0) }
            .filter { setting in identities.contains { $0[setting] != identities[0][setting] } }
    }
}
