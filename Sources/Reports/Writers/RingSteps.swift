// Names the messages of a ring AllReduce, for its timeline.

package import SwitchModel

/// In a ring of N ranks, the k-th message of rank r carries chunk r - k (mod N). The first N - 1 messages add up the
/// chunks, and the other N - 1 pass on the sums.
package struct RingSteps {
    package enum Phase: String, CaseIterable {
        case reduceScatter = "reduce-scatter"
        case allGather = "all-gather"
    }

    /// The chunk and the phase of each message in `Timeline.passages`.
    package let steps: [(chunk: Int, phase: Phase)]

    package init(of timeline: Timeline) {
        let ranks = timeline.ranks
        var sent = [Int](repeating: 0, count: ranks)
        steps = timeline.passages.map { passage in
            let k = sent[passage.from]
            sent[passage.from] += 1
            return ((passage.from + ranks - k % ranks) % ranks, k < ranks - 1 ? .reduceScatter : .allGather)
        }
    }
}
