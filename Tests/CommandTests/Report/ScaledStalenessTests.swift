import Testing

/// The figures and tables of a study with many N.
@Suite struct ScaledStalenessTests {
    let workspace = try! Workspace()
    private let details: String

    init() throws {
        try workspace.write("data", sampleRows(512))
        details = try workspace.relaxed(
            "staleness data --algorithm asgd,ssp,dc-asgd --workers 2-32 --epochs 1 --repeats 0 --step-size 0.02 "
                + "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps --details --json s.json"
        ).output
    }

    @Test func `workers in turn have the value 1, and a constant law`() throws {
        let table = try workspace.relaxed(
            "report s.json --figure staleness-scaled --select workers=8;algorithm=asgd --out t.csv")
        let lines = try workspace.text("t.csv").split(separator: "\n")
        #expect(table.code == 0 && lines[0] == "algorithm,workers,tau,scaled,shareAtMost,p99,max")
        #expect(lines.dropFirst().allSatisfy { $0.contains(",8,") } && lines.last?.hasSuffix(",7,1,1,7,7") == true)
        #expect(details.contains(/\n +8 +0\.0\d +\(0\.\d\d\) +\(0\.\d\d\)/), "\(details)")
    }

    @Test(arguments: [
        ("workers=3", "workers=3"), ("worker=2", "workers"), ("workers", "NAME=VALUES"), ("algorithm=hogwild", "asgd"),
    ]) func `a selection that matches nothing is refused`(selection: String, fragment: String) throws {
        try expectRefusal("report s.json --select \(selection)", in: workspace, ["--select", fragment])
    }

    @Test func `panels that are taller than a page are refused, with a way out`() throws {
        let line = "report s.json --figure staleness-histogram --size 2in --out t.svg"
        try expectRefusal(line, in: workspace, ["taller than a page", "--select", "staleness-scaled"])
    }
}
