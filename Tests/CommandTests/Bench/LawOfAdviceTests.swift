import Collectives
import Compression
import Foundation
import Testing

/// Whatever the benchmark or `advise` prices, `train` runs with the printed options, and a step takes that time.
@Suite(FewFlights()) struct LawOfAdviceTests {
    private struct Benchmark: Decodable {
        struct Row: Decodable {
            let arguments: String
            let doneSeconds: [String: Double]
            var seconds: Double { doneSeconds["p50Seconds"] ?? .nan }
        }
        struct Choice: Decodable {
            let arguments: String
            let seconds, uncompressedSeconds, halfSeconds: Double
        }
        let rows: [Row]
        let choices: [Choice]
    }

    /// N workers on a network.
    struct Cluster: Sendable {
        let workers: Int
        let hasRacks: Bool
    }

    private static let codecs = CodecKind.builtIn.map { $0.facts.examples[0] }
    private static let clusters = [64, 8, 3].flatMap { n in [true, false].map { Cluster(workers: n, hasRacks: $0) } }
    private let workspace = try! Workspace()

    /// The options that the benchmark, the advice and training share. Latency, transfer and coding all matter.
    private func options(of cluster: Cluster) throws -> String {
        let half = cluster.workers / 2
        try workspace.write(
            "racks",
            "group 0-\(half - 1)\ngroup \(half)-\(cluster.workers - 1)\nwithin 1us 1Gbps\nbetween 10us 100Mbps\n")
        let network =
            cluster.hasRacks ? "--network \(workspace.folder.path)/racks" : "--latency 5us --bandwidth 100Mbps"
        return "--workers \(cluster.workers) \(network) --codec-time 3ms --compute 1us"
    }

    /// A step of 64 workers has 8,000 messages. So each codec runs there in only one of `count` cases.
    private func codecs(for cluster: Cluster, case number: Int, of count: Int) -> [String] {
        Self.codecs.enumerated().filter { cluster.workers < 64 || $0.offset % count == number }.map(\.element)
    }

    private func expectStep(of arguments: String, takes seconds: Double, _ problem: FixedGradients, _ cluster: Cluster)
        throws
    {
        var arguments = arguments
        // A time for codecs would be charged for plain lists, too.
        let options = try options(of: cluster).replacing(" --codec-time 3ms", with: "")
        // Error feedback changes how many elements pass a threshold. A note says that the time is for the first messages.
        if arguments.contains("threshold") {
            arguments = arguments.replacing("ec-sgd", with: "csgd --allow-bias").replacing(
                "--error-feedback", with: "--allow-bias")
        }
        let found = try problem.secondsPerStep(
            "\(options) \(arguments)", workers: cluster.workers, steps: cluster.workers < 64 ? 32 : 16)
        // If lists of unequal lengths reach a server together, rounding decides their order.
        let tolerance = problem.hasSparseGradients && !arguments.contains("--codec") ? 0.1 : 0.05
        #expect(abs(found / seconds - 1) <= tolerance, "\(arguments): \(found) s, promised \(seconds) s")
    }

    /// Trains with every row of a benchmark, and returns the number of those with a codec.
    private func checkBenchmark(_ contestants: String, _ kind: FixedGradients.Kind, _ cluster: Cluster) throws -> Int {
        let problem = FixedGradients(kind)
        try problem.write(to: workspace)
        let outcome = try workspace.relaxed(
            "bench collectives --input g0 g1 g2 --clock virtual -c 0 \(options(of: cluster)) \(contestants) --json r")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let record = try decode(Benchmark.self, workspace.text("r"))
        for row in record.rows { try expectStep(of: row.arguments, takes: row.seconds, problem, cluster) }
        let choice = record.choices[0]
        #expect(outcome.output.replacing("\\\n    ", with: "").contains("  \(choice.arguments)\n"))
        #expect(record.rows.contains { $0.arguments == choice.arguments && $0.seconds == choice.seconds })
        #expect(Set(record.rows.map(\.seconds)).isSuperset(of: [choice.uncompressedSeconds, choice.halfSeconds]))
        #expect(outcome.errors.contains("its time is for the first") == contestants.contains("threshold"))
        return record.rows.count { $0.arguments.contains("--codec") }
    }

    @Test(arguments: clusters, [FixedGradients.Kind.even, .uneven, .layers])
    func `every codec of the benchmark`(cluster: Cluster, kind: FixedGradients.Kind) throws {
        let number = try 2 * #require(FixedGradients.Kind.allCases.firstIndex(of: kind)) + (cluster.hasRacks ? 1 : 0)
        let own = codecs(for: cluster, case: number, of: 6)
        #expect(try checkBenchmark("--codec " + own.joined(separator: ";"), kind, cluster) >= max(3, own.count))
    }

    @Test(arguments: clusters.suffix(4)) func `every collective that the user names`(cluster: Cluster) throws {
        let coded = "--algorithm multi-server,parameter-server,ring-allreduce,all-gather --codec "
        #expect(try checkBenchmark(coded + "nonzeros;sign", .uneven, cluster) == 9)
        #expect(try checkBenchmark(coded + "low-rank", .layers, cluster) == 5)
        let sums = AllReduceAlgorithm.allCases.filter { $0 != .direct }.map { ExchangeRoute.summed($0).name }
        let summed = "--algorithm \(sums.joined(separator: ",")),hierarchical:groups=\(cluster.workers == 8 ? 2 : 1)"
        #expect(try checkBenchmark(summed + " --codec fp16;low-rank", .layers, cluster) == 16)
    }

    @Test func `both verbs search the collectives of a named codec, and say if its error is too large`() throws {
        let job = "--workers 8 --bandwidth 1Gbps --latency 5ms --codec-time 100us --codec top-k"
        let advice = try workspace.relaxed("advise --parameters 1e6 --compute 1ms \(job)").output
        #expect(
            advice.replacing("\n  ", with: " ").contains(
                /top-k on all-gather:by=doubling, .*, but above the error limit/), "\(advice)")
        let times = try workspace.relaxed("bench collectives -b 1M -e 1M --clock virtual \(job)").output
        #expect(times.contains("\nall-gather:by=doubling top-k does not win, because its error"), "\(times)")
    }

    /// Each message would take gigabytes if it were really encoded.
    @Test(arguments: ["sparsify", "threshold"]) func `a sample gives the messages of a large model`(codec: String)
        throws
    {
        func bytes(parameters: String) throws -> Double {
            let outcome = try workspace.relaxed(
                "advise --parameters \(parameters) --workers 2 --compute 1ms --codec-time none --latency 0s --algorithm csgd "
                    + "--codec \(codec) --json -")
            struct Advice: Decodable {
                struct Candidate: Decodable { let bytesPerIteration: Double }
                let candidates: [Candidate]
            }
            return try decode(Advice.self, outcome.output).candidates[0].bytesPerIteration
        }
        #expect(try abs(bytes(parameters: "1e12") / bytes(parameters: "1e6") / 1e6 - 1) < 0.05)
    }

    /// The advice has no gradient, so it gives all messages one typical size. That leaves out `sparsify` and `threshold`,
    /// whose messages differ even for an even gradient.
    @Test(arguments: clusters) func `every codec of the advice`(cluster: Cluster) throws {
        struct Advice: Decodable {
            struct Candidate: Decodable {
                let arguments: String
                let secondsPerIteration: Double
            }
            let candidates: [Candidate]
        }
        let problem = FixedGradients(.even)
        let own = codecs(for: cluster, case: cluster.hasRacks ? 1 : 0, of: 2)
            .filter { !$0.hasPrefix("sparsify") && !$0.hasPrefix("threshold") }
        let outcome = try workspace.relaxed(
            "advise --parameters \(problem.parameterCount) \(options(of: cluster)) --algorithm gradient-aggregation "
                + "--codec \(own.joined(separator: ";")) --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let candidates = try decode(Advice.self, outcome.output).candidates
        for one in candidates { try expectStep(of: one.arguments, takes: one.secondsPerIteration, problem, cluster) }
        #expect(candidates.count { $0.arguments.contains("--codec") } == own.count)
    }
}
