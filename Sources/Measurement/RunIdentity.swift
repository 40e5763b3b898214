// Defines what tells one training run from another. Any thread may use these plain values.

package import Platform

/// What decides the result of a run: its typed settings, and the checksums of the data and files that it reads.
///
/// It has no spellings and no file names, so `1ms` equals `1000us`, and a renamed file changes nothing. Resuming, the
/// pooling of seeds and the baseline of a speed-up all compare it.
public struct RunIdentity: Hashable, Codable, Sendable {
    /// The values in a canonical notation, by the names of their options. A flag has an empty value. Settings that are
    /// switched off are left out, so a new setting does not change the identity of earlier runs.
    public private(set) var values: [String: String]

    /// The key of the checksum of the training and test rows.
    package static let data: Setting = "data"
    /// The key of the checksums of networks, graphs and traces.
    package static let files: Setting = "files"
    /// The key of the factor by which a lack of rows has lowered the default batch size.
    package static let shareOfUsualBatch: Setting = "share-of-usual-batch"
    /// The key of a search for the step size that tries only one schedule.
    package static let keepsSchedule: Setting = "keeps-schedule"
    /// The settings whose defaults can depend on the number of workers.
    package static let followingWorkers: [Setting] = [.batchSize, .stepSize, "rounds", shareOfUsualBatch]
    private static let version = (key: "version", value: "2")

    package init() { values = [Self.version.key: Self.version.value] }

    /// An identity as records without a version have it: the options as they were typed.
    package init(typedOptions: [String: String]) { values = typedOptions }

    public init(from decoder: any Decoder) throws { values = try [String: String](from: decoder) }
    public func encode(to encoder: any Encoder) throws { try values.encode(to: encoder) }

    /// False for an identity that has the options as they were typed.
    package var isCanonical: Bool { values[Self.version.key] != nil }

    /// The identity without the seed. Runs are seeds of one series if and only if this is equal.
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
