import Foundation
import Testing

/// `relaxed advise`, with and without data.
@Suite struct AdviseTests {
    let workspace: Workspace

    init() throws { workspace = try Workspace() }

    private struct Advice: Decodable {
        struct Line: Decodable {
            let relaxation: String
            let algorithm: String
            let exchange: String
            let secondsPerIteration: Double
            let speedUp: Double
            let slowedBy: Double?
            let paysBelowBitsPerSecond: Double?
            let iterationsToTarget: Double?
            let predictedSeconds: Double?
            let measuredSeconds: Double?
            let arguments: String
        }
        let advised: Int
        let candidates: [Line]
    }

    private func advice(_ options: String) throws -> Advice {
        let outcome = try workspace.relaxed("advise \(options) --codec-time 0.1ms --quiet --json advice.json")
        #expect(outcome.code == 0, "\(outcome.errors)")
        return try decode(Advice.self, workspace.text("advice.json"))
    }

    @Test(FewFlights())
    func `a large model without data: what an iteration takes, and below which bandwidth 4 bits pay`() throws {
        let options = "--parameters 25e6 --compute 40ms --workers 8 --bandwidth 10Gbps --latency 50us"
        let alike = try advice(options + " --codec quantize:bits=4")
        let sum = try #require(alike.candidates.first { $0.exchange == "halving-doubling" })
        // After the computation, there are 6 messages with 14 eighths of the 100 MB.
        #expect(abs(sum.secondsPerIteration - (40e-3 + 6 * 50e-6 + 14 * 100.0 / 8 * 8e-4)) < 1e-9)
        let four = try #require(alike.candidates.first { $0.exchange.hasPrefix("quantize:bits=4") })
        #expect(try #require(four.paysBelowBitsPerSecond) > 1e9 && four.speedUp > 1)
        let uneven = try advice(options + " --straggler constant:3:3 --algorithm gradient-aggregation,ad-psgd")
        func slowed(_ name: String) throws -> Double {
            try #require(uneven.candidates.first { $0.algorithm == name }?.slowedBy)
        }
        #expect(try slowed("gradient-aggregation") > 1.3 && slowed("ad-psgd:topology=ring") < 1.1)
    }

    @Test func `with data the best few run on the network, and what is advised can be trained`() throws {
        try workspace.write("data", sampleRows(240))
        let found = try advice("data --workers 4 --batch-size 8 --compute 1ms --bandwidth 1Mbps --runs 2 --epochs 1")
        let measured = found.candidates.compactMap(\.measuredSeconds)
        let chosen = found.candidates[found.advised]
        #expect(measured.count == 2 && chosen.measuredSeconds != nil)
        let least = try #require(found.candidates.compactMap(\.predictedSeconds).min())
        #expect(abs(try #require(chosen.predictedSeconds) / least - 1) < 1e-9)
        let outcome = try workspace.relaxed(
            "train data --epochs 1 --workers 4 --batch-size 8 --clock virtual --quiet \(chosen.arguments)")
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    @Test func `a loss that is asked for is reached by steps longer than the automatic ones`() throws {
        #expect(
            try workspace.relaxed("data generate sparse --rows 400 --features 40 --nonzeros 5 --out data").code == 0)
        let found = try advice("data --workers 2 --compute 1ms --runs 1 --target-loss 0.6")
        #expect(found.candidates[found.advised].measuredSeconds != nil)
    }

