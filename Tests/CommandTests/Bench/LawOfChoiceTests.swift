import Collectives
import Compression
import Foundation
import SwitchModel
import Testing

@testable import Command

/// The exchange that a verb chooses takes the promised time in training, and no valid exchange is clearly faster.
@Suite(FewFlights()) struct LawOfChoiceTests {
    struct Job: Sendable, CustomTestStringConvertible {
        let workers: Int
        let network: String
        var testDescription: String { "\(workers) \(network)" }
    }

    private static let networks = ["--latency 2us --bandwidth 10Mbps", "--latency 1ms --bandwidth 1Gbps", "racks"]
    private static let jobs = [2, 6, 16, 64].flatMap { n in networks.map { Job(workers: n, network: $0) } }
    /// Their errors are small on all inputs, so that the limit admits every exchange.
    private static let codec = "quantize:bits=8"
    private let workspace = try! Workspace()

    private func options(of job: Job) throws -> String {
        let half = job.workers / 2
        try workspace.write(
            "racks", "group 0-\(half - 1)\ngroup \(half)-\(job.workers - 1)\nwithin 1us 1Gbps\nbetween 10us 100Mbps\n")
        let network = job.network == "racks" ? "--network \(workspace.folder.path)/racks" : job.network
        return "--workers \(job.workers) \(network) --compute 1us"
    }

    private func record<Record: Decodable>(_ line: String) throws -> Record {
        let outcome = try workspace.relaxed("\(line) --json -")
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return try decode(Record.self, outcome.output)
    }

    /// The options of `train` for every exchange that the chooser admits.
    private func allArguments(_ job: Job, count: Int) throws -> [String] {
        let words = ["train", "--clock", "virtual"] + (try options(of: job)).split(separator: " ").map(String.init)
        let cost = try #require(try Relaxed.command(words) as? TrainCommand).given.networkCost()
        let coded = try Exchange.all(
            with: CodecConfiguration(parsing: Self.codec), count: count, workers: job.workers, over: cost)
        return Exchange.all(workers: job.workers, over: cost).map {
            "--algorithm gradient-aggregation --collective \($0.name)"
        }
            + coded.map { "--algorithm csgd --codec \(Self.codec) --collective \($0.name) --codec-time 1ms" }
    }

    @Test(arguments: jobs, [FixedGradients.Kind.even, .uneven, .tiny])
    func `the benchmark, the advice and the default of training`(job: Job, kind: FixedGradients.Kind) throws {
        struct Benchmark: Decodable {
            struct Choice: Decodable { let arguments: String, seconds, uncompressedSeconds: Double }
            let choices: [Choice]
        }
        struct Advice: Decodable {
            struct Candidate: Decodable { let arguments: String, secondsPerIteration: Double }
            let candidates: [Candidate]
        }
        let problem = FixedGradients(kind)
        try problem.write(to: workspace)
        let shared = try options(of: job)
        func step(_ arguments: String) throws -> Double {
            try problem.secondsPerStep(
                "\(shared) \(arguments)", workers: job.workers, steps: job.workers < 64 ? 32 : 12)
        }
        let all = try allArguments(job, count: problem.parameterCount)
        #expect(all.count >= 12)
        let times = try all.map(step)
        let fastest = try #require(times.min())
        let fastestPlain = try #require(zip(all, times).filter { !$0.0.contains("csgd") }.map(\.1).min())
        func expect(_ arguments: String, promising seconds: Double) throws {
            let found = try step(arguments)
            #expect(abs(found / seconds - 1) <= 0.1, "\(arguments): \(found) s, promised \(seconds) s")
            #expect(found <= 1.1 * fastest, "\(arguments): \(found) s, the fastest takes \(fastest) s")
        }

        let contestants = "\(shared) --codec \(Self.codec) --codec-time 1ms"
        let benchmark: Benchmark = try record("bench collectives --input g0 g1 g2 --clock virtual -c 0 \(contestants)")
        try expect(benchmark.choices[0].arguments, promising: benchmark.choices[0].seconds)
        #expect(abs(benchmark.choices[0].uncompressedSeconds / fastestPlain - 1) <= 0.1)
        // Without rows, the other two cannot know the lengths of lists.
        if kind == .uneven { return }
        let advice: Advice = try record(
            "advise --parameters \(problem.parameterCount) --algorithm gradient-aggregation \(contestants)")
        let advised = try #require(advice.candidates.min { $0.secondsPerIteration < $1.secondsPerIteration })
        #expect(abs(try step(advised.arguments) / advised.secondsPerIteration - 1) <= 0.1, "\(advised.arguments)")
        // The advice knows no errors, so it leaves out the ring that compresses at every hop. It is the last.
        #expect(advised.secondsPerIteration <= 1.1 * (times.dropLast().min() ?? 0), "\(advised.arguments)")
        #expect(try step("--algorithm gradient-aggregation") <= 1.1 * fastestPlain)
    }

    @Test(arguments: jobs) func `lists of sparse rows`(job: Job) throws {
        struct Run: Decodable {
            struct Exchange: Decodable { let secondsPerIteration: Double, predictedSecondsPerIteration: Double? }
            let exchange: Exchange
        }
        _ = try workspace.relaxed("data generate sparse --rows 2048 --features 20000 --nonzeros 10 --out rows")
        let line =
            "train rows --clock virtual --batch-size 2 --steps \(job.workers < 64 ? 64 : 12) --step-size 0.01 \(try options(of: job))"
        func exchange(_ arguments: String) throws -> Run.Exchange {
            (try record("\(line) \(arguments)") as Run).exchange
        }
        let chosen = try exchange("--algorithm gradient-aggregation")
        #expect(abs(chosen.secondsPerIteration / (try #require(chosen.predictedSecondsPerIteration)) - 1) <= 0.1)
        for other in try allArguments(job, count: 1) where !other.contains("csgd") {
            #expect(chosen.secondsPerIteration <= 1.1 * (try exchange(other).secondsPerIteration), "\(other)")
        }
    }
}
