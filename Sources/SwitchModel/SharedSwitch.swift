/// The switch for networks with `access` or `site` lines: ports have rates of their own, and groups share links.
///
/// A message needs up to four parts at its start: two ports and two links of sites. It queues at the slowest of them,
/// behind all earlier messages. At the others it takes the first idle time that is long enough. If it queued there too,
/// a message that waits for one slow client or site would hold up the messages of all others.
///
/// The messages of a pair of ranks always queue at the same part, so they arrive in order. With equal rates and no
/// site, both ports are queues, as in `Switch`.
struct SharedSwitch: Sendable {
    private let links: NetworkLinks
    private let ports: PortSemantics
    private let ranks: Int
    /// The send ports, the receive ports, the links out of the groups, and the links into them.
    private var calendars: [PortCalendar]

    init(ranks: Int, links: NetworkLinks, ports: PortSemantics) {
        (self.ranks, self.links, self.ports) = (ranks, links, ports)
        calendars = Array(repeating: PortCalendar(), count: 2 * ranks + 2 * links.groups.count)
    }

    private struct Claim {
        let calendar: Int
        let hold: Route.Hold
        let queues: Bool
    }

    /// Returns the times of the message, and when it has left its send port.
    mutating func reserve(at: Double, from: Int, to: Int, megabytes: Double) -> (Switch.Reservation, sent: Double) {
        let (route, ranks) = (links.route(from: from, to: to), ranks)
        let (send, receive) = route.holds(megabytes: megabytes, ports)
        let isAtSite = route.site == route.slowest && (route.exit != nil || route.entry != nil)
        func site(_ calendar: Int, lead: Double, queues: Bool) -> Claim {
            let hold = Route.Hold(lead: lead, latency: 0, transfer: megabytes * route.site)
            return Claim(calendar: 2 * ranks + calendar, hold: hold, queues: queues)
        }
        let claims: InlineArray<4, Claim?> = [
            Claim(calendar: from, hold: send, queues: !isAtSite && route.send == route.slowest),
            Claim(calendar: ranks + to, hold: receive, queues: !isAtSite && route.receive == route.slowest),
            route.exit.map { site(2 * $0, lead: 0, queues: isAtSite) },
            route.entry.map { site(2 * $0 + 1, lead: receive.lead, queues: isAtSite && route.exit == nil) },
        ]

        var (start, tried) = (at, -Double.infinity)
        // Each round that moves the start passes an idle time of some part, and their number is bounded.
        while start > tried {
            tried = start
            for index in claims.indices {
                guard let claim = claims[index] else { continue }
                let begin = start + claim.hold.lead
                let found =
                    claim.queues
                    ? calendars[claim.calendar].free
                    : calendars[claim.calendar].firstIdleTime(from: begin, lasting: claim.hold.seconds)
                if found > begin { start = max(start, found - claim.hold.lead) }
            }
        }
        for index in claims.indices {
            guard let claim = claims[index] else { continue }
            calendars[claim.calendar].book(from: start + claim.hold.lead, lasting: claim.hold.seconds, now: at)
        }
        let end = start + (route.latencySeconds + megabytes * route.slowest)
        return (Switch.Reservation(start: start, end: end), start + send.seconds)
    }
}
