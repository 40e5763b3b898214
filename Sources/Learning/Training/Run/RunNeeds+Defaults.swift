// Compares the defaults that a run resolves with those of a stored run, for `--resume`.

internal import Compression
package import Measurement
internal import Platform

extension RunNeeds {
    /// A setting that had another value in `stored`, a run with the same identity; nil if there is none.
    ///
    /// An identity leaves out the defaults of the algorithm, so it cannot show that one of them has changed.
    package func changedDefault(since stored: RunRecord) -> (name: String, stored: String, now: String)? {
        let saved = stored.resolvedSettings
        var resolved = defaultSettings.mapValues(Self.canonical(value:))
        // The run chooses its lock later, when it knows the cores of its workers.
        resolved["lock"] = nil
        resolved["take"] = gradientsTaken.map(String.init)
        if stored.identity?[.codec] == nil, let coding, !coding.omitsZeros {
            resolved["codec"] = Self.canonical(codec: coding.codec.description)
        }
        for (name, now) in resolved.sorted(by: { $0.key < $1.key }) {
            if let before = saved[name], before != now { return (name, before, now) }
        }
        return nil
    }

    fileprivate static func canonical(value: String) -> String { SettingValue(parsing: value).identity.text }

    fileprivate static func canonical(codec: String) -> String {
        SettingTree(parsing: codec, CodecConfiguration.syntax).identityOfCodec.description
    }
}

extension RunRecord {
    /// The algorithm's settings and its codec, as far as the record shows them.
    fileprivate var resolvedSettings: [String: String] {
        var resolved = (settings.algorithmSettings ?? [:]).mapValues(RunNeeds.canonical(value:))
        resolved["codec"] = exchange?.codec.map(RunNeeds.canonical(codec:))
        // A step drops the gradients of the workers that it does not wait for.
        if let share = exchange?.droppedShare, (0...1).contains(share), status == .completed {
            resolved["take"] = RunIdentity.number(((1 - share) * Double(settings.workers)).rounded())
        }
        return resolved
    }
}
