import Testing

/// Tests `relaxed theory` with extreme and impossible options.
@Suite struct TheoryCommandTests {
    let workspace: Workspace

    init() throws { workspace = try Workspace() }

    @Test func `what cannot be meant is refused in one line`() throws {
        try workspace.write("data", sampleRows(64))
        for (words, fragments) in [
            ("--batch-size 1000000", ["--batch-size", "1 to 64"]), ("--accuracy 1e-300", ["--accuracy", "1e-30"]),
            ("--workers 2 --algorithm local-sgd --codec top-k", ["local-sgd with the codec top-k"]),
            ("--l2 -1", ["--l2: found \"-1\""]),
            ("--bandwidth 0.001bps", ["--bandwidth: found \"0.001bps\"", "at least"]),
        ] {
            try expectRefusal("theory data --compute 1ms \(words)", in: workspace, fragments)
        }
    }

    @Test func `from a stationary point there is nothing to reach`() throws {
        try workspace.write("data", "1 1:0\n-1 1:0\n")
        let outcome = try workspace.relaxed("theory data --compute 1ms --workers 2 --algorithm gd,gradient-aggregation")
        #expect(outcome.code == 0 && outcome.output.contains("stationary point"), "\(outcome.errors)")
        #expect(!outcome.output.contains(" inf"), "\(outcome.output)")
    }
}
