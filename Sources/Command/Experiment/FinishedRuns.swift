// Finds the runs of an experiment that an earlier record already has, for `--resume`. It prints nothing. The main
// thread uses it.

import CommandOptions
import Measurement
import Platform
import Reporting

enum FinishedRuns {
    /// For each of `runs`, its record among `stored`; nil if it is missing or was interrupted.
    ///
    /// Throws if a finished run of the file at `path` is none of `runs`, because saving the record would lose it.
    static func match(_ stored: [RunRecord], to runs: [PlannedRun], path: String) throws(InputError) -> [RunRecord?] {
        let identities = runs.map(\.identity)
        var open = Dictionary(grouping: runs.indices.reversed()) { identities[$0] }
        var found = [RunRecord?](repeating: nil, count: runs.count)
        let place = "\(Options.output.resume): \(path)"
        for record in stored where record.status != .interrupted {
            guard let identity = record.identity else {
                throw InputError(at: place, found: "a run without the key \"identity\"", expected: "a newer record")
            }
            guard let index = open[identity]?.popLast() else { throw refusal(identity, identities, at: place) }
            found[index] = runs[index].completed(record)
        }
        // An interrupted run is made again, but one of another command must not be overwritten.
        if stored.allSatisfy({ $0.status == .interrupted }), let other = stored.first?.identity, open[other] == nil {
            throw refusal(other, identities, at: place)
        }
        return found
    }

    /// Names a difference between a stored run and the most similar run of the command.
    private static func refusal(_ stored: [String: String], _ asked: [[String: String]], at place: String) -> InputError
    {
        let algorithm = Options.run.algorithm.facts.name
        func differences(_ other: [String: String]) -> [String] {
            Set(stored.keys).union(other.keys).filter { stored[$0] != other[$0] }.sorted()
        }
        let alike = asked.filter { $0[algorithm] == stored[algorithm] }
        let nearest = alike.min { differences($0).count < differences($1).count } ?? asked[0]
        let names = alike.isEmpty ? [algorithm] : differences(nearest)
        if names == [PlannedRun.filesKey] {
            return InputError(
                at: place, found: "runs with another network, graph or trace", expected: "unchanged files")
        }
        guard let name = names.first(where: { $0 != PlannedRun.dataKey && $0 != PlannedRun.filesKey }) else {
            return names.isEmpty
                ? InputError(at: place, found: "the same run twice", expected: "it once, as in this command")
                : InputError(at: place, found: "runs on other data", expected: "the same training and test rows")
        }
        func text(_ value: String?) -> String {
            value.map { "\(Setting(name))" + ($0.isEmpty ? "" : " \($0)") } ?? "no \(Setting(name))"
        }
        return InputError(
            at: place, found: "a run with \(text(stored[name]))",
            expected: "only runs that this command makes, which has \(text(nearest[name]))")
    }
}
