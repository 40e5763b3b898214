import Measurement
import Testing

@testable import Reporting

/// Tests which runs and rows `report` joins into one series, and how it names the series.
@Suite struct SeriesTests {
    private func run(seed: UInt64, _ change: (inout RunRecord) -> Void = { _ in }) -> RunRecord {
        var run = record(seed: seed)
        change(&run)
        return run
    }

    private func series(_ files: [RunRecord]...) throws -> [String] {
        try figures(files: files.enumerated().map { ("\($0)/run.json", try file($1)) }).groups
            .map { "\($0.label): \($0.runs.count)" }
    }

    @Test func `other step sizes in files of one name are series of their own, in figures and their tables`() throws {
        let files = try ["0.1", "0.2", "0.4"].map { step in
            ("\(step)/run.json", try file((1...3).map { run(seed: $0) { $0.settings.stepSize = step } }))
        }
        let figures = try figures(files: files)
        #expect(figures.groups.map(\.algorithm) == ["sgd, step-size 0.1", "sgd, step-size 0.2", "sgd, step-size 0.4"])
        #expect(figures.groups.map(\.runs.count) == [3, 3, 3])
        #expect(figures.stalenessTail.csv.hasSuffix("\"sgd, step-size 0.4\",1,3,2,2000\n"))
    }

    @Test func `any other setting, and other data of the same name, make another series`() throws {
        let changes: [(String, (inout RunRecord) -> Void)] = [
            ("batch-size 8", { $0.settings.batchSize = 8 }), ("l2 0.5", { $0.settings.l2 = 0.5 }),
            ("no-intercept", { $0.settings.intercept = false }), ("model-in old", { $0.modelIn = "old" }),
            ("lock spin", { $0.settings.algorithmSettings = ["lock": "spin"] }),
            ("aggregate krum", { $0.settings.options = ["aggregate": "krum"] }),
            ("nonzeros 10", { $0.train.nonzeros = 10 }),
        ]
        for (name, change) in changes {
            let found = try series([run(seed: 1)], [run(seed: 2, change)])
            #expect(found.count == 2 && found.last == "sgd, \(name), N = 1: 1")
        }
    }

