import Foundation
import Testing

/// Timelines, shares of time and stragglers on every clock, through the command.
struct TraceTests {
    private struct Run: Decodable {
        struct Shares: Decodable, Equatable { let computing, waiting, transfer: Double }
        struct Point: Decodable, Equatable { let loss: Double }
        let timeShares: [Shares]?
        let points: [Point]
        let status: String
        let updates: Int
    }

    private struct Trace: Decodable {
        struct Event: Decodable {
            let name: String
            let cat: String?
            let pid: Int
            let ts, dur: Double?
        }
        struct Coverage: Decodable { let coveredSeconds, runSeconds: Double }
        let traceEvents: [Event]
        let otherData: Coverage

        func work(of worker: Int) -> [Event] { traceEvents.filter { $0.cat == "work" && $0.pid == worker + 1 } }
    }

    private let workspace: Workspace
    private let train = "train data --batch-size 1 --epochs 2 --algorithm"
    private let ring = "gradient-aggregation --collective ring-allreduce"
    private let free = "--clock virtual --compute 1s --transfer-per-mb 0"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
    }

    private func run(_ options: String) throws -> Run {
        let outcome = try workspace.relaxed("\(train) \(options) --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try decode(outcome.output)
    }

    private func trace() throws -> Trace { try decode(workspace.text("trace")) }

    private func expect(_ run: Run, _ seconds: [[Double]], at location: SourceLocation = #_sourceLocation) {
        let found = (run.timeShares ?? []).flatMap { [$0.computing, $0.waiting, $0.transfer] }
        let expected = seconds.flatMap { own in own.map { $0 / own.reduce(0, +) } }
        #expect(found.count == expected.count, sourceLocation: location)
        #expect(zip(found, expected).allSatisfy { abs($0 - $1) < 1e-9 }, "\(found)", sourceLocation: location)
    }

    // MARK: Virtual time

    @Test func `the wait for a straggler is no transfer`() throws {
        // Worker 1 has its gradient after 1 s, and worker 0 after 4 s. Then two messages follow each other.
        let found = try run("\(ring) --workers 2 \(free) --latency 0 --straggler constant:0:4 --trace trace")
        expect(found, [[4, 0, 0], [1, 3, 0]])
        let first = try trace().work(of: 1).prefix(3)
        #expect(first.map(\.name) == ["computing", "waiting", "computing"] && first.map(\.dur) == [1e6, 3e6, 1e6])
    }

    @Test func `without a straggler, messages are transfers and no worker waits`() throws {
        let found = try run("\(ring) --workers 4 \(free) --latency 0.5 --trace trace")
        expect(found, Array(repeating: [1, 0, 6 * 0.5], count: 4))
    }

    @Test func `the queue at a server counts as waiting`() throws {
        // Both workers pull at 0, and a message takes 2 s.
        _ = try run("asgd --workers 2 \(free) --latency 2 --trace trace")
        let first = try trace().work(of: 1).prefix(3)
        #expect(first.map(\.name) == ["waiting", "transfer", "computing"] && first.map(\.dur) == [2e6, 2e6, 1e6])
    }

    @Test func `no output changes another one`() throws {
        let options = "\(ring) --workers 4 \(free) --latency 0.5 --straggler lognormal:1"
        let plain = try run(options)
        let traced = try run("\(options) --trace trace")
        let drawn = try run("\(options) --svg svg")
        let both = try run("\(options) --trace trace2 --svg svg2")
        #expect(try workspace.text("trace") == workspace.text("trace2"))
        #expect(try workspace.text("svg") == workspace.text("svg2"))
        #expect(
            plain.timeShares == nil && traced.timeShares == drawn.timeShares && traced.timeShares == both.timeShares)
        #expect(plain.points == both.points)
        #expect(try trace().otherData.coveredSeconds == trace().otherData.runSeconds)
        #expect(try workspace.text("svg").contains(#/4 workers: the first .* of /#))
    }

    @Test func `the table has each worker, or those that wait least and most`() throws {
        let line = "\(train) \(ring) \(free) --latency 0 --straggler constant:9:4 --trace trace --workers 16"
        let outcome = try workspace.relaxed(line)
        func workers(_ text: String) -> Int { text.matches(of: /\d+ +25\.0% +75\.0% +0\.0%\n/).count }
        #expect(outcome.output.contains(#/ 9 +100\.0% +0\.0% +0\.0%\n/#) && workers(outcome.output) == 7)
        #expect(outcome.errors.contains("trace covers the whole run of 32"))
        #expect(workers(try workspace.relaxed(line + " --details").output) == 15)
    }

    // MARK: Real threads

    @Test(arguments: [
        "gradient-aggregation --collective ring-allreduce", "gradient-aggregation --collective direct", "dsgd", "asgd",
        "ad-psgd", "hogwild:layout=per-core,merge=4", "dsgd --clock wall --compute 10us --latency 1us",
        "asgd --clock wall --compute 10us --latency 1us",
    ])
    func `each thread has one activity at each moment`(options: String) throws {
        let found = try run("\(options) --workers 2 --straggler constant:0:2 --trace trace --svg svg")
        let shares = try #require(found.timeShares)
        #expect(shares.count == 2 && shares.allSatisfy { abs($0.computing + $0.waiting + $0.transfer - 1) < 1e-9 })
        let trace = try trace()
        let work = [trace.work(of: 0), trace.work(of: 1)]
        #expect(Set(work.joined().map(\.name)) == ["computing", "waiting", "transfer"])
        for lane in work {
            #expect(zip(lane, lane.dropFirst()).allSatisfy { abs($0.ts! + $0.dur! - $1.ts!) < 1e-4 })
        }
        #expect(try workspace.text("svg").contains("<title>transfer, start"))
    }

    @Test func `a long run fills the buffers, and its file says so`() throws {
        let outcome = try workspace.relaxed(
            "train data --algorithm asgd --workers 1 --batch-size 1 --epochs 600 --evaluations-per-epoch 0 --trace trace"
        )
        #expect(outcome.errors.contains(#/trace covers the first .* of /#))
        #expect(try workspace.text("trace").utf8.count { $0 == UInt8(ascii: "\n") } < 100_010)
    }

    @Test func `neither a trace nor a straggler changes what synchronous workers compute`() throws {
        let options = "\(ring) --workers 3"
        #expect(try run(options).points == run("\(options) --straggler exponential:1 --trace trace").points)
    }

    @Test(arguments: [
        "hogwild:layout=shared", "hogwild:layout=per-core", "gradient-aggregation", "dsgd",
    ])
    func `the time limit ends a stall of hours`(algorithm: String) throws {
        #expect(
            try run("\(algorithm) --workers 2 --straggler constant:1:1e9 --max-seconds 0.1 --epochs 20").status
                == "timeLimit")
    }

    @Test(arguments: [
        ("hogwild --workers 2 --straggler lognormal:1", ["--straggler", "can shorten", "--clock wall"]),
        ("dsgd --workers 2 --straggler factors:1,0.5", ["--straggler", "at least 1"]),
        ("sgd --straggler constant:0:2", ["sgd, which has no stragglers", "hogwild"]),
        ("minibatch-sgd --trace trace", ["no timeline", "--clock wall or virtual"]),
        ("dsgd --clock mpi --straggler constant:0:2", ["--straggler", "--clock mpi"]),
        ("sgd --compute 1ms", ["sgd, which has no --compute", "hogwild"]),
        ("hogwild --latency 1us", ["--latency cannot delay hogwild", "--compute", "asgd:atomic=no --clock wall"]),
        (
            "asgd,hogwild:layout=shared --clock wall --bandwidth 1Gbps",
            ["--bandwidth cannot delay hogwild", "--compute"]
        ),
        ("buckwild --clock wall", ["it is for algorithms that send messages, such as asgd:atomic=no"]),
    ])
    func `what real threads cannot do is refused`(options: String, fragments: [String]) throws {
        try expectRefusal("train data --algorithm \(options)", in: workspace, fragments)
    }
}
