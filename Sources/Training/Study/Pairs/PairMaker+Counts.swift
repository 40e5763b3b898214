// Decides how many pairs a run gets. Runs on the coordinator's thread.

internal import Measurement
internal import Platform

extension PairMaker {
    /// A change of the loss by less than this share needs no closer look.
    private static let visibleChange = 0.005

    /// Appends as many pairs as `scope` asks for. Returns false if `deadline` has prevented some.
    func append(to pairs: inout [RunRecord.Pair], _ scope: StudyScope, deadline: UInt64?) throws -> Bool {
        let start = monotonicNanoseconds()
        for count in scope.pairCounts where pairs.isEmpty || Self.needsMore(pairs) {
            while pairs.count < count {
                var more = pairs.isEmpty ? 1 : min(count - pairs.count, mostAtOnce)
                if let deadline, !pairs.isEmpty {
                    let now = monotonicNanoseconds()
                    let perPair = (now - start) / UInt64(pairs.count) + 1
                    let affordable = Int((deadline - min(deadline, now)) / perPair)
                    more = min(more, max(affordable, scope.fewestPairs - pairs.count))
                    if more == 0 { return false }
                }
                pairs += try make(pairs.count..<pairs.count + more)
            }
        }
        return true
    }

    /// Whether the price or the cost of staleness is still imprecise: on each side, its 95% interval is wider than 1
    /// percent of the loss and a third of its own size. The rule looks at the precision, not at whether the interval
    /// excludes 0. Stopping on that would find costs where there are none.
    static func needsMore(_ pairs: [RunRecord.Pair]) -> Bool {
        [pairs.price, pairs.cost].compactMap { $0?.ratio.logarithm }.contains { change in
            // With several seeds, each begins with a single pair.
            guard let interval = change.interval else { return abs(change.value) > visibleChange }
            return interval.upperBound - change.value > max(0.01, abs(change.value) / 3)
        }
    }
}
