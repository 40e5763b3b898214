// Finds the runs of an experiment that an earlier record already has, for `--resume`. It prints nothing. The main
// thread uses this code.

internal import Measurement
internal import Platform
internal import Reporting
internal import Training

/// Matches stored runs by their `RunIdentity`, so `--resume` compares data and other input files by checksum.
enum FinishedRuns {
    private static let otherFile = "runs of this version; give \(Setting.json) another file"

    /// Returns the stored record for each of `runs`; nil if that run is missing or was interrupted.
    ///
    /// Throws if the file at `path` has a finished run that matches no identity, because saving the file again would
    /// lose that run. Also throws if a stored run had another default, because its seeds must not mix with new ones.
    static func match(_ stored: [RunRecord], to runs: [PreparedRun], path: String) throws(InputError) -> [RunRecord?] {
        let identities = runs.map(\.identity)
        // For each identity, the indices that still lack a record. The first comes last, for `popLast`.
        var unmatched = Dictionary(grouping: identities.indices.reversed()) { identities[$0] }
        var records = [RunRecord?](repeating: nil, count: identities.count)
        let place = "\(Setting("resume")): \(path)"
        for record in stored where record.status != .interrupted {
            guard let identity = record.identity else {
                throw InputError(
                    at: place, found: "runs of an early version, which had other defaults", expected: otherFile)
            }
            // A sweep with two spellings of one value has stored the same run twice. Ignore the duplicate.
            let isAlreadyMatched = unmatched[identity] == []
            if isAlreadyMatched && record.varied != nil && record.deterministic { continue }
            guard let index = unmatched[identity]?.popLast() else { throw refusal(identity, identities, at: place) }
            if let (name, before, now) = runs[index].needs.changedDefault(since: record) {
                throw InputError(
                    at: place, found: "a run with \(name)=\(before), whose default is now \(now)", expected: otherFile)
            }
            records[index] = record
        }
        // Interrupted runs are repeated, but a file from a different command must not be overwritten.
        if stored.allSatisfy({ $0.status == .interrupted }), let other = stored.first?.identity,
            unmatched[other] == nil
        {
            throw refusal(other, identities, at: place)
        }
        return records
    }

    /// An error that names a difference between a stored run and the most similar run of the experiment.
    private static func refusal(_ stored: RunIdentity, _ asked: [RunIdentity], at place: String) -> InputError {
        func differences(_ other: RunIdentity) -> [Setting] { RunIdentity.differences(among: [stored, other]) }
        let sameAlgorithm = asked.filter { $0[.algorithm] == stored[.algorithm] }
        let nearest = sameAlgorithm.min { differences($0).count < differences($1).count } ?? asked[0]
        let differing = sameAlgorithm.isEmpty ? [.algorithm] : differences(nearest)
        let settings = differing.filter { $0 != RunIdentity.methods }
        let differsOnlyInMethods = settings.isEmpty && !differing.isEmpty
        if differsOnlyInMethods {
            let methods = MethodRevision.changed(since: stored, in: nearest).map(\.name)
            let cause = methods.isEmpty ? "another method" : "another method for \(methods.listed("and"))"
            return InputError(at: place, found: "runs that were made with \(cause)", expected: otherFile)
        }
        if settings == [RunIdentity.files] {
            return InputError(
                at: place, found: "runs with another network, graph or trace", expected: "unchanged files")
        }
        // These values are checksums, which would tell the reader nothing.
        if let file = settings.first(where: { [.modelIn, .replay].contains($0) }),
            stored[file] != nil && nearest[file] != nil
        {
            return InputError(at: place, found: "runs with another file for \(file)", expected: "unchanged files")
        }
        guard let setting = settings.first(where: { $0 != RunIdentity.data && $0 != RunIdentity.files }) else {
            return settings.isEmpty
                ? InputError(at: place, found: "the same run twice", expected: "it once, as in this command")
                : InputError(at: place, found: "runs on other data", expected: "the same training and test rows")
        }
        func text(_ value: String?) -> String {
            value.map { "\(setting)" + ($0.isEmpty ? "" : " \($0)") } ?? "no \(setting)"
        }
        return InputError(
            at: place, found: "a run with \(text(stored[setting]))",
            expected: "\(text(nearest[setting])), as in this command")
    }
}
