import Foundation
import Testing

/// Networks from a file, the hierarchical exchange, overlap, vectors of different size and stages, through the command.
struct NetworkTests {
    private struct Run: Decodable {
        struct Exchange: Decodable {
            let secondsPerIteration: Double
            let predictedSecondsPerIteration: Double?
        }
        let exchange: Exchange
        let updates: Int
    }

    private struct Simulation: Decodable {
        let makespan: Double
        let predicted, savedSeconds: Double?
    }

    private let workspace = try! Workspace()
    /// A perceptron 3-4-4-2 has layers of 16, 20 and 10 parameters. Without hidden layers there are 8.
    private let train = "train data.csv --label y --objective softmax --batch-size 2 --epochs 1 --json - --algorithm"

    init() throws {
        let rows = (0..<32).map { "\($0 % 5).5,\($0 % 7).25,\($0 % 3).5,\($0 % 5 > 2 ? "a" : "b")\n" }
        try workspace.write("data.csv", "u,v,w,y\n" + rows.joined())
        try workspace.write("net", "group 0,2\ngroup 1,3\nwithin 1ms 8kB/s\nbetween 5ms 1kB/s\n")
    }

    private func record<Value: Decodable>(_ line: String) throws -> Value {
        let outcome = try workspace.relaxed(line)
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try decode(outcome.output)
    }

    @Test(arguments: ["gradient-aggregation", "model-aggregation", "local-sgd:period=1"])
    func `the hierarchical exchange takes the time of its links`(algorithm: String) throws {
        let run: Run = try record(
            "\(train) \(algorithm) --workers 4 --clock virtual --compute 3ms --network net --collective hierarchical")
        // Two messages of 16 bytes within a group, and two of 8 bytes between the groups.
        let byHand = 3e-3 + 2 * (1e-3 + 2e-3) + 2 * (5e-3 + 8e-3)
        #expect(abs(run.exchange.secondsPerIteration - byHand) < 1e-12)
        #expect(abs(try #require(run.exchange.predictedSecondsPerIteration) - byHand) < 1e-12)
    }

    @Test func `the wall clock waits for a slow link`() throws {
        try workspace.write("pair", "between 0 1TB/s\none-way 1 0 20ms 1TB/s")
        let run: Run = try record(
            "\(train) gradient-aggregation --workers 2 --clock wall --compute 0 --network pair --collective tree-allreduce"
        )
        #expect(run.exchange.secondsPerIteration > 0.0199)
    }

    @Test func `overlap saves what the closed form says, and changes no bit`() throws {
        let network = "--workers 2 --latency 1ms --bandwidth 10kB/s --compute 40ms"
        let line = "\(train) gradient-aggregation --collective ring-allreduce --hidden 4,4 --clock virtual \(network)"
        let overlapped: Run = try record("\(line) --overlap --model-out a")
        let layerwise: Run = try record("\(line) --layerwise --model-out b")
        let whole: Run = try record("\(line) --model-out c")
        let simulated: Simulation = try record(
            "simulate --pattern ring-allreduce --layers 3-4-4-2 \(network) --overlap --json -")
        // The exchanges take 6, 10 and 8.4 ms. The second gradient is ready after 172 of 244 operations, and the third
        // at the end, when the second has been exchanged.
        let times = [
            overlapped.exchange.secondsPerIteration, overlapped.exchange.predictedSecondsPerIteration,
            simulated.makespan, simulated.predicted,
        ]
        #expect(times.allSatisfy { abs(($0 ?? 0) - 0.0484) < 1e-12 }, "\(times)")
        #expect(abs(layerwise.exchange.secondsPerIteration - 0.0644) < 1e-12)
        #expect(abs(whole.exchange.secondsPerIteration - 0.0484 - (simulated.savedSeconds ?? 0)) < 1e-12)
        // With two workers the order of the sums cannot matter.
        #expect(try workspace.bytes("a") == workspace.bytes("b") && workspace.bytes("a") == workspace.bytes("c"))
    }

    @Test(arguments: ["ring-allreduce", "parameter-server", "hierarchical:groups=2"])
    func `overlap takes its predicted time with a slow worker, and keeps the bits`(collective: String) throws {
        let line =
            "\(train) gradient-aggregation --hidden 4,4 --clock virtual --workers 4 --latency 1ms --bandwidth 3kB/s "
            + "--compute 20ms --straggler constant:1:2.3 --collective \(collective)"
        let run: Run = try record("\(line) --overlap --model-out a")
        let _: Run = try record("\(line) --layerwise --model-out b")
        #expect(abs(run.exchange.secondsPerIteration - (run.exchange.predictedSecondsPerIteration ?? 0)) < 1e-9)
        #expect(try workspace.bytes("a") == workspace.bytes("b"))
    }

