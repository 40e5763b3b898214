import Foundation
import Testing

/// Codecs on gradients that are very large, very small or very sparse.
struct CodecHarmTests {
    private let workspace = try! Workspace()
    private static let virtual = "--clock virtual --compute 1ms --evaluations-per-epoch 0"

    /// The last loss of a run, as a share of its first.
    private func lossLeft(_ run: StoredRun) throws -> Double {
        let points: [[String: Any]] = try #require(run["points"])
        return try #require(run.lastPoint["loss"] as? Double) / #require(points[0]["loss"] as? Double)
    }

    @Test(
        arguments: [1e-9, 1e6],
        [
            "csgd --allow-bias --collective halving-doubling", "ec-sgd --collective tree-allreduce", "ec-sgd",
            "choco-sgd", "deep-squeeze", "fedavg", "fedbuff",
        ])
    func `fp16 learns what bf16 learns, whatever the size of the gradients`(target: Double, algorithm: String) throws {
        try workspace.write("rows", (0..<64).map { "\(target * (1 + Double($0) / 100)) 1:1 2:0.\($0 + 1)\n" }.joined())
        let job = "train rows --no-intercept --objective squared --standardise none --workers 4 --batch-size 4"
        let runs = try ["fp16", "bf16"].map {
            try workspace.runs(
                "\(job) \(Self.virtual) --epochs 10 --step-size 0.1 --algorithm \(algorithm) --codec \($0)")[0]
        }
        let left = try runs.map(lossLeft)
        #expect(left[1] < 0.1 && left[0] < 1.1 * left[1], "\(left)")
    }

    @Test(arguments: [
        ("sparsify", "all-gather:by=doubling"), ("random-k", "recursive-doubling"), ("quantize:bits=4", "multi-server"),
    ])
    func `only a codec with a small error compresses the mean again`(codec: String, collective: String) throws {
        try workspace.write("rows", sampleRows(200) + "+1 600:1\n")
        let job = "train rows --workers 4 --steps 100 --step-size 0.1 \(Self.virtual) --codec \(codec)"
        let runs = try workspace.runs(job + " --algorithm csgd,ec-sgd")
        #expect(runs.map { $0.text("exchange.collective") } == [collective, collective])
    }

    @Test func `ec-sgd sends no signs of a gradient that is mostly zeros, even if lists are longer`() throws {
        let job = try sparseJob(workers: 4, batchSize: 100, steps: 10) + "ec-sgd"
        let (usual, signs) = (try workspace.runs(job)[0], try workspace.runs(job + " --codec sign")[0])
        #expect(try usual.text("exchange.codec").hasPrefix("top-k") && lossLeft(usual) < lossLeft(signs))
        #expect(
            usual["exchange.bytesPerIteration"] ?? Double.infinity < 1.1 * (signs["exchange.bytesPerIteration"] ?? 0))
    }

    private func sparseJob(workers: Int = 8, batchSize: Int = 4, steps: Int = 5) throws -> String {
        _ = try workspace.relaxed("data generate sparse --rows 500 --features 50000 --nonzeros 8 --out rows")
        return "train rows --workers \(workers) --batch-size \(batchSize) --steps \(steps) \(Self.virtual) "
            + "--step-size 0.1 --algorithm "
    }

    @Test(arguments: [(2, 1), (4, 16), (7, 8)], ["csgd", "ec-sgd", "csgd --error-feedback"])
    func `on very sparse rows, a default codec sends no more than no codec, and learns as much as a dense one`(
        size: (workers: Int, batchSize: Int), algorithm: String
    ) throws {
        let job = try sparseJob(workers: size.workers, batchSize: size.batchSize, steps: 30)
        let dense = algorithm + (algorithm == "csgd" ? " --codec quantize:bits=4" : " --codec sign")
        let runs = try ["gradient-aggregation --collective ring-allreduce", algorithm, dense].map {
            try workspace.runs(job + $0)[0]
        }
        let bytes: [Double] = try runs.map { try #require($0["exchange.bytesPerIteration"]) }
        let gains = try runs.map { try 1 - lossLeft($0) }
        #expect(bytes[1] <= 1.01 * bytes[0], "\(bytes)")
        #expect(gains[0] > 0 && gains[1] > 0.95 * min(gains[0], gains[2]), "\(gains)")
    }

    @Test(arguments: [("csgd", "quantize:bits=4"), ("ec-sgd", "sign")], [2, 16])
    func `rows with few features keep the dense default`(usual: (algorithm: String, codec: String), workers: Int)
        throws
    {
        try workspace.write("rows", sampleRows(500))
        let job = "train rows --workers \(workers) --steps 2 --step-size 0.1 \(Self.virtual) --algorithm "
        let run = try workspace.runs(job + usual.algorithm)[0]
        #expect(run["exchange.codec"] == usual.codec)
    }

    @Test(arguments: ["csgd --codec natural", "ec-sgd --codec sign", "adam --codec fp16"])
    func `a chosen codec that sends more than lists of nonzeros says how much more`(algorithm: String) throws {
        let job = try sparseJob()
        let plain = try workspace.runs(job + "gradient-aggregation --collective ring-allreduce")[0]
        let lists = try #require(plain["exchange.bytesPerIteration", as: Double.self])
        let estimate = try #require(
            workspace.runs(job + algorithm)[0]["exchange.listBytesPerIteration", as: Double.self])
        #expect(abs(estimate / lists - 1) < 0.15, "\(estimate) for \(lists)")
        let text = try workspace.relaxed(job + algorithm).output.split(whereSeparator: \.isWhitespace).joined(
            separator: " ")
        #expect(text.contains("plain lists of nonzeros, which gradient-aggregation sends"))
    }

    @Test(arguments: ["choco-sgd", "deep-squeeze", "dcd-psgd --allow-bias", "ecd-psgd --allow-bias"])
    func `gossip fails if all its messages were empty`(algorithm: String) throws {
        try workspace.write("rows", sampleRows(256))
        let job = "train rows --workers 4 --epochs 3 --step-size 0.5 \(Self.virtual) --algorithm \(algorithm) --codec "
        let silent = try workspace.relaxed(job + "threshold:value=1000 --json -")
        #expect(silent.code == 1 && silent.errors.contains("all messages were empty"), "\(silent.errors)")
        #expect(try StoredRun.all(in: silent.output)[0].text("status") == "unchanged")
        #expect(try workspace.runs(job + "threshold:value=0.001")[0].text("status") == "completed")
    }

    /// The model soon nears 1, so the residual passes the threshold in step 15 of 16.
    @Test func `so does gossip whose first value comes near the end`() throws {
        try workspace.write("rows", String(repeating: "1 1:1\n", count: 8))
        let job =
            "train rows --objective squared --no-intercept --standardise none --workers 2 --batch-size 4 "
            + "--epochs 16 --step-size 0.5 \(Self.virtual) --algorithm deep-squeeze --codec threshold:value="
        #expect(try workspace.relaxed(job + "13.5").code == 1)
        #expect(try workspace.relaxed(job + "2.5").code == 0)
    }
}
