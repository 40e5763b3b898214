public import Platform

/// How long a message occupies the send port of its sender and the receive port of its receiver.
public enum PortSemantics: String, Sendable, CaseIterable, Encodable {
    /// Both ports are busy from the message's start until start + t_latency + t_transfer. This reproduces the total
    /// times in the book.
    case occupied
    /// A port is busy only while it transfers data: the send port from start to start + t_transfer, the receive port
    /// t_latency later.
    case pipelined
}

/// The cost of messages in the switch model: a latency, a transfer time, and the behaviour of the ports (section 1.3.1
/// of the book). See also Bench/Checks/Book/ERRATA.md.
///
/// With `links`, some pairs of ranks have their own latency and transfer time: see `between(_:_:)`. The closed forms of
/// `Pattern` ignore `links`. The links come from a network file. Its `access` lines give ports their own rates, and its
/// `site` lines make each group of ranks share one link to the other groups.
public struct NetworkCost: Sendable, Hashable {
    /// t_latency: seconds between sending the first bit and receiving it.
    public let latencySeconds: Double
    /// t_transfer1MB: seconds that a port needs to transfer one megabyte of 10^6 bytes.
    public let secondsPerMegabyte: Double
    package let ports: PortSemantics
    /// The pairs of ranks whose constants differ from those above; nil for a uniform network.
    package var links: NetworkLinks? { box?.links }
    private let box: Box?

    /// The links are boxed, so that copying a uniform network only copies one nil reference.
    private final class Box: Sendable, Hashable {
        let links: NetworkLinks

        init(_ links: NetworkLinks) { self.links = links }
        static func == (a: Box, b: Box) -> Bool { a.links == b.links }
        func hash(into hasher: inout Hasher) { hasher.combine(links) }
    }

    /// Throws `InputError` unless both constants are finite and not negative. The error names the options of the
    /// command.
    public init(
        latencySeconds: Double, secondsPerMegabyte: Double, ports: PortSemantics = .occupied
    ) throws(InputError) {
        for (option, value) in [
            ("\(Setting.latency)", latencySeconds), ("\(Setting.transferPerMb)", secondsPerMegabyte),
        ] {
            guard value >= 0, value.isFinite else {
                throw InputError(at: option, found: "\(value)", expected: "seconds, finite and not negative")
            }
        }
        self.latencySeconds = latencySeconds
        self.secondsPerMegabyte = secondsPerMegabyte
        self.ports = ports
        box = nil
    }

    /// A network on which messages take no time.
    package static let free = NetworkCost(
        NetworkLinks.Link(latencySeconds: 0, secondsPerMegabyte: 0), ports: .occupied)

    init(_ link: NetworkLinks.Link, ports: PortSemantics, links: NetworkLinks? = nil) {
        latencySeconds = link.latencySeconds
        secondsPerMegabyte = link.secondsPerMegabyte
        self.ports = ports
        box = links.map(Box.init)
    }

    /// The network that `links` describes.
    public init(_ links: NetworkLinks, ports: PortSemantics = .occupied) {
        self.init(links.between, ports: ports, links: links)
    }

    /// The latency and transfer time from one rank to another, as a uniform network. If the network file has `access`
    /// or `site` lines, the rate is that of the slowest port or link on the route.
    package func between(_ from: Int, _ to: Int) -> NetworkCost {
        guard let box else { return self }
        var link = box.links.link(from: from, to: to)
        if box.links.hasCapacities { link.secondsPerMegabyte = box.links.route(from: from, to: to).slowest }
        return NetworkCost(link, ports: ports)
    }

    /// Whether ports have their own rates, or groups share links. A message can then overtake a message between two
    /// other ranks.
    package var hasCapacities: Bool { box?.links.hasCapacities ?? false }

    /// Seconds for which a message from one rank to another occupies the send port.
    package func sendSeconds(from: Int, to: Int, megabytes: Double) -> Double {
        guard let box, box.links.hasCapacities else { return between(from, to).holdSeconds(megabytes: megabytes) }
        return box.links.route(from: from, to: to).holds(megabytes: megabytes, ports).send.seconds
    }

