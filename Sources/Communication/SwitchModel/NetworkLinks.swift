public import Platform

/// The latency and bandwidth within groups of ranks, between groups, and for single pairs, as a network file gives them
/// (sections 2.3 and 6.6 of the book).
///
/// ```text
/// group 0-7                    # ranks as in 0-3,8,10
/// group 8-15
/// within 50us 10Gbps           # two ranks of one group
/// between 1ms 1Gbps            # all other pairs
/// link 0-3 12 20ms 100Mbps     # each of 0-3 with 12, in both directions
/// one-way 12 0 20ms 10Mbps     # from 12 to 0
/// access 0-7 1Mbps 20Mbps      # the send ports of 0-7, and their receive ports
/// site 1Gbps                   # one link out of each group, and one into it
/// ```
///
/// `within` and `between` default to 50us and 10Gbps. `link` and `one-way` override them, and later lines override
/// earlier ones. Each rank has one send port and one receive port. A port works at the rate of the message's link,
/// unless `access` gives the port its own rate. Apart from the ports, messages compete only for the links that `site`
/// defines.
public struct NetworkLinks: Sendable, Hashable {
    /// The latency and transfer time from one rank to another.
    package struct Link: Sendable, Hashable {
        package var latencySeconds = 50e-6
        /// Seconds per megabyte of 10^6 bytes.
        package var secondsPerMegabyte = 8e-4
    }

    /// Seconds per megabyte at a rank's send port (`up`) and at its receive port (`down`).
    package struct Access: Sendable, Hashable {
        package let up, down: Double
    }

    /// Ranks must be below this.
    static let maximumRanks = 1 << 17
    /// The maximum number of ordered pairs that all `link` and `one-way` lines together may name.
    static let maximumPairs = 1 << 21

    /// The path of the file.
    public let name: String
    /// The lines of the file without comments, for records.
    package private(set) var lines: [String] = []
    package private(set) var within = Link()
    package private(set) var between = Link()
    /// The ranks of each group, in ascending order.
    public private(set) var groups: [[Int]] = []
    /// By rank: the index of its group, or -1.
    private var groupOfRank: [Int] = []
    /// The links that `link` and `one-way` lines define, keyed by `from * maximumRanks + to`.
    private var pairs: [Int: Link] = [:]
    /// The ranks that the lines `group`, `link` and `one-way` name.
    package private(set) var linkedRanks: Set<Int> = []
    /// By rank: the rates of its ports, if `access` names it.
    private var access: [Access?] = []
    /// Seconds per megabyte on the links of each group; nil without `site`.
    package private(set) var site: Double?
    /// Whether the file has `access` or `site` lines.
    package private(set) var hasCapacities = false
    /// The link to servers that the file does not mention; nil if they use `between`.
    package private(set) var serverLink: Link?
    /// The lowest rank of a server. It is set together with `serverLink`.
    private var firstServer = Int.max

    /// Reads a file. Errors name the line.
    public init(reading path: String) throws(InputError) {
        try self.init(TextLines(reading: path, expected: Self.forms))
    }

    private static let forms =
        "lines such as \"group 0-7\", \"within 50us 10Gbps\", \"between 1ms 1Gbps\", \"link 0 9 20ms 100Mbps\", "
        + "\"access 0-7 1Mbps 20Mbps\" or \"site 1Gbps\""

