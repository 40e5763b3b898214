import Foundation
import Testing

/// `--hidden` on rows that stay sparse: training, saving, predicting and training further.
@Suite struct SparseNetworkCommandTests {
    private let workspace = try! Workspace()
    private let fixed = "--algorithm hogwild --workers 1 --order sequential --step-size 0.05 --epochs 3"

    /// With a period in the rows, the pilot would hold out kinds of rows that it never trains on.
    private func scrambled(_ row: Int) -> Int { (row * row * 2_654_435_761) >> 13 }

    /// Two words per row, from `first` on. The label says whether just one of them is odd, so no linear model learns it.
    private func words(_ count: Int, first: Int = 0, value: Double = 1, label: (Bool) -> String = { $0 ? "1" : "-1" })
        -> String
    {
        (0..<count).map { row in
            let pair = scrambled(row) % 36
            let (a, b) = (pair % 6, pair / 6)
            return "\(label((a + b) % 2 == 1)) \(first + 1 + a):\(value) \(first + 11 + b):1\n"
        }.joined()
    }

    private func evaluation(_ line: String) throws -> [String: Double] {
        let record = try workspace.runs(line)[0]
        return try #require(record["evaluation", as: [String: Double].self])
    }

    @Test func `only the default training keeps a small file of texts sparse`() throws {
        try workspace.write("data", words(60, first: 2_000))
        #expect(try workspace.relaxed("train data --hidden 4 --workers 1").output.contains(" per row"))
        #expect(try !workspace.relaxed("train data --hidden 4 \(fixed)").output.contains(" per row"))
    }

    @Test func `the default training learns what no linear model can, and can be repeated`() throws {
        try workspace.write("data", words(1_500, first: 40_000))
        let outcome = try workspace.relaxed("train data --hidden 16 --workers 1 --json record")
        #expect(outcome.code == 0 && outcome.output.contains(" per row"), "\(outcome.errors)")
        let run = try StoredRun.all(in: workspace.text("record"))[0]
        #expect(run.lastPoint["accuracy"] as? Double == 1 && run.text("settings.algorithm") == "hogwild")
        let share = try #require(run["pilot.denseShare", as: Double.self])
        let options = "--algorithm hogwild --step-size \(run.text("settings.stepSize")) --dense-share \(share)"
        let again = try workspace.runs("train data --hidden 16 --workers 1 \(options)")[0]
        #expect(again.lastPoint["loss"] as? Double == run.lastPoint["loss"] as? Double)
    }

