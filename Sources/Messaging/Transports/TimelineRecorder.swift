// Records the events of a run in virtual time. Only the running rank uses it.

public import SwitchModel

/// The first messages and computations of a run, for drawings of its timeline.
final class TimelineRecorder {
    private let most: Int
    private var passages: [Passage] = []
    private var work: [RankWork] = []
    private var stages: [RankStage] = []
    /// By rank, the index of its last computation in `work`.
    private var last: [Int?]

    /// Records at most `most` messages and computations together.
    init(most: Int, ranks: Int) {
        self.most = most
        last = Array(repeating: nil, count: ranks)
    }

    private var isFull: Bool { passages.count + work.count >= most }

    func note(_ reservation: Switch.Reservation, at seconds: Double, from sender: Int, to receiver: Int, bytes: Int) {
        if isFull { return }
        passages.append(
            Passage(
                Posting(at: seconds, from: sender, to: receiver, megabytes: Double(bytes) / 1e6), reservation))
    }

    func note(_ rank: Int, isCoding: Bool, from start: Double, to end: Double) {
        if isFull || end == start { return }
        if !isCoding { last[rank] = work.count }
        work.append(RankWork(rank: rank, isCoding: isCoding, start: start, end: end))
    }

    func note(_ stage: RankStage) {
        // Stages without duration would otherwise be recorded indefinitely.
        if !isFull && stages.count < 8 * most { stages.append(stage) }
    }

    func note(staleness: UInt64, of rank: Int) {
        if let last = last[rank] { work[last].staleness = staleness }
        last[rank] = nil
    }

    func timeline(cost: NetworkCost) -> Timeline {
        var timeline = Timeline(recorded: passages, work: work, ranks: last.count, cost: cost)
        timeline.stages = stages
        return timeline
    }
}

extension Fabric {
    /// The recorded messages and computations; nil if none were requested.
    public var timeline: Timeline? {
        guard case .virtual(let cost) = clock, let recorder = scheduler?.recorder else { return nil }
        return recorder.timeline(cost: cost)
    }
}
