import CommandOptions
import Foundation
import TestSupport
import Testing
import Training

/// The default training with optimizers, and with options that only name their defaults.
struct OptimizerDefaultsTests {
    /// With all cases, the data come from five seeds.
    private static let seeds: [UInt64] = Array(
        1...(ProcessInfo.processInfo.environment["RELAXED_ALL_CASES"] == "1" ? 5 : 1))
    private let workspace = try! Workspace()

    // MARK: The pilot

    /// Each optimizer, its lazy form, and a momentum with which `auto` is far too large.
    private static let optimizers =
        OptimizerKind.builtIn.map(\.facts).flatMap {
            [$0.name] + ($0.hasSetting("lazy") ? ["\($0.name):lazy=yes"] : [])
        }
        + ["momentum:momentum=0.995,lazy=yes"]

    @Test(arguments: DailyFile.allCases, optimizers)
    func `a pilot keeps no step size that has diverged`(kind: DailyFile, optimizer: String) throws {
        for seed in Self.seeds {
            try workspace.write("rows", kind.rows(400, of: 2...21, seed: seed))
            let run = try workspace.runs(
                "train rows \(kind.format) \(kind.model) --optimizer \(optimizer) --workers 1 --epochs 3 --seed \(seed)"
            )[0]
            let trials = try #require(run["pilot.trials", as: [[String: Double]].self])
            let chosen = run["pilot.stepSize"] ?? trials.first?["stepSize"]
            #expect(trials.contains { $0["stepSize"] == chosen && $0["heldOutLoss"] != nil }, "\(trials)")
            let losses = try #require(run["points", as: [[String: Any]].self]).compactMap { $0["loss"] as? Double }
            #expect(run.text("status") == "completed" && losses[losses.count - 1] < losses[0], "\(losses)")
        }
    }

    @Test func `lazy momentum on ratings gets a step size below auto`() throws {
        #expect(Self.optimizers.count >= 10)
        _ = try workspace.relaxed("data generate ratings --users 200 --items 100 --ratings 8000 --out rows")
        let run = try workspace.runs("train rows --factors 4 --hold-out 5 --workers 1 --optimizer momentum:lazy=yes")[0]
        let auto = try #require(run["pilot.trials", as: [[String: Double]].self]?.first)
        #expect(auto["heldOutLoss"] == nil && run["pilot.stepSize"] ?? 1 < (auto["stepSize"] ?? 0) / 2)
    }

    // MARK: Named defaults

    /// The default of each option that has one with a name. A value that begins with `=` is a key of the default run.
    private static let defaults: [String: String] = [
        "header": "auto", "l2": "=settings.l2", "intercept": "", "workers": "1", "epochs": "=settings.epochs",
        "batch-size": "=settings.batchSize", "step-size": "pilot", "seed": "1", "seeds": "1",
        "order": "=settings.order",
        "optimizer": "sgd", "momentum": "0", "weight-decay": "0", "warm-up": "0", "warm-up-steps": "0",
        "evaluations-per-epoch": "1", "train-loss": "ends", "gradient-norm": "never", "placement": "physical-first",
        "staleness": "sampled", "collective": "direct", "aggregate": "mean", "start": "equal",
        "clock": "native", "straggler": "none",
    ]

    private static let exceptions: [(reason: String, names: [String])] = [
        ("naming it is the way to choose one", ["algorithm"]),
        (
            "it describes the file or the model, and the kinds of file cover it",
            [
                "format", "label", "separator", "decimal", "columns", "array", "test-array", "test-label",
                "standardise", "encoding", "objective", "activation", "factors", "dense-share",
            ]
        ),
        (
            "it needs another clock, which selects the algorithm",
            ["latency", "bandwidth", "ports", "codec-time", "fetch-time", "update-time", "ranks-per-process", "jobs"]
        ),
    ]

    @Test func `the list has every option whose help names a default`() {
        let named = Options.all.map(\.facts).filter {
            $0.verbs.contains(.train) && $0.help(for: .train).contains("Default")
        }
        let missing = Set(named.map(\.name)).subtracting(Self.defaults.keys).subtracting(
            Self.exceptions.flatMap(\.names))
        // The default of the partition has no name, and the other two are not about training.
        #expect(missing.subtracting(["partition", "sparse", "axis-end"]) == [])
    }

    @Test(arguments: [DailyFile.linear, .network, .hashed, .ratings])
    func `naming a default selects no other algorithm`(kind: DailyFile) throws {
        for seed in Self.seeds {
            try workspace.write("rows", kind.rows(100, of: 2...21, seed: seed))
            let job = "train rows \(kind.format) \(kind.model) --workers 1"
            let usual = try workspace.runs(job)[0]
            for (name, value) in Self.defaults.sorted(by: <) + [("optimizer", "sgd:momentum=0")] {
                // Only tables have a header, and ratings and networks have biases instead of an intercept.
                if name == "header" && kind == .linear || name == "intercept" && [.ratings, .network].contains(kind) {
                    continue
                }
                let key = String(value.dropFirst())
                let text = value.hasPrefix("=") ? usual[key, as: NSNumber.self]?.stringValue ?? usual.text(key) : value
                let run = try workspace.runs("\(job) --\(name) \(text)")[0]
                #expect(run.text("settings.algorithm") == usual.text("settings.algorithm"), "\(name)")
                // A named optimizer keeps the pilot from adding momentum, and the mean of a server rounds differently.
                if kind == .network && ["optimizer", "momentum", "aggregate"].contains(name) { continue }
                let ratio = (run.lastPoint["loss"] as? Double ?? 0) / (usual.lastPoint["loss"] as? Double ?? 0)
                #expect(abs(ratio - 1) < 1e-3, "\(name): \(ratio)")
            }
        }
    }

    @Test func `a default that is swept gets the algorithm of the other values`() throws {
        try workspace.write("rows", sampleRows(100))
        let runs = try workspace.runs("train rows --workers 1 --epochs 1 --sweep momentum=0,0.5")
        #expect(runs.map { $0.text("settings.algorithm") } == ["gradient-aggregation", "gradient-aggregation"])
    }

    @Test(arguments: [("momentum:lazy=yes", "shared"), ("nesterov:lazy=yes", "shared"), ("momentum", "own")])
    func `workers share lazy momentum`(optimizer: String, state: String) throws {
        try workspace.write("rows", sampleRows(100))
        let run = try workspace.runs("train rows --algorithm hogwild --workers 2 --epochs 1 --optimizer \(optimizer)")
        #expect(run[0].text("optimizerState") == state)
    }
}
