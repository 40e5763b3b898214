import Foundation
import Testing

/// What researchers do with the staleness of hogwild: log it, repeat a trial, and let the step size depend on it.
@Suite struct HogwildResearchTests {
    private struct Run: Decodable {
        struct Point: Decodable { let loss: Double? }
        struct Counts: Decodable {
            let histogram: [[Int]]
        }
        let updates: Int
        let points: [Point]
        let staleness: Counts
    }

    let workspace = try! Workspace()

    init() throws { try workspace.write("data", sampleRows(700)) }

    private func run(_ options: String) throws -> Run {
        try decode(Run.self, workspace.relaxed("train data --step-size 0.05 \(options) --json -").output)
    }

    @Test(arguments: ["--workers 1", "--workers 3", "--workers 2 --batch-size 4 --optimizer adam"])
    func `the log of updates has the tau of the run`(options: String) throws {
        let trained = try run("--algorithm hogwild --epochs 2 --update-log log.csv \(options)")
        struct Log: Decodable { let runs: [Run] }
        let read = try decode(Log.self, workspace.relaxed("staleness --log log.csv --json -").output).runs[0]
        #expect(read.updates == trained.updates && read.staleness.histogram == trained.staleness.histogram)
        #expect(try run("--algorithm delayed-sgd:law=trace:log.csv --epochs 1").updates == 700)
    }

    @Test(arguments: ["hogwild:layout=per-core", "hogwild --staleness off", "hogwild --staleness-every 9"])
    func `a log needs one model and all time stamps`(options: String) throws {
        try expectRefusal(
            "train data --workers 2 --update-log l --algorithm \(options)", in: workspace, ["--update-log"])
    }

    @Test(arguments: [1, 37, 1_000], ["", "--order shuffled", "--batch-size 8", "--optimizer adam", "--compute 1us"])
    func `each worker makes exactly the steps`(steps: Int, options: String) throws {
        #expect(
            try run("--algorithm hogwild:layout=shared --workers 3 --steps \(steps) \(options)").updates == 3 * steps)
    }

    @Test func `the steps of two epochs give the model of two epochs`() throws {
        let line = "train data --algorithm hogwild --workers 1 --order shuffled --step-size 0.3*linear --json -"
        let losses = try ["--steps 1400", "--epochs 2"].map {
            try decode(Run.self, workspace.relaxed("\(line) \($0)").output).points.last?.loss
        }
        #expect(losses[0] != nil && losses[0] == losses[1])
    }

    @Test(arguments: ["", "--batch-size 4", "--optimizer adam", "--hidden 4"])
    func `a table of factors scales the steps of hogwild`(options: String) throws {
        try workspace.write("half", "0,0.5\n")
        let line = "train data --workers 1 --epochs 1 --json - \(options) --algorithm hogwild"
        let losses = try [":step=table:half --step-size 0.02", " --step-size 0.01", " --step-size 0.02"].map {
            try #require(decode(Run.self, workspace.relaxed(line + $0).output).points.last?.loss)
        }
        #expect(abs(losses[0] - losses[1]) < 0.01 * abs(losses[2] - losses[1]))
    }

    @Test func `with a constant delay, delayed-sgd has a constant factor`() throws {
        try workspace.write("factors", "0,0.25\n1,0.25\n4,1\n")
        let line = "train data --epochs 1 --json - --algorithm delayed-sgd:law=constant:"
        let losses = try [
            "3,step=table:factors --step-size 0.5", "3 --step-size 0.125", "3,step=delay-adaptive --step-size 0.125",
        ].map { try decode(Run.self, workspace.relaxed(line + $0).output).points.last?.loss }
        #expect(losses[0] != nil && Set(losses).count == 1)
    }

    @Test func `a padded worker ends with the gradient in which its time ran out`() throws {
        #expect(try run("--algorithm hogwild --workers 1 --compute 20ms --max-seconds 0.01").updates == 1)
    }
}
