// Finds the runs of an experiment that an earlier record already has, for `--resume`. It prints nothing. The main
// thread uses it.

internal import Measurement
internal import Platform
internal import Training

enum FinishedRuns {
    /// For each of `identities`, its record among `stored`; nil if it is missing or was interrupted.
    ///
    /// Throws if a finished run of the file at `path` has none of them, because saving the record would lose it.
    static func match(_ stored: [RunRecord], to identities: [RunIdentity], path: String) throws(InputError)
        -> [RunRecord?]
    {
        var open = Dictionary(grouping: identities.indices.reversed()) { identities[$0] }
        var found = [RunRecord?](repeating: nil, count: identities.count)
        let place = "\(Setting("resume")): \(path)"
        for record in stored where record.status != .interrupted {
            guard var identity = record.identity?.reparsed else {
                throw InputError(at: place, found: "a run without the key \"identity\"", expected: "a newer record")
            }
            // A search without a schedule in its record has kept that of the run, whether it was named or not.
            if open[identity] == nil, let tuning = record.tuning, tuning.schedule == nil, identity.isCanonical {
                identity[RunIdentity.keepsSchedule] = ""
            }
            // A sweep over two spellings of one value has made the same run twice.
            if open[identity] == [] && record.varied != nil && record.deterministic { continue }
            guard let index = open[identity]?.popLast() else { throw refusal(identity, identities, at: place) }
            found[index] = record
        }
        // An interrupted run is made again, but one of another command must not be overwritten.
        if stored.allSatisfy({ $0.status == .interrupted }), let other = stored.first?.identity?.reparsed,
            open[other] == nil
        {
            throw refusal(other, identities, at: place)
        }
        return found
    }

    /// Names a difference between a stored run and the most similar run of the experiment.
    private static func refusal(_ stored: RunIdentity, _ asked: [RunIdentity], at place: String) -> InputError {
        func differences(_ other: RunIdentity) -> [Setting] { RunIdentity.differences(among: [stored, other]) }
        let alike = asked.filter { $0[.algorithm] == stored[.algorithm] }
        let nearest = alike.min { differences($0).count < differences($1).count } ?? asked[0]
        let settings = alike.isEmpty ? [.algorithm] : differences(nearest)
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
            expected: "only runs that this command makes, which has \(text(nearest[setting]))")
    }
}
