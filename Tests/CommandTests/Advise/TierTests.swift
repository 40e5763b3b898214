import Foundation
import Testing

/// The tiers of `relaxed advise`, its candidates with long periods, and `--algorithm`.
@Suite(FewFlights()) struct TierTests {
    private struct Advice: Decodable {
        struct Line: Decodable {
            let algorithm, exchange: String
            let secondsPerIteration, bytesPerIteration, speedUp: Double
            let slowedBy, iterationsToTarget, predictedSeconds: Double?
            var name: String { "\(algorithm) \(exchange)" }
        }
        struct Tier: Decodable {
            let tier: String
            let candidates: [Line]
            let advised: Int?
        }
        let candidates: [Line]
        let tiers: [Tier]
        let command, tierCommand: String?
        let tierCommandSeconds: Double?
    }

    private let workspace = try! Workspace()
    /// The model has 4 MB, and each of the 6 messages of a ring takes 8 s.
    private let slow = "--parameters 1e6 --compute 100ms --workers 4 --bandwidth 1Mbps --latency 0 --codec-time none"

    private let codecs = " --codec fp16:rounding=stochastic;quantize:bits=8;quantize:bits=4;sign;top-k:fraction=0.01"

    private func advice(_ options: String) throws -> (record: Advice, text: String) {
        let outcome = try workspace.relaxed("advise \(options) --json advice.json")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return (try decode(Advice.self, workspace.text("advice.json")), outcome.output)
    }

    @Test func `without data the first lines give the limit, and a candidate for each tier`() throws {
        let (record, text) = try advice(slow + codecs)
        #expect(record.candidates.count == 14 && !record.candidates.contains { $0.algorithm.hasPrefix("diloco") })
        #expect(record.tiers.map(\.tier) == ["exact gradients", "compressed", "local steps"])
        #expect(record.tiers.map(\.candidates.count) == [1, 5, 17])
        for (index, period) in [(2, 32.0), (7, 128), (12, 512)] {
            let (plain, coded) = (record.tiers[2].candidates[index], record.tiers[2].candidates[index + 2])
            #expect(abs(plain.secondsPerIteration - (0.1 + 48 / period)) < 1e-9)
            #expect(abs(plain.bytesPerIteration - 24e6 / period) < 1e-3)
            #expect(abs(plain.speedUp - 48.1 / (0.1 + 48 / period)) < 1e-6)
            // Four bits per value, plus the buckets' scales, take a little more than an eighth of the uncompressed
            // time.
            #expect((6...6.5).contains((coded.secondsPerIteration - 0.1) * period))
        }
        // Streaming hides a part of the exchange. So sending 4 bits per value in every 128th step takes at most 1.25
        // times as long as the fastest candidate.
        #expect(record.tiers.map(\.advised) == [0, 4, 11])
        let lines = text.split(separator: "\n").map(String.init)
        let first = try #require(lines.prefix(3).firstIndex { $0.hasSuffix("per iteration, not convergence.") })
        #expect(
            lines.dropFirst(first + 2).prefix(6) == [
                "exact gradients: gradient-aggregation with ring-allreduce, 48.1 s",
                "compressed: ec-sgd with top-k:fraction=0.01 on multi-server, 821 ms, speed-up",
                "  58.6, but above the error limit",
                "compressed, for Adam and its relatives: csgd with quantize:bits=4 on",
                "  multi-server, 6.29 s, speed-up 7.65",
                "local steps: diloco:period=128,fragments=8,delay=4 with quantize:bits=4, 123 ms,",
            ], "\(text)")
    }

    @Test func `the printed command and the table have a candidate that a tier names`() throws {
        let (record, text) = try advice(
            slow.replacing("1Mbps", with: "100Mbps").replacing("latency 0", with: "latency 100ms"))
        let local = record.tiers[2].candidates[try #require(record.tiers[2].advised)]
        try #require(local.algorithm.hasPrefix("diloco"), "\(text)")
        #expect(text.contains("relaxed train --algorithm \(local.algorithm) "), "\(text)")
        #expect(text.contains("\nThis runs the advice for local steps: ") && text.contains("\n\(local.algorithm), "))
        #expect(record.tierCommand?.contains(local.algorithm) == true && record.command?.contains("local-sgd") == true)
        #expect(abs(try #require(record.tierCommandSeconds) / local.secondsPerIteration - 1) < 0.05)
    }

    @Test func `asynchrony names the candidate that its command runs`() throws {
        // Four servers are a little faster here, but not by enough to be recommended.
        let (record, text) = try advice(
            "--parameters 1e6 --compute 100ms --workers 4 --bandwidth 1Gbps --latency 0 --algorithm asgd")
        #expect(record.candidates[1].speedUp > record.candidates[0].speedUp, "\(text)")
        #expect(text.contains("\nasynchrony: asgd, ") && text.contains("--algorithm asgd --workers"), "\(text)")
    }

    @Test func `fragments that travel during the steps cost no time`() throws {
        let (record, _) = try advice(
            slow.replacing("1Mbps", with: "1Gbps") + " --algorithm diloco:period=32,fragments=4,delay=4")
        #expect(record.candidates.allSatisfy { abs($0.secondsPerIteration - 0.1) < 1e-6 })
        #expect(abs(try #require(record.tierCommandSeconds) - 0.1) < 1e-3)
    }

    @Test func `models beyond 2^32 parameters cost in proportion`() throws {
        func lines(_ size: String) throws -> [Advice.Line] {
            try advice("--parameters \(size) --compute 1s --workers 4 --bandwidth 100Mbps --latency 0 --codec-time 1ms")
                .record.tiers[1].candidates
        }
        let billion = try lines("1B")
        for (size, factor) in [("7B", 7.0), ("1e12", 1_000)] {
            for (large, small) in try zip(lines(size), billion) {
                let seconds: Double = (large.secondsPerIteration - 1) / (small.secondsPerIteration - 1)
                for ratio in [seconds, large.bytesPerIteration / small.bytesPerIteration] {
                    #expect(abs(ratio / factor - 1) < 0.01, "\(size): \(large.name)")
                }
            }
        }
    }

    @Test func `the map and the table advise the same candidate, which may stream`() throws {
        for rate in ["1Mbps", "2Mbps"] {
            let options = slow.replacing("1Mbps", with: rate)
            let (record, text) = try advice(options)
            let local = record.tiers[2].candidates[try #require(record.tiers[2].advised)]
            #expect(record.tiers[2].candidates.count { $0.algorithm.contains("fragments") } == 6)
            #expect(text.split(separator: "\n").allSatisfy { $0.count <= 80 }, "\(text)")
            let map = try workspace.relaxed("advise \(options.replacing("workers 4", with: "workers 4,8")) --csv -")
                .output
            #expect(map.split(separator: "\n")[1].hasPrefix("\"\(local.algorithm)\","), "\(map)")
        }
    }

    @Test func `times and speed-ups in the table agree, also for asynchronous workers`() throws {
        let text = try advice(slow.replacing("1Mbps --latency 0", with: "10Mbps --latency 10us") + codecs).text
        let rows = text.matches(of: /\n(\S+) .* ([\d.]+) (m?s) +([\d.]+)(?=\n)/)
        #expect(rows.count >= 14 && rows.contains { $0.1 == "asgd" } && text.contains(" 4 gradients "))
        for row in rows {
            let seconds: Double = Double(row.2)! * (row.3 == "s" ? 1 : 1e-3)
            let synchronous = seconds * Double(row.4)!
            #expect(abs(synchronous - 4.9) < 0.05, "\(row.0)")
        }
    }

    @Test func `the members of a site share its link`() throws {
        try workspace.write("net", "group 0-1\ngroup 2-3\nwithin 0 10Gbps\nbetween 0 10Gbps\nsite 1Mbps\n")
        let (record, _) = try advice(
            "--parameters 1e6 --compute 100ms --workers 4 --network net --codec-time none --algorithm diloco:period=32")
        let plain = record.tiers[0].candidates[0]
        // Each site sends 4 MB through its link. Two messages of 2 MB stay within it.
        #expect(plain.name == "diloco:period=32 hierarchical")
        #expect(abs((plain.secondsPerIteration - 0.1) * 32 - 32) < 0.01)
    }

    @Test func `only the named algorithms are compared, with their own settings`() throws {
        let (record, text) = try advice(slow + " --algorithm diloco:period=48,csgd --details")
        #expect(
            record.candidates.map(\.algorithm) == ["csgd"] + repeatElement("diloco:period=48", count: 3)
        )
        #expect(record.tiers.map(\.tier) == ["compressed", "local steps"])
        #expect(abs(record.candidates[1].speedUp - 48.1 / 1.1) < 1e-6)
        #expect(record.command?.contains("--algorithm diloco:period=48") == true)
        #expect(!text.contains("gradient-aggregation"))
    }

    @Test func `without data the advice has the codec of the benchmark`() throws {
        let advised = try #require(try advice(slow).record.tiers[1].candidates.first).name
        let bench = try workspace.relaxed(
            "bench collectives --input heavy-tailed -b 4000000 --clock virtual --workers 4 --bandwidth 1Mbps --latency 0 --codec-time none"
        )
        #expect(
            advised == "csgd eden:bits=2" && bench.output.hasPrefix("at 1.00 Mbps: eden:bits=2 on "), "\(bench.output)")
    }

    @Test func `asynchrony gets a line if it gains`() throws {
        let (_, text) = try advice(
            "--parameters 100 --compute 1s --workers 4 --latency 0 --transfer-per-mb 0 --straggler constant:0:3 "
                + "--algorithm backup-workers,gradient-aggregation")
        #expect(text.contains("\nasynchrony: backup-workers:take=3, 1.33 s, speed-up 2.25\n"), "\(text)")
    }

    @Test func `a map compares the named algorithms with synchronous SGD`() throws {
        let line = "advise " + slow.replacing("1Mbps", with: "1Mbps-2Mbps") + " --algorithm diloco --json map"
        #expect(try workspace.relaxed(line).output.contains("not convergence"))
        try expectNumbers(
            workspace.text("map"), ["places.0.exactSeconds": 48.1 / 4, "places.1.exactSeconds": 24.1 / 4])
        #expect(try workspace.text("map").contains("diloco:period=128,fragments=8"))
    }

    @Test func `a long period evens out random times`() throws {
        let (record, _) = try advice(
            "--parameters 100 --compute 1s --workers 2 --latency 0 --transfer-per-mb 0 --codec-time none "
                + "--straggler exponential:1 --algorithm diloco:period=32")
        // The mean factor is 2. The larger of two means of 32 draws exceeds it by about 1 / sqrt(32 pi).
        #expect(abs(try #require(record.candidates[0].slowedBy) - 2.1) < 0.05)
    }

    @Test func `with data, diloco pays for the average that ends its last period`() throws {
        try workspace.write("data", sampleRows(240))
        let (record, text) = try advice(
            "data --workers 2 --batch-size 1 --epochs 1 --compute 1ms --latency 1s --codec-time none --runs 1 --details"
        )
        let local = record.tiers[2]
        let best = local.candidates[try #require(local.advised)]
        let period = try #require(Double(best.algorithm.trimmingPrefix("diloco:period=")), "\(text)")
        let (steps, seconds) = (try #require(best.iterationsToTarget), try #require(best.predictedSeconds))
        // Two workers swap their models in one latency.
        #expect(abs(seconds - (steps * 1e-3 + (steps / period).rounded(.up))) < 1e-4)
        #expect(text.contains("Advice: \(best.algorithm)"), "\(text)")
    }

    @Test(arguments: [
        ("--parameters 9 --algorithm hogwild", "a candidate for 8 workers: gradient-aggregation, dsgd"),
        ("--parameters 9 --algorithm fedavg", "found fedavg, expected a candidate"),
        ("--parameters 9 --algorithm scaffold", "found scaffold, expected a candidate"),
        ("--parameters 9 --algorithm csgd,fedbuff", "found fedbuff, expected a candidate"),
        ("--parameters 9 --algorithm dilco", "diloco"), ("--parameters 9 --algorithm diloco:period=0", "period"),
        ("--gradient-megabytes 1 --model-megabytes 2 --algorithm csgd", "cannot be combined with --algorithm"),
    ])
    func `an algorithm that cannot be compared is refused`(options: String, fragment: String) throws {
        try expectRefusal("advise --compute 1ms \(options)", in: workspace, [fragment])
    }
}
