import Experiments
import Foundation
import Measurement
import Platform
import Reporting
import Testing

/// The answer and the tables of a study's output, for given speeds and rows.
@Suite struct StudyScreenTests {
    private let template: RunRecord

    init() throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
        let options = "--algorithm asgd --workers 2 --epochs 1 --repeats 2 --clock virtual --compute 1ms"
        _ = try workspace.relaxed("staleness data \(options) --json record")
        var run = try RunRecords.runs(in: workspace.folder.path + "/record")[0]
        run.exchange?.clock = "native"
        run.settings.options = nil
        run.lossTables = []
        template = run
    }

    /// A result whose speed-up varies by the factor `noise`, and which needs `rows` times the rows of one worker.
    private func race(speedUp: Double, noise: Double = 1, rows: Double = 1, isBound: Bool = false) -> RaceResult {
        var race = RaceResult()
        race.target = RaceTarget(loss: 0.4763, isOnTestRows: true, isSample: true, isGiven: false)
        race.single = RowsToTarget(rows: [164_000], isLowerBound: false, isReplayed: false, stepSize: 1)
        race.own = RowsToTarget(rows: [164_000 * rows], isLowerBound: isBound, isReplayed: false, stepSize: 1)
        race.singleSpeeds = [1e7, 1e7, 1e7]
        race.ownSpeeds = [1 / noise, 1, noise].map { 1e7 * speedUp * $0 }
        race.toleratedDelay = ToleratedDelay(tau: 1_234, isLowerBound: false, standardError: 271)
        return race
    }

    private func records(_ counts: [Int], alternative: RaceResult) -> [RunRecord] {
        ["asgd", "hogwild"].flatMap { algorithm in
            counts.map { workers in
                var run = template
                run.settings.algorithm = algorithm
                run.settings.workers = workers
                run.race = race(speedUp: workers == 1 ? 1 : 0.4)
                if workers == 1 { run.repeats = [] }
                if algorithm == "hogwild" { run.exchange = nil }
                let recorder = StalenessRecorder()
                recorder.record(UInt64(workers - 1), count: 80)
                recorder.record(UInt64(workers - 1) / 2, count: 40)
                run.staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
                if algorithm == "hogwild" && workers == counts.last {
                    run.rival = RivalResult(algorithm: "hogwild:layout=frequent", race: alternative)
                }
                return run
            }
        }
    }

    /// The default output and its details in one line.
    private func answer(_ records: [RunRecord]) -> String {
        let report = StudyReport(records)
        return (report.text + StudyDetails(report).firstTables).split(whereSeparator: \.isWhitespace).joined(
            separator: " ")
    }

    @Test func `the answer begins with what is decided, and says what would decide the rest`() {
        let sharing = "Sharing one model is slower than one worker: at best, 2 workers of asgd take 2.50 times as long."
        let replicas = "2 workers of hogwild:layout=frequent"
        let undecided = "\(sharing) It is undecided whether \(replicas) reach the target sooner than one, because their"
        var cutShort = race(speedUp: 1.2, noise: 1.3)
        cutShort.lacksTrials = true
        let cases = [
            (
                race(speedUp: 1.8, rows: 1.2),
                "\(replicas) reach the target first, 1.50 times sooner than one worker. \(sharing)"
            ),
            (
                race(speedUp: 1.8, rows: 3.6),
                "\(sharing) hogwild:layout=frequent is slower than one worker: 2 workers take 2.00 times as long."
            ),
            (race(speedUp: 1.03, noise: 1.01), "\(sharing) \(replicas) take as long as one worker, within 10 percent."),
            (race(speedUp: 1.04, noise: 1.05), "\(sharing) \(replicas) take as long as one worker, within 20 percent."),
            (
                race(speedUp: 1.2, noise: 1.3),
                "\(undecided) speed varied too much between its timings. To decide it, repeat the study on an idle machine."
            ),
            (cutShort, "\(undecided) speed varied too much between its timings. A larger --budget may decide it."),
            (race(speedUp: 1.8, rows: 1.2, isBound: true), "\(undecided) longest runs ended before the target."),
            (race(speedUp: 1.8, rows: 3.6, isBound: true), "2 workers take over 2 times as long."),
        ]
        for (alternative, text) in cases {
            let answer = answer(records([1, 2], alternative: alternative))
            #expect(answer.contains(text), "\(answer)")
            #expect(answer.contains("The best single worker (asgd) needs 164,000 rows and 16.4 ms for it."))
            #expect(!["rival", "excess loss", "?", " line"].contains(where: answer.contains), "\(answer)")
        }
    }

    @Test(arguments: [1.8, 1.2]) func `a study of two cores fits a small screen, with the answer first`(speedUp: Double)
    {
        var runs = records([1, 2], alternative: race(speedUp: speedUp, noise: 1.1))
        runs += runs.prefix(2).map { run in
            var run = run
            run.settings.algorithm = "ad-psgd"
            return run
        }
        let report = StudyReport(runs)
        #expect(report.text.lineCount < 23 && report.text.hasPrefix(report.answer), "\(report.text)")
        #expect(report.answer.contains("one worker") && report.text.contains(template.settings.objective))
        #expect(report.text.components(separatedBy: "█").count > 3 && !report.text.contains("tau averages"))
    }

    @Test func `a longer study repeats its answer, with tau at the largest N`() {
        let report = StudyReport(records([1, 2, 4, 8, 16], alternative: race(speedUp: 1.8)))
        #expect(report.text.hasPrefix(report.answer))
        #expect(
            report.text.hasSuffix("hogwild at N = 16: tau averages 12.3, p99 15\n" + report.answer), "\(report.text)")
    }

    @Test func `the table of gains compares all with the best single worker`() {
        var runs = records([1, 2], alternative: race(speedUp: 1.8, noise: 1.1, rows: 1.2))
        for index in [0, 1] {
            runs[index].race?.singleSpeeds = [5e6, 5e6, 5e6]
            runs[index].race?.ownSpeeds = Array(repeating: index == 0 ? 5e6 : 2e6, count: 3)
        }
        let rows = [
            "asgd 1 0.50x 1.00x 2.00x later 2 0.20x 1.00x 5.00x later",
            "hogwild 1 1.00x 1.00x best single worker 2 0.40x 1.00x 2.50x later",
            "hogwild:layout=frequent 2 1.80x ± 0.10 1.20x undecided: 0.87x to 2.6x",
        ]
        #expect(answer(runs).contains(rows.joined(separator: " ")), "\(StudyReport(runs).text)")
        #expect(abs((StudyReport(runs).rows[1].speedOverBaseline ?? 0) - 0.2) < 1e-9)
    }

    @Test(arguments: [
        (1.3, 0.2, "1.3 ± 0.2"), (1_234, 271, "1,200 ± 300"), (10.4, 0.62, "10.4 ± 0.6"), (21, 140, "20 ± 140"),
    ])
    func `the tolerated tau has the digits that its error supports`(tau: Double, error: Double, text: String) {
        var runs = records([1, 2], alternative: RaceResult())
        for index in runs.indices {
            runs[index].race?.toleratedDelay = ToleratedDelay(tau: tau, isLowerBound: false, standardError: error)
        }
        #expect(answer(runs).contains("delays of tau = \(text) double the rows needed"))
        #expect(StudyDetails(StudyReport(runs)).tables.contains(" \(text)\n"))
    }

    @Test(arguments: [(0.3, nil, true), (0.3, "10%", false), (0.05, nil, false)] as [(Double, String?, Bool)])
    func `noisy test rows get the advice to hold rows out`(noise: Double, holdOut: String?, isAdvised: Bool) {
        var runs = records([1, 2], alternative: RaceResult())
        runs[1].race?.own?.seeds = 8
        runs[1].race?.own?.resampledRows = [exp(-noise), 1, exp(noise)]
        for index in runs.indices { runs[index].identity?[.holdOut] = holdOut }
        #expect(answer(runs).contains("--hold-out 20%") == isAdvised)
    }

    @Test(arguments: [(0.4, nil, true), (1.6, nil, false), (0.4, "16,32", false)] as [(Double, String?, Bool)])
    func `the linear model of the flights points to the example if sharing loses`(
        speedUp: Double, hidden: String?, points: Bool
    ) {
        var runs = records([1, 2], alternative: RaceResult())
        runs[3].race = race(speedUp: speedUp)
        #expect(!answer(runs).contains("--hidden"))
        for index in runs.indices {
            runs[index].train.name = "/data/flights-late.train.libsvm.gz"
            runs[index].identity?[.hidden] = hidden
        }
        #expect(answer(runs).contains("study the default network") == points)
    }

    @Test(arguments: [
        (
            [26.0, 26, 26, 26, 27, 117, 117], "undecided: 1.50x or 0.50x",
            "of 26 ns between the cores. In 1 other timing, it was 120 ns. That multiplied the speed at N = 2 by 0.33 (asgd)."
        ),
        (
            [26, 26, 117, 117, 117, 118, 117], "undecided: 0.50x or 1.50x",
            "of 120 ns between the cores. In 1 other timing, it was 26 ns. That multiplied the speed at N = 2 by 3.0 (asgd)."
        ),
        ([26, 26, 26, 26, 26, 26, 30], "1.50x sooner", "of 26 ns between the cores."),
        // The last probes have waited for a core.
        ([26, 26, 26, 26, 27, 240_000, 240_000], "1.50x sooner", "of 26 ns between the cores."),
        (
            [26, 117, 26, 117, 26, 117, 26], "undecided",
            "was 26 ns to 120 ns. The speeds mix"
        ),
    ]) func `if the cores are moved, the more frequent distance counts`(probes: [Double], cell: String, note: String) {
        let runs = timed(probes.dropFirst().map { $0 < 50 ? 1.5 : 0.5 }, between: probes)
        #expect(answer(runs).contains(cell) && answer(runs).contains(note), "\(answer(runs))")
    }

    /// One and two workers of `asgd`, with a speed-up for each round. `probes` has the nanoseconds of a cache line
    /// before the first round, and after each.
    private func timed(_ speedUps: [Double], between probes: [Double]) -> [RunRecord] {
        var runs = Array(records([1, 2], alternative: RaceResult()).prefix(2))
        for index in runs.indices {
            runs[index].race?.singleSpeeds = speedUps.map { _ in 1e7 }
            runs[index].race?.ownSpeeds = speedUps.map { index == 0 ? 1e7 : 1e7 * $0 }
            runs[index].race?.lineSpans = zip(probes, probes.dropFirst()).map {
                LineSpan(beforeSeconds: 1e-9 * $0, afterSeconds: 1e-9 * $1)
            }
        }
        return runs
    }

    @Test(arguments: [(1.02, 1.01, "same, within 10%"), (0.97, 1.05, "same, within 20%")])
    func `a tie has no direction`(speedUp: Double, noise: Double, cell: String) {
        let runs = records([1, 2], alternative: race(speedUp: speedUp, noise: noise))
        #expect(answer(runs).contains("1.00x \(cell)") && !answer(runs).contains("undecided"), "\(answer(runs))")
        #expect(StudyReport(runs).alternatives[0].verdict == "same")
    }

    @Test(arguments: [0.8, 1.04, 1.5]) func `an undecided result shows an interval around 1`(speedUp: Double) throws {
        let runs = records([1, 2], alternative: race(speedUp: speedUp, noise: 1.2))
        let shown = try #require(answer(runs).firstMatch(of: #/undecided: ([\d.]+)x to ([\d.]+)x/#))
        let row = StudyReport(runs).alternatives[0]
        let (low, high) = (try #require(row.soonerIntervalLow), try #require(row.soonerIntervalHigh))
        #expect(low < 1 && high > 1 && row.verdict == "undecided")
        #expect(abs((Double(shown.1) ?? 0) / low - 1) < 0.03 && abs((Double(shown.2) ?? 0) / high - 1) < 0.03)
    }

    @Test(arguments: [(2.0, "sooner", false), (1.1, "sooner", false), (0.9, "undecided", true)])
    func `another distance leaves a verdict open only if it reverses it`(moved: Double, verdict: String, isNamed: Bool)
    {
        let runs = timed([1.5, 1.5, 1.5, 1.5, 1.2, moved], between: [26, 26, 26, 26, 26, 117, 117])
        let row = StudyReport(runs).rows[1]
        #expect(row.verdict == verdict && (row.soonerAtOtherLatency != nil) == isNamed)
        let both = "their speed-up was 1.50x at a cache-line latency of 26 ns, and 0.90x at 120 ns."
        #expect(answer(runs).contains(both) == isNamed, "\(answer(runs))")
    }

    /// The other distance doubles the speed. The interval of the rows spans a factor of 1.7 or of 8.
    @Test(arguments: [(0.1, "because their speed-up was 1.20x at"), (0.4, "because the rows that they need vary")])
    func `the advice names the largest doubt`(noise: Double, text: String) {
        var runs = timed([1.2, 1.2, 1.2, 1.2, 1.8, 2.4], between: [117, 117, 117, 117, 117, 26, 26])
        runs[1].race?.own?.seeds = 8
        runs[1].race?.own?.resampledRows = [exp(-noise), 1, exp(noise)]
        #expect(answer(runs).contains(text), "\(answer(runs))")
    }

    @Test(arguments: [(1.8, "are"), (1.52, "may be")]) func `if sharing pays, that comes before a better alternative`(
        speedUp: Double, verb: String
    ) {
        var runs = records([1, 2], alternative: race(speedUp: speedUp))
        runs[3].race = race(speedUp: 1.5)
        let own = "2 workers of hogwild on one shared model reach the target 1.50 times sooner than one worker."
        #expect(answer(runs).contains("\(own) 2 workers of hogwild:layout=frequent \(verb) better still"))
    }

    @Test(arguments: [true, false]) func `a straggler that missed its factor is reported`(isOff: Bool) {
        var runs = records([1, 2], alternative: RaceResult())
        runs[3].add(AlgorithmFigure("stragglerFactor", 9.4, text: "worker 0 had a factor of 9.4", isRemark: isOff))
        #expect(answer(runs).contains("hogwild at N = 2: worker 0 had a factor of 9.4") == isOff)
    }

    @Test func `an uncertain lead does not hide a clear one`() {
        var runs = records([1, 2], alternative: race(speedUp: 3, noise: 3))
        runs[1].race = race(speedUp: 1.5)
        #expect(answer(runs).contains("2 workers of asgd reach the target 1.50 times sooner"))
        #expect(answer(runs).contains("2 workers of hogwild:layout=frequent may be better."))
        runs[3].rival = RivalResult(algorithm: "hogwild:layout=frequent", race: race(speedUp: 1.2, noise: 3))
        #expect(!answer(runs).contains("may be better"))
    }

    @Test(arguments: [(19.5, true), (10, false)])
    func `the answer is the fewer workers, unless more are clearly better`(
        speedUp: Double, isClose: Bool
    ) {
        var runs = records([1, 16, 24, 32], alternative: race(speedUp: 1))
        runs[1].race = race(speedUp: speedUp, noise: 1.05)
        runs[2].race = race(speedUp: speedUp + 0.2, noise: 1.05)
        runs[3].race = race(speedUp: 20, noise: 1.05)
        #expect(answer(runs).contains("32 workers of asgd reach the target first") != isClose)
        #expect(answer(runs).contains("16 workers of asgd reach the target 19") == isClose)
        #expect(answer(runs).contains("32 workers of asgd are not clearly better.") == isClose)
    }

    @Test func `the README shows the columns of the study`() throws {
        let file = URL(fileURLWithPath: #filePath).appendingPathComponent("../../../../README.md").standardized
        var runs = records([1, 2], alternative: race(speedUp: 1))
        for index in runs.indices { runs[index].staleness.overlap = runs[index].staleness.all }
        let screen = StudyReport(runs).text
        let headings = try [String(contentsOf: file, encoding: .utf8), screen].map { text in
            text.matches(of: #/\n +N  .*/#).map { $0.0.split(separator: " ") }
        }
        #expect(headings[0] == headings[1] && headings[1].count == 2)
    }

    @Test(arguments: [2, 8]) func `the tolerated tau becomes an N only where tau is N - 1`(workers: Int) {
        var runs = records([1, workers], alternative: RaceResult())
        for index in runs.indices {
            runs[index].staleness = template.staleness
            runs[index].race?.toleratedDelay = ToleratedDelay(tau: 1, isLowerBound: false)
        }
        #expect(answer(runs).contains("asgd has that tau near N = 2.") == (workers == 2))
    }

    @Test func `uneven delays give no N, although their mean is N - 1`() {
        let recorder = StalenessRecorder()
        recorder.record(0, count: 90)
        recorder.record(10, count: 10)
        var runs = records([1, 2], alternative: RaceResult())
        for index in runs.indices {
            runs[index].repeats = []
            runs[index].figures = AlgorithmFigures()
            runs[index].race = race(speedUp: 1)
            runs[index].race?.toleratedDelay = ToleratedDelay(tau: 1, isLowerBound: false)
            runs[index].staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
        }
        #expect(StudyReport(runs).rows.last?.meanTau == 1)
        #expect(answer(runs).contains("tau = 1 double the rows needed."))
    }

    @Test(arguments: [
        (1e7, "(asgd) needs 164,000 rows and 16.4 ms"), (2e7, "frequent) needs 164,000 rows and 8.20 ms"),
    ])
    func `the single worker of an alternative can be the best one`(speed: Double, text: String) {
        var alternative = race(speedUp: 1)
        alternative.singleSpeeds = [speed, speed, speed]
        #expect(answer(records([1, 2], alternative: alternative)).contains(text))
    }

    @Test func `the error of the rows needed comes from resamples that both configurations share`() throws {
        var alternative = race(speedUp: 1, rows: 2)
        alternative.own?.seeds = 5
        alternative.own?.resampledRows = [2 * exp(-0.1), 6, 10 * exp(0.1)]
        var runs = records([1, 2], alternative: alternative)
        runs[0].race?.single?.resampledRows = [1, 3, 5]
        let error = try #require(StudyReport(runs).alternatives[0].rowsNeededStandardError)
        #expect(abs(error - 2 * 0.1 * (5.0 / 4).squareRoot()) < 1e-9)
    }

    @Test(arguments: [2, 8, 64, 128])
    func `a study with every note has each N and its histogram, in 80 columns`(cores: Int) {
        let counts = (0...7).map { 1 << $0 }.filter { $0 <= cores }
        var runs = records(counts, alternative: race(speedUp: 1.2, noise: 1.3))
        for index in runs.indices {
            let workers = runs[index].settings.workers
            runs[index].loadOfOthers = 0.6
            runs[index].unfinished = "the study was interrupted"
            runs[index].staleness.takesTurns = workers == cores
            runs[index].settings.stepSize = "\(0.125 / Double(workers))*linear"
            runs[index].defaults = ChosenDefaults(
                cores: 2, hasAutomaticAlgorithm: false,
                shortening: .init(epochs: 1, epochParts: 16 * workers))
        }
        runs[1].race?.own = nil
        runs[1].race?.omission = RaceResult.noTime
        let text = StudyReport(runs).text
        let lines = text.split(separator: "\n")
        #expect(lines.allSatisfy { $0.count <= 80 }, "\(text)")
        #expect(
            ["undecided", "other programs", "interrupted", "took turns", "no time"].allSatisfy(answer(runs).contains))
        func workers(_ line: Substring) -> Int? { line.firstMatch(of: #/^\w* +(\d+)\*? /#).flatMap { Int($0.1) } }
        // Both the usual tau and half of it have a bar.
        let drawn = lines.filter { $0.contains(/▄+ *█/) }.compactMap(workers)
        #expect(drawn == counts.dropFirst().flatMap { [$0, $0] }, "\(text)")
        let gains = lines.drop { !$0.contains("rows per second") }.prefix { !$0.contains("tau averages") }.compactMap(
            workers)
        #expect(gains == counts + counts + [cores], "\(text)")
    }

    @Test func `the answer says if the budget has stopped the seeds`() {
        var runs = records([1, 2], alternative: RaceResult())
        runs[3].race?.own?.seeds = 8
        #expect(!answer(runs).contains("rest on"))
        runs[3].race?.chosenSeeds = 32
        #expect(answer(runs).contains("rest on 8 seeds. An error of 10% needs up to 32 seeds, and a larger --budget."))
    }

    @Test func `an alternative that was only timed leaves no doubt`() throws {
        var runs = records([1, 2, 4], alternative: race(speedUp: 3))
        var slower = race(speedUp: 1.5)
        (slower.own, slower.omission) = (nil, RaceResult.notFastest)
        runs[4].rival = RivalResult(algorithm: "hogwild:layout=frequent", race: slower)
        let report = StudyReport(runs)
        #expect(
            report.alternatives.map(\.workers) == [2, 4]
                && report.alternatives.map { $0.sooner != nil } == [false, true])
        #expect(report.text.contains("not tested; faster at other N"))
        #expect(!report.text.contains("unknown") && !answer(runs).contains("may be better"))
    }

    @Test func `the error of the rows needed includes that of the interpolation`() throws {
        var alternative = race(speedUp: 1, rows: 2)
        alternative.own?.seeds = 8
        alternative.own?.resampledRows = [2, 2, 2]
        alternative.own?.interpolationError = 0.05
        var runs = records([1, 2], alternative: alternative)
        for index in runs.indices { runs[index].race?.single?.resampledRows = [1, 1, 1] }
        let row = StudyReport(runs).alternatives[0]
        let error: Double = try #require(row.rowsNeededStandardError) / #require(row.rowsNeeded)
        #expect(abs(error - 0.05) < 1e-9)
    }
}
