/// A message to be sent.
package struct Posting: Sendable, Equatable {
    /// When the message is posted, in seconds.
    package let at: Double
    package let from: Int
    package let to: Int
    /// The size of the message, in megabytes of 10^6 bytes.
    package let megabytes: Double

    package init(at: Double, from: Int, to: Int, megabytes: Double) {
        self.at = at
        self.from = from
        self.to = to
        self.megabytes = megabytes
    }
}

/// A message with the times in seconds when it was posted (`at`), started, and had fully arrived (`end`).
package struct Passage: Sendable, Equatable {
    package let from: Int
    package let to: Int
    /// The data sent, in megabytes of 10^6 bytes.
    package let megabytes: Double
    package let at: Double
    package let start: Double
    package let end: Double

    package init(_ posting: Posting, _ reservation: Switch.Reservation) {
        from = posting.from
        to = posting.to
        megabytes = posting.megabytes
        at = posting.at
        start = reservation.start
        end = reservation.end
    }
}

/// An activity of a rank other than sending and receiving.
package struct RankWork: Sendable, Equatable {
    package let rank: Int
    /// Whether the rank encoded or decoded a vector; otherwise it computed a gradient.
    package let isCoding: Bool
    /// When the activity began and ended, in seconds.
    package let start: Double
    package let end: Double
    /// The staleness tau of the gradient, if it went into an asynchronous update.
    package var staleness: UInt64?

    package init(rank: Int, isCoding: Bool = false, start: Double, end: Double) {
        self.rank = rank
        self.isCoding = isCoding
        self.start = start
        self.end = end
    }
}

/// One stage of a rank's iteration, as in Figures 2.1 to 2.3 of the book. A stage may take no time.
package struct RankStage: Sendable, Equatable {
    package enum Kind: String, Sendable, CaseIterable { case fetch, compute, communicate, update }

    package let rank: Int
    package let kind: Kind
    /// What the rank does, such as `sum gradients`.
    package let name: String
    /// When the stage began and ended, in seconds.
    package let start: Double
    package let end: Double

    package init(rank: Int, _ kind: Kind, name: String, start: Double, end: Double) {
        self.rank = rank
        self.kind = kind
        self.name = name
        self.start = start
        self.end = end
    }
}

/// The messages of a run with their times, sorted by their starts. Messages with the same start are in the order of
/// reservation.
package struct Timeline: Sendable {
    package let cost: NetworkCost
    package let ranks: Int
    /// The messages; empty if they were not kept.
    package private(set) var passages: [Passage] = []
    /// The ranks' computations and their encoding and decoding, in the order in which they were recorded. They are kept
    /// only if the messages are kept.
    package private(set) var work: [RankWork] = []
    /// The stages of each rank's iterations in order of time, if its program names them.
    package var stages: [RankStage] = []
    /// What each rank did at each moment, if it has kept a log.
    package var activities: RunActivities?
    /// The number of messages, including those that were not kept.
    package private(set) var messageCount = 0
    /// Size of all messages together, in megabytes of 10^6 bytes.
    package private(set) var megabytes = 0.0
    /// The beginning of the run in seconds. For a list of messages it is the time of the first one; for simulated
    /// programs it is 0.
    package private(set) var begin = 0.0
    /// The time in seconds from which all times of the timeline count.
    package var origin = 0.0
    /// Whether the messages come from programs, simulated or real, and not from a given list. See `begin`.
    private let runsPrograms: Bool
    /// The time in seconds when the last message had arrived; zero without messages.
    package private(set) var lastEnd = 0.0

    /// The time in seconds when the last rank ended its program; zero for a list of messages.
    package private(set) var programsEnd = 0.0

    /// The time in seconds when the first rank ended its program; infinite unless programs were simulated.
    package private(set) var firstProgramEnd = Double.infinity

    /// Seconds from the beginning to the last arrival. In Example 1.3.1 of the book, the first message is posted at 5
    /// and the last arrives at 19, so the makespan is 14.
    package var makespan: Double { messageCount > 0 ? lastEnd - begin : 0 }

    /// Simulates a given list of messages. They reserve their ports in the order of `at`, then of `from`, and then of
    /// their position in the array.
    ///
    /// Every rank must be in `0..<ranks`, and every time must be finite.
    package init(of postings: [Posting], ranks: Int, cost: NetworkCost) {
        self.init(ranks: ranks, cost: cost)
        passages.reserveCapacity(postings.count)
        var ports = Switch(ranks: ranks, cost: cost)
        let order = postings.indices.sorted {
            let a = postings[$0]
            let b = postings[$1]
            if a.at != b.at { return a.at < b.at }
            return a.from != b.from ? a.from < b.from : $0 < $1
        }
        for index in order {
            let posting = postings[index]
            let reservation = ports.reserve(
                at: posting.at, from: posting.from, to: posting.to, megabytes: posting.megabytes)
            append(posting, reservation, keeping: true)
        }
        sortByStart()
    }

    /// Builds a timeline from the messages that a run has recorded. `passages` must be in the order of their
    /// reservations.
    package init(recorded passages: [Passage], work: [RankWork] = [], ranks: Int, cost: NetworkCost) {
        self.init(ranks: ranks, cost: cost, runsPrograms: true)
        self.work = work
        for passage in passages {
            append(
                Posting(at: passage.at, from: passage.from, to: passage.to, megabytes: passage.megabytes),
                Switch.Reservation(start: passage.start, end: passage.end), keeping: true)
        }
        sortByStart()
    }

    init(ranks: Int, cost: NetworkCost, runsPrograms: Bool = false) {
        self.runsPrograms = runsPrograms
        self.ranks = ranks
        self.cost = cost
    }

    /// Counts a message in the totals. With `keeping`, also stores it in `passages`.
    @inline(__always)
    mutating func append(_ posting: Posting, _ reservation: Switch.Reservation, keeping: Bool) {
        if !runsPrograms { begin = messageCount == 0 ? posting.at : min(begin, posting.at) }
        lastEnd = messageCount == 0 ? reservation.end : max(lastEnd, reservation.end)
        messageCount += 1
        megabytes += posting.megabytes
        if keeping { passages.append(Passage(posting, reservation)) }
    }

    /// The time in seconds when all messages and activities that were kept have ended.
    package var end: Double {
        var latest = lastEnd
        if let activities { latest = max(latest, activities.coveredSeconds) }
        for item in work { latest = max(latest, item.end) }
        for stage in stages { latest = max(latest, stage.end) }
        return latest
    }

    mutating func note(_ done: RankWork) { work.append(done) }

    mutating func noteProgramEnd(at seconds: Double) {
        programsEnd = max(programsEnd, seconds)
        firstProgramEnd = min(firstProgramEnd, seconds)
    }

    /// Sorts the messages by their starts. Messages with the same start stay in the order of their reservations,
    /// because Swift's sort is stable.
    mutating func sortByStart() { passages.sort { $0.start < $1.start } }
}

extension Timeline: Equatable {
    /// Whether both timelines have the same messages at the same times, whether simulated or recorded.
    package static func == (a: Timeline, b: Timeline) -> Bool {
        a.cost == b.cost && a.ranks == b.ranks && a.passages == b.passages && a.messageCount == b.messageCount
            && a.lastEnd == b.lastEnd
    }
}
