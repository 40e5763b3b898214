// Measures what a rank does when its run spans processes. The rank's thread writes, and the coordinator reads in
// pauses.

internal import Platform
package import SwitchModel

/// How long a rank's computations took, and its first events for a timeline.
package final class RankActivity: @unchecked Sendable {
    // Sendable: pauses and the end of the run separate the rank's writes from the coordinator's reads.

    /// One computation or transfer. Its times are seconds since the barrier at the start of the run.
    package struct Event: BitwiseCopyable, Sendable {
        package enum Kind: UInt8, BitwiseCopyable, Sendable { case computed, sent, received, pulled, pushed }

        let kind: Kind
        let peer: Int
        let byteCount: Int
        let start: Double
        let end: Double
    }

    /// A computation below this duration counts as short. Only one in `samplingPeriod` short computations is measured,
    /// because reading the processor time is a system call.
    private static let shortNanoseconds: UInt64 = 50_000
    private static let samplingPeriod = 16

    /// The real time of all computations, and the part of it in which the rank had a core.
    package private(set) var seconds = (real: 0.0, onCore: 0.0)
    package private(set) var events: [Event] = []
    private var eventLimit: Int
    /// When the run began, in nanoseconds of the monotonic clock; 0 before `begin`.
    private var origin: UInt64 = 0
    /// One in `period` computations is measured. `unmeasured` counts the computations since the last measurement.
    private var period = 1
    private var unmeasured = 0

    init(keptEvents: Int) { eventLimit = keptEvents }

    func begin() { if origin == 0 { origin = monotonicNanoseconds() } }

    /// Stops recording events. Processes resume from a pause at different times, so later events would not be aligned.
    func endEvents() { eventLimit = 0 }

    /// Seconds since the run began, or 0 if events are no longer recorded.
    var eventTime: Double { events.count < eventLimit ? Double(monotonicNanoseconds() - origin) / 1e9 : 0 }

    func note(_ kind: Event.Kind, peer: Int = 0, byteCount: Int = 0, since start: Double? = nil) {
        guard events.count < eventLimit else { return }
        let end = eventTime
        events.append(Event(kind: kind, peer: peer, byteCount: byteCount, start: start ?? end, end: end))
    }

    func compute<Result>(_ body: () throws -> Result) rethrows -> Result {
        let eventStart = eventTime
        defer { note(.computed, since: eventStart) }
        unmeasured += 1
        if unmeasured < period { return try body() }
        // The two readings of the processor time enclose the two readings of the real time. Otherwise their slow system
        // calls would be mistaken for time off the core.
        let processorStart = threadSeconds()
        let start = monotonicNanoseconds()
        let result = try body()
        let nanoseconds = monotonicNanoseconds() - start
        let real = Double(nanoseconds) / 1e9
        // This measurement stands for all `period` computations since the last one.
        seconds.real += Double(period) * real
        seconds.onCore += Double(period) * min(real, threadSeconds() - processorStart)
        period = nanoseconds < Self.shortNanoseconds ? Self.samplingPeriod : 1
        unmeasured = 0
        return result
    }

    /// The timeline of the events of all ranks, in a run of `seconds`. A message lasts from its `post` until its
    /// receiver takes it.
    package static func timeline(of eventsByRank: [[Event]], seconds: Double) -> Timeline {
        var transfers: [Passage] = []
        var work: [RankWork] = []
        func addTransfer(_ event: Event, from: Int, to: Int, end: Double) {
            let posting = Posting(at: event.start, from: from, to: to, megabytes: Double(event.byteCount) / 1e6)
            // The arrival may seem to precede the start, because the clocks of two processes differ by up to the
            // latency of a barrier. `max` prevents a negative duration.
            transfers.append(Passage(posting, Switch.Reservation(start: event.start, end: max(event.start, end))))
        }
        let received = eventsByRank.map { groupByPeer($0, kind: .received) }
        for (rank, events) in eventsByRank.enumerated() {
            for (peer, sent) in groupByPeer(events, kind: .sent) {
                // Matches the n-th message that was sent to the peer with the n-th that the peer received.
                for (event, arrival) in zip(sent, received[peer][rank] ?? []) {
                    addTransfer(event, from: rank, to: peer, end: arrival.end)
                }
            }
            for event in events {
                switch event.kind {
                case .computed: work.append(RankWork(rank: rank, start: event.start, end: event.end))
                case .pulled: addTransfer(event, from: event.peer, to: rank, end: event.end)
                case .pushed: addTransfer(event, from: rank, to: event.peer, end: event.end)
                case .sent, .received: break
                }
            }
        }
        var timeline = Timeline(recorded: transfers, work: work, ranks: eventsByRank.count, cost: .free)
        let sentByRank = eventsByRank.map { groupByPeer($0, kind: .sent) }
        let logs = eventsByRank.enumerated().map { rank, events in
            log(of: events, posted: sentByRank.map { $0[rank] ?? [] })
        }
        let endOfShortestLog = eventsByRank.compactMap(\.last?.end).min()
        timeline.activities = RunActivities(logs, from: 0, to: endOfShortestLog)
        timeline.activities?.extend(to: seconds)
        return timeline
    }

    private static func groupByPeer(_ events: [Event], kind: Event.Kind) -> [Int: [Event]] {
        Dictionary(grouping: events.filter { $0.kind == kind }, by: \.peer)
    }

    /// Builds a rank's activity log from its events. `posted` has the messages to this rank, by sender.
    ///
    /// A receive counts as waiting until the sender has posted the message. Only gradients count as computing.
    private static func log(of events: [Event], posted: [[Event]]) -> ActivityLog {
        var log = ActivityLog(capacity: nil)
        // A passive server has no events, so its log stays empty.
        if events.isEmpty { return log }
        var pending = posted.map { $0[...] }
        log.begin(at: 0)
        log.enter(.transfer, at: 0)
        for event in events {
            if event.kind == .computed {
                log.enter(.computing, at: event.start)
                log.enter(.transfer, at: event.end)
            } else if event.kind == .received, let message = pending[event.peer].popFirst() {
                log.queue(at: event.start, until: min(message.start, event.end))
            }
        }
        return log
    }
}
