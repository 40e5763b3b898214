import Foundation
import TestSupport
import Testing

/// The first lines of a benchmark, and the figures and tables that repeat them.
struct WinnerTests {
    private struct Record: Decodable {
        struct Row: Decodable {
            let algorithm, codec, standing: String?
            let bitsPerSecond, relativeTime, relativeSquaredError, resultRelativeSquaredError,
                slowestRankSeconds: Double?
            let seconds, doneSeconds: [String: Double]?
        }
        struct Choice: Decodable {
            let givenCodec: String?
            let seconds, uncompressedSeconds, halfSeconds: Double?
        }
        let rows: [Row]
        let answer, warnings: [String]?
        let choices: [Choice]?
    }

    private let workspace = try! Workspace()

    private func bench(_ options: String, into file: String = "r.json") throws -> Record {
        let outcome = try workspace.relaxed("bench \(options) --json \(file)")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try decode(Record.self, workspace.text(file))
    }

    private func report(_ options: String, into file: String) throws -> String {
        let outcome = try workspace.relaxed("report \(options) --out \(file)")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try workspace.text(file)
    }

    @Test(arguments: ["gossip:topology=ring", "gossip"]) func `gossip competes by its time to a tenth`(name: String)
        throws
    {
        let record = try bench(
            "collectives --algorithm \(name),halving-doubling,broadcast --workers 16 -b 64K -e 64K --clock virtual --bandwidth 1Gbps"
        )
        #expect(record.answer?[0].hasPrefix("fastest in mixing for 64.0 KiB: halving-doubling") == true)
        #expect(record.rows.last?.algorithm == "broadcast" && record.rows.last?.standing == nil)
        // The ring needs 45 rounds of two messages.
        let ring = try report("r.json --figure bench-tenfold", into: "f.csv").split(separator: "\n").first {
            $0.contains("=ring")
        }
        #expect(abs(try #require(ring?.split(separator: ",").last.flatMap { Double($0) }) - 90 * 574.288e-6) < 1e-9)
    }

    @Test(arguments: ["codecs -n 1", "collectives --workers 2 --clock virtual --codec-time none"])
    func `a codec above the limit on the error does not compete`(benchmark: String) throws {
        let rows = try bench("\(benchmark) -b 16K -e 16K --codec random-k:fraction=0.01;fp16;sign --max-error 0.1").rows
        #expect(rows.suffix(3).map { $0.standing != nil } == [false, benchmark.hasPrefix("coll"), false])
    }

    @Test func `a collective is done when its slowest rank is`() throws {
        let row = try bench("collectives --algorithm broadcast --workers 3 --placement none -b 64 -e 64 -n 3").rows[0]
        let done = try #require(row.doneSeconds?["p50Seconds"])
        #expect(try done >= #require(row.slowestRankSeconds) && done >= #require(row.seconds?["p50Seconds"]))
    }

    @Test func `copies of a short input are no matrix of low rank, and are named`() throws {
        try workspace.write("g.f32", rawBytes(TensorFixtures.noise(1_024)))
        let record = try bench("codecs --input g.f32 --codec low-rank:rank=4 -b 256K -e 256K -n 1 --draws 2")
        #expect(try #require(record.rows[0].relativeSquaredError) > 0.5)
        #expect(record.warnings?.contains { $0.contains("shifted copies") } == true)
    }

