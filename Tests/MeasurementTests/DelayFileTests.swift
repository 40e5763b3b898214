import Measurement
import Platform
import TestSupport
import Testing

/// Plain files of delays for `staleness --log`, and the files of `law=trace:FILE`.
@Suite struct DelayFileTests {
    private let scratch = try! Scratch()

    private func summary(_ text: String) throws -> (taus: [[UInt64]], notes: [String]) {
        var notes: [String] = []
        let staleness = try StalenessSummary(delays: Array(text.utf8), name: scratch.file("f", text), notes: &notes)
        let workers = staleness.perWorker.isEmpty ? [staleness.all] : staleness.perWorker
        return (workers.map { $0.histogram.flatMap { repeatElement($0[0], count: Int($0[1])) } }, notes)
    }

    private func trace(_ text: String, run: Int? = nil) throws -> DelayTrace {
        var notes: [String] = []
        return try DelayTrace(reading: scratch.file("f", text), run: run, notes: &notes)
    }

    @Test(arguments: ["4\n0\n7", "tau\r\n4.0\r\n\r\n0.0\r\n7.0\r\n", "# delays\n4e0\n0\n7", ",0\n0,4\n1,0\n2,7"])
    func `one column has delays, but names no worker`(text: String) throws {
        var notes: [String] = []
        #expect(try StalenessSummary(delays: Array(text.utf8), name: "f", notes: &notes).perWorker.isEmpty)
        let found = try summary(text)
        #expect(found.taus == [[0, 4, 7]] && found.notes.isEmpty)
    }

    @Test(arguments: [
        "1,5\n,6\n2,7", "a;b\n1;5\n2;6\n;7", "1 5\n2 6\nnan 7", ",0,1\n0,1.0,5\n1,2.0,6\n2,,7",
        "step\ttau0\ttau1\n0\t1\t5\n1\t2\t6\n2\tNA\t7", "loss,tau,rank\n.5,5,9\n.4,1,3\n.3,6,9\n.2,2,3\n.1,7,9",
    ]) func `columns of different lengths stay with their workers`(text: String) throws {
        #expect(try summary(text).taus == [[1, 2], [5, 6, 7]])
    }

    @Test(arguments: ["#N/A", "#DIV/0!", "#NV", "null"])
    func `a missing value at the start of a line is an empty cell, not a comment`(word: String) throws {
        for text in ["1,5\n_,6\n2,7", "_;5\n1;6\n_;_\n2;7", "# delays\nw0\tw1\n1\t5\n2\t6\n_\t7"] {
            #expect(try summary(text.replacing("_", with: word)).taus == [[1, 2], [5, 6, 7]], "\(text)")
        }
        #expect(try trace("3\n\(word)\n1\n") == trace("3\n1\n"))
        let log = "worker,readVersion,writeVersion\n0,0,0\n\(word),0,1\n"
        #expect(#expect(throws: InputError.self) { try summary(log) }?.found == "worker \"\(word)\"")
        #expect(#expect(throws: InputError.self) { try trace(log) }?.place.hasSuffix(":3") == true)
        #expect(try summary("note,worker,readVersion,writeVersion\n\(word),0,1,4\n").taus == [[3]])
    }

    @Test(arguments: [
        ("user,item,rating\n1,31,4\n2,10,5", "\"user,item,rating\""), ("source,target\n0,1\n1,2", "\"source,target\""),
        ("age\n31\n45", "\"age\""), ("worker,bytes\n0,100\n1,120", "\"worker,bytes\""),
        ("0,1700000000,1700000004\n1,1700000001,1700000007", "columns without a header that look like time stamps"),
        ("1700000000,3\n1700000000,4", "column 1 looks like time stamps"),
        ((0..<20).map { "\($0)\n" }.joined(), "column 1 counts up"),
        ((0..<200).map { "\($0 / 20),\($0 % 7)\n" }.joined(), "column 1 is sorted like a key"),
    ]) func `a table that only resembles delays is refused`(text: String, found: String) {
        #expect(#expect(throws: InputError.self) { try summary(text) }?.found.hasPrefix(found) == true)
    }

    @Test(arguments: ["worker_id", "Thread ID", "rank", "local_rank", "tid", "workerIndex"])
    func `the column of workers has several names`(name: String) throws {
        #expect(try summary("\(name),tau\n7,1\n3,5\n7,2\n") == ([[5], [1, 2]], []))
        #expect(try summary("\(name),read_version,write_version\n7,0,0\n3,0,1\n") == ([[1], [0]], []))
        #expect(try summary("worker0,worker1\n1,5\n2,6\n").taus == [[1, 2], [5, 6]])
    }

    @Test(arguments: ["n", "updates", "N", "num_updates"]) func `a histogram may call its counts otherwise`(
        name: String
    )
        throws
    {
        let found = try summary("tau,\(name)\n0,3\n1,2\n30,1\n")
        #expect(found.taus == [[0, 0, 0, 1, 1, 30]] && found.notes[0].contains("number of updates with each delay"))
        #expect(try summary("rank,\(name),tau\n0,2,4\n1,1,4\n").taus == [[4, 4], [4]])
    }

