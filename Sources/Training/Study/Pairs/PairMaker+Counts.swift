// Decides how many pairs a run gets. Runs on the coordinator's thread.

internal import Measurement
internal import Platform

extension PairMaker {
    /// Appends as many pairs as `scope` asks for. Returns false if `deadline` has prevented some.
    ///
    /// The number never depends on the results. Repeats that stop when their spread happens to be small give intervals
    /// that are too narrow.
    func append(to pairs: inout [RunRecord.Pair], _ scope: StudyScope, deadline: Deadline?) throws -> Bool {
        let leftAtStart = deadline?.secondsLeft ?? 0
        while pairs.count < scope.pairCount {
            var more = pairs.isEmpty ? 1 : min(scope.pairCount - pairs.count, mostAtOnce)
            if let left = deadline?.secondsLeft, !pairs.isEmpty {
                let perPair = max(1e-9, (leftAtStart - left) / Double(pairs.count))
                let affordable = Int(max(0, min(Double(more), left / perPair)))
                more = min(more, max(affordable, scope.fewestPairs - pairs.count))
                if more == 0 { return false }
            }
            pairs += try make(pairs.count..<pairs.count + more)
        }
        return true
    }
}
