// Divides a timeline into lanes for ports and processors. All drawings of timelines use it.

internal import SwitchModel

/// The activities of each port and processor, in order of time, as in the book's figures.
struct TimelineLanes {
    enum Kind: String {
        /// A posted message waits until the receiving port is free.
        case waiting
        /// A message is in transit for the switch's latency. With `pipelined` ports, the ports are free during this
        /// time, and only the receive lanes show the latency.
        case latency
        /// A message is transferred.
        case transfer
        /// A gradient is computed.
        case computing
        /// A vector is encoded or decoded.
        case coding
        /// A stage of an iteration, which may take no time.
        case stage
        /// A worker does something other than computing a gradient or coding, according to its activity log.
        case activity
    }

    /// The part of a rank that a lane shows.
    enum Place: Int, CaseIterable {
        case stages, processor, send, receive
    }

    struct Segment {
        let kind: Kind
        let start: Double
        let end: Double
        /// The index of the item that the segment shows. It points into `Timeline.passages` for a message,
        /// `Timeline.work` for a computation, `Timeline.stages` for a stage, and `Timeline.spans` for an activity.
        let index: Int
    }

    struct Lane {
        let rank: Int
        let place: Place
        var segments: [Segment] = []

        /// Appends a segment, without the part that overlaps the previous one. Segments must be appended in order of
        /// time.
        fileprivate mutating func append(_ kind: Kind, from start: Double, to end: Double, index: Int) {
            let start = max(start, segments.last?.end ?? -.infinity)
            if start < end { segments.append(Segment(kind: kind, start: start, end: end, index: index)) }
        }
    }

    /// Four lanes for each rank: its stages, its processor, its send port and its receive port.
    private(set) var lanes: [Lane]

    init(of timeline: Timeline) {
        lanes = (0..<timeline.ranks).flatMap { rank in Place.allCases.map { Lane(rank: rank, place: $0) } }
        for (index, stage) in timeline.stages.enumerated() {
            lanes[Self.lane(stage.rank, .stages)].segments.append(
                Segment(kind: .stage, start: stage.start, end: stage.end, index: index))
        }
        addProcessors(of: timeline)
        if let links = timeline.cost.links, links.hasCapacities {
            addMessages(of: timeline, withPortRatesOf: links)
        } else {
            addMessages(of: timeline)
        }
    }

    /// Adds the messages of a network in which both ports of a message transfer at the rate of its link.
    private mutating func addMessages(of timeline: Timeline) {
        let cost = timeline.cost
        for (index, passage) in timeline.passages.enumerated() {
            let send = Self.lane(passage.from, .send)
            let link = cost.between(passage.from, passage.to)
            let arrival = passage.start + link.latencySeconds
            lanes[send].append(.waiting, from: passage.at, to: passage.start, index: index)
            switch cost.ports {
            case .occupied:
                lanes[send].append(.latency, from: passage.start, to: arrival, index: index)
                lanes[send].append(.transfer, from: arrival, to: passage.end, index: index)
            case .pipelined:
                let sent = passage.start + link.transferSeconds(megabytes: passage.megabytes)
                lanes[send].append(.transfer, from: passage.start, to: sent, index: index)
            }
        }
        var arrivals = Array(timeline.passages.indices)
        // With different latencies, a message can arrive before one that started earlier.
        if cost.links != nil { arrivals.sort { timeline.passages[$0].end < timeline.passages[$1].end } }
        for index in arrivals {
            let passage = timeline.passages[index]
            let receive = Self.lane(passage.to, .receive)
            let arrival = passage.start + cost.between(passage.from, passage.to).latencySeconds
            lanes[receive].append(.latency, from: passage.start, to: arrival, index: index)
            lanes[receive].append(.transfer, from: arrival, to: passage.end, index: index)
        }
    }

    private static let lanesPerRank = Place.allCases.count

    /// The index into `lanes`.
    private static func lane(_ rank: Int, _ place: Place) -> Int { lanesPerRank * rank + place.rawValue }

