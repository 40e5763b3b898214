// Records the events of a run in virtual time. Only the running rank uses the recorder.

package import SwitchModel

/// The first messages and computations of a run, for drawings of its timeline, and the log of each rank.
final class TimelineRecorder {
    /// The limit on stages, as a multiple of the limit on messages and computations.
    private static var stagesPerEvent: Int { 8 }

    private let maxEvents: Int
    private var messages: [Passage] = []
    private var computations: [RankWork] = []
    /// The parts of the ranks' iterations.
    private var stages: [RankStage] = []
    /// By rank, the index of its last computation in `computations`.
    private var lastComputation: [Int?]
    private var logs: [ActivityLog]
    /// The latest time in any rank's log.
    private var reachedSeconds = 0.0

    /// Records at most `most` messages and computations together.
    init(most: Int, ranks: Int) {
        maxEvents = most
        lastComputation = Array(repeating: nil, count: ranks)
        logs = Array(repeating: ActivityLog(capacity: nil), count: ranks)
    }

    private var isFull: Bool { messages.count + computations.count >= maxEvents }

    /// Records a message that was sent at `seconds`. `reservation` says when it occupies the switch.
    func note(_ reservation: Switch.Reservation, at seconds: Double, from sender: Int, to receiver: Int, bytes: Int) {
        if isFull { return }
        messages.append(
            Passage(
                Posting(at: seconds, from: sender, to: receiver, megabytes: Double(bytes) / 1e6), reservation))
        if isFull { endLogs(at: seconds) }
    }

    /// Records a computation of `rank`. `isCoding` marks the work of a codec.
    func note(_ rank: Int, isCoding: Bool, from start: Double, to end: Double) {
        if isFull || end == start { return }
        if !isCoding { lastComputation[rank] = computations.count }
        computations.append(RankWork(rank: rank, isCoding: isCoding, start: start, end: end))
        if isFull { endLogs(at: end) }
    }

    /// Cuts off the logs of all ranks at the time when the recorder became full.
    private func endLogs(at seconds: Double) { for rank in logs.indices { logs[rank].keptUntil = seconds } }

    func begin(_ rank: Int, at seconds: Double) { logs[rank].begin(at: seconds) }

    /// Logs that `rank` begins `activity`. It ignores background tasks, whose numbers follow those of the ranks.
    func enter(_ activity: Activity, _ rank: Int, at seconds: Double) {
        guard rank < logs.count else { return }
        logs[rank].enter(activity, at: seconds)
        reachedSeconds = max(reachedSeconds, seconds)
    }

    /// Logs a transfer that is requested at `seconds` and must wait for a port until `start`.
    func queue(_ rank: Int, at seconds: Double, until start: Double) {
        if rank < logs.count { logs[rank].queue(at: seconds, until: start) }
    }

    /// Records a stage of a rank's iteration.
    func note(_ stage: RankStage) {
        // Stages have a limit of their own, because they do not count towards `isFull`. A run without messages and
        // computations would otherwise record stages indefinitely.
        if !isFull && stages.count < Self.stagesPerEvent * maxEvents { stages.append(stage) }
    }

    /// Attaches `staleness` to the rank's last recorded computation, unless that already has one.
    func note(staleness: UInt64, of rank: Int) {
        if let index = lastComputation[rank] { computations[index].staleness = staleness }
        lastComputation[rank] = nil
    }

    func timeline(cost: NetworkCost) -> Timeline {
        var timeline = Timeline(recorded: messages, work: computations, ranks: lastComputation.count, cost: cost)
        timeline.stages = stages
        timeline.activities = RunActivities(logs, from: 0, to: reachedSeconds)
        return timeline
    }
}

extension Fabric {
    /// The recorded messages and computations; nil if none were requested. Call this in a pause or after the run.
    package var timeline: Timeline? {
        if keepsThreadTimeline { return Timeline(threads: threadLogs.compactMap(\.self)) }
        guard case .virtual(let cost) = clock, let recorder = scheduler?.recorder else { return nil }
        return recorder.timeline(cost: cost)
    }
}
