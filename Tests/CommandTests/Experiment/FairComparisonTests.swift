import Foundation
import Testing

/// Defaults and tuning must not silently reverse the result of a comparison.
@Suite struct FairComparisonTests {
    private let workspace = try! Workspace()

    @Test(arguments: [
        "rows --algorithm diloco \(Self.virtual) --workers 4 --batch-size 256", "rows --algorithm sgd",
        "table --label price --ignore class --algorithm sgd",
    ])
    func `the last loss is that of all rows, and sampled points are marked`(line: String) throws {
        try workspace.write("rows", sampleRows(12_000).replacing("\n", with: " 21:1 22:1 23:1 24:1\n"))
        try workspace.write(
            "table",
            "x0,x1,x2,x3,x4,x5,x6,x7," + tableRows(9_000).dropLast().replacing("\n", with: "\n1,2,3,4,5,6,7,8,") + "\n")
        let train = "train \(line) --epochs 2"
        let (sampled, whole) = (
            try workspace.runs(train)[0], try workspace.runs("\(train) --evaluations-per-epoch 1")[0]
        )
        let points: [[String: Any]] = try #require(sampled["points"])
        #expect(points.map { $0["sampledRows"] != nil } == [true, true, false])
        for key in ["loss", "accuracy", "r2"] {
            #expect(sampled.lastPoint[key] as? Double == whole.lastPoint[key] as? Double)
        }
        let output = try workspace.relaxed(train + " --json run.json").output
        #expect(output.matches(of: /~\d/).count == 2 && output.contains(/~\s+marks/))
        #expect(try workspace.relaxed("report run.json --figure loss-epochs --out loss.csv").code == 0)
        let marks = try workspace.text("loss.csv").split(separator: "\n").map { $0.split(separator: ",").last }
        #expect(marks == ["sampled", "true", "true", "false"])
    }

    @Test func `tuning keeps a given form of schedule for all algorithms`() throws {
        try workspace.write("data", sampleRows(200))
        let train = "train data --workers 2 --epochs 1 \(Self.virtual) --algorithm asgd,dsgd --tune step-size"
        let steps = try workspace.runs(train + " --step-size auto*cosine").map { $0.text("settings.stepSize") }
        #expect(steps.count == 2 && steps.allSatisfy { $0.hasSuffix("*cosine") }, "\(steps)")
        try expectRefusal(train + " --step-size 0.1*cosine", in: workspace, ["such as auto*cosine"])
    }

    @Test(arguments: [
        ("gradient-aggregation,asgd --bandwidth 1Mbps", "--dense-messages and asgd:servers=4"),
        ("gradient-aggregation,asgd --bandwidth 1Mbps --dense-messages", "asgd:servers=4"),
        ("dsgd,gradient-aggregation --bandwidth 1Mbps", "--dense-messages"),
        ("gradient-aggregation,asgd:servers=4 --bandwidth 1Mbps --dense-messages", ""),
        ("gradient-aggregation,asgd --bandwidth 100Gbps", ""),
    ])
    func `defaults for messages that change the times stand beside the verdict`(options: String, remedy: String) throws
    {
        try workspace.write("data", (0..<40).map { "\($0 % 2) \(1 + $0 % 2):1 \(3 + 10 * $0):1\n" }.joined())
        let outcome = try workspace.relaxed(
            "train data --workers 4 --epochs 1 --batch-size 2 \(Self.virtual) --json runs.json --algorithm \(options)")
        #expect(outcome.code == 0, "\(outcome.errors)")
        for output in [outcome.output, try workspace.relaxed("report runs.json --out -").output] {
            let text = output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            #expect(text.contains("nequal messages") == !remedy.isEmpty, "\(outcome.output)")
            #expect(remedy.isEmpty || text.contains("; try \(remedy)"), "\(outcome.output)")
        }
    }