    /// This network for a run with N `workers` and some servers. A server that the network file does not mention gets
    /// the same link as the workers.
    package func placingServers(after workers: Int) -> NetworkCost {
        links.map { NetworkCost($0.placingServers(after: workers), ports: ports) } ?? self
    }

    /// The uniform network with the longest latency and the longest transfer time of any pair.
    package var slowest: NetworkCost { links.map { NetworkCost($0.slowest, ports: ports) } ?? self }

    /// The same network with all transfer times multiplied by `factor`. Throws unless they stay finite and not
    /// negative.
    package func scalingTransfers(by factor: Double) throws(InputError) -> NetworkCost {
        // With `links`, this only checks the factor on the slowest transfer time.
        let uniform = try NetworkCost(
            latencySeconds: latencySeconds, secondsPerMegabyte: slowest.secondsPerMegabyte * factor, ports: ports)
        return links.map { NetworkCost($0.scalingTransfers(by: factor), ports: ports) } ?? uniform
    }

    /// Seconds that one port needs to transfer `megabytes` (of 10^6 bytes).
    package func transferSeconds(megabytes: Double) -> Double { megabytes * secondsPerMegabyte }

    /// Seconds from the start of a message of `megabytes` until all of it has arrived.
    package func messageSeconds(megabytes: Double) -> Double { latencySeconds + transferSeconds(megabytes: megabytes) }

    /// Seconds from the start of a message until the next message may start at either of its ports.
    ///
    /// With `.pipelined` this is the transfer time. The receive port is busy one latency later than the send port, but
    /// that shift is the same for every message.
    package func holdSeconds(megabytes: Double) -> Double {
        switch ports {
        case .occupied: messageSeconds(megabytes: megabytes)
        case .pipelined: transferSeconds(megabytes: megabytes)
        }
    }
}

/// The amount of data that a port transfers per second.
package struct Bandwidth: Sendable, Hashable {
    /// The rate, which is positive and finite.
    package let bytesPerSecond: Double

    /// t_transfer1MB: seconds per megabyte of 10^6 bytes.
    package var secondsPerMegabyte: Double { 1e6 / bytesPerSecond }

    /// Parses a number with a unit: bits (`10Gbps`, `10Gb/s`, `800Mbit/s`) or bytes (`1GB/s`, `1GBps`, `64MiB/s`).
    ///
    /// A small b means bits, a large B bytes. The prefixes k, M, G, T (in either case) are decimal; Ki, Mi, Gi, Ti are
    /// binary. Throws `InputError` for anything else, and for rates that are not positive and finite.
    package init(parsing text: String, option: String = "\(Setting.bandwidth)") throws(InputError) {
        let number = text.prefix { $0.isASCII && ($0.isNumber || $0 == "." || $0 == "-" || $0 == "+") }
        var unit = text.dropFirst(number.count).drop { $0 == " " }
        var multiplier = 1.0
        if let letter = unit.first, let prefixIndex = ["k", "m", "g", "t"].firstIndex(of: letter.lowercased()) {
            let isBinary = unit.dropFirst().first == "i"
            unit = unit.dropFirst(isBinary ? 2 : 1)
            for _ in 0...prefixIndex { multiplier *= isBinary ? 1024 : 1000 }
        }
        let bytesPerUnit: Double? =
            switch unit {
            case "bps", "b/s", "bit/s", "bits/s": 1.0 / 8
            case "Bps", "B/s", "byte/s", "bytes/s": 1
            default: nil
            }
        func isUsable(_ rate: Double) -> Bool { rate.isFinite && (1e6 / rate).isFinite }
        guard let value = Double(number), let bytesPerUnit, value > 0, isUsable(value * multiplier * bytesPerUnit)
        else {
            throw InputError(
                at: option, found: "\"\(text)\"", expected: "a positive rate such as 10Gbps, 800Mbit/s or 1GB/s")
        }
        bytesPerSecond = value * multiplier * bytesPerUnit
    }
}

