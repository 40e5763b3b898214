import Testing

struct AddressLimitTests {
    /// The limit leaves room for 16,000 stacks, but not for the other memory of the ranks. Without a check, the run
    /// would fail halfway.
    @Test func `ranks whose stacks leave too little address space are refused before the run`() throws {
        let workspace = try Workspace()
        try workspace.write("data", (0..<200).map { "\($0 % 2) \($0 % 9 + 1):1\n" }.joined())
        let outcome = try workspace.shell(
            "ulimit -v 5000000; relaxed train data --algorithm asgd --clock virtual --workers 16000 --quiet --json run.json"
        )
        #expect(outcome.code == 2)
        #expect(outcome.errorLines.count == 1)
        #expect(outcome.errors.contains("of address space") && outcome.errors.contains("ulimit -v"))
    }

    @Test func `the allocator's arenas leave room for sixteen workers`() throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(2_048))
        let outcome = try workspace.shell(
            "unset GLIBC_TUNABLES MALLOC_ARENA_MAX; ulimit -v 819200; relaxed train data --algorithm asgd --workers 16 --quiet"
        )
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    @Test(arguments: ["train data --workers 2", "bench collectives --workers 8 -b 16 -e 16 -n 1 --rounds 2"])
    func `threads start although the stack limit is as large as the address limit`(line: String) throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
        // If the hard limit is lower, the stack limit stays as it is.
        let outcome = try workspace.shell("ulimit -s 4000000; ulimit -v 4000000; relaxed \(line) --quiet")
        #expect(outcome.code == 0, "\(outcome.errors)")
    }
}
