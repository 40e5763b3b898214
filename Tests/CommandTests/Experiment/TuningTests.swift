import Foundation
import Testing

/// `--tune step-size` and `--target-accuracy`.
@Suite struct TuningTests {
    private let workspace: Workspace
    private let train = "train data --epochs 2 --workers 2 --batch-size 8 --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(128))
    }

    @Test(arguments: ["dsgd", "asgd"]) func `no step size of a grid beats the tuned one`(algorithm: String) throws {
        let line = "\(train) --algorithm \(algorithm) --seeds 2"
        func loss(_ runs: [StoredRun]) -> Double {
            runs.map { $0.lastPoint["loss"] as? Double ?? .infinity }.reduce(0, +) / 2
        }
        let sizes = (-1...5).flatMap { ["\(exp2(Double($0)))", "\(exp2(Double($0)))*cosine"] }
        let grid = try workspace.runs("\(line) --step-size \(sizes.joined(separator: ","))")
        let best = try #require(Dictionary(grouping: grid) { $0.text("settings.stepSize") }.values.map(loss).min())
        let tuned = try workspace.runs("\(line) --tune step-size:by=training")
        let step = tuned[0].text("settings.stepSize")
        #expect(loss(tuned) <= best && tuned[1].text("settings.stepSize") == step)
        #expect(try loss(workspace.runs("\(line) --step-size \(step)")) == loss(tuned))
        #expect(abs((trials(tuned[0]).compactMap { $0["meanObjective"] as? Double }.min() ?? 0) - loss(tuned)) < 1e-12)
        #expect(tuned[0].text("settings.options.tune") == "step-size:by=training")
        #expect(tuned[0].text("settings.options.step-size") == "-")
    }

    @Test func `tuning does not shorten the runs`() throws {
        let line = "train data --workers 2 --clock virtual --compute 1ms --algorithm dsgd"
        let epochs = try ["", "--tune step-size"].map {
            try workspace.runs("\(line) \($0)")[0]["settings.epochs"] as Int?
        }
        #expect(epochs == [20, 20])
    }

    private func trials(_ run: StoredRun) -> [[String: Any]] { run["tuning.trials"] ?? [] }

    @Test func `a budget of trials holds for all, and a given schedule or step size stays`() throws {
        let runs = try workspace.runs("\(train) --algorithm dsgd,asgd,csgd:step-size=0.3 --tune step-size:trials=5")
        #expect(runs.map { trials($0).count } == [5, 5, 0] && runs[2].text("settings.stepSize") == "0.3")
        let kept = try workspace.runs("\(train) --algorithm dsgd --step-size auto*0.5^epoch --tune step-size")[0]
        #expect(Set(trials(kept).map { $0["schedule"] as? String }) == ["auto*0.5^epoch"])
        try expectRefusal("\(train) --algorithm dsgd --tune step-size:trials=0", in: workspace, ["trials"])
    }

    @Test(arguments: ["step-size", "step-size:by=training"]) func `test rows do not affect the choice`(tune: String)
        throws
    {
        try workspace.write(
            "wrong",
            sampleRows(128).replacing("+1 ", with: "x ").replacing("-1 ", with: "+1 ").replacing("x ", with: "-1 "))
        let trials = try ["data", "wrong --early-stop 1", "wrong --target-loss 0.01"].map {
            self.trials(try workspace.runs("\(train) --algorithm dsgd --tune \(tune) --test \($0)")[0]).map {
                $0["objective"] as? Double
            }
        }
        #expect(trials[0].count > (tune.hasSuffix("training") ? 8 : 4) && trials[0] == trials[1])
        // A target is judged by the training rows.
        #expect((trials[0] == trials[2]) == tune.hasSuffix("training"))
    }

    @Test func `each point of a sweep has a step size of its own`() throws {
        try workspace.write("real", regressionRows(400))
        let runs = try workspace.runs(
            "train real --objective squared --epochs 1 --algorithm delayed-sgd --sweep law=constant:0,constant:32 --tune step-size"
        )
        let steps: [Double] = runs.compactMap { $0["tuning.stepSize"] }
        #expect(steps.count == 2 && steps[0] > 4 * steps[1], "\(steps)")
    }

    @Test func `a run stops when it has the target accuracy`() throws {
        let line = "\(train) --algorithm dsgd --epochs 6 --evaluations-per-epoch 2"
        let points: [[String: Any]] = try #require(try workspace.runs(line)[0]["points"])
        let accuracies = points.compactMap { $0["accuracy"] as? Double }
        let target = try #require(accuracies.prefix(6).max())
        let place = try #require(accuracies.firstIndex(of: target))
        let run = try workspace.runs("\(line) --target-accuracy \(target)")[0]
        #expect(place > 0 && run.text("status") == "targetReached" && run["targetAccuracy"] == target)
        #expect(run["secondsToTarget"] == run.lastPoint["seconds"] as? Double)
        #expect(run["epochsToTarget"] ?? .infinity <= Double(place) * 0.5)
        #expect(run.lastPoint["accuracy"] as? Double ?? 0 >= target)
        #expect(try workspace.relaxed("\(line) --target-accuracy 1").output.contains(/target\s+not\s+reached/))
        try expectRefusal("\(line) --objective squared --target-accuracy 0.9", in: workspace, ["predicts classes"])
        try expectRefusal("\(line) --target-accuracy 90", in: workspace, ["at most 1"])
    }

    @Test func `one algorithm with several seeds prints its tuned step size`() throws {
        let line = "\(train) --algorithm dsgd --seeds 2 --tune step-size:trials=3"
        let step = try workspace.runs(line)[0].text("settings.stepSize")
        #expect(try workspace.relaxed(line).output.contains("tuned step size \(step) "))
    }
}
