import Collectives
import Compression
import Foundation
import Graphs
import SwitchModel
import Testing

/// The benchmark, training, `simulate` and the closed forms agree on bytes and virtual time.
struct LawOfModelledTimeTests {
    private struct Benchmark: Decodable {
        struct Row: Decodable {
            let algorithm: String
            let workers: Int
            let sentBytes, predictedSeconds: Double?
            let seconds: [String: Double]
            var time: Double { seconds["p50Seconds"] ?? .nan }
        }
        struct Fit: Decodable {
            struct Found: Decodable { let latencySeconds, secondsPerMegabyte: Double }
            let fit: Found?
        }
        let rows: [Row]
        let fits: [Fit]?
    }
    private struct Training: Decodable {
        struct Exchange: Decodable { let bytesPerIteration, secondsPerIteration: Double }
        let exchange: Exchange
    }

    private static let counts = [1, 2, 3, 5, 7, 8]
    private static let allReduces = AllReduceAlgorithm.allCases.filter { $0 != .direct }.map(\.rawValue)
    private let network = "--latency 1ms --transfer-per-mb 100"
    private let workspace = try! Workspace()

    init() throws {
        // 839 features and the intercept make 3,360 bytes, which every N here divides evenly.
        let rows = (0..<16).map { row in
            "\(row % 2) " + (1...839).map { "\($0):0.\((row + 3) * $0 % 17 + 1)" }.joined(separator: " ")
        }
        try workspace.write("rows", rows.joined(separator: "\n") + "\n")
    }

    private func bench(_ options: String) throws -> Benchmark {
        let outcome = try workspace.relaxed("bench collectives --clock virtual \(network) --json - \(options)")
        try #require(outcome.code == 0, "\(options): \(outcome.errors)")
        return try decode(Benchmark.self, outcome.output)
    }

    private func train(_ options: String, rows: String = "rows", compute: String = "0") throws -> Training.Exchange {
        let outcome = try workspace.relaxed(
            "train \(rows) --step-size 1e-6 --compute \(compute) --clock virtual --evaluations-per-epoch 0 \(network) --json - \(options)"
        )
        try #require(outcome.code == 0, "\(options): \(outcome.errors)")
        return try decode(Training.self, outcome.output).exchange
    }

    private func agree(_ a: Double?, _ b: Double?, within share: Double = 1e-9) -> Bool {
        abs((a ?? 0) - (b ?? 0)) <= share * max(a ?? 0, b ?? 0)
    }