    /// Adds the work of each rank, and fills the time around it with the rank's activities.
    private mutating func addProcessors(of timeline: Timeline) {
        let spans = timeline.spans
        var pending = Dictionary(grouping: spans.indices) { spans[$0].rank }.mapValues { $0[...] }
        func addActivities(_ rank: Int, until end: Double) {
            while let index = pending[rank]?.first, spans[index].start < end {
                let span = spans[index]
                lanes[Self.lane(rank, .processor)].append(
                    .activity, from: span.start, to: min(span.end, end), index: index)
                if span.end > end { return }
                pending[rank]?.removeFirst()
            }
        }
        for (index, work) in timeline.work.enumerated() {
            addActivities(work.rank, until: work.start)
            lanes[Self.lane(work.rank, .processor)].append(
                work.isCoding ? .coding : .computing, from: work.start, to: work.end, index: index)
        }
        for rank in 0..<timeline.ranks { addActivities(rank, until: .infinity) }
    }

    /// Adds the messages of a network in which ports have their own rates, or groups of ranks (sites) share a link.
    /// Each lane shows when its own port is busy, which may end long before the message arrives.
    private mutating func addMessages(of timeline: Timeline, withPortRatesOf links: NetworkLinks) {
        let passages = timeline.passages
        // A hold is the time for which a message occupies a port. It begins `lead` seconds after the message's start.
        let holds = passages.map {
            links.route(from: $0.from, to: $0.to).holds(megabytes: $0.megabytes, timeline.cost.ports)
        }
        func add(_ hold: Route.Hold, of index: Int, from start: Double, to lane: Int) {
            let transferStart = start + hold.lead + hold.latency
            lanes[lane].append(.latency, from: start, to: transferStart, index: index)
            lanes[lane].append(.transfer, from: transferStart, to: transferStart + hold.transfer, index: index)
        }
        for (index, passage) in passages.enumerated() {
            let lane = Self.lane(passage.from, .send)
            lanes[lane].append(.waiting, from: passage.at, to: passage.start, index: index)
            add(holds[index].send, of: index, from: passage.start, to: lane)
        }
        // On a network with sites, a message can also wait on its way. Delay its start in the receiver's lane by that
        // wait.
        let starts = passages.map {
            let seconds = timeline.cost.between($0.from, $0.to).messageSeconds(megabytes: $0.megabytes)
            return links.site == nil ? $0.start : max($0.start, $0.end - seconds)
        }
        func timeAtReceivePort(_ index: Int) -> Double { starts[index] + holds[index].receive.lead }
        for index in passages.indices.sorted(by: { timeAtReceivePort($0) < timeAtReceivePort($1) }) {
            add(holds[index].receive, of: index, from: starts[index], to: Self.lane(passages[index].to, .receive))
        }
    }
}

extension Timeline {
    /// The logged activities of all ranks; empty if the ranks kept no logs.
    var spans: [RunActivities.Span] { activities?.spans ?? [] }
}

/// A time axis: its marks, and the unit of their labels.
package struct TimelineAxis {
    let unit: String
    private let secondsPerUnit: Double
    /// The positions of the marks in seconds, at round values of the unit.
    package let marks: [Double]

    /// Chooses round values for the marks, so that the axis has between 1 and `count` + 1 of them. `count` must be
    /// at least 5.
    package init(from start: Double, to end: Double, marks count: Int) {
        let largest = max(abs(start), abs(end))
        let units: [(name: String, seconds: Double, limit: Double)] = [
            ("ns", 1e-9, 1e-6), ("us", 1e-6, 1e-3), ("ms", 1e-3, 1),
        ]
        let chosen = units.first { largest > 0 && largest < $0.limit } ?? (name: "s", seconds: 1, limit: .infinity)
        unit = chosen.name
        secondsPerUnit = chosen.seconds
        let span = end - start
        guard span > 0 else {
            marks = [start]
            return
        }
        // Find the smallest step of 1, 2 or 5 times a power of ten with which `count` steps cover the span.
        var step = secondsPerUnit
        while step * Double(count) < span { step *= 10 }
        while step / 10 * Double(count) >= span { step /= 10 }
        let divisor = [5.0, 2].first { step / $0 * Double(count) >= span } ?? 1
        step /= divisor
        let firstMultiple = Int((start / step).rounded(.up))
        // The tolerance keeps a mark at `end` if the division rounds to just below a whole number.
        let lastMultiple = Int((end / step * (1 + 1e-12)).rounded(.down))
        marks = (firstMultiple...lastMultiple).map { Double($0) * step }
    }

    /// `seconds` as a number in the axis's unit, without the unit's name.
    func label(_ seconds: Double) -> String { NumberText.plain(seconds / secondsPerUnit) }
}
