import Collectives
import Compression
import Foundation
import Messaging
import Platform
import SwitchModel
import TestSupport
import Testing
import Training

@testable import Benchmarks
@testable import Planning

/// The exchange that `bench collectives` recommends: its rivals, its errors and its real sizes.
@Suite(FewFlights()) struct BestExchangeTests {
    private struct Record: Decodable {
        struct Row: Decodable {
            let algorithm: String
            let codec: String?
            let workers: Int
            let wrong: Int?
            let resultRelativeSquaredError: Double?
            let isWithinErrorLimit: Bool?
            let doneSeconds: [String: Double]
            var seconds: Double { doneSeconds["p50Seconds"] ?? .nan }
        }
        struct Choice: Decodable {
            let seconds, uncompressedSeconds, halfSeconds: Double
            let uncompressedCollective, halfCollective: String
        }
        let rows: [Row]
        let choices: [Choice]?
        let answer: [String]?
    }

    private let workspace = try! Workspace()

    private func bench(_ options: String) throws -> Record {
        let outcome = try workspace.relaxed("bench collectives --clock virtual --json - \(options)")
        try #require(outcome.code == 0, "\(options): \(outcome.errors)")
        return try decode(Record.self, outcome.output)
    }

    // MARK: Rivals

    private static let networks = [
        "--bandwidth 100Gbps", "--bandwidth 100Mbps --latency 1us", "--ports pipelined", "--network racks",
    ]

    @Test(arguments: networks, [2, 3, 7, 12, 16])
    func `no plain collective beats the choice, and the advice names the same`(network: String, workers: Int) throws {
        struct Advice: Decodable {
            struct Candidate: Decodable {
                let exchange: String
                let secondsPerIteration: Double
            }
            struct Tier: Decodable {
                let candidates: [Candidate]
                let advised: Int
            }
            let tiers: [Tier]
        }
        let half = workers / 2
        try workspace.write(
            "racks",
            "group 0-\(half - 1)\ngroup \(half)-\(workers - 1)\nwithin 5us 200Gbps\nbetween 50us 10Gbps\nsite 10Gbps\n")
        var plain = AllReduceAlgorithm.allCases.filter { $0 != .direct }.map(\.rawValue)
        plain += (2..<workers).filter(workers.isMultiple).map { "hierarchical:groups=\($0)" }
        // Every N here divides these vectors and their halves evenly.
        for floats in [672, 67_200] {
            let shared = "\(network) --workers \(workers) --compute 1ms"
            // Next to a codec, the plain collectives are priced as steps of training, too.
            func fastest(floats: Int) throws -> Double {
                let options =
                    "\(shared) -b \(4 * floats) --input sparse -c 0 --algorithm \(plain.joined(separator: ","))"
                let rows = try bench(options + " --codec bf16 --codec-time none").rows
                return rows.filter { $0.codec == nil }.map(\.seconds).min() ?? .nan
            }
            let record = try bench("\(shared) -b \(4 * floats) --input normal --codec fp16 --codec-time 0.1ms")
            let choice = try #require(record.choices?.first)
            let least = try fastest(floats: floats)
            #expect(choice.seconds <= 1.000_001 * least && abs(choice.uncompressedSeconds / least - 1) < 1e-6)
            // The codec converts the vector twice.
            let conversion = 2 * 1e-4 * Double(4 * floats) / 1e6
            #expect(try abs((choice.halfSeconds - conversion) / fastest(floats: floats / 2) - 1) < 1e-6)
            #expect(record.answer?[0].contains("plain " + choice.uncompressedCollective) == true)

            let advice = try workspace.relaxed(
                "advise --parameters \(floats) --codec-time 0.1ms --algorithm gradient-aggregation \(shared) --json -"
            )
            let tier = try decode(Advice.self, advice.output).tiers[0]
            let advised = tier.candidates[tier.advised]
            #expect(abs((advised.secondsPerIteration - 1e-3) / (least - 1e-3) - 1) < 0.02, "\(floats) floats")
            #expect(advised.exchange == choice.uncompressedCollective, "\(floats) floats")
        }
    }

    @Test func `a plain comparison of codecs has the best plain AllReduce, too`() throws {
        let rows = try bench("--codec sign --codec-time none --workers 16 -b 4K -e 4K").rows
        #expect(rows.map(\.algorithm) == ["recursive-doubling", "multi-server", "all-gather:by=doubling"])
    }

    // MARK: Errors

    private static let exchanges = [
        ("multi-server", "quantize:bits=4"), ("multi-server", "sign"), ("multi-server", "low-rank:start=random"),
        ("ring-allreduce", "quantize:bits=4"), ("ring-allreduce", "top-k:fraction=0.1"),
        ("parameter-server", "qsgd"), ("all-gather", "ternary"), ("natural", "top-k:fraction=0.1"),
        ("natural", "low-rank:start=random"), ("natural", "count-sketch"), ("natural", "random-k:fraction=0.1"),
        ("tree-allreduce", "low-rank"), ("halving-doubling", "bf16"),
    ]

    @Test(arguments: exchanges, [(1, 100), (3, 2), (7, 1_000), (5, 25_003)])
    func `the error of one result at a time is that of the real exchange`(
        parts: (collective: String, codec: String), size: (workers: Int, count: Int)
    ) throws {
        let codec = try CodecConfiguration(parsing: parts.codec)
        let exchange = try CompressedExchange(
            codec, by: #require(ExchangeRoute(named: parts.collective)),
            hasFeedback: codec.needsFeedback(count: size.count))
        for input in [CodecInput.heavyTailed, .recorded(TensorFixtures.noise(size.count), path: "")] {
            let real = try exchange.errorOfFirstStep(elements: size.count, workers: size.workers, seed: 1) {
                try input.gradient(count: size.count, seed: 1, rank: $0)
            }
            let found = try ExchangeError(exchange, of: input, count: size.count, workers: size.workers, seed: 1)
                .measure(stop: StopRequest())
            let expected = try #require(real)
            // The order of a sum can change the rounding of single elements.
            #expect(try abs(#require(found.relativeSquaredError) - expected) <= 0.01 * expected + 1e-9, "\(input.name)")
        }
    }

    @Test func `a codec with a warm start has the error of its first step`() throws {
        let errors = try ["low-rank", "low-rank:start=random"].map {
            try bench("--input normal -b 16K --algorithm natural --codec \($0) --codec-time none").rows.last?
                .resultRelativeSquaredError
        }
        #expect(try abs(#require(errors[0]) / #require(errors[1]) - 1) < 1e-4)
    }

    @Test func `a ring has the error of all its workers, at every size`() throws {
        let errors = try ["16K", "600K"].map {
            let options = "--input normal -b \($0) --workers 64 --algorithm ring-allreduce --codec quantize:bits=4"
            return try #require(try bench(options + " --codec-time 0.1ms -c 0").rows.last?.resultRelativeSquaredError)
        }
        #expect(errors[0] > 0.5 && (1.3...1.5).contains(errors[1]), "\(errors)")
    }

    @Test func `a few large elements count, wherever they are`() throws {
        // Each of the 64 chunks has 4,096 floats, of which top-k keeps the last one.
        let values = (0..<1 << 18).map { $0 % 4_096 == 4_095 ? Float(64) : 1 }
        try workspace.write("g.f32", rawBytes(values))
        let row = try bench(
            "--input g.f32 --workers 64 --algorithm multi-server --codec top-k:k=1 --codec-time none -c 0"
        ).rows.last
        #expect(try abs(#require(row?.resultRelativeSquaredError) - 4_095.0 / 8_191) < 1e-6)
    }

    @Test(arguments: ["--clock virtual", "--placement none -n 1"]) func `each worker may have its own file`(
        clock: String
    )
        throws
    {
        func write(_ name: String, _ tensors: [(String, [Float])]) throws {
            try workspace.write(name, safetensors(tensors.map { ($0, "F32", [$1.count], rawBytes($1)) }))
        }
        // Top-k keeps (4, 0) and (-3, 0) of each half. Their mean is (0.5, 0), but the true one is (0.5, 1.5).
        try write("a", [("u", [4, 1]), ("v", [8, 2])])
        try write("b", [("v", [-6, 4]), ("u", [-3, 2])])
        try write("c", [("u", [1, 1]), ("w", [1, 1])])
        let line = "bench collectives \(clock) --algorithm multi-server --codec top-k:k=1 --input "
        let outcome = try workspace.relaxed(line + "a,b --json -")
        let row = try #require(try decode(Record.self, outcome.output).rows.last)
        #expect(row.workers == 2 && abs((row.resultRelativeSquaredError ?? 0) - 0.9) < 1e-6)
        #expect(!outcome.errors.contains("same gradient"))
        try expectRefusal(line + "a,c", in: workspace, ["c: found no \"v\""])
        try expectRefusal(line + "a,b --json b", in: workspace, ["--json"])
    }

    @Test func `a gradient is written as its name says`() throws {
        try workspace.write("rows.csv", "x,y,class\n1,2,a\n2,3,b\n3,1,c\n4,4,b\n")
        let line = "train rows.csv --label class --algorithm gd --epochs 2 --hidden 5 --quiet --gradient-out g."
        struct Tensors: Decodable {
            struct Row: Decodable {
                let shape: [Int]
                let squaredError: Double
            }
            let rows: [Row]
        }
        var errors: [Double] = []
        let layers = [[5, 2], [5], [3, 5], [3]]
        for (format, shapes) in [("npy", [[33]]), ("npz", layers), ("safetensors", layers)] {
            #expect(try workspace.relaxed(line + format).code == 0)
            let found = try workspace.relaxed("bench codecs --input g.\(format) --codec bf16 -n 1 --draws 2 --json -")
            let rows = try decode(Tensors.self, found.output).rows
            #expect(rows.map(\.shape) == shapes)
            errors.append(rows.reduce(0) { $0 + $1.squaredError })
        }
        #expect(errors.allSatisfy { $0 > 0 && abs($0 / errors[0] - 1) < 1e-9 })
    }

    // MARK: Real sizes

    @Test(arguments: ["gossip:topology=ring", "ring-allreduce"]) func `virtual times need no vectors`(name: String)
        throws
    {
        let options = "--algorithm \(name) --workers 64 -b 6400MB -e 6400MB --latency 0 --transfer-per-mb 1"
        let row = try bench(options).rows[0]
        #expect(abs(row.seconds - (name == "ring-allreduce" ? 12_600 : 12_800)) < 1e-6 && row.wrong == 0)
    }

    @Test func `a default codec that does not fit is left out, but a named one is refused`() throws {
        try workspace.write("g.npy", npy("<f4", "(512, 512)", rawBytes(TensorFixtures.noise(1 << 18))))
        var request = BenchmarkRequest(.collectives)
        request.inputNames = [workspace.folder.path + "/g.npy"]
        request.clock = .virtual
        request.memoryLimitBytes = 8 << 20
        #expect(
            try BenchmarkPlan(request).notes.contains { $0.hasPrefix("left out low-rank:rank=4, which needs about") })
        request.codecs = [try CodecConfiguration(parsing: "low-rank")]
        #expect(throws: InputError.self) { try BenchmarkPlan(request) }
    }

    @Test func `a fit has no negative constant`() throws {
        func fit(_ seconds: [Double]) throws -> FittedNetwork {
            try #require(FittedNetwork(zip(seconds, [1.0, 2]).map { .init(seconds: $0, latencies: 1, megabytes: $1) }))
        }
        // The best lines are 3 x - 2 and 3 - x.
        let (steep, falling) = try (fit([1, 4]), fit([2, 1]))
        #expect(steep.latencySeconds == 0 && abs(steep.secondsPerMegabyte - 1.2) < 1e-12)
        #expect(abs(steep.relativeResidual - 0.1.squareRoot()) < 1e-12)
        #expect(falling.secondsPerMegabyte == 0 && abs(falling.latencySeconds - 1.2) < 1e-12)
    }
}