    @Test(arguments: allReduces) func `every AllReduce, with any warm-up`(name: String) throws {
        struct Simulation: Decodable { let makespan: Double }
        let options =
            "--algorithm \(name) -b 3360 -e 3360 --workers \(Self.counts.map(String.init).joined(separator: ","))"
        let rows = try bench(options).rows
        #expect(rows.count == Self.counts.count)
        for (row, cold) in try zip(rows, bench("\(options) -w 0 -n 3").rows) {
            #expect(agree(row.time, cold.time) && agree(row.sentBytes, cold.sentBytes), "N = \(row.workers)")
        }
        // With a gradient, the time is that of a step in training, which can overlap the step before it.
        for (row, step) in try zip(rows, bench("\(options) --input normal").rows) where row.workers > 1 {
            let line = "--dense-messages --batch-size 1 --collective \(name) --workers \(row.workers) --steps"
            let totals = try [20, 40].map {
                try Double($0) * train("--algorithm gradient-aggregation \(line) \($0)").secondsPerIteration
            }
            #expect(agree(step.time, (totals[1] - totals[0]) / 20), "N = \(row.workers)")
            #expect(agree(row.sentBytes, step.sentBytes), "N = \(row.workers)")
        }
        for row in rows {
            let simulated = try workspace.relaxed(
                "simulate --pattern \(name) --workers \(row.workers) --megabytes 0.00336 \(network) --json -")
            #expect(try agree(row.time, decode(Simulation.self, simulated.output).makespan), "N = \(row.workers)")
            #expect(agree(row.time, row.predictedSeconds), "N = \(row.workers)")
            if row.workers == 1 { continue }
            let trained = try train(
                "--algorithm gradient-aggregation --dense-messages --batch-size 1 --steps 1 --collective \(name) --workers \(row.workers)"
            )
            #expect(
                agree(row.sentBytes, trained.bytesPerIteration) && agree(row.time, trained.secondsPerIteration),
                "N = \(row.workers)")
        }
    }

    @Test(arguments: allReduces) func `the fit finds the network`(name: String) throws {
        let fits = try #require(try bench("--algorithm \(name) -b 3360 -e 53760 --workers 2,4,8 --fit").fits)
            .compactMap(\.fit)
        #expect(
            fits.count == 3
                && fits.allSatisfy {
                    agree($0.latencySeconds, 1e-3, within: 1e-6) && agree($0.secondsPerMegabyte, 100, within: 1e-6)
                })
    }

    /// One graph needs a path, and one is not connected.
    private static var graphs: [String] {
        let names: [String] = GraphChoice.builtIn.map { $0.facts.name }
        return names.filter { $0 != "file" && $0 != "disconnected" } + ["base:k=4"]
    }

    @Test(arguments: graphs)
    func `every graph, over its whole cycle`(name: String) throws {
        // A hypercube needs a power of two.
        let counts = name == "hypercube" ? [4, 8] : [8, 10]
        for workers in counts {
            let options = "--algorithm gossip:topology=\(name) -b 3360 -e 3360 --workers \(workers)"
            let row = try bench(options).rows[0]
            #expect(try agree(row.time, bench(options + " -w 0").rows[0].time) && agree(row.time, row.predictedSeconds))
            let trained = try train("--algorithm dsgd:topology=\(name) --batch-size 1 --steps 12 --workers \(workers)")
            #expect(agree(row.sentBytes, trained.bytesPerIteration), "N = \(workers)")
            // In training, a rank that is done early begins its next round, which the benchmark does not allow.
            #expect((0.6...1.001).contains(trained.secondsPerIteration / row.time), "N = \(workers)")
        }
    }

    private static var codecs: [String] { CodecKind.builtIn.map { $0.facts.examples.first ?? $0.facts.name } }

    @Test(arguments: codecs)
    func `every codec, whether the exchange runs or is priced`(name: String) throws {
        // The size of other messages depends on the numbers.
        let isFixed = try CodecConfiguration(parsing: name).makeCodec(count: 168).hasFixedSize
        let options = "--codec \(name) --codec-time 10 --workers 5"
        let run = try #require(try bench("\(options) -b 3360 -e 3360 --algorithm multi-server").rows.last)
        let priced = try #require(
            try bench("\(options) -b 3360 --input heavy-tailed --algorithm multi-server").rows.last)
        let slack = isFixed ? 1e-9 : 0.2
        #expect(agree(run.time, priced.time, within: slack) && agree(run.sentBytes, priced.sentBytes, within: slack))
        guard isFixed else { return }
        // Error feedback codes each message once more, so use the algorithm that the benchmark stands for.
        let algorithm = try CodecConfiguration(parsing: name).makeCodec(count: 168).isUnbiased ? "csgd" : "ec-sgd"
        let trained = try train(
            "--algorithm \(algorithm) --batch-size 1 --steps 1 --collective multi-server \(options)")
        #expect(agree(run.sentBytes, trained.bytesPerIteration) && agree(run.time, trained.secondsPerIteration))
    }

    @Test(arguments: allReduces) func `lists are charged as lists`(name: String) throws {
        // Each of these rows has 64 of 65,536 features, which is a density of 2^-10.
        let rows = (0..<64).map { row in
            "\(row % 2) "
                + (0..<64).map { "\(1_024 * $0 + 1 + (row * 389 + $0 * $0) % 1_024):1" }.joined(separator: " ")
        }
        try workspace.write("sparse", rows.joined(separator: "\n") + "\n1 65536:1\n")
        for workers in [2, 3, 8] {
            let found = try bench(
                "--algorithm \(name),\(name):density=0.0009765625 -b 256K -e 256K --workers \(workers)"
            ).rows
            #expect(try #require(found[1].sentBytes) < 0.05 * #require(found[0].sentBytes))
            let trained = try train(
                "--algorithm gradient-aggregation --no-intercept --batch-size 1 --steps 1 --collective \(name) --workers \(workers)",
                rows: "sparse")
            #expect(agree(found[1].sentBytes, trained.bytesPerIteration, within: 0.1), "N = \(workers)")
            #expect(agree(found[1].time, trained.secondsPerIteration, within: 0.2), "N = \(workers)")
        }
    }

    @Test func `a network file has the groups of hierarchical`() throws {
        try workspace.write("links", "group 0-1\ngroup 2-3\nwithin 1ms 1000Gbps\nbetween 1s 1000Gbps\n")
        let line =
            "bench collectives --clock virtual --network links --workers 4 -b 16 -e 16 --algorithm hierarchical --json -"
        let row = try decode(Benchmark.self, workspace.relaxed(line).output).rows[0]
        #expect(agree(row.time, 2.002, within: 1e-6) && agree(row.time, row.predictedSeconds))
    }
}
