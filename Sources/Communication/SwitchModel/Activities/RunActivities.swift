// Joins the logs of all ranks after a run.

/// What each rank did during the first part of a run, and the shares of its activities in the whole run.
package struct RunActivities: Sendable {
    /// An interval in which a rank had one activity. Times are seconds since the run began.
    package struct Span: Sendable, Equatable {
        package let rank: Int
        package let activity: Activity
        package let start: Double
        package var end: Double
    }

    /// The intervals, sorted by rank and then by time. All lie within `coveredSeconds`.
    package var spans: [Span] = []
    /// The length of the part of the run that `spans` covers. That part ends at the moment when the first log became
    /// full.
    package private(set) var coveredSeconds: Double
    /// The length of the whole run.
    package private(set) var seconds: Double
    /// Each rank's shares of time in the whole run.
    package let shares: [TimeShares]

    /// Joins the `logs`, one for each rank. Nil if none has begun.
    ///
    /// The run lasts from `begin` to `end`. Default: from the first change of activity to the last one.
    package init?(_ logs: [ActivityLog], from begin: Double? = nil, to end: Double? = nil) {
        guard let firstChange = logs.compactMap(\.changes.first?.seconds).min() else { return nil }
        let begin = begin ?? firstChange
        let end = end ?? logs.reduce(firstChange) { max($0, $1.since) }
        seconds = end - begin
        coveredSeconds = logs.reduce(end) { min($0, $1.keptUntil) } - begin
        shares = logs.map { TimeShares($0, until: end) }
        for (rank, log) in logs.enumerated() {
            let spanEnds = log.changes.dropFirst().map(\.seconds) + [end]
            for (change, spanEnd) in zip(log.changes, spanEnds) {
                spans.append(
                    Span(rank: rank, activity: change.activity, start: change.seconds - begin, end: spanEnd - begin))
            }
        }
        cut(at: coveredSeconds)
    }

    package var coversWholeRun: Bool { coveredSeconds >= seconds }

    /// Extends the run's length to `end`, if the run lasted longer than its logs. The shares do not change.
    package mutating func extend(to end: Double) { seconds = max(seconds, end) }

    /// Drops everything after `end` from the spans.
    package mutating func cut(at end: Double) {
        coveredSeconds = min(coveredSeconds, end)
        for index in spans.indices { spans[index].end = min(spans[index].end, end) }
        spans.removeAll { $0.end <= $0.start }
    }
}

/// The shares of a worker's time that went into each activity. They add up to 1, or are all 0 if no time has passed.
package struct TimeShares: Codable, Sendable, Equatable {
    package let computing: Double
    package let waiting: Double
    package let transfer: Double

    /// The key of the workers' shares in the record of a run.
    package static let key = "timeShares"

    package init(_ log: ActivityLog, until end: Double) {
        let total = Activity.allCases.reduce(0) { $0 + log.seconds(of: $1, until: end) }
        func share(of activity: Activity) -> Double { total > 0 ? log.seconds(of: activity, until: end) / total : 0 }
        computing = share(of: .computing)
        waiting = share(of: .waiting)
        transfer = share(of: .transfer)
    }
}
