import Testing

/// Tests refusals under `ulimit -m`, which only the command itself enforces, and under `ulimit -d`.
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

    /// The exit codes of a job under limits that rise by `step` MiB, until it finishes.
    private func codes(of job: String, from first: Int, step: Int, in workspace: Workspace) throws -> Set<Int32> {
        // Each further CPU would add the stack of a thread, and a tuned malloc may reserve more than the limit.
        // The library that pretends a large machine would hide that the process has only one CPU.
        let oneCPU = "taskset -pc $(awk '/^Cpus_allowed_list/ { print $2 + 0 }' /proc/self/status) $$"
        var codes: Set<Int32> = []
        for limit in stride(from: first, to: 640, by: step) where !codes.contains(0) {
            let limits = "unset GLIBC_TUNABLES LD_PRELOAD; \(oneCPU); ulimit -d \(limit << 10)"
            let line = "\(limits); relaxed \(job) --workers 1"
            codes.insert(try workspace.shell(line).code)
        }
        return codes
    }

    @Test func `a model with many long ids is refused until they fit`() throws {
        let workspace = try Workspace()
        let rows = (0..<60_000).map { "\($0 % 2),\(String(repeating: "u", count: 100))\($0)\n" }
        try workspace.write("all.csv", "y,id\n" + rows.joined())
        try workspace.write("few.csv", "y,id\n" + rows.prefix(2).joined())
        let trained = try workspace.relaxed("train all.csv --label y --sparse --algorithm sgd --epochs 1 --model-out m")
        try #require(trained.code == 0, "\(trained.errors)")
        #expect(try codes(of: "predict m few.csv", from: 32, step: 6, in: workspace) == [0, 2])
    }

    /// The model takes about 32 MB, so the limits rise by less than one copy of it.
    @Test(arguments: ["--hash 512K --hidden 16", "--hash 8M"])
    func `a job is refused until its limit lets it finish`(model: String) throws {
        let workspace = try Workspace()
        try workspace.write("t.csv", "y,id,site\n" + (0..<40).map { "\($0 % 2),u\($0 % 8),a\n" }.joined())
        let train = "train t.csv --label y --algorithm hogwild --epochs 1 --model-out m"
        for job in ["\(train) \(model)", "predict m t.csv", "\(train) --model-in m"] {
            #expect(try codes(of: job, from: 64, step: 24, in: workspace) == [0, 2], "\(job)")
        }
    }

    @Test func `the copies for saving are checked before the run`() throws {
        let workspace = try Workspace()
        // The model takes 256 MiB. Its constant feature, its scales and its two classes each need a copy.
        try workspace.write("wide", (0..<20).map { "\($0 % 2) 1:\($0 + 2) 33554432:1\n" }.joined())
        let job = "train wide --objective softmax --standardise by-kind --algorithm sgd --workers 1 --model-out m"
        #expect((1_024..<1_300).contains(try neededMebibytes(job, limit: 900, in: workspace)))
    }

    @Test func `a study is refused for the memory of its extra runs`() throws {
        let workspace = try Workspace()
        // The model takes 64 MiB. A run has two such vectors, and a study three more.
        try workspace.write("wide", (0..<200).map { "\($0 % 2) \($0 + 1):1 16777216:1\n" }.joined())
        let study = "staleness wide --algorithm hogwild --workers 2 --epochs 1 --step-size 0.1"
        #expect((320..<500).contains(try neededMebibytes(study, limit: 330, in: workspace)))
    }
}
