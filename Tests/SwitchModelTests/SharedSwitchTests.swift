import Platform
import SwitchModel
import Testing

/// The lines `access` and `site`, against timelines made by hand.
struct SharedSwitchTests {
    private func network(_ text: String, _ ports: PortSemantics = .occupied) throws(InputError) -> NetworkCost {
        NetworkCost(try NetworkLinks(TextLines(text, name: "net")), ports: ports)
    }

    /// The start and the end of each message. All are posted at time 0, in this order.
    private func times(_ pairs: [(Int, Int)], megabytes: Double = 1, over cost: NetworkCost) -> [[Double]] {
        var ports = Switch(ranks: 1 + pairs.reduce(0) { max($0, $1.0, $1.1) }, cost: cost)
        return pairs.map { ports.reserve(at: 0, from: $0, to: $1, megabytes: megabytes) }.map { [$0.start, $0.end] }
    }

    @Test(arguments: PortSemantics.allCases)
    func `ten slow clients upload side by side, and download side by side`(ports: PortSemantics) throws {
        let cost = try network("between 20ms 10Gbps\naccess 0-9 1Mbps 4Mbps", ports)
        let up = times((0..<10).map { ($0, 10) }, megabytes: 0.031, over: cost)
        let down = times((0..<10).map { (10, $0) }, megabytes: 0.031, over: cost)
        for client in 0..<10 {
            // The server's port takes 24.8 us for each message.
            let start = Double(client) * 24.8e-6
            #expect(abs(up[client][0] - start) < 1e-12 && abs(up[client][1] - (start + 0.02 + 0.248)) < 1e-12)
            #expect(abs(down[client][0] - start) < 1e-12 && abs(down[client][1] - (start + 0.02 + 0.062)) < 1e-12)
        }
    }

    @Test func `the members of a site share one link out and one link in`() throws {
        let cost = try network("group 0-3\nwithin 0 10Gbps\nbetween 0 10Gbps\nsite 1Gbps")
        let (out, back) = ((0..<4).map { ($0, $0 + 4) }, (0..<4).map { ($0 + 4, $0) })
        let inTurn: [[Double]] = [[0, 1], [1, 2], [2, 3], [3, 4]]
        // The messages to the site start at once, and wait before its link.
        #expect(times(out + back, megabytes: 125, over: cost) == inTurn + inTurn.map { [0, $0[1]] })
        // Messages within the site, and between ranks outside of any site, do not use the site's links.
        #expect(times([(0, 4), (1, 2), (5, 6)], megabytes: 125, over: cost) == [[0, 1], [0, 0.1], [0, 0.1]])
    }