    @Test func `the best codec for a gradient changes with the bandwidth, and is as fast in training`() throws {
        let noise = TensorFixtures.noise(4_096)
        try workspace.write(
            "g",
            safetensors([
                ("w", "F32", [63, 64], rawBytes(Array(noise[64...]))),
                ("b", "F32", [64], rawBytes(Array(noise[..<64]))),
            ]))
        let network = "--workers 4 --clock virtual --latency 1us --codec-time 1ms"
        let record = try bench("collectives --input g \(network) --bandwidth 100Gbps,10Mbps --max-error 0.01")
        let choices = try #require(record.choices)
        #expect(
            choices.map { $0.givenCodec == nil } == [false, true]
                && record.answer?[1].hasPrefix("at 100 Gbps: plain recursive-doubling") == true)
        let slow = record.rows.filter { $0.bitsPerSecond == 1e7 }
        let allowed = slow.filter { $0.resultRelativeSquaredError ?? 0 <= 0.01 }.compactMap {
            $0.doneSeconds?["p50Seconds"]
        }
        #expect(
            try (1...1.05).contains(#require(choices[0].seconds) / #require(allowed.min()))
                && allowed.count < slow.count)
        // Halving-doubling has four messages, with six quarters of the vector in all.
        let expected: Double = 4e-6 + 6 * 4_096.0 * 8 / 1e7
        let plain = try #require(choices[0].uncompressedSeconds)
        let half = try #require(choices[0].halfSeconds)
        #expect(abs(plain - expected) < 1e-9)
        #expect((1.9...2).contains(plain / half))
        #expect(slow.contains { $0.algorithm == "halving-doubling" && $0.codec == "low-rank:rank=4" })

        struct Run: Decodable {
            struct Exchange: Decodable { let secondsPerIteration: Double }
            let exchange: Exchange
        }
        try workspace.write("rows", (0..<8).map { "\($0 % 2) 1:1 4095:1\n" }.joined())
        let trained = try workspace.relaxed(
            "train rows --algorithm ec-sgd --codec \(choices[0].givenCodec ?? "") \(network) --bandwidth 10Mbps --compute 0 --batch-size 1 --steps 2 --json -"
        )
        #expect(
            abs(try decode(Run.self, trained.output).exchange.secondsPerIteration / #require(choices[0].seconds) - 1)
                < 0.01)
        let figure = try report("r.json --figure bench-network", into: "f.csv")
        #expect(figure.contains("no codec,0.01,0.01966") && figure.contains("sign (error too large)"))
    }

    @Test func `captions have the winner and its lead, and say which run they show`() throws {
        let line = "collectives --algorithm ring-allreduce,parameter-server --workers 8 -b 1M -e 1M --clock virtual"
        _ = try bench(line, into: "plain.json")
        _ = try bench(line + " --compute 40ms -w 0", into: "busy.json")
        let text = try report("plain.json busy.json", into: "t.md")
        #expect(text.contains("Fastest for 1.00 MiB: ring-allreduce, by a factor of 6.6."), "\(text)")
        #expect(
            text.contains("computation 40.0 ms, warm-up iterations 0")
                || text.contains("computation 40 ms, warm-up iterations 0"))
        #expect(text.contains("From plain.json") && text.contains("From busy.json"))
    }

    @Test func `records that differ only in N make one figure`() throws {
        let line = "collectives --algorithm ring-allreduce,tree-allreduce --clock virtual -b 64K -e 64K --workers "
        for workers in ["8", "4", "4,8"] { _ = try bench(line + workers, into: workers) }
        #expect(
            try report("8 4 --figure bench-workers", into: "a.csv")
                == report("4,8 --figure bench-workers", into: "b.csv"))
    }

    @Test func `advice compares the given codecs`() throws {
        let output = try workspace.relaxed(
            "advise --parameters 25M --compute 1ms --codec fp8;eden --codec-time none --details"
        ).output
        #expect(output.contains("fp8") && output.contains("eden") && !output.contains("top-k"), "\(output)")
    }

    @Test func `only a time limit makes the default vector smaller, and it ends given rounds`() throws {
        func said(_ options: String) throws -> String {
            let outcome = try workspace.relaxed("bench codecs --codec identity --draws 2 \(options)")
            return outcome.output + outcome.errors
        }
        #expect(try said("-f 10 -n 1 -w 0").contains("vectors of 4.00 MiB"))
        let short = try said("--max-seconds 1us --rounds 9")
        #expect(short.contains("vectors of 16.0 KiB") && short.contains("after 1 of 9 rounds"), "\(short)")
    }
}
