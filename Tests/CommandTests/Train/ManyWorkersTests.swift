import Planning
import Testing

/// Tests what the commands do and say about large numbers of workers.
@Suite struct ManyWorkersTests {
    let workspace = try! Workspace()

    @Test(arguments: [
        (1, [1, 2]), (2, [1, 2]), (6, [1, 2, 4, 6]), (96, [1, 2, 4, 8, 16, 32, 64, 96]),
        (128, [1, 2, 4, 8, 16, 32, 64, 128]),
    ])
    func `a sweep takes the powers of two and all cores`(cores: Int, counts: [Int]) {
        #expect(WorkerCount.doubling(upTo: cores) == counts)
    }

    @Test func `a sweep on the virtual clock says what it leaves out and what limits tau`() throws {
        try workspace.write("data", sampleRows(400))
        let sweep = "staleness data --clock virtual --workers 8 --epochs 1"
        let queued = try workspace.relaxed("\(sweep) --compute 1us")
        #expect(queued.errors.contains("hogwild is left out"))
        #expect(queued.output.contains("from N = 8 on, the modelled server's ports limit tau"))
        let bounded = try workspace.relaxed("\(sweep) --compute 1us --algorithm ssp").output
        #expect(queued.output.contains("asgd:read=asked") && !bounded.contains("ports limit"))
        let free = try workspace.relaxed("\(sweep) --latency 0 --bandwidth 100000Gbps --compute 1ms")
        #expect(free.code == 0 && !free.output.contains("ports limit tau"))
    }

    @Test func `a diverged run shows no loss in a sweep`() throws {
        try workspace.write("data", String(repeating: "1 1:3\n2 1:4\n", count: 100))
        let line = "staleness data --objective squared --algorithm asgd --workers 1 --epochs 1 --step-size 100"
        let outcome = try workspace.relaxed(line + " --details")
        #expect(outcome.code == 1 && outcome.output.contains(" diverged\n"))
        #expect(try workspace.relaxed(line).output.contains("Runs diverged for asgd."))
    }

    @Test func `the lock of asgd is a choice of the native clock`() throws {
        try workspace.write("data", sampleRows(60))
        let line = "train data --algorithm asgd:lock=mutex --workers 3 --epochs 2"
        let record = try decode(Record.self, workspace.relaxed("\(line) --json -").output)
        #expect(record.staleness.count == 120)
        try expectRefusal("\(line) --clock virtual", in: workspace, ["lock=mutex", "--clock native"])
    }
}
