// Builds timelines from the logs of real threads, and shortens timelines for drawing.

extension Timeline {
    /// The timeline of threads that have ended or paused, with a log for each rank. It has no messages.
    package init(threads logs: [ThreadLog]) {
        self.init(recorded: [], ranks: logs.count, cost: .free)
        activities = RunActivities(logs.map(\.log))
    }

    /// Returns the start of this timeline: the first `count` messages and computations, with the stages and activities
    /// of that period.
    ///
    /// If the timeline has only activities, it is cut as soon as one rank has had `count / 3` of them.
    package func first(events count: Int) -> Timeline {
        if passages.isEmpty && work.isEmpty { return first(spansPerRank: count / 3) }
        // A run records a computation at its end, and a message when it is posted.
        let times = work.map(\.end) + passages.map(\.at)
        guard times.count > count else { return self }
        // Indices below `work.count` are computations, and the others are messages.
        let indicesByTime = times.indices.sorted { times[$0] < times[$1] }
        let keptIndices = indicesByTime.prefix(count).sorted()
        let end = keptIndices.reduce(0) { max($0, times[$1]) }
        let keptMessages = keptIndices.filter { $0 >= work.count }.map { passages[$0 - work.count] }
        let keptWork = keptIndices.filter { $0 < work.count }.map { work[$0] }
        var part = Timeline(recorded: keptMessages, work: keptWork, ranks: ranks, cost: cost)
        // Keeps only the ranks that appear in these events. With thousands of ranks, most do not.
        let shown = Set(part.work.map(\.rank) + part.passages.flatMap { [$0.from, $0.to] })
        part.stages = stages.filter { $0.end <= end && shown.contains($0.rank) }
        part.activities = activities
        part.activities?.cut(at: end)
        part.activities?.spans.removeAll { !shown.contains($0.rank) }
        return part
    }

    /// Cuts the activities at the first moment at which some rank has completed `count` of its spans.
    private func first(spansPerRank count: Int) -> Timeline {
        let spansByRank = Dictionary(grouping: activities?.spans ?? [], by: \.rank).values
        let limitTimes = spansByRank.compactMap { spans in spans.dropFirst(count).first?.start }
        var part = self
        part.activities?.cut(at: limitTimes.min() ?? .infinity)
        return part
    }
}
