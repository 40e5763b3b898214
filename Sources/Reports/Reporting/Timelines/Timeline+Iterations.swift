// Shortens a timeline, so that a drawing has room for the names of its stages.

package import SwitchModel

extension Timeline {
    /// The part of the timeline until all workers have finished `count` iterations. A timeline without stages is
    /// returned whole.
    package func first(iterations count: Int) -> Timeline {
        // Each iteration begins with a fetch. So a rank's fetch at index `count` ends its first `count` iterations.
        let fetches = Dictionary(grouping: stages.filter { $0.kind == .fetch }, by: \.rank).values
        guard fetches.allSatisfy({ $0.count > count }), let end = fetches.map({ $0[count].start }).max() else {
            return self
        }
        var part = Timeline(
            recorded: passages.filter { $0.end <= end }, work: work.filter { $0.end <= end }, ranks: ranks, cost: cost)
        // A fetch at `end` may take no time, but it belongs to the next iteration.
        part.stages = stages.filter { $0.end <= end && !($0.kind == .fetch && $0.start == end) }
        part.activities = activities
        part.activities?.cut(at: end)
        return part
    }
}
