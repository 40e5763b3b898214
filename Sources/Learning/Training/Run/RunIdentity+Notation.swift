// Rewrites the identity of a stored run in the notation of this version.

internal import Compression
package import Measurement
internal import Platform

extension RunIdentity {
    /// A stored identity as this version would write it. `RecordMigration` needs that.
    package var inTodaysNotation: RunIdentity {
        var new = self
        // Only the built-in algorithms are known here.
        if let algorithm = self[.algorithm].flatMap({ try? Algorithm(parsing: $0) }) {
            new[.algorithm] = algorithm.identity(among: OptimizerKind.builtIn).description
        }
        new[.codec] = self[.codec].map {
            SettingTree(parsing: $0, CodecConfiguration.syntax).identityOfCodec.description
        }
        return new
    }
}
