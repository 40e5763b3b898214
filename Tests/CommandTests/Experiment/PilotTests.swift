import Foundation
import Testing

/// `--step-size pilot`, and tuning by held-out rows. `Bench/Checks/Defaults` has larger data.
@Suite struct PilotTests {
    private let workspace = try! Workspace()

    /// Rows with one feature each, which decides the label. The step size `auto` hardly changes the weight of such a
    /// rare feature.
    private static func rareFeatures(_ rows: Range<Int>) -> String {
        rows.map { "\($0 % 2) \(1 + $0 % 100):0.3 101:\(Double($0) / 1e5)\n" }.joined()
    }

    /// Labels that the features do not predict, but that a model can memorise.
    private static func noise(_ rows: Range<Int>, seed: Int) -> String {
        rows.map { "\(($0 * $0 * seed + $0) % 211 % 2) \($0 + 1):1\n" }.joined()
    }

    private func gain(_ run: StoredRun) -> Double {
        1 - (run.lastPoint["loss"] as? Double ?? .nan) / (run["constantLoss"] ?? 0)
    }

    @Test(arguments: ["fedavg", "scaffold"]) func `one worker and its server get a pilot`(algorithm: String) throws {
        try workspace.write("rows", Self.rareFeatures(0..<400))
        let runs = try workspace.runs("train rows --algorithm \(algorithm) --workers 1 --epochs 2 --step-size pilot")
        #expect(runs[0].text("status") == "completed" && runs[0].json["pilot"] != nil)
    }

    @Test(arguments: ["rows --test test --standardise none", "table.csv --label class --ignore price --hold-out 5"])
    func `the plain command gains most of what is possible, and auto does not`(data: String) throws {
        try workspace.write("rows", Self.rareFeatures(0..<1_000))
        try workspace.write("test", Self.rareFeatures(1_000..<1_200))
        try workspace.write("table.csv", tableRows(400))
        let output = try workspace.relaxed("train \(data) --details --json run").output.split(
            whereSeparator: \.isWhitespace
        )
        .joined(separator: " ")
        let run = try StoredRun.all(in: workspace.text("run"))[0]
        #expect(gain(run) > 0.85)
        #expect(try gain(workspace.runs("train \(data) --step-size auto")[0]) < 0.8)
        let options = try #require(output.firstMatch(of: /to repeat:((?: --\S+ \S+)+)/), "\(output)").1
        let again = try workspace.runs("train \(data)\(options.replacing("'", with: ""))")[0]
        #expect(gain(again) == gain(run) && again.json["pilot"] == nil)
    }

    @Test(arguments: ["asgd", "dsgd", "fedavg", "signed-momentum"])
    func `a named algorithm gets a pilot, whatever the seed, the test rows and the jobs`(algorithm: String)
        throws
    {
        try workspace.write("rows", Self.rareFeatures(0..<400))
        try workspace.write("test", Self.noise(0..<50, seed: 3))
        let line =
            "train rows --algorithm \(algorithm) --workers 2 --batch-size 8 --epochs 2 --clock virtual --compute 1ms"
        let trials = try ["--jobs 1", "--jobs 3 --seed 5 --test test"].map { more -> [Double?] in
            let trials: [[String: Any]]? = try workspace.runs("\(line) \(more)")[0]["pilot.trials"]
            return (trials ?? []).map { $0["heldOutLoss"] as? Double }
        }
        #expect(trials[0].count > 1 && trials[0] == trials[1])
        #expect(try workspace.runs(line + " --step-size auto")[0].json["pilot"] == nil)
    }

    @Test func `a network gets momentum only if that helps, and if the user has left it open`() throws {
        var state: UInt64 = 1
        func draw() -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1
            return Int(state >> 57)
        }
        // In "close", the labels depend on the small difference of two columns, which plain SGD learns slowly.
        let rows = (0..<400).map { _ in (0..<12).map { _ in draw() } }
        try workspace.write("close.csv", rows.map { "\($0[0] % 2),\($0[1]),\($0[1] + $0[0] % 2 * 8)\n" }.joined())
        try workspace.write("noise.csv", rows.map { $0.map { "\($0 % 2)" }.joined(separator: ",") + "\n" }.joined())
        func run(_ options: String) throws -> StoredRun {
            try workspace.runs("train --label 1 --hidden 8 \(options)")[0]
        }
        let chosen = try run("close.csv")
        #expect(chosen["pilot.momentum"] == 0.9)
        let options = "--step-size \(chosen.text("settings.stepSize")) --epochs 20 --momentum 0.9 --nesterov"
        #expect(try gain(run("close.csv " + options)) == gain(chosen))
        let tuned = try run("close.csv --tune step-size")
        #expect(tuned["tuning.momentum"] == 0.9)
        let ofSeeds = try workspace.relaxed("train --label 1 --hidden 8 close.csv --tune step-size --seeds 2").output
        #expect(ofSeeds.replacing("\n  ", with: " ").contains("with Nesterov momentum 0.9"), "\(ofSeeds)")
        let ofTuned = options.replacing(chosen.text("settings.stepSize"), with: tuned.text("settings.stepSize"))
        #expect(try gain(run("close.csv " + ofTuned)) == gain(tuned))
        for other in try ["noise.csv", "close.csv --momentum 0", "close.csv --optimizer sgd"].map(run) {
            #expect(other["pilot.momentum", as: Double.self] == nil && gain(other) < gain(chosen))
        }
    }

