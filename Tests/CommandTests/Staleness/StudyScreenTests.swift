import Foundation
import Measurement
import Reporting
import Testing

@testable import Command

/// The answer and the size of a study's output, for given speeds and rows.
@Suite struct StudyScreenTests {
    private let template: RunRecord

    init() throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
        let options = "--algorithm asgd --workers 2 --epochs 1 --pairs 2 --clock virtual --compute 1ms"
        _ = try workspace.relaxed("staleness data \(options) --json record")
        var run = try RunRecords.runs(in: workspace.folder.path + "/record")[0]
        run.exchange = nil
        run.settings.options = nil
        run.lossTables = []
        template = run
    }

    /// A line whose speed-up varies by the factor `noise`, and which needs `rows` times the rows of one worker.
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

    private func records(_ counts: [Int], rival: RaceResult) -> [RunRecord] {
        ["asgd", "hogwild"].flatMap { algorithm in
            counts.map { workers in
                var run = template
                run.settings.algorithm = algorithm
                run.settings.workers = workers
                run.race = race(speedUp: workers == 1 ? 1 : 0.4)
                if workers == 1 { run.pairs = [] }
                if algorithm == "hogwild" && workers == counts.last {
                    run.rival = RivalResult(algorithm: "hogwild:layout=frequent", race: rival)
                }
                return run
            }
        }
    }

    private func answer(_ records: [RunRecord]) -> String {
        StalenessFindings(records).sentences.joined(separator: " ")
    }

    @Test func `the rival can win, lose, or leave the answer open`() {
        let cases = [
            (
                race(speedUp: 1.8, rows: 1.2),
                "2 workers of hogwild:layout=frequent reach the target first, 1.50 times sooner"
            ),
            (race(speedUp: 1.8, rows: 3.6), "first; 2 workers of hogwild:layout=frequent take 2.00 times as long."),
            (race(speedUp: 1.2, noise: 1.3), "It is undecided"),
            (race(speedUp: 0.3, noise: 3), "at N = 2 vary too much"),
            (race(speedUp: 0.25, noise: 2), "at N = 2 has too few runs"),
            (
                race(speedUp: 1.8, rows: 1.2, isBound: true),
                "some lines have no value, and the others lose to one worker"
            ),
            (race(speedUp: 1.8, rows: 4, isBound: true), "Of these lines, one worker of asgd reaches the target first"),
        ]
        for (rival, text) in cases {
            let answer = answer(records([1, 2], rival: rival))
            #expect(answer.contains(text), "\(answer)")
            #expect(answer.contains("needs 160,000 rows to reach the target (test loss 0.4763 on a sample)."))
            #expect(answer.contains("delays of tau = 1,200 ± 300 double the rows needed"))
        }
    }

    @Test func `an uncertain lead does not hide a clear one`() {
        var runs = records([1, 2], rival: race(speedUp: 3, noise: 3))
        runs[1].race = race(speedUp: 1.5)
        #expect(answer(runs).contains("2 workers of asgd reach the target 1.50 times sooner"))
        #expect(answer(runs).contains("2 workers of hogwild:layout=frequent may be better."))
        runs[3].rival = RivalResult(algorithm: "hogwild:layout=frequent", race: race(speedUp: 1.2, noise: 3))
        #expect(!answer(runs).contains("may be better"))
    }

    @Test(arguments: [(19.5, true), (10, false)]) func `the answer names fewer workers that may be as good`(
        speedUp: Double, isClose: Bool
    ) {
        var runs = records([1, 16, 32], rival: race(speedUp: 1))
        runs[1].race = race(speedUp: speedUp, noise: 1.05)
        runs[2].race = race(speedUp: 20, noise: 1.05)
        #expect(answer(runs).contains("32 workers of asgd reach the target first") != isClose)
        #expect(answer(runs).contains("16 workers of asgd may be as good.") == isClose)
    }

    @Test func `the README shows the columns of the study`() throws {
        let file = URL(fileURLWithPath: #filePath).appendingPathComponent("../../../../README.md").standardized
        let screen = StalenessDisplay.screen(
            records([1, 2], rival: race(speedUp: 1)), named: [], notes: 0, writesRecord: true)
        let headings = try [String(contentsOf: file, encoding: .utf8), screen].map { text in
            // These runs have neither test rows nor lost writes.
            try #require(text.firstMatch(of: #/\nN .*sooner.*/#)).0.split(separator: " ").filter {
                $0 != "lost" && $0 != "test"
            }
        }
        #expect(headings[0] == headings[1])
    }

    /// The runs have a tau of about 1.
    @Test(arguments: [2, 8]) func `the tolerated tau becomes an N only where tau is N - 1`(workers: Int) {
        var runs = records([1, workers], rival: RaceResult())
        for index in runs.indices { runs[index].race?.toleratedDelay = ToleratedDelay(tau: 1, isLowerBound: false) }
        #expect(answer(runs).contains("asgd has that tau at N = 2.") == (workers == 2))
    }

    @Test func `uneven delays give no N, although their mean is N - 1`() {
        let recorder = StalenessRecorder()
        recorder.record(0, count: 90)
        recorder.record(10, count: 10)
        var runs = records([1, 2], rival: RaceResult())
        for index in runs.indices {
            runs[index].pairs = []
            runs[index].figures = AlgorithmFigures()
            runs[index].race = race(speedUp: 1)
            runs[index].race?.toleratedDelay = ToleratedDelay(tau: 1, isLowerBound: false)
            runs[index].staleness = StalenessSummary(method: .exact, every: 1, recorders: [recorder])
        }
        #expect(StudyReport(runs).rows.last?.meanTau == 1)
        #expect(answer(runs).contains("tau = 1 double the rows needed."))
    }

    @Test(arguments: [1e7, 2e7]) func `a rival shows its single worker's speed if that is the baseline`(speed: Double) {
        var rival = race(speedUp: 1)
        rival.singleSpeeds = [speed, speed, speed]
        let text = StudyReport(records([1, 2], rival: rival)).text
        let heading = text.split(separator: "\n").first { $0.hasPrefix("rival") } ?? ""
        #expect(heading.hasSuffix(speed == 1e7 ? "batch size 1" : "; one worker: 20.0 M rows/s"), "\(text)")
    }

    @Test func `the error of the rows needed comes from resamples that both lines share`() throws {
        var rival = race(speedUp: 1, rows: 2)
        rival.own?.seeds = 5
        rival.own?.resampledRows = [2 * exp(-0.1), 6, 10 * exp(0.1)]
        var runs = records([1, 2], rival: rival)
        runs[0].race?.single?.resampledRows = [1, 3, 5]
        let error = try #require(StudyReport(runs).rivals[0].rowsNeededStandardError)
        #expect(abs(error - 2 * 0.1 * (5.0 / 4).squareRoot()) < 1e-9)
    }

    @Test(arguments: [([1, 2], 28), ([1, 2, 4, 8, 16, 32, 64, 128], 40)])
    func `an undecided study with every note fits on a screen`(counts: [Int], most: Int) {
        var runs = records(counts, rival: race(speedUp: 1.2, noise: 1.3))
        for index in runs.indices {
            let workers = runs[index].settings.workers
            runs[index].loadOfOthers = 0.6
            runs[index].settings.stepSize = "\(0.125 / Double(workers))*linear"
            runs[index].defaults = ChosenDefaults(
                cores: 2, hasAutomaticAlgorithm: false, version: "",
                shortening: .init(epochs: 1, epochParts: 16 * workers))
        }
        runs[1].race?.own = nil
        runs[1].race?.omission = RaceResult.noTime
        let text = StalenessDisplay.screen(runs, named: [], notes: 2, writesRecord: false)
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        #expect(2 + lines.count <= most && lines.allSatisfy { $0.count <= 80 }, "\(lines.count) lines:\n\(text)")
        #expect(["undecided", "other programs", "cut to", "rival"].allSatisfy(text.contains), "\(text)")
    }
}
