// Says which version's defaults a run gets, so that a sweep can be resumed by a later version.

/// The defaults of this version, or those of the version that began a resumed sweep.
package struct DefaultsVersion: Sendable, BitwiseCopyable {
    /// The versions that changed a default. Each comment says what the next version changed.
    package enum Release: String, CaseIterable, Sendable, BitwiseCopyable {
        /// It had one worker per core on every clock, no automatic training, and other scales.
        case v03 = "0.3.0"
        /// The first data-parallel algorithm decided the batch size of all, and `backup-workers` could wait for all.
        case v04 = "0.4.0"
        /// It never widened the scales of a saved model.
        case v05 = "0.5.0"
        /// A study neither scaled its data nor tuned its step sizes.
        case v06 = "0.6.0"
        /// A study had no rival, shortened all its lines alike, and trained a dense network on single rows.
        case v07 = "0.7.0"
        /// A study judged the flights by their bundled test rows, and trained a sparse network on single rows.
        case v08 = "0.8.0"
    }

    /// Nil for this version.
    package var release: Release?
    /// Whether weight decay stays weight decay, and a saved model is continued without a pilot, as up to version 0.4.
    /// Only the runs themselves show this, because version 0.5 put its own name on the sweeps that it resumed.
    package var resemblesVersion04 = false

    package init(_ release: Release? = nil) { self.release = release }

    /// Whether these are the defaults of `other`, or of an earlier version.
    package func isAtMost(_ other: Release) -> Bool {
        release.map { own in Release.allCases.first { $0 == own || $0 == other } == own } ?? false
    }
}