    /// Parses the lines of a file. Errors name the line.
    public init(_ text: TextLines) throws(InputError) {
        name = text.name
        var namedPairCount = 0
        var accessRankCount = 0
        // By keyword: where the file first uses it, for error messages.
        var firstPlaces: [String: String] = [:]
        for (index, line) in text.lines.enumerated() {
            let words = line.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace).map(String.init)
            guard let keyword = words.first else { continue }
            let place = text.place(index)
            if ["within", "between", "site"].contains(keyword), let first = firstPlaces[keyword] {
                throw InputError(at: place, "repeats \(keyword) of \(first)")
            }
            switch (keyword, words.count) {
            case ("group", 2): try addGroup(Self.parseRanks(words[1], at: place), at: place)
            case ("within", 3), ("between", 3):
                let link = try Self.parseLink(words[1], words[2], at: place)
                if keyword == "within" { within = link } else { between = link }
            case ("link", 5), ("one-way", 5):
                try addPairs(words, of: line, at: place, namedPairCount: &namedPairCount)
            case ("access", 4): try addAccess(words, of: line, at: place, accessRankCount: &accessRankCount)
            case ("site", 2): site = try Self.parseRate(words[1], at: place)
            default: throw InputError(at: place, found: TextLines.shown(line), expected: Self.forms)
            }
            firstPlaces[keyword] = firstPlaces[keyword] ?? place
            lines.append(words.joined(separator: " "))
        }
        if lines.isEmpty { throw InputError(at: name, found: "no lines", expected: Self.forms) }
        if groups.isEmpty, let place = firstPlaces["within"] ?? firstPlaces["site"] {
            throw InputError(at: place, "needs a line such as \"group 0-7\"")
        }
        hasCapacities = site != nil || !access.isEmpty
    }

    /// The latency and transfer time of messages from one rank to another. It ignores `access` and `site` lines.
    func link(from: Int, to: Int) -> Link {
        if !pairs.isEmpty, to < Self.maximumRanks, let link = pairs[from * Self.maximumRanks + to] { return link }
        if let senderGroup = groupIndex(of: from), senderGroup == groupIndex(of: to) { return within }
        guard let serverLink, max(from, to) >= firstServer else { return between }
        return isUnnamedServer(from) || isUnnamedServer(to) ? serverLink : between
    }

    /// The ports and links that messages from one rank to another occupy.
    package func route(from: Int, to: Int) -> Route {
        let link = link(from: from, to: to)
        let senderGroup = groupIndex(of: from)
        let receiverGroup = groupIndex(of: to)
        let siteRate = senderGroup == receiverGroup ? nil : site
        return Route(
            latencySeconds: link.latencySeconds, send: rates(of: from)?.up ?? link.secondsPerMegabyte,
            receive: rates(of: to)?.down ?? link.secondsPerMegabyte, site: siteRate ?? 0,
            exit: siteRate == nil ? nil : senderGroup, entry: siteRate == nil ? nil : receiverGroup)
    }

    /// The index of the rank's group; nil if it is in none.
    private func groupIndex(of rank: Int) -> Int? {
        rank < groupOfRank.count && groupOfRank[rank] >= 0 ? groupOfRank[rank] : nil
    }

    /// The rates of the ranks that `access` names, in the order of the ranks.
    package var accesses: [Access] { access.compactMap(\.self) }

    /// The rates of a rank's ports; nil if `access` does not name it.
    package func rates(of rank: Int) -> Access? { rank < access.count ? access[rank] : nil }

    /// The ranks that any line names.
    package var namedRanks: Set<Int> { linkedRanks.union(access.indices.filter { access[$0] != nil }) }

    private func isUnnamedServer(_ rank: Int) -> Bool { rank >= firstServer && !linkedRanks.contains(rank) }

    /// Returns these links for a run whose servers are the ranks after N `workers`.
    ///
    /// A server that the file does not mention gets the most common link between workers; on a tie, the slowest. If the
    /// file has a `between` line, that link is used instead.
    func placingServers(after workers: Int) -> NetworkLinks {
        guard workers > 1, !lines.contains(where: { $0.hasPrefix("between ") }) else { return self }
        var copy = self
        copy.serverLink = commonestLink(workers: workers)
        copy.firstServer = workers
        return copy
    }

    /// The link of the most ordered pairs of the ranks 0..<N; on a tie, the slowest.
    private func commonestLink(workers: Int) -> Link? {
        var groupsOnly = self
        groupsOnly.pairs = [:]
        groupsOnly.serverLink = nil
        let pairsWithinGroups = groups(workers: workers).reduce(0) { $0 + $1.count * ($1.count - 1) }
        var counts = [between: workers * (workers - 1) - pairsWithinGroups]
        counts[within, default: 0] += pairsWithinGroups
        for (key, link) in pairs {
            let (from, to) = key.quotientAndRemainder(dividingBy: Self.maximumRanks)
            guard max(from, to) < workers else { continue }
            counts[groupsOnly.link(from: from, to: to), default: 0] -= 1
            counts[link, default: 0] += 1
        }
        let commonest = counts.max {
            ($0.value, $0.key.secondsPerMegabyte, $0.key.latencySeconds)
                < ($1.value, $1.key.secondsPerMegabyte, $1.key.latencySeconds)
        }
        return commonest?.key
    }

    /// The number of ordered pairs with a link of their own.
    package var pairCount: Int { pairs.count }

    /// The groups of the ranks 0..<N. A rank that the file puts in no group is a group of its own.
    public func groups(workers: Int) -> [[Int]] {
        let ungrouped = (0..<workers).filter { groupIndex(of: $0) == nil }
        return groups.map { $0.filter { $0 < workers } }.filter { !$0.isEmpty } + ungrouped.map { [$0] }
    }

    /// The longest latency and the longest transfer time of any link or port.
    var slowest: Link {
        let slowestDefault = groups.isEmpty ? between : Self.slower(within, between)
        var link = pairs.values.reduce(slowestDefault, Self.slower)
        link.secondsPerMegabyte = max(link.secondsPerMegabyte, site ?? 0)
        for ports in accesses { link.secondsPerMegabyte = max(link.secondsPerMegabyte, ports.up, ports.down) }
        return link
    }

    private static func slower(_ a: Link, _ b: Link) -> Link {
        Link(
            latencySeconds: max(a.latencySeconds, b.latencySeconds),
            secondsPerMegabyte: max(a.secondsPerMegabyte, b.secondsPerMegabyte))
    }

    func scalingTransfers(by factor: Double) -> NetworkLinks {
        func scaled(_ link: Link) -> Link {
            Link(latencySeconds: link.latencySeconds, secondsPerMegabyte: link.secondsPerMegabyte * factor)
        }
        var copy = self
        copy.within = scaled(within)
        copy.between = scaled(between)
        copy.pairs = pairs.mapValues(scaled)
        copy.serverLink = serverLink.map(scaled)
        copy.access = access.map { $0.map { Access(up: $0.up * factor, down: $0.down * factor) } }
        copy.site = site.map { $0 * factor }
        return copy
    }

    // MARK: Parsing

    private mutating func addGroup(_ ranks: [Int], at place: String) throws(InputError) {
        groupOfRank += repeatElement(-1, count: max(0, ranks[ranks.count - 1] + 1 - groupOfRank.count))
        for rank in ranks {
            guard groupOfRank[rank] < 0 else {
                throw InputError(at: place, found: "rank \(rank) again", expected: "each rank in at most one group")
            }
            groupOfRank[rank] = groups.count
        }
        groups.append(ranks)
        linkedRanks.formUnion(ranks)
    }

    /// Adds the line `access RANKS UP DOWN`. `accessRankCount` counts the ranks of all such lines.
    private mutating func addAccess(
        _ words: [String], of line: Substring, at place: String, accessRankCount: inout Int
    ) throws(InputError) {
        let ranks = try Self.parseRanks(words[1], at: place)
        accessRankCount += ranks.count
        guard accessRankCount <= Self.maximumPairs else {
            throw InputError(
                at: place, found: TextLines.shown(line),
                expected: "at most \(Self.maximumPairs) ranks in all access lines together")
        }
        let rates = try Access(up: Self.parseRate(words[2], at: place), down: Self.parseRate(words[3], at: place))
        access += repeatElement(nil, count: max(0, ranks[ranks.count - 1] + 1 - access.count))
        for rank in ranks { access[rank] = rates }
    }

    /// Adds the line `link|one-way SENDERS RECEIVERS LATENCY RATE`. `namedPairCount` sums over all such lines.
    private mutating func addPairs(
        _ words: [String], of line: Substring, at place: String, namedPairCount: inout Int
    ) throws(InputError) {
        let isTwoWay = words[0] == "link"
        let senders = try Self.parseRanks(words[1], at: place)
        let receivers = try Self.parseRanks(words[2], at: place)
        namedPairCount += senders.count * receivers.count * (isTwoWay ? 2 : 1)
        let namesOnlyOneRank = senders.count == 1 && senders == receivers
        guard namedPairCount <= Self.maximumPairs, !namesOnlyOneRank else {
            throw InputError(
                at: place, found: TextLines.shown(line),
                expected: "two different ranks, and at most \(Self.maximumPairs) pairs in the file")
        }
        let link = try Self.parseLink(words[3], words[4], at: place)
        add(link, from: senders, to: receivers)
        if isTwoWay { add(link, from: receivers, to: senders) }
    }

    private mutating func add(_ link: Link, from senders: [Int], to receivers: [Int]) {
        linkedRanks.formUnion(senders + receivers)
        for from in senders {
            for to in receivers where to != from { pairs[from * Self.maximumRanks + to] = link }
        }
    }

    /// The ranks of a list such as `0-3,8`, in ascending order; at least one.
    private static func parseRanks(_ text: String, at place: String) throws(InputError) -> [Int] {
        var ranks: [Int] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let ends = part.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false).map { Int($0) }
            guard let first = ends[0], let last = ends[ends.count - 1], first <= last, last < maximumRanks,
                ranks.count + last - first < maximumRanks
            else {
                throw InputError(
                    at: place, found: TextLines.shown(text), expected: "ranks below \(maximumRanks), such as 0-3,8")
            }
            ranks += first...last
        }
        return ranks.sorted()
    }

    /// The seconds per megabyte of a rate such as `1Mbps`.
    private static func parseRate(_ text: String, at place: String) throws(InputError) -> Double {
        let seconds = try Bandwidth(parsing: text, option: place).secondsPerMegabyte
        guard seconds <= 1e9 else {
            throw InputError(at: place, found: TextLines.shown(text), expected: "at most 1e9 seconds per megabyte")
        }
        return seconds
    }

    private static func parseLink(_ latency: String, _ rate: String, at place: String) throws(InputError) -> Link {
        let link = Link(
            latencySeconds: try TimeText.seconds(parsing: latency, at: place),
            secondsPerMegabyte: try Bandwidth(parsing: rate, option: place).secondsPerMegabyte)
        guard max(link.latencySeconds, link.secondsPerMegabyte) <= 1e9 else {
            throw InputError(
                at: place, found: TextLines.shown("\(latency) \(rate)"),
                expected: "at most 1e9 seconds of latency, and per megabyte")
        }
        return link
    }
}
