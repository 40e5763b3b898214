/// The switch for networks with `access` or `site` lines, in which ports have their own rates and groups share links.
///
/// Messages between the same two ranks arrive in order. The work per message is bounded, because a `PortCalendar` has a
/// bounded size.
struct SharedSwitch: Sendable {
    private let links: NetworkLinks
    private let ports: PortSemantics
    private let ranks: Int
    /// Rank r has its send port at index r, and its receive port at `ranks` + r. Group g has its outgoing link at
    /// 2 (`ranks` + g), and its incoming link at the next index.
    private var calendars: [PortCalendar]

    init(ranks: Int, links: NetworkLinks, ports: PortSemantics) {
        self.ranks = ranks
        self.links = links
        self.ports = ports
        calendars = Array(repeating: PortCalendar(), count: 2 * ranks + 2 * links.groups.count)
    }

    /// Reserves the ports and links for a message. Returns its start and end, and the time at which it has left its
    /// send port.
    mutating func reserve(at: Double, from: Int, to: Int, megabytes: Double) -> (Switch.Reservation, sent: Double) {
        let route = links.route(from: from, to: to)
        let (send, receive) = route.holds(megabytes: megabytes, ports)
        let sender = Claim(calendar: from, hold: send)
        let receiver = Claim(calendar: ranks + to, hold: receive)
        let times =
            links.site == nil
            ? reserveTogether(sender, receiver, on: route, at: at, megabytes: megabytes)
            : reserveHopByHop(sender, receiver, on: route, at: at, megabytes: megabytes)
        return (times, times.start + send.seconds)
    }

    /// A message's use of one port: the port's index in `calendars`, and the interval for which it is held. That
    /// interval begins `hold.lead` seconds after the message's start.
    private struct Claim {
        let calendar: Int
        let hold: Route.Hold
    }

    /// Reserves a message on a network without sites. The message needs both ports from its start.
    ///
    /// At the slower port it queues behind all earlier messages. At the faster port it takes the first gap that is long
    /// enough. If it queued there too, a message to one slow client would hold up the messages to all others.
    ///
    /// Messages between the same two ranks always queue at the same port, so they keep their order. With equal rates
    /// they queue at both ports, as in `Switch`.
    private mutating func reserveTogether(
        _ sender: Claim, _ receiver: Claim, on route: Route, at: Double, megabytes: Double
    ) -> Switch.Reservation {
        /// The earliest start of the message, from `start` on, that this port allows.
        func earliest(_ claim: Claim, from start: Double, queues: Bool) -> Double {
            let begin = start + claim.hold.lead
            let available =
                queues
                ? calendars[claim.calendar].busyUntil
                : calendars[claim.calendar].firstIdleTime(from: begin, lasting: claim.hold.seconds)
            return available > begin ? max(start, available - claim.hold.lead) : start
        }
        var start = at
        var previousStart = -Double.infinity
        // The loop ends, because each pass that moves the start skips one of a bounded number of gaps.
        while start > previousStart {
            previousStart = start
            start = earliest(sender, from: start, queues: route.send == route.slowest)
            start = earliest(receiver, from: start, queues: route.receive == route.slowest)
        }
        calendars[sender.calendar].book(from: start, lasting: sender.hold.seconds, now: at)
        calendars[receiver.calendar].book(from: start + receiver.hold.lead, lasting: receiver.hold.seconds, now: at)
        return Switch.Reservation(start: start, end: start + (route.latencySeconds + megabytes * route.slowest))
    }

    /// Reserves a message on a network with sites. The message passes its ports and links one after the other, and
    /// waits in a buffer before each. Its transfer may be split over many short idle gaps.
    ///
    /// The alternative would be to reserve both ports and both site links at once. They would then idle while messages
    /// wait, and one more byte could change the time of a collective by half.
    ///
    /// A message fills all idle gaps until it ends. So a later message between the same two ranks cannot overtake it.
    private mutating func reserveHopByHop(
        _ sender: Claim, _ receiver: Claim, on route: Route, at: Double, megabytes: Double
    ) -> Switch.Reservation {
        // The message's start, postponed by each wait so far.
        var time = at
        var end = at
        func occupy(_ calendar: Int, _ hold: Route.Hold) {
            let begin = time + hold.lead
            let available = calendars[calendar].fill(from: begin, lasting: hold.seconds, now: at)
            if available > begin { time = max(time, available - hold.lead) }
            end = max(end, time + (route.latencySeconds + hold.transfer))
        }
        func siteHold(lead: Double) -> Route.Hold {
            Route.Hold(lead: lead, latency: 0, transfer: megabytes * route.site)
        }
        if let exit = route.exit {
            // The message waits until its send port is free. So a sender cannot flood the site's link faster than its
            // own port allows.
            time = max(time, calendars[sender.calendar].busyUntil)
            occupy(2 * (ranks + exit), siteHold(lead: 0))
        }
        occupy(sender.calendar, sender.hold)
        let start = time
        if let entry = route.entry { occupy(2 * (ranks + entry) + 1, siteHold(lead: receiver.hold.lead)) }
        occupy(receiver.calendar, receiver.hold)
        return Switch.Reservation(start: start, end: end)
    }
}
