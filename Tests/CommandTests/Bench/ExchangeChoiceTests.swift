import Compression
import Foundation
import Platform
import TestSupport
import Testing
import Training

@testable import Benchmarks
@testable import Planning

/// Which exchange `bench collectives` recommends, for which workers and inputs, and what it says about it.
@Suite(FewFlights()) struct ExchangeChoiceTests {
    private struct Record: Decodable {
        struct Row: Decodable {
            let algorithm: String
            let codec, arguments: String?
            let resultRelativeSquaredError, sentBytes: Double?
            let doneSeconds: [String: Double]
            var seconds: Double { doneSeconds["p50Seconds"] ?? .nan }
        }
        struct Choice: Decodable {
            let workers: Int
            let givenCodec: String?
            let standing: String
            let seconds, halfSeconds: Double
        }
        let rows: [Row]
        let choices: [Choice]?
        let input: String?
    }

    private let workspace = try! Workspace()
    private let exact = "--clock virtual --codec-time none"
    private let threads = "--placement none -n 1 -w 1"

    private func bench(_ options: String, on machine: BenchMachine = BenchMachine()) throws -> (
        record: Record, text: String
    ) {
        let outcome = try workspace.relaxed("bench collectives \(options) --json r.json", on: machine)
        try #require(outcome.code == 0, "\(options): \(outcome.errors)")
        return (
            try decode(Record.self, workspace.text("r.json")),
            outcome.errors + outcome.output.replacing("\n  ", with: " ")
        )
    }

    // MARK: Rivals

    @Test(arguments: [("F16", "fp16"), ("BF16", "bf16")])
    func `a gradient in 16 bits has a rival that sends it as it is`(type: String, codec: String) throws {
        try workspace.write("g", safetensors([("w", type, [1_000], rawBytes((0..<1_000).map { UInt16(0x3C00 + $0) }))]))
        let (record, text) = try bench(
            "--input g --codec fp8 --codec-time 0.3 --clock virtual --latency 1us --transfer-per-mb 1")
        let choice = try #require(record.choices?.first)
        // Six messages carry 2 * 7 / 8 of 2,000 bytes.
        #expect(choice.givenCodec == codec + ":rounding=stochastic" && abs(choice.seconds - 3.506e-3) < 1e-12)
        #expect(
            text.contains("--codec-time none") && text.contains("stored as \(codec)") && !text.contains("as fast as"))
    }

    @Test func `a sum beyond the largest float16 is scaled to fit`() throws {
        try workspace.write("g", safetensors([("w", "F32", [100], rawBytes([Float](repeating: 1e5, count: 100)))]))
        let line = "bench collectives --input g --workers 2 \(exact) --codec"
        #expect(try workspace.relaxed("\(line) fp16").code == 0)
        #expect(try workspace.relaxed("\(line) fp16 --algorithm multi-server").code == 0)
    }

    @Test(arguments: [("low-rank", 12), ("count-sketch", 6), ("fp16", 6)])
    func `sums take the AllReduce with the fewest steps if only latency counts`(codec: String, steps: Int) throws {
        let options = "--input normal -b 1K --workers 64 --latency 1 --transfer-per-mb 0 -c 0 --codec \(codec)"
        #expect(try bench("\(options) \(exact)").record.rows.last?.seconds == Double(steps))
    }

    @Test func `the advice names the collective of its codec, and keeps an algorithm's settings`() throws {
        let advise = "advise --parameters 100k --compute 1ms --workers 16 --codec-time none --algorithm"
        let text = try workspace.relaxed("\(advise) csgd --codec fp16:rounding=stochastic --details").output
        #expect(text.contains(/fp16:rounding=stochastic on \w+-doubling/), "\(text)")
        try expectRefusal("\(advise) csgd:nonsense=3", in: workspace, ["nonsense"])
    }

    @Test func `a block format wins by default if it keeps the limit`() throws {
        let (record, _) = try bench(
            "--input heavy-tailed -b 16K --workers 2 --bandwidth 1Mbps --max-error 0.05 \(exact)")
        #expect(Set(record.rows.map(\.codec)).isSuperset(of: ["mxfp4", "mxfp8", "nf4", "int8"]))
        #expect(["mxfp4", "nf4"].contains(record.choices?[0].givenCodec))
    }

    // MARK: The choice

    @Test(
        arguments: [(1.04, 2.0, "int8"), (1.06, 2, "nf4"), (1.02, 1.04, nil), (2, 1.06, "nf4")]
            as [(Double, Double, String?)])
    func `the smallest error wins within 5 percent of the fastest`(int8: Double, plain: Double, winner: String?) throws
    {
        let times = ["multi-server sign": 0.5, "multi-server nf4": 1, "multi-server int8": int8, "direct": plain]
        let (record, text) = try bench(
            "--input heavy-tailed -b 8K --workers 2 --rounds 20 \(threads) --codec sign;nf4;int8",
            on: .idle { times[$0.name] ?? 9 })
        #expect(record.choices?[0].givenCodec == winner)
        #expect(record.choices?[0].standing == (winner == "nf4" ? "fastest" : "equal"))
        #expect(
            try (0.5...0.9).contains(#require(record.rows.first { $0.codec == "sign" }?.resultRelativeSquaredError)))
        #expect(
            text.contains("sign is faster (500 ms)") && text.contains("relaxed advise DATA --codec sign\n"), "\(text)")
    }

    @Test(arguments: [(1.0, "undecided"), (5, "fastest")])
    func `noise leaves a choice open only if it could change it`(int8: Double, standing: String) throws {
        let machine = BenchMachine.idle { one in
            ["multi-server nf4": 1, "multi-server int8": int8 * (0.8 + 0.2 * Double(one.round))][one.name] ?? 9
        }
        let (record, _) = try bench(
            "--input normal -b 1K --workers 2 --rounds 5 \(threads) --codec nf4;int8", on: machine)
        #expect(record.choices?[0].standing == standing)
    }

    @Test(arguments: ["--workers 3", "--workers 7 --codec nonzeros"]) func `no error admits a lossless codec`(
        options: String
    ) throws {
        let (record, _) = try bench("--input sparse -b 8K --bandwidth 1Mbps --max-error 0 \(options) \(exact)")
        #expect(record.choices?[0].givenCodec == "nonzeros")
    }

    @Test(arguments: ["", "--algorithm multi-server"]) func `low-rank has the same error on every clock`(
        options: String
    ) throws {
        try FixedGradients(.layers).write(to: workspace)
        let errors = try [exact, threads].map { clock in
            try #require(
                bench("--input g0,g1 --codec low-rank \(options) \(clock)").record.rows.last?.resultRelativeSquaredError
            )
        }
        #expect(abs(errors[0] / errors[1] - 1) < 1e-4)
    }

    // MARK: Every N

    @Test func `every N gets its answer, with codecs and without`() throws {
        let (record, text) = try bench(
            "--input normal -b 1K --workers 3,8 --bandwidth 1Mbps,1Gbps --codec fp8 \(exact)")
        #expect(record.choices?.map(\.workers) == [8, 8, 3, 3])
        // Each N has two answers, and the long output repeats them at its end.
        let answers = text.split(separator: "\n").filter { $0.hasPrefix("with ") }
        #expect(answers.map { $0.prefix(17) } == [8, 8, 3, 3, 8, 8, 3, 3].map { "with \($0) workers at" })
        #expect(answers.prefix(4) == answers.suffix(4))
        let plain = try bench("-b 1K -e 1K --workers 3,8 --clock virtual").text
        #expect(plain.contains("at N = 3 for") && plain.contains("at N = 8 for"))
    }

    /// Sends nothing, and reports its calls.
    private final class Slow: Codec {
        let name = "slow"
        let count: Int
        let maximumEncodedBytes = 1
        let hasFixedSize = true
        let isUnbiased = true
        let relativeErrorBound: Double? = nil
        private let called: (_ isBound: Bool) -> Void

        init(count: Int, called: @escaping (Bool) -> Void) {
            self.count = count
            self.called = called
        }

        func errorBound(for vector: Span<Float>) -> Double? {
            called(true)
            return nil
        }

        func encode(_ y: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) -> Int {
            called(false)
            return 1
        }

        func decode(_ bytes: RawSpan, into y: inout MutableSpan<Float>) { y.update(repeating: 0) }
        func decode(_ bytes: RawSpan, adding scale: Float, to y: inout MutableSpan<Float>) {}
    }

    @Test(arguments: [BenchmarkRequest.Subject.collectives, .codecs])
    func `measuring the errors costs no rounds`(subject: BenchmarkRequest.Subject) throws {
        let now = Locked<UInt64>(0)
        var machine = BenchMachine.idle()
        machine.now = { now.withLock { $0 } }
        var request = BenchmarkRequest(subject)
        request.input = TensorFixtures.noise(64)
        request.clock = subject == .codecs ? .native : .virtual
        // An exchange measures its error with its first vector, and the benchmark of codecs with the bound.
        request.codecs = [
            CodecConfiguration("slow") { count in
                Slow(count: count) { isBound in
                    if isBound || subject == .collectives { now.withLock { $0 = 60_000_000_000 } }
                }
            }
        ]
        let result = try BenchmarkPlan(request).run(stop: StopRequest(), on: machine)
        #expect(machine.now() > 0 && result.warnings.isEmpty, "\(result)")
    }

    @Test(arguments: ["ring --codec sign", "star --codec top-k"]) func `compressed gossip needs no vectors`(
        parts: String
    ) throws {
        let options = "--algorithm gossip:topology=\(parts) --clock virtual --codec-time 1ms"
        let run = try bench(options + " -b 4K -e 4K").record.rows[1]
        let priced = try bench(options + " -b 4K --input normal").record.rows[1]
        #expect(abs(priced.seconds / run.seconds - 1) < 1e-9 && priced.sentBytes == run.sentBytes)
        #expect(try bench(options + " --workers 64 -b 1000MB -e 1000MB").text.contains("vectors are not sent"))
    }

    @Test(arguments: ["occupied", "pipelined"]) func `the fit is right for two workers`(ports: String) throws {
        let network = "--clock virtual --latency 2ms --transfer-per-mb 3 --ports \(ports)"
        let text = try bench("--algorithm ring-exchange --workers 2,3 -b 64 -e 4K --fit \(network)").text
        #expect(text.ranges(of: /t_latency 2(\.00)? ms, t_transfer 3(\.00)? s/).count == 2, "\(text)")
    }

    @Test(arguments: [("parameter-server", true), ("parameter-server --codec sign", true), ("ring-allreduce", false)])
    func `a server that shares a core says so`(collective: String, isShared: Bool) throws {
        let cpu = try #require(Topology.ofThisMachine().usableCPUs.first)
        let text = try bench("--algorithm \(collective) --workers 1 --placement \(cpu) -b 64 -e 64 -n 1", on: .idle())
            .text
        #expect(text.contains("server shares a core") == isShared)
    }

    // MARK: Inputs

    @Test(arguments: ["w", "w/*.f32", "w/9.f32 w/10.f32"]) func `workers take the files of a folder in turn`(
        input: String
    ) throws {
        try FileManager.default.createDirectory(
            atPath: workspace.folder.path + "/w", withIntermediateDirectories: false)
        try workspace.write("w/9.f32", rawBytes([Float(4), 1]))
        try workspace.write("w/10.f32", rawBytes([Float(-5), 2]))
        try workspace.write("w/README", "gradients")
        let options = "--input \(input) --algorithm all-gather --codec top-k:k=1 \(exact)"
        let (record, text) = try bench(options + " --workers 3")
        // The sum is (3, 4), of which top-k keeps (3, 0).
        #expect(try abs(#require(record.rows.last?.resultRelativeSquaredError) - 0.64) < 1e-6)
        #expect(record.input == "w/9.f32,w/10.f32" && text.contains("3 workers reuse the 2 files"))
        #expect(try bench(options).record.choices?[0].workers == 2)
        #expect(try bench(options + " --workers 1").text.contains("only the first N of the 2 files"))
        try expectRefusal("bench collectives \(input)", in: workspace, ["needs --input"])
    }
}
