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
        #expect(times(out + back, megabytes: 125, over: cost) == inTurn + inTurn)
        // Messages within the site, and between ranks in no group, use neither.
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
        #expect(times([(6, 0), (6, 1), (6, 2)], over: sites) == [[0, 1], [1, 2], [0.125, 1.125]])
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
        #expect(Timeline(running: programs, cost: cost).makespan == 6 * 0.25 + 8)
        #expect(hierarchy.closedForm(megabytes: 8, over: cost) == nil)
    }

    @Test(arguments: PortSemantics.allCases)
    func `no port or link carries two messages at once, and each pair keeps its order`(ports: PortSemantics) throws {
        let cost = try network(
            "group 0-2\ngroup 3-5\nwithin 0.1s 90MB/s\nbetween 0.3s 70MB/s\nsite 3MB/s\naccess 1,4,7-30 1MB/s 7MB/s",
            ports)
        var state = UInt64(1)
        func draw(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        var (switched, busy, arrived) = (Switch(ranks: 31, cost: cost), [String: [Range<Double>]](), [Int: Double]())
        for index in 0..<1_500 {
            // Rank 6 gets most messages, so that its port has more gaps than it remembers.
            let (at, from, megabytes) = (Double(index) / 100, draw(31), Double(draw(9)) / 7)
            let to = from != 6 && draw(3) > 0 ? 6 : (from + 1 + draw(30)) % 31
            let found = switched.reserve(at: at, from: from, to: to, megabytes: megabytes)
            #expect(found.start >= at && found.end >= arrived[31 * from + to, default: 0] - 1e-9)
            arrived[31 * from + to] = found.end
            let (send, receive) = try #require(cost.links).route(from: from, to: to).holds(megabytes: megabytes, ports)
            func note(_ part: String, _ lead: Double, _ seconds: Double) {
                if seconds > 0 { busy[part, default: []].append(found.start + lead..<found.start + lead + seconds) }
            }
            note("send \(from)", 0, send.seconds)
            note("receive \(to)", receive.lead, receive.seconds)
            if from / 3 != to / 3 && from < 6 { note("out \(from / 3)", 0, megabytes / 3) }
            if from / 3 != to / 3 && to < 6 { note("in \(to / 3)", receive.lead, megabytes / 3) }
        }
        for (part, times) in busy {
            let sorted = times.sorted { $0.lowerBound < $1.lowerBound }
            #expect(zip(sorted, sorted.dropFirst()).allSatisfy { $0.upperBound <= $1.lowerBound + 1e-9 }, "\(part)")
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
