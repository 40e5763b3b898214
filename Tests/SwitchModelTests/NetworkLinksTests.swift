import Platform
import SwitchModel
import Testing

/// Networks whose pairs differ, against timelines made by hand.
struct NetworkLinksTests {
    private func network(_ text: String, ports: PortSemantics = .occupied) throws(InputError) -> NetworkCost {
        NetworkCost(try NetworkLinks(TextLines(text, name: "net")), ports: ports)
    }

    private let racks = "group 0-7\ngroup 8-15 # second rack\nwithin 50us 10Gbps\nbetween 50us 1Gbps"
    private func fast(_ megabytes: Double) -> Double { 50e-6 + megabytes * 8e-4 }
    private func slow(_ megabytes: Double) -> Double { 50e-6 + megabytes * 8e-3 }

    @Test func `a link overrides the groups, and a later line an earlier one`() throws {
        let cost = try network(
            "link 0-1 3 3s 1MB/s\ngroup 0,1\ngroup 2-3\nwithin 1s 1MB/s\nbetween 2s 1MB/s\none-way 3 0-2 4s 2MB/s")
        let latencies = (0..<5).map { from in (0..<5).map { $0 == from ? 0 : cost.between(from, $0).latencySeconds } }
        #expect(
            latencies == [[0, 1, 2, 3, 2], [1, 0, 2, 3, 2], [2, 2, 0, 1, 2], [4, 4, 4, 0, 2], [2, 2, 2, 2, 0]])
        #expect(cost.links?.groups(workers: 5) == [[0, 1], [2, 3], [4]])
        let scaled = try cost.scalingTransfers(by: 4)
        #expect([(0, 1), (0, 2), (3, 0)].map { scaled.between($0, $1).messageSeconds(megabytes: 1) } == [5, 6, 6])
    }

    @Test func `two groups of eight take as long as timelines made by hand`() throws {
        let cost = try network(racks)
        func makespan(_ programs: some RankPrograms) -> Double { Timeline(running: programs, cost: cost).makespan }
        // The ports at the two borders send 30 chunks without a pause.
        #expect(abs(makespan(PatternPrograms(.ringAllReduce, workers: 16, megabytes: 16)) - 30 * slow(1)) < 1e-12)
        // Three rounds within the groups and one between ranks 8 and 0, up and down.
        let tree = makespan(PatternPrograms(.treeAllReduce, workers: 16, megabytes: 16))
        #expect(abs(tree - 2 * (3 * fast(16) + slow(16))) < 1e-12)
        let hierarchy = try #require(try Hierarchy(parsing: "hierarchical", workers: 16, links: cost.links, at: ""))
        let byHand = 14 * fast(2) + 2 * slow(1)
        #expect(abs(makespan(hierarchy.programs(VectorChunks(megabytes: 16, count: 16))) - byHand) < 1e-12)
        #expect(abs(try #require(hierarchy.closedForm(megabytes: 16, over: cost)).seconds - byHand) < 1e-12)
    }

    @Test func `a pipelined receive port takes one transfer at a time, whatever the latencies`() throws {
        let cost = try network("link 0 2 5s 1MB/s\nlink 1 2 1s 1MB/s\nlink 3 2 9s 1MB/s", ports: .pipelined)
        var ports = Switch(ranks: 4, cost: cost)
        let found = [0, 1, 3].map { ports.reserve(at: 0, from: $0, to: 2, megabytes: 2) }
        // The transfers reach rank 2 from 5 to 7, from 7 to 9 and from 9 to 11.
        #expect(found == [.init(start: 0, end: 7), .init(start: 6, end: 9), .init(start: 0, end: 11)])
    }

    @Test(arguments: Pattern.allCases, PortSemantics.allCases)
    func `equal links give the timeline of a uniform network`(pattern: Pattern, ports: PortSemantics) throws {
        let programs = PatternPrograms(pattern, workers: 6, megabytes: 6)
        let links = try network("group 0-2\nwithin 0.5s 1MB/s\nbetween 0.5s 1MB/s", ports: ports)
        let uniform = try NetworkCost(latencySeconds: 0.5, secondsPerMegabyte: 1, ports: ports)
        #expect(programs.timeline(over: links).passages == programs.timeline(over: uniform).passages)
    }

    @Test(arguments: [
        ("", "net: found no lines"), ("group 0-3\ngroup 3-5", "net:2: found rank 3 again"),
        ("group 3-1", "net:1: found \"3-1\""), ("group 0-999999999999", "ranks below"), ("group -1", "ranks below"),
        ("within 1ms 1Gbps", "net:1 needs a line"), ("between 1ms", "net:1: found \"between 1ms\""),
        ("between 1Gbps 1ms", "net:1: found \"1Gbps\""), ("link 2 2 1ms 1Gbps", "two different ranks"),
        ("between 1ms 1Gbps\nbetween 2ms 1Gbps", "net:2 repeats"), ("link 0-9999 0-9999 1ms 1Gbps", "at most"),
        ("between 1e10 1Gbps", "at most 1e9"),
    ])
    func `a bad file is refused with its line`(text: String, fragment: String) {
        let error = #expect(throws: InputError.self) { try network(text) }
        #expect(error?.description.contains(fragment) == true, "\(error?.description ?? "")")
    }

    @Test func `random words give a usable network or an error`() {
        let words = [
            ["group", "within", "between", "link", "one-way", "#", "é"], ["0", "1-3", "2,5", "-", ",", "1ms", "4--5"],
            ["", "7", "0-2", "1Gbps", "0Gbps"], ["", "", "1ms", "nan"], ["", "", "1MB/s", "1e999bps"],
        ]
        var (state, accepted) = (UInt64(1), 0)
        func draw(_ choices: [String]) -> String {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return choices[Int(state >> 33) % choices.count]
        }
        for count in 0..<6_000 {
            let text = (0...count % 2).map { _ in words.map(draw).joined(separator: " ") }.joined(separator: "\n")
            guard let cost = try? network(text) else { continue }
            accepted += 1
            #expect(cost.links?.groups(workers: 9).joined().sorted() == Array(0..<9), "\(text)")
            #expect(PatternPrograms(.multiServer, workers: 4, megabytes: 1).timeline(over: cost).makespan.isFinite)
        }
        #expect(accepted > 20)
    }

    @Test(arguments: [
        ("group 0-3\nwithin 1s 1MB/s", 1.0), ("link 0-3 0-3 2s 1MB/s\nlink 0 1 9s 1MB/s", 2),
        ("group 0-1\ngroup 2-3\nwithin 1s 1MB/s\nlink 0-1 2-3 3s 1MB/s", 3), ("link 0 1 9s 1MB/s", 50e-6),
        ("group 0-3\nwithin 1s 1MB/s\nbetween 4s 1MB/s", 4), ("group 0-3\nwithin 1s 1MB/s\nlink 0 4 5s 1MB/s", 5),
    ])
    func `a server that the file leaves out gets the commonest link of the workers`(text: String, latency: Double)
        throws
    {
        let cost = try network(text).placingServers(after: 4)
        #expect(abs(cost.between(0, 4).latencySeconds - latency) < 1e-12 && cost.between(4, 0) == cost.between(0, 4))
        #expect(try cost.scalingTransfers(by: 2).between(0, 4) == cost.between(0, 4).scalingTransfers(by: 2))
    }
}