    @Test func `a message that waits for a slow part does not hold up other ranks`() throws {
        let clients = try network("between 0 8MB/s\naccess 0-1 1MB/s 1MB/s")
        #expect(
            times([(0, 2), (0, 2), (1, 2), (1, 2)], over: clients) == [
                [0, 1], [1, 2], [0.125, 1.125], [1.125, 2.125],
            ])
        let sites = try network("group 0-1\ngroup 2-3\ngroup 4-5\nbetween 0 8MB/s\nsite 1MB/s")
        #expect(times([(0, 2), (1, 4), (2, 5), (3, 0)], over: sites) == [[0, 1], [1, 2], [0, 1], [1, 2]])
        #expect(times([(6, 0), (6, 1), (6, 2)], over: sites) == [[0, 1], [0.125, 2], [0.25, 1.25]])
    }

    @Test(arguments: PortSemantics.allCases)
    func `a message that waits before one site does not block the link out of another`(ports: PortSemantics) throws {
        let cost = try network("group 0-1\ngroup 2-3\ngroup 4-5\ngroup 6-7\nbetween 0 8MB/s\nsite 1MB/s", ports)
        var switched = Switch(ranks: 8, cost: cost)
        let ends = [(0, 2, 8.0), (4, 3, 0.25), (5, 6, 8)].map {
            switched.reserve(at: 0, from: $0, to: $1, megabytes: $2).end
        }
        #expect(ends == [8, 8.25, 8.25])
    }

    @Test func `a link uses an idle time that is shorter than the message`() throws {
        let cost = try network("group 0-1\ngroup 2-3\ngroup 4-5\nbetween 0 8MB/s\nsite 1MB/s")
        var switched = Switch(ranks: 7, cost: cost)
        // The second message enters its site from 1 s to 2 s. The third has the link before and after that.
        let ends = [(0, 6, 1.0), (1, 2, 1), (4, 3, 1.5)].map {
            switched.reserve(at: 0, from: $0, to: $1, megabytes: $2).end
        }
        #expect(ends == [1, 2, 2.5])
    }

    /// With 32 million floats the links of the sites limit the exchange, and with one million the latency does.
    @Test(arguments: [32_000_000, 1_000_000], PortSemantics.allCases)
    func `slightly unequal chunks hardly change the time between sites`(floats: Int, ports: PortSemantics) throws {
        let groups = (0..<8).map { "group \(2 * $0)-\(2 * $0 + 1)\n" }.joined()
        let cost = try network(groups + "within 50us 100Gbps\nbetween 50ms 10Gbps\nsite 1Gbps", ports)
        let seconds = [0, 1, 5, 11].map { extra in
            PatternPrograms(.multiServer, workers: 16, chunks: VectorChunks(elements: floats + extra, count: 16))
                .timeline(over: cost).makespan
        }
        #expect(seconds.allSatisfy { abs($0 / seconds[0] - 1) < 0.05 }, "\(seconds)")
    }

    @Test func `the latency holds the slower port, unless ports are pipelined`() throws {
        let text = "between 4s 8MB/s\naccess 0-1 1MB/s 1MB/s"
        let pairs = [(0, 2), (1, 2), (0, 2)]
        #expect(times(pairs, over: try network(text)) == [[0, 5], [0.125, 5.125], [5, 10]])
        #expect(times(pairs, over: try network(text, .pipelined)) == [[0, 5], [0.125, 5.125], [1, 6]])
    }

    @Test func `access replaces the rate of a link for the ranks that it names, and the last line counts`() throws {
        let cost = try network(
            "group 0-3\nwithin 1s 1MB/s\nsite 250kB/s\naccess 0-2,4 8MB/s 4MB/s\naccess 2 500kB/s 2MB/s"
        ).placingServers(after: 4)
        let pairs = [(0, 1), (0, 2), (2, 0), (0, 3), (0, 4), (4, 5)]
        #expect(pairs.map { cost.between($0, $1).secondsPerMegabyte } == [0.25, 0.5, 2, 1, 4, 1])
        // A server that only `access` names still gets the latency of the workers.
        #expect(cost.between(0, 4).latencySeconds == 1 && cost.slowest.secondsPerMegabyte == 4)
        let scaled = try cost.scalingTransfers(by: 2)
        #expect(pairs.map { scaled.between($0, $1).secondsPerMegabyte } == [0.5, 1, 4, 2, 8, 2])
    }

    @Test(arguments: Pattern.allCases, PortSemantics.allCases)
    func `ports with the rate of their links change nothing`(pattern: Pattern, ports: PortSemantics) throws {
        let programs = PatternPrograms(pattern, workers: 6, megabytes: 6)
        let links = try network("between 0.5s 1MB/s\naccess 0-3 1MB/s 1MB/s", ports)
        let uniform = try NetworkCost(latencySeconds: 0.5, secondsPerMegabyte: 1, ports: ports)
        #expect(programs.timeline(over: links).passages == programs.timeline(over: uniform).passages)
    }

    @Test func `the rings of the hierarchical exchange share the links of their sites`() throws {
        let cost = try network("group 0-3\ngroup 4-7\nwithin 0 8MB/s\nbetween 0 8MB/s\nsite 1MB/s")
        let hierarchy = try #require(try Hierarchy(parsing: "hierarchical", workers: 8, links: cost.links, at: ""))
        let programs = hierarchy.programs(VectorChunks(megabytes: 8, count: 8))
        // Six rounds of 2 MB within the sites, and 8 MB through each link.
        let expected: Double = 6 * 0.25 + 8
        #expect(Timeline(running: programs, cost: cost).makespan == expected)
        #expect(hierarchy.closedForm(megabytes: 8, over: cost) == nil)
    }

    /// Reserves 1,500 random messages, checks that each pair keeps its order, and returns them.
    private func randomTraffic(over cost: NetworkCost) -> [(
        from: Int, to: Int, megabytes: Double, times: Switch.Reservation
    )] {
        var state = UInt64(1)
        func draw(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        var (switched, arrived) = (Switch(ranks: 31, cost: cost), [Int: Double]())
        return (0..<1_500).map { index in
            // Rank 6 gets most messages, so that its port has more gaps than it remembers.
            let at = Double(index) / 100
            let from = draw(31)
            let megabytes = Double(draw(9)) / 7
            let to = from != 6 && draw(3) > 0 ? 6 : (from + 1 + draw(30)) % 31
            let found = switched.reserve(at: at, from: from, to: to, megabytes: megabytes)
            #expect(found.start >= at && found.end >= arrived[31 * from + to, default: 0] - 1e-9)
            #expect(found.end - found.start >= cost.between(from, to).messageSeconds(megabytes: megabytes) - 1e-9)
            arrived[31 * from + to] = found.end
            return (from, to, megabytes, found)
        }
    }

    private static let mixed = "within 0.1s 90MB/s\nbetween 0.3s 70MB/s\naccess 1,4,7-30 1MB/s 7MB/s\n"

    @Test(arguments: PortSemantics.allCases)
    func `no port carries two messages at once, and each pair keeps its order`(ports: PortSemantics) throws {
        let cost = try network(Self.mixed + "group 0-2\ngroup 3-5", ports)
        var busy: [String: [Range<Double>]] = [:]
        for (from, to, megabytes, found) in randomTraffic(over: cost) {
            let (send, receive) = try #require(cost.links).route(from: from, to: to).holds(megabytes: megabytes, ports)
            func note(_ part: String, _ lead: Double, _ seconds: Double) {
                if seconds > 0 { busy[part, default: []].append(found.start + lead..<found.start + lead + seconds) }
            }
            note("send \(from)", 0, send.seconds)
            note("receive \(to)", receive.lead, receive.seconds)
        }
        for (part, times) in busy {
            let sorted = times.sorted { $0.lowerBound < $1.lowerBound }
            #expect(zip(sorted, sorted.dropFirst()).allSatisfy { $0.upperBound <= $1.lowerBound + 1e-9 }, "\(part)")
        }
    }

    @Test(arguments: PortSemantics.allCases)
    func `no link of a site exceeds its rate, and each pair keeps its order`(ports: PortSemantics) throws {
        let traffic = randomTraffic(over: try network(Self.mixed + "group 0-3\ngroup 4-7\nsite 3MB/s", ports))
        for site in 0..<2 {
            let crossing = traffic.filter { $0.from / 4 != $0.to / 4 }
            for link in [crossing.filter { $0.from / 4 == site }, crossing.filter { $0.to / 4 == site }] {
                var megabytes = 0.0
                for message in link.sorted(by: { $0.times.end < $1.times.end }) {
                    megabytes += message.megabytes
                    #expect(message.times.end >= megabytes / 3 - 1e-9)
                }
            }
        }
    }

    @Test func `ten thousand clients with a line each upload side by side`() throws {
        let lines = (0..<10_000).map { "access \($0) \(1 + $0 % 4)Mbps 1Gbps\n" }
        let cost = try network(lines.joined() + "between 0 100Gbps")
        let last = times((0..<10_000).map { ($0, 10_000) }, megabytes: 0.125, over: cost).map { $0[1] }.max()
        // Client 9,996 is the last of the slowest, and the server takes 10 us for each message.
        #expect(abs(try #require(last) - 1.09996) < 1e-9)
    }

    @Test(arguments: [
        ("site 1Gbps", "net:1 needs a line"), ("group 0\nsite 1Gbps\nsite 2Gbps", "net:3 repeats site"),
        ("group 0\nsite 1ms 1Gbps", "net:2: found"), ("access 0-9 1Mbps", "access 0-7 1Mbps 20Mbps"),
        ("access 0-9 1ms 1Mbps", "net:1: found \"1ms\""), ("access 9-0 1Mbps 1Mbps", "ranks below"),
        ("access 0 0Mbps 1Mbps", "a positive rate"), ("access 0 1Mbps 0.0001bps", "at most 1e9"),
    ])
    func `a bad line is refused`(text: String, fragment: String) {
        let error = #expect(throws: InputError.self) { try network(text) }
        #expect(error?.description.contains(fragment) == true, "\(error?.description ?? "")")
    }

    @Test func `random lines give a usable network or an error`() {
        let words = [
            ["access", "access", "site", "group"], ["0", "1-3", "2,5", "-", "1Mbps", "9GB/s"],
            ["", "", "1Gbps", "3bps", "nan"], ["", "", "1MB/s", "1e999bps"],
        ]
        var (state, accepted) = (UInt64(1), 0)
        func draw(_ choices: [String]) -> String {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return choices[Int(state >> 33) % choices.count]
        }
        for _ in 0..<2_000 {
            let text = "group 0,4\n" + words.map(draw).joined(separator: " ")
            guard let cost = try? network(text), cost.hasCapacities else { continue }
            accepted += 1
            #expect(PatternPrograms(.multiServer, workers: 4, megabytes: 1).timeline(over: cost).makespan.isFinite)
        }
        #expect(accepted > 20)
    }
}