    /// One average at the end never reaches the lower loss. Its search ends long before the winner's time.
    @Test(arguments: [(0.45, false), (0.28, true)])
    func `the advice names a candidate that may still be faster`(loss: Double, isOpen: Bool) throws {
        #expect(
            try workspace.relaxed("data generate sparse --rows 400 --features 40 --nonzeros 5 --out data").code == 0)
        let outcome = try workspace.relaxed(
            "advise data --workers 16 --batch-size 8 --compute 1ms --epochs 1 --latency 1 --target-loss \(loss) "
                + "--algorithm gradient-aggregation,local-sgd:period=100000")
        #expect(outcome.output.contains("Advice: "), "\(outcome.output)")
        #expect(outcome.output.contains("The search has not ruled out local-sgd") == isOpen, "\(outcome.output)")
    }

    @Test(arguments: ["", "data "]) func `the printed command takes the time that is promised`(data: String) throws {
        try workspace.write("data", sampleRows(240))
        let asked = data.isEmpty ? "--parameters 1e6" : "data --batch-size 8 --epochs 1"
        let outcome = try workspace.relaxed(
            "advise \(asked) --workers 4 --compute 1ms --bandwidth 1Gbps --codec-time 0.1ms --json advice.json")
        #expect(outcome.code == 0, "\(outcome.errors)")
        struct Promise: Decodable {
            let command: String, commandSeconds: Double, tierCommand: String?, tierCommandSeconds: Double?
        }
        let record = try decode(Promise.self, workspace.text("advice.json"))
        #expect((record.tierCommand != nil) == data.isEmpty)
        let promise = (
            command: record.tierCommand ?? record.command,
            commandSeconds: record.tierCommandSeconds ?? record.commandSeconds
        )
        // The screen shows the same command, broken into lines that a shell joins.
        let shown = outcome.output.replacing(#/ \\\n +/#, with: " ")
        #expect(shown.contains(promise.command), "\(shown)")
        #expect(promise.command.hasPrefix("relaxed train \(data)--algorithm"))
        #expect(try workspace.shell("\(promise.command) --quiet --json run.json").code == 0)
        struct Run: Decodable {
            struct Exchange: Decodable { let secondsPerIteration: Double }
            let exchange: Exchange
            let secondsToTarget: Double?
        }
        let run = try decode(Run.self, workspace.text("run.json"))
        let seconds = data.isEmpty ? run.exchange.secondsPerIteration : try #require(run.secondsToTarget)
        #expect(seconds == promise.commandSeconds)
    }

    @Test(arguments: ["local-sgd:period=16", "gradient-aggregation"])
    func `the table and the printed command have one time to the loss`(algorithm: String) throws {
        // Each row has 2 of 200 features, so that messages without zeros would be shorter.
        let rows = (0..<480).map { row in "\(row % 3 == 0 ? 1 : -1) \(1 + row % 6):1 \(7 + row * 37 % 194):1\n" }
        try workspace.write("data", rows.joined())
        let found = try advice(
            "data --algorithm \(algorithm) --workers 2 --batch-size 2 --epochs 1 --compute 30us --bandwidth 100Mbps")
        struct Promise: Decodable { let commandSeconds: Double }
        let promised = try decode(Promise.self, workspace.text("advice.json")).commandSeconds
        let inTable = try #require(found.candidates[found.advised].measuredSeconds)
        #expect(abs(inTable / promised - 1) < 1e-6)
    }

    @Test func `ranges give a line for each place`() throws {
        let outcome = try workspace.relaxed(
            "advise --parameters 1e6 --compute 1ms --workers 4-5 --bandwidth 1Gbps-10Gbps --codec-time none --codec sign;int8 --algorithm csgd --csv places.csv"
        )
        #expect(outcome.code == 0, "\(outcome.errors)")
        let lines = try workspace.text("places.csv").split(separator: "\n")
        // There are 2 worker counts and 4 networks.
        #expect(
            lines.count == 1 + 2 * 4
                && lines[0] == "adamCandidate,algorithm,bitsPerSecond,exactSeconds,exchange,relaxation,seconds,workers")
    }

    @Test func `a range of networks names its methods`() throws {
        let line = "advise --parameters 25M --compute 40ms --codec-time 1ms --workers 2-8 --bandwidth 100Mbps-100Gbps"
        expectLines(
            try workspace.relaxed(line).output,
            [
                "workers|network|method|kind", "2|100 Mbps to 4.64 Gbps|diloco|rare averages",
                "100 Gbps|gradient-aggregation|synchronous", "4 to 8|100 Mbps to 4.64 Gbps|diloco|rare averages",
                "10.0 Gbps to 46.4 Gbps|local-sgd|rare averages", "100 Gbps|ad-psgd|asynchrony",
            ])
    }

    @Test func `a loss that none comes to has no winner on any network`() throws {
        try workspace.write("data", sampleRows(64))
        let outcome = try workspace.relaxed(
            "advise data --compute 1ms --codec-time none --workers 2-4 --epochs 1 --target-loss 0 --details --json places.json"
        )
        #expect(outcome.code == 0 && outcome.output.contains("no candidate reaches that loss"), "\(outcome.errors)")
        #expect(!outcome.output.contains("gradient-aggregation"))
        struct Sweep: Decodable {
            struct Place: Decodable { let algorithm: String?, seconds: Double? }
            let places: [Place]
        }
        let places = try decode(Sweep.self, workspace.text("places.json")).places
        #expect(places.count == 2 && places.allSatisfy { $0.algorithm == nil && $0.seconds == nil })
    }

    @Test(FewFlights()) func `where nothing takes any time nothing is faster`() throws {
        let outcome = try workspace.relaxed(
            "advise --parameters 1 --compute 0 --latency 0 --transfer-per-mb 0 --codec-time none --details --json advice.json"
        )
        #expect(outcome.code == 0 && outcome.output.contains("unlimited bandwidth"), "\(outcome.errors)")
        #expect(!outcome.output.contains("nan") && !outcome.output.contains("inf"), "\(outcome.output)")
        #expect(try decode(Advice.self, workspace.text("advice.json")).candidates.allSatisfy { $0.speedUp == 1 })
    }

    @Test func `a loss is there after whole iterations`() throws {
        try workspace.write("data", sampleRows(64))
        let found = try advice("data --workers 4 --batch-size 16 --compute 1ms --epochs 1")
        let needed = found.candidates.compactMap(\.iterationsToTarget)
        #expect(!needed.isEmpty && needed.allSatisfy { $0 == $0.rounded() }, "\(needed)")
    }

    @Test func `messages of a small model can be priced as those of a large one`() throws {
        try workspace.write("data", sampleRows(64))
        let options = "train data --epochs 1 --algorithm gradient-aggregation --workers 4 --clock virtual --compute 1ms"
        let outcome = try workspace.relaxed(
            options + " --collective ring-allreduce --as-parameters 25e6 --details --json run.json")
        #expect(outcome.code == 0 && outcome.output.contains("a model of 25,000,000 parameters"), "\(outcome.errors)")
        struct Run: Decodable {
            struct Exchange: Decodable { let predictedSecondsPerIteration, secondsPerMegabyte: Double }
            let exchange: Exchange
        }
        let exchange = try decode(Run.self, workspace.text("run.json")).exchange
        // The ring sends 6 messages of a quarter of 100 MB each. The small model does not divide into equal chunks, so
        // the time can be somewhat longer.
        let ratio = exchange.predictedSecondsPerIteration / (1e-3 + 6 * (50e-6 + 25 * 8e-4))
        #expect(ratio > 0.999 && ratio < 1.5)
        #expect(abs(exchange.secondsPerMegabyte / 8e-4 - 1) < 1e-12)
    }

    @Test func `what cannot be meant is refused in one line`() throws {
        try workspace.write("data", sampleRows(64))
        for (words, fragments) in [
            ("--parameters 25e6", ["--compute"]), ("--parameters 2.5 --compute 1ms", ["--parameters"]),
            ("data --parameters 3", ["--parameters", "--as-parameters"]),
            ("--parameters 9 --compute 1ms --workers 1", ["--workers: found 1, expected 2 to 1024"]),
            ("--parameters 9 --compute 1ms --workers 8-2", ["--workers"]),
            ("--parameters 9 --compute 1ms --bandwidth 10Gbps-1Gbps", ["--bandwidth", "smaller"]),
            ("--parameters 9 --compute 1ms --straggler nobody", ["--straggler"]),
            ("data --runs -1", ["--runs"]), ("data --target-loss nan", ["--target-loss"]),
            ("data --workers 2-4 --runs 1", ["--runs", "range"]),
            ("data --l2 -1", ["--l2: found \"-1\""]), ("data --batch-size 65", ["--batch-size", "1 to 64"]),
            ("--parameters 9 --compute 1ms --objective foo", ["--objective", "--parameters"]),
            ("--parameters 9 --compute 1ms --test nofile", ["--test", "--parameters"]),
            ("--parameters 9 --compute 1ms --target-loss 1", ["--target-loss", "--parameters"]),
            ("--parameters 9 --compute 1ms --no-intercept", ["--no-intercept", "--parameters"]),
            ("--parameters 25e6 --compute 1ms --bandwidth 1bps", ["--bandwidth: found \"1bps", "at least"]),
            ("--parameters 25e6 --compute 1ms --bandwidth 1bps-1Tbps", ["--bandwidth: found \"1bps", "at least"]),
            (
                "--parameters 25e6 --compute 1ms --transfer-per-mb 1e8",
                ["--transfer-per-mb: found 100000000.0", "at most"]
            ),
        ] {
            try expectRefusal("advise \(words)", in: workspace, fragments)
        }
    }

    /// Among 4 workers, the ring sends 6 quarters of the smaller vector, each after a latency of 1 ms.
    @Test(arguments: [(1, 8, "gradient-aggregation", 0.058), (8, 2, "model-aggregation", 0.070)])
    func `an iteration takes the computation and the fastest exchange`(
        gradient: Int, model: Int, name: String, seconds: Double
    ) throws {
        let workspace = try Workspace()
        let outcome = try workspace.relaxed(
            "advise --gradient-megabytes \(gradient) --model-megabytes \(model) --workers 4 --compute 40ms --latency 1ms "
                + "--bandwidth 1Gbps --json record")
        #expect(outcome.output.contains("Advice: \(name), \(Int((1e3 * seconds).rounded()))"), "\(outcome.output)")
        try expectNumbers(workspace.text("record"), ["secondsPerIteration": seconds, "computeSeconds": 0.04])
    }
}