    @Test func `each of the three implementations can win`() throws {
        let sizes = "--workers 8 --json - --gradient-megabytes"
        for (line, winner) in [
            ("simulate --pattern global-replica \(sizes) 1 --model-megabytes 9", "gradient-aggregation"),
            ("simulate --pattern global-replica \(sizes) 9 --model-megabytes 1", "model-aggregation"),
            ("advise --compute 1ms --ports pipelined --latency 1s \(sizes) 1 --model-megabytes 9", "global-replica"),
        ] {
            struct Verdict: Decodable { let fastest: [String] }
            #expect(try (record(line) as Verdict).fastest == [winner])
        }
    }

    private enum Theory {
        struct Row: Decodable, Equatable {
            let stepSize, iterationsToAccuracy, queriesToAccuracy, operationsToAccuracy: Double
        }
        struct Time: Decodable { let secondsPerIteration: Double }
    }

    @Test func `theory prices the given sizes`() throws {
        struct Times: Decodable { let algorithms: [Theory.Time] }
        let found: Times = try record(
            "theory data.csv --label y --objective softmax --workers 2 --batch-size 2 --compute 1s --latency 0 --transfer-per-mb 1 "
                + "--gradient-megabytes 2 --model-megabytes 8 --json -")
        #expect(found.algorithms.map(\.secondsPerIteration) == [3, 9, 6])
    }

    @Test func `theory counts operations, and gives one worker of asgd the figures of sgd`() throws {
        struct Rows: Decodable { let algorithms: [Theory.Row] }
        let found: Rows = try record(
            "theory data.csv --label y --objective softmax --workers 1 --algorithm sgd,asgd --compute 1ms --json -")
        #expect(found.algorithms.count == 2 && found.algorithms[0] == found.algorithms[1])
        #expect(found.algorithms[0].operationsToAccuracy == 4 * 8 * found.algorithms[0].queriesToAccuracy)
    }

    @Test(arguments: [
        ("minibatch-sgd", ["update own model"], [4.0]),
        ("gradient-aggregation --workers 2", ["sum gradients", "update own model"], [1, 4]),
        ("model-aggregation --workers 2", ["update own model", "average models"], [4, 1]),
        ("global-replica --workers 2", ["push gradients", "update global model", "pull model"], [1, 2, 1]),
    ])
    func `a timeline has the stages of its algorithm`(algorithm: String, names: [String], times: [Double]) throws {
        struct Trace: Decodable {
            struct Event: Decodable {
                let name: String
                let cat: String?
                let pid: Int
                let dur: Double?
            }
            let traceEvents: [Event]
        }
        let run: Run = try record(
            "\(train) \(algorithm) --clock virtual --latency 1ms --transfer-per-mb 0 --fetch-time 3ms --compute 9ms "
                + "--update-time 4ms --trace trace --svg svg")
        let trace: Trace = try decode(workspace.text("trace"))
        let stages = trace.traceEvents.filter { $0.cat == "stage" && $0.pid == 1 }.prefix(2 + names.count)
        #expect(stages.map(\.name) == ["fetch", "compute gradient"] + names)
        #expect(stages.map { ($0.dur ?? 0) / 1e3 } == [3, 9] + times)
        let seconds = times.reduce(12, +) / 1e3
        #expect(abs(run.exchange.secondsPerIteration - seconds) < 1e-12)
        #expect(abs((run.exchange.predictedSecondsPerIteration ?? 0) - seconds) < 1e-12)
        let svg = try workspace.text("svg")
        #expect(names.allSatisfy { svg.contains("<title>\($0), start") })
        #expect(svg.ranges(of: "<title>fetch").count == (algorithm == "minibatch-sgd" ? 3 : 6))
    }

    @Test(arguments: [
        ("gradient-aggregation --network net", "--network needs --clock"),
        ("gradient-aggregation --clock virtual --network net --latency 1ms", "cannot be combined with --latency"),
        ("gradient-aggregation --clock virtual --network data.csv", "data.csv:1"),
        ("gradient-aggregation --clock virtual --network net --svg net", "net"),
        ("gradient-aggregation --workers 3 --collective hierarchical:groups=2", "groups of equal size"),
        ("gradient-aggregation --clock virtual --overlap", "needs a model with several layers"),
        ("gradient-aggregation --hidden 4 --overlap", "--overlap needs --clock"),
        ("dsgd --hidden 4 --clock virtual --overlap", "it is for gradient-aggregation"),
        ("dsgd,model-aggregation --clock virtual --update-time 1ms", "cannot be combined with --algorithm dsgd"),
    ])
    func `an option that cannot work is refused`(options: String, fragment: String) throws {
        try expectRefusal("\(train) \(options)", in: workspace, [fragment])
    }
}