    @Test(arguments: ["", "--algorithm hogwild --step-size auto*linear"])
    func `tuning chooses the dense share, also for later seeds`(options: String) throws {
        try workspace.write("data", words(1_500, first: 40_000))
        let line = "train data --hidden 16 --workers 1 --epochs 3"
        try #require(try workspace.relaxed("\(line) \(options) --tune step-size --json record").code == 0)
        try #require(
            try workspace.relaxed("\(line) \(options) --tune step-size --json record --seeds 2 --resume").code == 0)
        let run = try StoredRun.all(in: workspace.text("record"))[1]
        let trials = try #require(run["tuning.trials", as: [[String: Any]].self])
        #expect(Set(trials.map { $0["denseShare"] as? Double }).count > 1)
        let share = try #require(run["tuning.denseShare", as: Double.self])
        let given = "--algorithm hogwild --step-size \(run.text("settings.stepSize")) --dense-share \(share) --seed 2"
        #expect(
            try workspace.runs("\(line) \(given)")[0].lastPoint["loss"] as? Double == run.lastPoint["loss"] as? Double)
    }

    @Test(arguments: ["", "--tune step-size", "--details"]) func `a comparison names its dense shares`(options: String)
        throws
    {
        try workspace.write("data", words(200))
        let output = try workspace.relaxed(
            "train data --sparse --hidden 4 --workers 1 --epochs 1 --algorithm sgd,asgd --json record \(options)"
        ).output
        let line = try #require(output.split(separator: "\n").first { $0.hasPrefix("--dense-share: ") }, "\(output)")
        for run in try StoredRun.all(in: workspace.text("record")) {
            let share = try #require(run["denseShare", as: Double.self])
            #expect(
                line.split(separator: ";").contains {
                    $0.contains("\(share) for") && $0.contains(" " + run.text("settings.algorithm"))
                })
        }
    }

    @Test(arguments: [
        (2_000, "--step-size 0.1", true), (100, "--step-size 0.1", false), (100, "--sparse", true),
        (2_000, "--standardise all", false),
    ])
    func `only a small dense copy is made`(rows: Int, options: String, staysSparse: Bool) throws {
        try workspace.write("data", words(rows, first: 9_000))
        let run = try workspace.runs("train data --hidden 1 \(options) --algorithm asgd --workers 1 --steps 1")[0]
        #expect(run["train.nonzeros"] == rows * (staysSparse ? 2 : 9_016))
    }

    @Test(arguments: ["1,-1", "3,0", "250.5,-70"], ["", "--standardise all"])
    func `dense and sparse rows give the same model file and predictions`(labels: String, scaling: String) throws {
        let names = labels.split(separator: ",").map(String.init)
        try workspace.write("data", words(200) { $0 ? names[0] : names[1] })
        let loss = labels.contains(".") ? "--objective squared" : ""
        let predictions = try ["", "--sparse"].map { storage in
            let scaled = storage.isEmpty || scaling.isEmpty ? "--standardise none" : scaling
            let run = try workspace.runs("train data --hidden 5,4 \(storage) \(scaled) \(loss) \(fixed) --model-out m")[
                0]
            let trained = try #require(run.lastPoint["loss"] as? Double)
            #expect(abs(try evaluation("predict m data --out p --write scores")["loss"]! / trained - 1) < 1e-5)
            return try workspace.text("p").split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
        }
        let areClose = zip(predictions[0], predictions[1]).allSatisfy { abs($0 - $1) < 1e-3 * max(1, abs($0)) }
        #expect(predictions[0].count == predictions[1].count && areClose == scaling.isEmpty)
    }

    @Test(arguments: ["--sparse", "--hash 64", "--hash 64 --positive dear"])
    func `a table keeps its columns and the names of its classes`(options: String) throws {
        try workspace.write("t.csv", tableRows(300))
        let run = try workspace.runs("train t.csv --label class --hidden 8 \(options) --workers 1 --model-out m")[0]
        let found = try evaluation("predict m t.csv --out p")
        #expect(found["accuracy"] == run.lastPoint["accuracy"] as? Double && found["accuracy"]! > 0.9)
        let truth = tableRows(300).split(separator: "\n").dropFirst().map { $0.hasSuffix("dear") }
        let predicted = try workspace.text("p").split(separator: "\n").map { $0 == "dear" }
        #expect(Double(zip(truth, predicted).count { $0 == $1 }) / 300 == found["accuracy"])
    }

    @Test func `a saved network goes on where it was, and gets new features`() throws {
        try workspace.write("first", words(300, value: 900))
        try workspace.write("next", words(300, value: 900) + words(10, first: 20_000))
        let first = try workspace.runs("train first --sparse --hidden 8,4 \(fixed) --model-out m")[0]
        let same = try workspace.runs("train first --model-in m \(fixed)")[0]
        let points = try #require(same["points", as: [[String: Any]].self])
        #expect(points[0]["loss"] as? Double == first.lastPoint["loss"] as? Double)
        let before = try evaluation("predict m next")
        let next = try workspace.runs("train next --model-in m \(fixed) --model-out n")[0]
        let start = try #require(next["points", as: [[String: Any]].self]?[0]["loss"] as? Double)
        #expect(abs(start / before["loss"]! - 1) < 1e-5 && next["network.inputs"] == 20_016)
        #expect(try workspace.relaxed("train next --model-in n --workers 1").code == 0)
    }

    @Test(arguments: [
        ("train data --dense-share 0.1", "--dense-share"), ("train data --sparse", "--sparse"),
        ("train data --model-in linear --hidden 3", "without hidden layers"),
        ("train data --model-in linear --hidden 3 --sparse", "without hidden layers"),
        ("train data --sparse --hidden 3 --optimizer adam --dense-share 0.1", "no effect with adam"),
        ("train data --sparse --hidden 3 --algorithm signed-momentum --dense-share 0.1", "no effect"),
        ("train data --sparse --hidden 8,2147483647", "memory"),
        ("train data --model-in network --hidden 4", "width 3"),
        ("train data --sparse --hidden 3 --no-intercept", "network"),
        ("train data --sparse --hidden 3 --algorithm hogwild:layout=per-core", "layout=frequent"),
    ])
    func `options that do not suit the model are refused`(line: String, word: String) throws {
        try workspace.write("data", words(40))
        _ = try workspace.runs("train data \(fixed) --model-out linear")
        _ = try workspace.runs("train data --sparse --hidden 3 \(fixed) --model-out network")
        try expectRefusal(line, in: workspace, [word])
    }

    @Test(
        arguments: [
            ("--step-size auto", 0.0625), ("--step-size 0.1", 0.0625),
            ("--algorithm hogwild --step-size 0.1", nil), ("--optimizer adam", nil),
        ] as [(String, Double?)])
    func `the dense part gets a smaller step unless the run is fully given`(options: String, share: Double?) throws {
        try workspace.write("data", words(100))
        let run = try workspace.runs("train data --sparse --hidden 4 --workers 1 --epochs 1 \(options)")[0]
        #expect(run["denseShare", as: Double.self] == share)
    }

    @Test(arguments: ["--sparse", ""])
    func `features that no training row had change nothing, and count as new later`(storage: String) throws {
        // An explicit zero does not train its feature.
        try workspace.write("data", words(200).replacing("\n", with: " 30:0\n") + "1 99:1\n")
        try workspace.write("plain", words(40))
        try workspace.write("more", words(40).replacing("\n", with: " 30:1 70:2\n"))
        let run = try workspace.runs("train data --test more \(storage) --hidden 8 \(fixed) --model-out m")[0]
        let plain = try evaluation("predict m plain")["loss"]
        #expect(try evaluation("predict m more")["loss"] == plain && run.lastPoint["loss"] as? Double == plain)
        try workspace.write("both", workspace.text("more") + workspace.text("plain"))
        _ = try workspace.runs("train both --model-in m --workers 1 --model-out m")
        #expect(try evaluation("predict m more")["loss"] != evaluation("predict m plain")["loss"])
    }

    @Test func `new hashed ids all get the same score`() throws {
        try workspace.write("t.csv", "id,y\n" + (0..<40).map { "u\($0 % 4),\($0 % 2)\n" }.joined())
        try workspace.write("new.csv", "id,y\n" + (0..<9).map { "new\($0),1\n" }.joined())
        _ = try workspace.runs("train t.csv --label y --hash 5000 --hidden 4 \(fixed) --model-out m")
        let scores = try workspace.relaxed("predict m new.csv --write scores --out -").output.split(separator: "\n")
        #expect(scores.count == 9 && Set(scores).count == 1)
    }

    @Test func `large features are scaled`() throws {
        let rows = (0..<600).map(scrambled).map { "\($0 % 20 < 10 ? 1 : -1) \(1 + $0 % 20):\(500 * (1 + $0 % 5))\n" }
        try workspace.write("data", rows.joined())
        let run = try workspace.runs("train data --sparse --hidden 8 --workers 1")[0]
        let points = try #require(run["points", as: [[String: Any]].self])
        #expect(try #require(points[0]["loss"] as? Double) < 2 && run.lastPoint["accuracy"] as? Double == 1)
    }

    @Test func `a damaged preparation is refused or read, but never crashes`() throws {
        try workspace.write("t.csv", tableRows(60))
        _ = try workspace.runs("train t.csv --label class --sparse --hidden 2 \(fixed) --model-out m")
        let bytes = try workspace.bytes("m")
        let start = try #require(bytes.firstRange(of: Data("sparse-rows".utf8))).upperBound
        let end = try #require(bytes[start...].firstRange(of: Data("layers.0".utf8))).lowerBound
        var codes: Set<Int32> = []
        for place in stride(from: start, to: end, by: 11) {
            var damaged = bytes
            damaged[place] = Array("90-x]".utf8)[place % 5]
            try workspace.write("damaged", damaged)
            codes.insert(try workspace.relaxed("predict damaged t.csv").code)
        }
        #expect(codes.contains(2) && codes.isSubset(of: [0, 2]))
    }

    @Test func `the study tunes with a smaller step for the dense part, and counts tau`() throws {
        try workspace.write("data", words(400, first: 40_000))
        let runs = try workspace.runs(
            "staleness data --hidden 4 --algorithm asgd --workers 1,4 --repeats 0 --clock virtual --compute 1ms --latency 0"
        )
        #expect(runs.map { $0["denseShare"] } == [0.0625, 0.0625])
        #expect(runs.map { $0["staleness.p50"] } == [0, 3])
    }
}