/// The switch model of a network (section 1.3.1 of the book). Every rank has one send port and one receive port.
/// Messages occupy them in the order in which they are reserved.
///
/// A later message never starts before an earlier one that needs the same port, even if the port is idle while the
/// earlier message waits for its other port. There are two exceptions. With `.pipelined` ports and differing latencies,
/// a receive port orders the arrivals instead of the starts. With `access` or `site` lines, a message can overtake a
/// message between two other ranks.
package struct Switch: Sendable {
    package let cost: NetworkCost
    /// For each rank's port, the earliest time at which the next message can start. With `cost.links`,
    /// `receivePortTimes` holds the arrival time of the last message instead.
    private var sendPortTimes: [Double]
    private var receivePortTimes: [Double]
    private let hasLinks: Bool
    /// Makes the reservations instead if the network file has `access` or `site` lines.
    private var shared: SharedSwitch?

    /// The times when a message starts and when all of it has arrived.
    package struct Reservation: Sendable, Equatable {
        package let start: Double
        package let end: Double

        package init(start: Double, end: Double) {
            self.start = start
            self.end = end
        }
    }

    package init(ranks: Int, cost: NetworkCost) {
        precondition(ranks >= 0, "ranks \(ranks)")
        self.cost = cost
        hasLinks = cost.links != nil
        sendPortTimes = Array(repeating: -.infinity, count: ranks)
        receivePortTimes = sendPortTimes
        if let links = cost.links, links.hasCapacities {
            shared = SharedSwitch(ranks: ranks, links: links, ports: cost.ports)
        }
    }

    /// Reserves the ports for a message of `megabytes` posted at `at` seconds, as early as the ports allow.
    ///
    /// `from` and `to` are different ranks. `megabytes`, of 10^6 bytes, is finite and not negative.
    package mutating func reserve(at: Double, from: Int, to: Int, megabytes: Double) -> Reservation {
        precondition(from != to, "rank \(from) sends to itself")
        precondition(megabytes >= 0, "a message of \(megabytes) megabytes")
        if hasLinks { return reserveWithLinks(at: at, from: from, to: to, megabytes: megabytes) }
        let start = max(at, sendPortTimes[from], receivePortTimes[to])
        let release = start + cost.holdSeconds(megabytes: megabytes)
        sendPortTimes[from] = release
        receivePortTimes[to] = release
        return Reservation(start: start, end: start + cost.messageSeconds(megabytes: megabytes))
    }

    /// Like `reserve`, for a network that is not uniform.
    @inline(never)
    private mutating func reserveWithLinks(at: Double, from: Int, to: Int, megabytes: Double) -> Reservation {
        if let (reservation, sent) = shared?.reserve(at: at, from: from, to: to, megabytes: megabytes) {
            sendPortTimes[from] = sent
            return reservation
        }
        let link = cost.between(from, to)
        // A pipelined receive port must be free only when the first bit reaches it.
        let receiveDelay = link.ports == .pipelined ? link.latencySeconds : 0
        let start = max(at, sendPortTimes[from], receivePortTimes[to] - receiveDelay)
        sendPortTimes[from] = start + link.holdSeconds(megabytes: megabytes)
        // `max` keeps the arrivals in order despite rounding errors.
        receivePortTimes[to] = max(receivePortTimes[to], start + link.messageSeconds(megabytes: megabytes))
        return Reservation(start: start, end: receivePortTimes[to])
    }

    /// Like `reserve(at:from:to:megabytes:)`, for a message of `bytes` bytes.
    package mutating func reserve(at: Double, from: Int, to: Int, bytes: Int) -> Reservation {
        reserve(at: at, from: from, to: to, megabytes: Double(bytes) / 1e6)
    }

    /// The time from which the send port of `rank` is free for its next message; minus infinity if it has sent nothing.
    package func sendPortFree(of rank: Int) -> Double { sendPortTimes[rank] }
}
