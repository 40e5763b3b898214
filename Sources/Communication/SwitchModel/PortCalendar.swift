/// Tracks when a port or a link is idle: after its last message, and in the gaps between earlier messages.
struct PortCalendar: Sendable {
    /// The maximum number of gaps. Beyond it, the shortest gap is dropped and stays unused. This bounds the work per
    /// message.
    private static let mostGaps = 64

    /// When the last message ends.
    private(set) var busyUntil = -Double.infinity
    /// The idle times before `busyUntil`, in order.
    private var gaps: [(begin: Double, end: Double)] = []

    /// The start of the first idle interval of `seconds` that begins at `time` or later.
    func firstIdleTime(from time: Double, lasting seconds: Double) -> Double {
        if time >= busyUntil || seconds == 0 { return time }
        for gap in gaps {
            let begin = max(time, gap.begin)
            if Self.isAtMost(begin + seconds, gap.end) { return begin }
        }
        return busyUntil
    }

    /// Marks an idle interval as busy. Gaps before `now` are dropped, because no later message can use them.
    mutating func book(from begin: Double, lasting seconds: Double, now: Double) {
        forgetGaps(before: now)
        // The middle decides where the interval lies, because rounding may put its ends slightly outside a gap.
        let middle = begin + seconds / 2
        let end = begin + seconds
        if middle >= busyUntil {
            addGap(max(busyUntil, now), begin, at: gaps.count)
            busyUntil = end
        } else if seconds > 0, let index = gaps.firstIndex(where: { $0.end > middle }), gaps[index].begin <= middle {
            let gap = gaps.remove(at: index)
            addGap(end, gap.end, at: index)
            addGap(max(gap.begin, now), begin, at: index)
        }
        limitGaps()
    }

    /// Books `seconds` of idle time from `time` on, split over as many gaps as necessary. Gaps before `now` are
    /// dropped.
    ///
    /// Returns the effective start: the end of the last piece minus `seconds`. An unsplit transfer that started then
    /// would end at the same time.
    mutating func fill(from time: Double, lasting seconds: Double, now: Double) -> Double {
        forgetGaps(before: now)
        defer { limitGaps() }
        var index = gaps.firstIndex { !Self.isAtMost($0.end, time) } ?? gaps.count
        var bookedSeconds = 0.0
        while index < gaps.count {
            let gap = gaps.remove(at: index)
            let begin = max(time, gap.begin)
            // The part of the gap before `time` stays idle. If there is such a part, `index` moves past it.
            let countBeforeAdding = gaps.count
            addGap(gap.begin, begin, at: index)
            index += gaps.count - countBeforeAdding
            let end = begin + (seconds - bookedSeconds)
            if Self.isAtMost(end, gap.end) {
                addGap(end, gap.end, at: index)
                return begin - bookedSeconds
            }
            bookedSeconds += gap.end - begin
        }
        let begin = max(time, busyUntil)
        addGap(max(busyUntil, now), begin, at: gaps.count)
        busyUntil = begin + (seconds - bookedSeconds)
        return begin - bookedSeconds
    }

    private mutating func forgetGaps(before now: Double) {
        gaps.removeFirst(gaps.firstIndex { $0.end > now } ?? gaps.count)
    }

    private mutating func limitGaps() {
        guard gaps.count > Self.mostGaps else { return }
        let shortest = gaps.indices.min { gaps[$0].end - gaps[$0].begin < gaps[$1].end - gaps[$1].begin }
        gaps.remove(at: shortest ?? 0)
    }

    /// Inserts a gap at `index`, unless it is empty.
    private mutating func addGap(_ begin: Double, _ end: Double, at index: Int) {
        if !Self.isAtMost(end, begin) { gaps.insert((begin, end), at: index) }
    }

    /// `time <= limit` up to rounding, so that a message fits into the gap that another one of its size has left.
    private static func isAtMost(_ time: Double, _ limit: Double) -> Bool { time <= limit + 1e-13 * abs(limit) }
}
