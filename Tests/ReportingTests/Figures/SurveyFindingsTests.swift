import Foundation
import Measurement
import Platform
import Testing

@testable import Reporting

/// The findings of a made-up survey of 192 cores.
@Suite struct SurveyFindingsTests {
    /// Seed 1 has the values `tau`, and seed 2 has twice as much.
    private func runs(_ algorithm: String, tau: (Int) -> UInt64, gain: (Int) -> Double?) -> [RunRecord] {
        [1, 8, 64, 128, 192].flatMap { workers in
            [UInt64(1), 2].map { seed in
                var run = record(algorithm, seed: seed)
                let recorder = StalenessRecorder()
                // The median, p90, p99, p99.9 and the maximum all differ.
                let counts: [UInt64: UInt64] = [1: 700, 3: 270, 7: 25, 9: 4, 11: 1]
                for (factor, count) in counts { recorder.record(seed * tau(workers) * factor, count: count) }
                run.staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
                (run.settings.workers, run.settings.cpus) = (workers, Array(0..<workers))
                run.speedUp = RunRecord.SpeedUp(inUpdatesPerSecond: 1)
                run.speedUp?.loss = 1
                run.speedUp?.inRowsPerSecond =
                    gain(workers).map { workers == 1 ? 1 : $0 * (seed == 1 ? 1 / 1.1 : 1.1) } ?? 20
                if gain(workers) == nil { run.speedUp?.ownLoss = 1 }
                return run
            }
        }
    }

    private func report(
        load: Double = 0, gains: [Int: Double] = [1: 1, 8: 4, 64: 12, 128: 12.3], collectives: [JSONObject]? = nil
    ) throws
        -> ReportFigures
    {
        let all =
            runs("hogwild", tau: { UInt64($0 / 4) }, gain: { 1 / Double($0).squareRoot() })
            + runs("asgd", tau: { UInt64($0 / 3) }, gain: { _ in nil })
            + runs("hogwild:layout=auto", tau: { _ in 1 }, gain: { gains[$0] })
        let times: [(String, Int, Double)] = [
            ("direct", 64, 3e-6), ("direct", 1 << 22, 9e-3), ("ring-allreduce", 64, 6e-5),
            ("ring-allreduce", 1 << 22, 2e-3),
        ]
        let rows: [JSONObject] =
            times.map { ["algorithm": $0, "workers": 192, "bytes": $1, "seconds": ["p50Seconds": $2]] }
            + [("bf16", 2_048, 1.5e9), ("sign", 128, 2.5e9)].map {
                ["codec": $0, "bytes": 4_096, "encodedBytes": $1, "breakEvenBytesPerSecond": $2]
            }
        let distances: [JSONObject] = [("same-cache", 2.5e-8), ("other-socket", 2e-7)].map {
            ["distance": $0, "pairs": 9, "minimumSeconds": 1e-8, "p50Seconds": $1, "maximumSeconds": 1e-6]
        }
        let seconds = (0..<8).map { a in (0..<8).map { a == $0 ? 0 : a / 4 == $0 / 4 ? 2.5e-8 : 2e-7 } }
        let latency: JSONObject = ["cpus": Array(92..<100), "seconds": seconds, "byDistance": distances]
        var facts = SurveyFacts(try Topology.ofThisMachine(), workers: 192, budgetSeconds: 60)
        facts.loadOfOthers = load
        var survey = SurveyRecord(facts)
        let part: JSONObject = ["runs": all, "rows": collectives ?? rows, "latency": latency]
        try survey.add(Array(JSONOutput.text(of: part).utf8), of: .init(name: "all", command: "relaxed", seconds: 1))
        let text = try JSONOutput.text(of: HeadedRecord(environment: RunEnvironment(seed: nil), body: survey))
        return try ReportFigures([StoredRecord(Array(text.utf8), name: "survey.json")])
    }

