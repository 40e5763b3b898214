import Collectives
import Compression
import Experiments
import Foundation
import Measurement
import Messaging
import SwitchModel
import TestSupport
import Testing
import Theory
import Training

/// With default options, no collective, codec or network gives a contestant a lead that it does not have.
@Suite struct TrueWinnerTests {
    private let workspace = try! Workspace()
    private static let short = "--steps 3 --step-size 0.1 --batch-size 2 --clock virtual --compute 1ms"

    init() throws {
        try workspace.write("data", sampleRows(256))
        // No two rows share a feature.
        let wide = (0..<256).map { row in
            "\(row % 2) " + (0..<8).map { "\(1 + 2_048 * $0 + row * 37 % 256 * 8):1" }.joined(separator: " ") + "\n"
        }
        try workspace.write("wide", wide.joined())
        try workspace.write("racks", "group 0-3\ngroup 4-7\nwithin 1us 100Gbps\nbetween 10us 100Mbps\n")
    }

    private func step(_ run: StoredRun) throws -> Double { try #require(run["exchange.secondsPerIteration"]) }

    private func record(_ line: String) throws -> StoredRun {
        let outcome = try workspace.relaxed(line + " --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return StoredRun(
            json: try #require(try JSONSerialization.jsonObject(with: Data(outcome.output.utf8)) as? [String: Any]))
    }

    // MARK: The default AllReduce

    @Test(arguments: [
        ("data --algorithm gradient-aggregation --workers 16", "recursive-doubling"),
        ("data --algorithm local-sgd:period=1 --workers 7", "recursive-doubling"),
        ("data --algorithm adam --workers 8 --ports pipelined", "multi-server"),
        ("wide --algorithm model-aggregation --workers 8 --bandwidth 1Gbps", "halving-doubling"),
        ("wide --algorithm gradient-aggregation --workers 8 --bandwidth 1Gbps", "recursive-doubling"),
        ("wide --algorithm gradient-aggregation --workers 8 --bandwidth 1Mbps --batch-size 32", "recursive-doubling"),
        ("wide --algorithm diloco:period=1,fragments=1 --workers 8 --network racks", "hierarchical"),
    ])
    func `no collective is faster than the default`(options: String, expected: String) throws {
        let line = "train \(Self.short) \(options)"
        let run = try workspace.runs(line)[0]
        #expect(run.text("exchange.collective") == expected && run.text("identity.collective") == expected)
        for other in ["ring-allreduce", "multi-server", "tree-allreduce", "recursive-doubling", "halving-doubling"] {
            #expect(try step(run) <= 1.05 * step(workspace.runs("\(line) --collective \(other)")[0]), "\(other)")
        }
    }

    @Test func `a sweep of bandwidths is one curve, although its collective changes`() throws {
        let line = "train wide \(Self.short) --algorithm gradient-aggregation --workers 8 --batch-size 32"
        #expect(try workspace.relaxed("\(line) --ports pipelined --bandwidth 1Mbps,100Gbps --json r.json").code == 0)
        let runs = try StoredRun.all(in: workspace.text("r.json"))
        #expect(runs.map { $0.text("exchange.codec") } == ["-", "nonzeros"])
        let names = try workspace.relaxed("report r.json --figure loss-epochs --out -").output
        #expect(names.contains("gradient-aggregation") && !names.contains("nonzeros"))
    }

    @Test func `a saved run whose identity lacks its ring is resumed only on the ring`() throws {
        let line = "train data \(Self.short) --algorithm gradient-aggregation --workers 8 --seeds 2 --json r.json"
        #expect(try workspace.relaxed(line + " --collective ring-allreduce").code == 0)
        var old = try #require(try JSONSerialization.jsonObject(with: workspace.bytes("r.json")) as? [String: Any])
        old["runs"] = try StoredRun.all(in: workspace.text("r.json")).map { run in
            let identity: [String: String] = try #require(run["identity"])
            return run.json.merging(["identity": identity.filter { $0.key != "collective" }]) { $1 }
        }
        try workspace.write("r.json", try JSONSerialization.data(withJSONObject: old))
        try expectRefusal(line + " --resume", in: workspace, ["ring-allreduce", "recursive-doubling"])
        #expect(try workspace.relaxed(line + " --resume --collective ring-allreduce").code == 0)
    }

    // MARK: The time of coding

    @Test func `every built-in codec declares a time`() throws {
        for name in CodecKind.builtIn.flatMap(\.facts.examples) {
            let seconds = try #require(try CodecConfiguration(parsing: name).declaredSecondsPerMegabyte, "\(name)")
            #expect(seconds > 0)
        }
    }

    @Test(arguments: [
        ("csgd", "eden"), ("ec-sgd --hidden 2", "low-rank"), ("choco-sgd", "top-k"), ("fedavg", "quantize:bits=4"),
        ("ec-sgd --as-parameters 1M", "sign"),
    ])
    func `a codec takes its declared time`(options: String, codec: String) throws {
        let seconds = try #require(try CodecConfiguration(parsing: codec).declaredSecondsPerMegabyte)
        let line = "train wide \(Self.short) --workers 4 --algorithm \(options) --codec \(codec)"
        let runs = try ["", "--codec-time \(seconds)", "--codec-time none"].map {
            try workspace.runs("\(line) \($0)")[0]
        }
        #expect(try step(runs[0]) == step(runs[1]) && step(runs[0]) > step(runs[2]))
        #expect(runs[0]["identity", as: [String: String].self] == runs[1]["identity"])
        #expect(runs[0].text("identity.codec-time") != runs[2].text("identity.codec-time"))
    }

    @Test func `leaving out zeros takes no time without a codec`() throws {
        let line =
            "train wide \(Self.short) --workers 4 --algorithm gradient-aggregation:collective=multi-server,fedavg"
        #expect(try workspace.runs(line).map(step) == workspace.runs(line + " --codec-time none").map(step))
    }

    @Test func `all coding is free next to a codec that declares no time`() throws {
        let own = CodecConfiguration("mine") { IdentityCodec(count: $0) }
        let requests = try [own, CodecConfiguration(parsing: "eden")].map { codec in
            var options = TrainingOptions(try Algorithm(parsing: "csgd"))
            options.exchange.codec = codec
            options.stepSize = StepSize(0.1)
            options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
            options.clock.computeSeconds = 1
            return RunRequest(problem: ModelSize(parameters: 64, rows: 256), workers: 2, options: options)
        }
        for (compared, isFree) in [(requests, true), ([requests[1]], false)] {
            let experiment = try Experiment(compared)
            try experiment.run()
            #expect(experiment.records.allSatisfy { ($0?.exchange?.codecTime == "none") == isFree })
            #expect(experiment.table().contains("all coding is free here, because mine declares no time") == isFree)
        }
    }

    // MARK: Networks

    @Test(arguments: [
        ("--latency 1ms --bandwidth 1Mbps,100Gbps", ["bandwidth 1.00 Mbps", "bandwidth 100 Gbps"]),
        ("--bandwidth 1Mbps --latency 1us,10s", ["latency 1 us", "latency 10 s"]),
    ])
    func `each network has its own winner`(options: String, networks: [String]) throws {
        // Lists of nonzeros take fewer bytes, and gossip takes fewer latencies.
        let winners = ["gradient-aggregation", "dsgd"]
        let line =
            "train wide --algorithm gradient-aggregation,dsgd --workers 8 --batch-size 32 --step-size 4 --epochs 200 "
            + "--seeds 3 --target-loss 0.4 --clock virtual --compute 1ms \(options)"
        let verdict = try record(line)
        let each = try #require(verdict["verdict.networks", as: [[String: String]].self])
        #expect(each.map { $0["network"] } == networks && each.map { $0["winner"] } == winners, "\(each)")
        #expect(verdict.text("verdict.winner") == "-")
        let output = try workspace.relaxed(line).output
        #expect(networks.allSatisfy { output.contains("with \($0), first at the target") }, "\(output)")
    }

    @Test func `one algorithm on several networks has no winner`() throws {
        let line = "train data \(Self.short) --algorithm dsgd --workers 4 --latency 1us,1ms --seeds 2"
        #expect(try record(line).json["verdict"] == nil)
    }

    private static let bench = "bench collectives --workers 8 --clock virtual --latency 1ms -b 4K -e 4K"

    @Test(arguments: ["", "--input normal"]) func `a row's time does not depend on what else is listed`(input: String)
        throws
    {
        let codec = "--codec quantize:bits=4 --codec-time none"
        let times = try ["1Gbps", "1Gbps,10Gbps", "1Gbps \(codec)", "1Gbps,10Gbps \(codec)"].map { rest in
            let rows: [[String: Any]]? = try record(
                "\(Self.bench) \(input) --algorithm parameter-server --bandwidth \(rest)")["rows"]
            let row = rows?.map(StoredRun.init).first {
                $0.text("algorithm") == "parameter-server" && $0.text("codec") == "-"
            }
            return try #require(row?["doneSeconds.p50Seconds", as: Double.self])
        }
        #expect(times.allSatisfy { abs($0 / times[0] - 1) < 1e-9 }, "\(times)")
    }

    @Test(arguments: ["gossip:topology=ring", "gossip:topology=hypercube"]) func `no codec is an AllReduce`(
        other: String
    ) throws {
        let line =
            "\(Self.bench) --algorithm ring-allreduce,\(other) --codec sign --codec-time none --bandwidth 1Gbps,10Gbps"
        try #require(try workspace.relaxed(line + " --json b.json").code == 0)
        #expect(try workspace.relaxed("report b.json --figure bench-network --out b.csv").code == 0)
        let rows = try #require(try StoredRun.all(in: workspace.text("b.json"))[0]["rows", as: [[String: Any]].self])
        let fastest = rows.map(StoredRun.init).filter {
            $0.text("algorithm") == "recursive-doubling" && $0.text("codec") == "-"
        }
        .compactMap { $0["doneSeconds.p50Seconds", as: Double.self] }
        let lines = try workspace.text("b.csv").split(separator: "\n").map { $0.split(separator: ",") }
        let y = try #require(lines[0].firstIndex(of: "y"))
        let drawn = lines.filter { $0.contains("no codec") }.compactMap { Double($0[y]) }
        #expect(drawn.count == 2 && drawn.elementsEqual(fastest) { abs($0 / $1 - 1) < 1e-5 }, "\(drawn), \(fastest)")
        #expect(lines.contains { $0.contains(Substring(other)) })
    }

    // MARK: Dropped gradients

    @Test(arguments: [
        ("backup-workers:take=2", 16), ("gradient-coding:approximate=yes,take=1", 16),
        ("local-sgd:participants=0.5", nil),
    ])
    func `only the gradients of a step count as its rows`(algorithm: String, dropped: Int?) throws {
        let line = "train data --algorithm \(algorithm) --workers 4 --batch-size 8 --epochs 1 --step-size 0.1"
        let virtual = "--clock virtual --compute 1ms"
        let run = try workspace.runs("\(line) \(virtual)")[0]
        #expect(run["updates"] == 8 && run["samples"] == 128)
        #expect(run["exchange.droppedGradients"] == dropped)
        #expect(try workspace.relaxed("\(line) \(virtual)").output.contains("dropped (50") == (dropped != nil))
    }

    @Test func `the printed rule of dc-asgd has its limit`() throws {
        let text = try workspace.relaxed("algorithms dc-asgd").output.split(whereSeparator: \.isWhitespace)
        #expect(text.joined(separator: " ").contains("min(lambda g g, 1 / (gamma (1 + tau)))"))
    }
}