    @Test(arguments: [
        "tau,hits\n0,3\n1,2\n2,9\n", "n,tau\n4,0\n4,1\n4,1\n", "loss,tau,times\n.5,0,3\n.4,1,\n.3,1,2\n",
        "worker,readVersion,writeVersion,count\n0,0,0,5\n0,1,1,5\n0,2,2,5\n",
    ]) func `a column that may hold counts is not ignored in silence`(text: String) throws {
        let found = try summary(text)
        #expect(found.taus[0].count == 3 && found.notes.count == 1 && found.notes[0].contains("one update"))
    }

    @Test func `steps, times and losses are no counts`() throws {
        #expect(try summary("step,time,loss,tau\n1,1700000000,0.5,0\n2,1700000001,1,3\n") == ([[0, 3]], []))
    }

    @Test func `three columns are a log unless a header or their values say otherwise`() throws {
        #expect(try summary("0,0,0\n1,0,1\n0,1,2") == ([[0, 1], [1]], []))
        #expect(try summary("w0,w1,w2\n0,0,0\n1,0,1").taus == [[0, 1], [0, 0], [0, 1]])
        let delays = try summary("1,4,2\n3,5,0")
        #expect(delays.taus == [[1, 3], [4, 5], [0, 2]] && delays.notes[0].contains("delays of one worker"))
        #expect(try summary("2,2,2\n2,2,2\n2,2,2").notes[0].contains("add a header"))
    }

    @Test(arguments: [
        ("1\n-2", "\"-2\""), ("1.5\n2", "\"1.5\""), ("1,2\n3", "\"3\""), ("tau", "no update"), ("{}", "a summary"),
        ("rank,read,write\n0,0,0", "\"rank,read,write\""), ("0,0,0\n1,5,4", "readVersion 5"),
        ("worker,a,b\n0,1,2", "\"worker,a,b\""),
        ((0..<20).map { "\($0),3\n" }.joined(), "column 1 counts up"),
        ((0..<20).map { "0,\($0 + 1),\($0)\n" }.joined(), "readVersion 1"),
    ]) func `other tables are not read as delays`(text: String, found: String) {
        #expect(#expect(throws: InputError.self) { try summary(text) }?.found.hasPrefix(found) == true)
    }

    @Test(arguments: [
        "0\n1\n2", "\u{FEFF}tau\n0\n1\n2", "1,0,2\n0,0,0\n1,0,1",
        "worker,readVersion,writeVersion,chunk\n0,0,0,0\n1,0,1,0\n2,0,2,0",
    ]) func `a column and a log are traces in their order`(text: String) throws {
        #expect(try trace(text) == .sequence([0, 1, 2]))
    }

    @Test(arguments: [
        "1,5\n,6\n2,7", "loss,tau,rank\n.5,5,9\n.4,1,3\n", ",0\n0,4\n1,0\n2,7", "1,4,2\n3,5,0", "2,2,2\n2,2,2\n2,2,2",
        "tau,count\n0,3\n30,1\n", "rank,n,tau\n0,2,4\n1,1,4\n1,1,6\n", "4;\n0;\n;\n17;\n", "0,0,1\n0,1,2\n",
        "Delays of the first run\n\n4 # slow\n0\n", (1...30).map { "0,\($0),\($0 + 2)\n" }.joined() + "0,31",
    ]) func `a trace has the delays and the notes of the same file as a log`(text: String) throws {
        let logged = try summary(text)
        var notes: [String] = []
        let delays: [Int] =
            switch try DelayTrace(reading: scratch.file("f", text), notes: &notes) {
            case .sequence(let delays): delays
            case .histogram(let taus, let counts, _): zip(taus, counts).flatMap { repeatElement($0, count: Int($1)) }
            }
        #expect(!delays.isEmpty && delays.sorted() == logged.taus.joined().map { Int($0) }.sorted())
        #expect(notes == logged.notes)
    }

    @Test func `a trace keeps the order of the lines, and may be made up`() throws {
        #expect(try trace("worker,tau\n1,5\n0,2\n1,4\n") == .sequence([5, 2, 4]))
        #expect(try trace("w0,w1\n1,5\n2,6\n") == .sequence([1, 5, 2, 6]))
        #expect(try trace((0..<20).map { "\($0)\n" }.joined()) == .sequence(Array(0..<20)))
    }

