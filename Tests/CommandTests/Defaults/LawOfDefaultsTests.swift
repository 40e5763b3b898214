import Experiments
import Foundation
import Testing
import Training

/// With default settings every algorithm learns, and neither its name nor its rivals make it worse.
struct LawOfDefaultsTests {
    private let workspace = try! Workspace()
    private static let clock = "--clock virtual --compute 1ms"

    /// Rows with an age, an income and a share, whose units differ by five orders of magnitude.
    private static func mixedUnits(_ count: Int) -> String {
        (0..<count).map { row in
            let age = 18 + row * 37 % 63
            let income = 20_000 + row * 7_919 % 60_000
            let share = Double(row * 53 % 101) / 100
            let score = Double(age - 50) / 10 + 4 * (share - 0.5) + Double(income - 50_000) / 20_000
            let noise = Double(row * 29 % 17 - 8) / 4
            return "\(score + noise > 0 ? 1 : -1) 1:\(age) 2:\(income) 3:\(share)\n"
        }.joined()
    }

    /// By how much each run of the command beats the best constant prediction.
    private func gains(_ line: String) throws -> [Double] {
        try workspace.runs("train \(line)").map { run in
            try #require(run["constantLoss"]) - #require(run.lastPoint["loss"] as? Double)
        }
    }

    @Test func `default options get a pilot on an own problem, too`() throws {
        let problem = FixedGradients(.tiny)
        var options = TrainingOptions(try Algorithm(parsing: "gradient-aggregation"), for: problem, workers: 1)
        #expect(RunRequest(problem: problem, workers: 1, options: options).pilotsStepSize)
        options.stepSize = StepSize(0.1)
        #expect(!RunRequest(problem: problem, workers: 1, options: options).pilotsStepSize)
    }

    @Test(arguments: Algorithm.builtIn.map { $0.facts.name })
    func `every algorithm gets most of the gain that it gets when tuned`(name: String) throws {
        let facts = try Algorithm(parsing: name).facts
        try workspace.write("rows", sampleRows(1_024))
        let isSimulated = facts.options.contains(.clock) && facts.name != "hogwild"
        for workers in isSimulated && !facts.isSerial ? [3, 8] : [1] {
            let line = "rows --algorithm \(facts.name) --workers \(workers) \(isSimulated ? Self.clock : "")"
            let usual = try workspace.runs("train \(line)")[0]
            let constant: Double = try #require(usual["constantLoss"])
            let gain = try constant - #require(usual.lastPoint["loss"] as? Double)
            let epochs: Int = try #require(usual["settings.epochs"])
            let tuned = try gains("\(line) --epochs \(epochs) --tune step-size:trials=8,by=training")[0]
            #expect(tuned > 0.1 && gain > 0.8 * tuned, "N = \(workers): \(gain) of \(tuned)")
        }
    }

    @Test(arguments: ["hogwild --workers 1", "asgd --workers 4 \(clock)", "dsgd \(clock)", "gd"])
    func `naming an algorithm keeps the scaling and the gain`(algorithm: String) throws {
        try workspace.write("rows", Self.mixedUnits(1_500))
        let usual = try gains("rows --hold-out 5 --workers 1")[0]
        let named = try gains("rows --hold-out 5 --algorithm \(algorithm)")[0]
        #expect(usual > 0.2 && named > 0.95 * usual, "\(named) of \(usual)")
    }

    @Test(arguments: [("--step-size auto", true), ("--step-size 1e-10", false), ("--l2 0.01", false)])
    func `only a number as the step size or a penalty keeps the units`(option: String, isScaled: Bool) throws {
        try workspace.write("rows", Self.mixedUnits(500))
        let gain = try gains("rows --algorithm sgd \(option)")[0]
        #expect(isScaled ? gain > 0.2 : gain < 0.05, "\(gain)")
    }

    @Test(arguments: ["sgd,hogwild --workers 1", "asgd,rennala-sgd --workers 4 \(clock)"])
    func `a rival's batch size spoils no other algorithm`(list: String) throws {
        try workspace.write("rows", sampleRows(4_000))
        let alone = try gains("rows --algorithm \(list)")
        let joined = try gains(
            "rows --algorithm \(list.replacing(" --workers", with: ",gradient-aggregation --workers"))")
        #expect(zip(alone, joined).allSatisfy { $1 > 0.95 * $0 }, "\(alone) against \(joined)")
    }

    @Test(arguments: ["hogwild", "asgd", "minibatch-sgd"])
    func `auto grows with the batch size, up to the step size of the full gradient`(algorithm: String) throws {
        try workspace.write("rows", sampleRows(400))
        func auto(_ options: String) throws -> Double {
            let run = try workspace.runs("train rows --workers 1 --epochs 1 --step-size auto --algorithm \(options)")[0]
            return try #require(Double(run.text("settings.stepSize")))
        }
        let single = try auto("\(algorithm) --batch-size 1")
        #expect(try abs(auto("\(algorithm) --batch-size 4") / single - 4) < 0.01)
        #expect(try auto("\(algorithm) --batch-size 64") == auto("gd"))
    }

    @Test func `a comparison with pilots is close to a tuned one, and names no winner by a hair`() throws {
        try workspace.write("rows", sampleRows(6_000))
        let line = "rows --algorithm slow-momentum,gradient-aggregation,dsgd --epochs 5 \(Self.clock)"
        let output = try workspace.relaxed("train \(line) --seeds 2").output
        #expect(!output.contains("can change the ranking") && !output.contains("it wins"), "\(output)")
        let shortfalls = try zip(gains("\(line) --tune step-size"), gains(line)).map(-)
        #expect(shortfalls.allSatisfy { $0 < 0.007 }, "\(shortfalls)")
    }
}