    @Test func `repeated rows do not reward learning by heart`() throws {
        try workspace.write("rows", String(repeating: Self.noise(0..<200, seed: 3), count: 5))
        let run = try workspace.runs("train rows")[0]
        #expect(run["pilot.rows"] == 1_000 && run["pilot.stepSize", as: Double.self] == nil)
    }

    @Test func `a run that fails with the pilot's step size is repeated with auto`() throws {
        // The pilot's sample misses the rare long rows, on which a larger step size overshoots.
        let rows = (0..<8_000).map {
            $0 % 200 == 0 ? "1.5 3:62\n" : "\($0 % 2 * 2 - 1).5 1:\($0 % 2) 2:\(Double($0) / 1e5)\n"
        }
        try workspace.write("rows", rows.joined())
        let line = "train rows --objective squared --standardise none --workers 1 --epochs 1"
        let output = try workspace.relaxed(line + " --json run").output
        let run = try StoredRun.all(in: workspace.text("run"))[0]
        #expect(output.contains(/choice\s+failed/) && run["pilot.wasDiscarded"] == true)
        #expect(try gain(run) == gain(workspace.runs(line + " --step-size auto*0.3^epoch")[0]))
    }

    @Test func `staleness outgrows a step size that is far too small, unless it is given`() throws {
        try workspace.write("rare", Self.rareFeatures(0..<1_000))
        let line = "staleness rare --algorithm asgd --workers 1"
        let given = try workspace.runs(line + " --step-size auto")[0]
        let tuned = try workspace.runs(line)[0]
        #expect(given.text("settings.stepSize").hasPrefix("0.22") && given.json["tuning"] == nil)
        #expect(tuned.lastPoint["loss"] as? Double ?? 1 < 0.8 * (given.lastPoint["loss"] as? Double ?? 0))
    }

    @Test func `tuning does not overfit by default, and says so if the training loss makes it`() throws {
        try workspace.write("rows", Self.noise(0..<200, seed: 3))
        try workspace.write("test", Self.noise(0..<200, seed: 7))
        let line =
            "train rows --test test --algorithm sgd,minibatch-sgd --batch-size 2 --epochs 2 --json run --tune step-size"
        for (judge, overfits) in [(":by=training", true), ("", false)] {
            let head = try workspace.relaxed(line + judge).output.components(separatedBy: "-----")[0]
            #expect(head.contains("overfits") == overfits, "\(head)")
            #expect(try StoredRun.all(in: workspace.text("run")).allSatisfy { (gain($0) < -0.2) == overfits })
        }
    }

    @Test func `the search goes on where auto is too small to learn anything`() throws {
        try workspace.write("rows", Self.rareFeatures(0..<1_000))
        let run = try workspace.runs(
            "train rows --standardise none --batch-size 512 --no-intercept --workers 1 --optimizer adam")[0]
        let trials: [[String: Any]] = run["pilot.trials"] ?? []
        let losses = trials.compactMap { $0["heldOutLoss"] as? Double }
        #expect(losses[0] > 0.99 * (run["constantLoss"] ?? .infinity) && gain(run) > 0.8, "\(losses)")
        // Ever larger steps would lower the loss to 0, and saturate the model.
        #expect(losses.allSatisfy { $0 > 1e-10 }, "\(losses)")
    }
}