    @Test(arguments: [("equal", "a tie with"), ("undecided", "undecided against")])
    func `collectives without a winner are a tie or undecided`(standing: String, words: String) throws {
        let rows: [JSONObject] = [("direct", 3e-6), ("ring-allreduce", 3.1e-6)].map {
            ["algorithm": $0, "workers": 4, "bytes": 64, "seconds": ["p50Seconds": $1], "standing": standing]
        }
        let texts = try report(collectives: rows).findings.map(\.text)
        #expect(
            texts.contains("The fastest AllReduce of 4 workers is direct for 64 B (3 us; \(words) ring-allreduce)."))
    }

    @Test func `each finding has the figures of the record`() throws {
        let findings = try report().findings
        let prices = ["asgd", "hogwild", "hogwild:layout=auto"].map {
            "With 192 workers, \($0) ends at a training loss that differs from one worker's by less than 0.01%."
        }
        #expect(
            findings.map(\.text) == [
                "With 192 workers, a gradient of hogwild on one shared model misses 125 ± 42 finished updates on average (tau). Writes that are still in flight do not count. Under asgd, whose lock allows none, it misses 166 ± 55.",
                "Use 64 workers for hogwild:layout=auto, the default of relaxed train: they train 12 ± 1 times as many rows per second as one, and reach its loss.",
                "The tau of hogwild has a median of 96, a 99th percentile of 672 and a maximum of 1,056.",
                prices.joined(separator: " "),
                "The fastest AllReduce of 192 workers is direct for 64 B (3 us) and ring-allreduce for 4.00 MiB (2 ms).",
                "A codec saves time on links slower than this, in Gbit/s: 20.0 for sign, 12.0 for bf16.",
                "A cache line passes from core to core in 25.0 ns within an L3 and 200 ns between sockets.",
            ])
        #expect(findings.map(\.figures.count) == [2, 1, 1, 0, 1, 1, 1])
        #expect(findings[0].figures[0].name == "staleness-histogram")
        let curve = try #require(findings[1].figures[0].curves.first { $0.label == "hogwild:layout=auto" })
        #expect(curve.points.map(\.x) == [1, 8, 64, 128, 192] && abs(curve.points[1].y - 4) < 1e-12)
        // The logarithms of the seeds are log(1.1) above and below their mean, which is then the standard error.
        for (point, gain) in zip(curve.points.dropFirst(), [4, 12, 12.3]) {
            #expect(abs((point.low ?? 0) - (1 - log(1.1)) * gain) < 1e-9)
            #expect(abs((point.high ?? 0) - (1 + log(1.1)) * gain) < 1e-9)
        }
    }

    @Test func `the tables of the page have the values of the findings`() throws {
        let page = try report().surveyPage(command: "").html
        let cells = [
            "mean tau": "125 ± 42", "speed-up": "12x ± 1", "median tau": "96", "p99 tau": "672", "max tau": "1,056",
        ]
        for (column, value) in cells { #expect(page.contains("data-column=\"\(column)\">\(value)<"), "\(column)") }
    }

    @Test func `one worker is advised if more gain nothing`() throws {
        #expect(
            try report(gains: [1: 1, 8: 0.3, 64: 0.5]).findings[1].text.hasSuffix(
                "at best, 64 workers train 0.50 ± 0.05 times as many rows per second."))
        #expect(
            try report(gains: [1: 1]).findings[1].text
                == "Use 1 worker for hogwild:layout=auto, the default of relaxed train, on these data: more do not reach its loss."
        )
    }

    @Test func `a busy machine is named before the findings`() throws {
        #expect(try report(load: 0.05).warnings.isEmpty)
        let busy = try report(load: 0.67)
        for text in [busy.surveyText, try busy.surveyPage(command: "").html] {
            let warning = try #require(text.firstRange(of: "cannot be trusted: other programs took 67"))
            #expect(warning.upperBound < text.firstRange(of: "With 192 workers")!.lowerBound)
        }
    }
}
