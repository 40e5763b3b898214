import Testing

/// Tests refusals under `ulimit -m`, which only the command itself enforces.
struct MemoryLimitTests {
    /// The MiB that a refusal names.
    private func neededMebibytes(_ line: String, limit: Int, in workspace: Workspace) throws -> Int {
        let outcome = try workspace.shell("ulimit -m \(limit << 10); relaxed \(line) --quiet --json run.json")
        #expect(outcome.code == 2 && outcome.errorLines.count == 1)
        let words = outcome.errors.split(separator: " ")
        let unit = try #require(words.firstIndex(of: "MiB"), "\(outcome.errors)")
        return try #require(Int(words[unit - 1]))
    }

    @Test func `training and test rows of a network are checked together`() throws {
        let workspace = try Workspace()
        // As dense rows, the training file takes 160 MiB, and the test file 320 MiB.
        try workspace.write("train", (0..<5_120).map { "\($0 % 2) 8192:1\n" }.joined())
        try workspace.write("test", (0..<10_240).map { "\($0 % 2) 8192:1\n" }.joined())
        let line = "train train --test test --hidden 1 --standardise by-kind --workers 1"
        let needed = try neededMebibytes(line, limit: 600, in: workspace)
        // The larger file exists twice while it is standardised.
        #expect((800..<1_000).contains(needed))
    }

    @Test func `a study is refused for the memory of its extra runs`() throws {
        let workspace = try Workspace()
        // The model takes 64 MiB. A run has two such vectors, and a study three more.
        try workspace.write("wide", (0..<200).map { "\($0 % 2) \($0 + 1):1 16777216:1\n" }.joined())
        let study = "staleness wide --algorithm hogwild --workers 2 --epochs 1 --step-size 0.1"
        #expect((320..<500).contains(try neededMebibytes(study, limit: 330, in: workspace)))
    }
}
