import Testing

/// A run's compression ratio covers all its traffic.
struct TrafficRatioTests {
    @Test(arguments: [
        "fedavg", "scaffold", "fedbuff:buffer=2", "local-sgd", "ec-sgd", "csgd", "one-bit-adam", "choco-sgd",
    ])
    func `the ratio compares the bytes with those of a run without compression`(algorithm: String) throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(160))
        let job =
            "train data --hidden 400 --algorithm \(algorithm) --workers 4 --batch-size 4 --epochs 2 --step-size 0.001 "
            + "--clock virtual --compute 1ms --codec"
        let plain = try workspace.runs("\(job) identity")[0]
        let coded = try workspace.runs("\(job) quantize:bits=4")[0]
        let bytes = try [plain, coded].map { try #require($0["exchange.bytesPerIteration", as: Double.self]) }
        let ratio: Double = try #require(coded["exchange.compressionRatio"])
        #expect(ratio > 1.2 && abs(ratio * bytes[1] / bytes[0] - 1) < 0.01, "\(ratio), \(bytes)")
    }
}