    @Test func `each codec of an algorithm has its own remark`() throws {
        try workspace.write("data", sampleRows(200))
        let list = "choco-sgd:codec=identity,choco-sgd:codec=sign"
        let output = try workspace.relaxed("train data --workers 4 --epochs 1 \(Self.virtual) --algorithm \(list)")
            .output
        #expect(
            output.contains("identity: the consensus step is 1.0") && output.contains("sign: the consensus step is 0."),
            "\(output)")
    }

    @Test func `the CSV of a report has the time to a loss`() throws {
        try workspace.write("data", sampleRows(200))
        let train = "train data --workers 2 --epochs 2 --batch-size 10 --latency 0 --transfer-per-mb 0 --clock virtual"
        #expect(
            try workspace.relaxed(
                "\(train) --algorithm dsgd --sweep compute=1ms,3ms --evaluations-per-epoch 1 --json r"
            ).code == 0)
        #expect(try workspace.relaxed("report r --target-loss 0.693 --out t.csv").code == 0)
        let lines = try workspace.text("t.csv").split(separator: "\n").map {
            $0.split(separator: ",", omittingEmptySubsequences: false).dropLast(3).last
        }
        #expect(lines[0] == "secondsToLoss")
        #expect(lines.dropFirst().map { $0.flatMap { Double($0) }.map { ($0 * 1e3).rounded() } } == [10, 30])
    }

    private static let virtual = "--clock virtual --compute 1ms"

    @Test func `a comparison shows step sizes that differ, and warns only if no pilot suits its question`() throws {
        try workspace.write("data", sampleRows(200))
        let train =
            "train data --workers 2 --epochs 1 --batch-size 8 \(Self.virtual) --algorithm signed-momentum,dsgd,adam"
        let steps = try workspace.runs(train).map { $0.text("settings.stepSize") }
        #expect(Set(steps).count == 3)
        for more in ["", " --details", " --seeds 2 --details", " --sweep l2=0,0.1"] {
            let output = try workspace.relaxed(train + more).output
            #expect(
                steps.allSatisfy(output.contains) || more.contains("sweep") && output.contains("step size"), "\(output)"
            )
            #expect(!output.contains("compares fairly"), "\(output)")
        }
        let race = "\(train) --target-loss 0.6"
        for more in ["--step-size 0.01", "--tune step-size"] {
            #expect(try !workspace.relaxed("\(race) \(more)").output.contains("compares fairly"))
        }
        #expect(try workspace.relaxed(race + " --json runs.json").output.contains("compares fairly"))
        let page = try workspace.relaxed("report runs.json --out -").output
        #expect(page.contains("compares fairly") && steps.allSatisfy { page.contains(">\($0)<") })
    }

    @Test(arguments: [("identity", 1), ("sign", 0.47), ("top-k:fraction=0.1", 0.28)])
    func `the consensus step follows the codec and the graph`(codec: String, onRing: Double) throws {
        try workspace.write("data", sampleRows(200) + "+1 600:1\n")
        let train = "train data --workers 8 --epochs 1 --batch-size 8 \(Self.virtual) --codec \(codec) --algorithm"
        let steps: [Double] = try workspace.runs("\(train) choco-sgd,deep-squeeze,choco-sgd:weights=lazy")
            .compactMap { $0["exchange.consensusStep"] }
        #expect(steps.count == 3 && steps[0] == steps[1] && abs(steps[0] - onRing) < 0.02, "\(steps)")
        // Lazy weights halve what a worker gives to its neighbours.
        #expect(abs((1 / steps[2] - 1) - (1 / steps[0] - 1) / 2) < 1e-5)
    }

    @Test func `with an exact codec, compressed gossip on sorted rows ends like dsgd`() throws {
        try workspace.write("data", sampleRows(400))
        let train = "train data --workers 8 --batch-size 8 --partition sorted \(Self.virtual) --algorithm"
        let losses = try workspace.runs("\(train) dsgd,choco-sgd:codec=identity,deep-squeeze:codec=identity")
            .compactMap { $0.lastPoint["loss"] as? Double }
        #expect(losses.count == 3 && losses.allSatisfy { abs($0 - losses[0]) < 1e-4 }, "\(losses)")
    }

    @Test(arguments: [
        ("rennala-sgd --workers 4", 4.0), ("minibatch-sgd --batch-size 2", 2), ("minibatch-sgd --batch-size 3", 3),
    ])
    func `the mean of B rows has B times the automatic step of one`(algorithm: String, rows: Double) throws {
        try workspace.write("data", sampleRows(200))
        func step(_ algorithm: String) throws -> Double {
            let run = try workspace.runs("train data --epochs 1 --step-size auto --algorithm \(algorithm)")[0]
            let text = run.text("settings.stepSize")
            return try #require(Double(text.prefix { $0 != "*" }))
        }
        #expect(try abs(step(algorithm) / step("sgd") - rows) < 0.01)
    }
}