    @Test func `exchanges that differ make another series, even if their networks round to the same name`() throws {
        let first = try knownRun()
        let momentum = try knownRun { ($0.settings.seed, $0.exchange!.momentum) = (1, 0.5) }
        #expect(
            try series([first], [momentum]) == [
                "asgd sign, momentum 0.9, N = 2: 1", "asgd sign, momentum 0.5, N = 2: 1",
            ])
        let latency = try knownRun { ($0.settings.seed, $0.exchange!.latencySeconds) = (1, 50.01e-6) }
        #expect(try series([first], [latency]).count == 2)
    }

    @Test func `seeds in several files are one series, unless they repeat a seed`() throws {
        let runs = (1...2).map { seed in
            run(seed: seed) {
                $0.settings.options = ["seed": "\(seed)", "json": "\(seed).json", "model-out": "\(seed)"]
            }
        }
        #expect(try series([runs[0]], [runs[1]]) == ["sgd, N = 1: 2"])
        let repeated = try series(runs, runs)
        #expect(repeated.count == 2 && repeated[1].hasSuffix("/1/run.json), N = 1: 2"))
    }

    @Test func `defaults that depend on N or the algorithm split no series, but options do`() throws {
        func sweep(_ algorithm: String, _ steps: [Int: String], _ options: [String: String] = [:]) -> [RunRecord] {
            steps.sorted { $0.key < $1.key }.map { workers, step in
                run(seed: 1) {
                    ($0.settings.algorithm, $0.settings.workers) = (algorithm, workers)
                    ($0.settings.stepSize, $0.settings.options) = (step, options)
                }
            }
        }
        let (asgd, hogwild) = (sweep("asgd", [2: "0.2", 4: "0.1"]), sweep("hogwild", [2: "0.3"]))
        #expect(try series(asgd, hogwild) == ["asgd, N = 2: 1", "asgd, N = 4: 1", "hogwild, N = 2: 1"])
        #expect(
            try series(asgd, sweep("asgd", [8: "0.5"], ["step-size": "0.5"])) == [
                "asgd, step-size default, N = 2: 1", "asgd, step-size default, N = 4: 1",
                "asgd, step-size 0.5, N = 8: 1",
            ])
    }

    @Test func `seeds with different schedules of evaluations are averaged at equal epochs`() throws {
        let often = record(losses: [1, 0.75, 0.5])
        var seldom = record(losses: [1, 0.75, 0.25], seed: 2)
        seldom.points.remove(at: 1)
        (seldom.keptPoint, seldom.epochsPerEvaluation) = (1, 2)
        let points = try figures([often, seldom]).groups[0].curvePoints(.epochs, \.loss)
        #expect(points.map(\.x) == [0, 2] && points.map(\.y) == [1, 0.375])
    }

    /// A record of `bench collectives` as older versions wrote it: the rates come from the mean, twice the median.
    private func bench(_ sizes: [Double], seconds: Double) -> String {
        let rows = sizes.map { bytes in
            """
            {"algorithm": "ring", "workers": 4, "bytes": \(bytes), "seconds": {"p50Seconds": \(seconds)},
             "algorithmBytesPerSecond": \(bytes / seconds / 2), "busBytesPerSecond": \(0.75 * bytes / seconds),
             "copyBytesPerSecond": \(7e9 / seconds), "predictedSeconds": \(seconds + 1)}
            """
        }
        return "{\"schema\": 1, \"rows\": [\(rows.joined(separator: ", "))]}"
    }

    private func curves(_ figure: Figure) -> [String] {
        figure.curves.map { "\($0.label): " + $0.points.map { "\($0.y)" }.joined(separator: " ") }
    }

    @Test func `each bench record has its own series, and bus bandwidth comes from the median`() throws {
        let files = [("a", bench([4e9, 8e9], seconds: 2)), ("b", bench([4e9, 8e9], seconds: 4))]
        let benches = try figures(files: files).benches
        #expect(
            curves(benches[0]) == [
                "ring, N = 4 (a): 2.0 2.0", "ring, N = 4 (a), predicted: 3.0 3.0", "ring, N = 4 (b): 4.0 4.0",
                "ring, N = 4 (b), predicted: 5.0 5.0",
            ])
        #expect(
            curves(benches[1]) == [
                "ring, N = 4 (a): 3.0 6.0", "memcpy (a): 3.5 3.5", "ring, N = 4 (b): 1.5 3.0", "memcpy (b): 1.75 1.75",
            ])
    }

    @Test func `a sweep that one record has twice does not double back`() throws {
        let figure = try figures(files: [("a", bench([4e9, 8e9, 4e9, 8e9], seconds: 2))]).benches[1]
        #expect(curves(figure) == ["ring, N = 4: 3.0 6.0", "memcpy: 3.5 3.5", "ring, N = 4 #2: 3.0 6.0"])
    }

    @Test func `codecs and mailboxes have their own rates`() throws {
        let text = """
            {"schema": 1, "rows": [
             {"codec": "sign", "bytes": 8, "encodeBytesPerSecond": 2e9, "decodeBytesPerSecond": 3e9, "copyBytesPerSecond": 5e9},
             {"mailbox": "window", "bytes": 77e9, "bytesPerSecond": 1e9, "seconds": {"p50Seconds": 11}, "copyBytesPerSecond": 13e9}]}
            """
        #expect(
            try figures(files: [("a", text)]).benches.map(curves) == [
                ["window: 11.0"], ["window: 7.0", "memcpy: 13.0"], ["sign: 2.0", "memcpy: 5.0"],
                ["sign: 3.0", "memcpy: 5.0"],
            ])
    }
}