    @Test(arguments: [
        ("worker,host,tau\n0,\"rack 1, slot 4\",2\n1,\"rack; #2\",4\n", 0),
        ("worker host tau\n0 \"rack 1\" 2\n1 3.5\" 4\n", 0), ("# worker,tau\n0,2\n1,4\n", 0),
        ("host,worker,readVersion,writeVersion\n\"a, b\",0,0,2\n\"c\",1,0,4\n", 0),
        ("op,worker,tau\nsum,0,2\nsum,1,4\n", 0), ("0,0,2,\n1,0,4,\n", 0),
        ("Staleness report\nworker,tau\n0,2\n1,4\n", 1), ("Run 3,,\n,,\nworker,host,tau\n0,a,2\n1,b,4\n", 1),
        ("sep=;\nWorkers;2\nworker;tau\n0;2\n1;4\n", 2), ("Log of run 3\n0,0,2\n1,0,4\n", 1),
        ("step,worker,tau\n1,0,2\n2,1,4\nTotal,1,6\n", 1), ("t,w0,w1\n1,2,4\n\"Sum\",2,4\nMean,2,4\n", 1),
        ("host,worker,readVersion,writeVersion\na,0,0,2\nb,1,0,4\nTOTAL,1,0,6\n", 1),
        ("Log\nt,worker,tau\n1,0,2\nTotal,0,2\nLog\nt,worker,tau\n1,1,4\nTotal,1,4\n", 2),
    ]) func `a log is read as people save it`(text: String, notes: Int) throws {
        let found = try summary(text)
        #expect(found.taus == [[2], [4]])
        #expect(found.notes.count { $0.contains("is left out") } == notes)
    }

    @Test(arguments: ["Delay\n1,5\n2,5\n", "worker,tau\n,-\n0,2\n", "worker,tau\n0,1,2\n", "Ages\nof 3\n31\n"])
    func `a header that does not fit its rows is no title`(text: String) {
        #expect(throws: InputError.self) { try summary(text) }
    }

    private static let runs = [
        #"{"runs": [{"settings": {"algorithm": "a", "workers": 2, "seed": 1}, "staleness": {"histogram": [[1, 5]]}},"#
            + #"{"settings": {"algorithm": "a", "workers": N, "seed": 2}, "staleness": {"histogram": [[1, 2], [9, 3]]}}]}"#,
        #"[{"algorithm": "a", "workers": 2, "seed": 1, "staleness": {"histogram": [[1, 5]]}},"#
            + #"{"algorithm": "a", "workers": N, "seed": 2, "staleness": {"histogram": [[1, 2], [9, 3]]}}]"#,
        "table,index,value,count,algorithm,workers,seed\nall,,1,5,\"a\",2,1\nworker,0,1,5,\"a\",2,1\n"
            + "all,,1,2,\"a\",N,2\nall,,9,3,\"a\",N,2\nworker,0,9,3,\"a\",N,2\n",
    ]

    @Test(arguments: runs) func `seeds are pooled, and other runs must be chosen`(text: String) throws {
        let pooled = DelayTrace.histogram(taus: [1, 9], counts: [7, 3], run: "a N = 2, 2 seeds")
        #expect(
            try trace(text.replacing("N", with: "2")) == pooled
                && trace(text.replacing("N", with: "2"), run: 1) == pooled)
        let sweep = text.replacing("N", with: "4")
        #expect(try trace(sweep, run: 2) == .histogram(taus: [1, 9], counts: [2, 3], run: "a N = 4"))
        for run in [nil, 3] {
            let error = #expect(throws: InputError.self) { try trace(sweep, run: run) }
            #expect(error?.expected == "one of the settings run=1 (a N = 2), run=2 (a N = 4)")
        }
    }

    @Test(arguments: [
        (#"{"counts": "merge-delay", "histogram": [[1, 5]]}"#, "no values of tau"),
        (#"{"histogram": [[1000001, 5]]}"#, "tau 1000001"), (#"{"histogram": [[1]]}"#, "JSON without"),
        ("1,2\n3", "\"3\""), ("tau,count\n1000001,2", "tau 1000001"), ("a,b\n1,1000001", "tau 1000001"),
        ("table,index,value,count\nall,,x,1", "\"all,,x,1\""),
    ]) func `a file without usable delays is no trace`(text: String, found: String) {
        #expect(#expect(throws: InputError.self) { try trace(text) }?.found.hasPrefix(found) == true)
    }

    @Test func `damaged files are read or refused`() throws {
        var random = SplitMix(seed: 1)
        let texts =
            Self.runs.map { $0.replacing("N", with: "2") } + [
                "1,4,2\n3,5,0\n", "rank,tau\n0,1\n", "tau,n\n0,1\n1,tau,n\n2,3\n", ",0\n0,4\n",
            ]
        for round in 0..<300 {
            var text = Array(texts[round % texts.count])
            for _ in 0..<2 {
                let place = text.indices.randomElement(using: &random)!
                text[place] = "019,;\t \"#.e-\n\r\0é[{".randomElement(using: &random)!
            }
            do { _ = try round % 12 < 6 ? "\(trace(String(text)))" : "\(summary(String(text)))" } catch {
                #expect((error as? InputError)?.place.contains("/f") == true)
            }
        }
    }
}
