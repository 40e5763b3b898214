import Foundation
import Testing

/// A setting means the same however it is written, and its files are read once.
@Suite struct ParsedOnceTests {
    private let workspace: Workspace
    private let train = "train data --epochs 2 --workers 3 --batch-size 4 --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(96))
    }

    @Test(arguments: [
        ("--algorithm dsgd:topology=file:", "0 1\n1 2\n"), ("--algorithm delayed-sgd:law=trace:", "0\n1\n2\n"),
    ])
    func `a pipe serves all runs`(option: String, content: String) throws {
        try workspace.write("input", content)
        let line =
            (option.contains("law") ? "train data --epochs 1" : train) + " --seeds 2 --step-size 0.1,0.2 " + option
        let piped = try workspace.shell("cat input | relaxed \(line)/dev/stdin --json -")
        try #require(piped.code == 0, "\(piped.errors)")
        let all = try [StoredRun.all(in: piped.output), workspace.runs(line + "input")].map {
            $0.map { $0.lastPoint["loss"] as? Double }
        }
        #expect(all[0] == all[1] && Set(all[0]).count == 4)
    }

    @Test(arguments: ["--step-size 0.01,1e-2,0.1", "--sweep latency=1ms,1000us,2ms"])
    func `equal values make one run`(sweep: String) throws {
        let outcome = try workspace.relaxed("\(train) --algorithm dsgd \(sweep) --json r.json")
        #expect(
            try StoredRun.all(in: workspace.text("r.json")).count == 2
                && (outcome.output + outcome.errors).contains("once"))
    }

    @Test(arguments: [("network", "a.txt,b.txt"), ("transfer-per-mb", "1ms,2ms")])
    func `a swept network has its figure`(name: String, values: String) throws {
        try workspace.write("a.txt", "between 1ms 1Gbps\n")
        try workspace.write("b.txt", "between 2ms 1Gbps\n")
        let made = try workspace.relaxed("\(train) --algorithm dsgd --sweep \(name)=\(values) --json r.json")
        let drawn = try workspace.relaxed("report r.json --figure virtual-seconds-by-\(name) --out f.svg")
        try #require(drawn.code == 0, "\(made.errors) \(drawn.errors)")
        #expect(try workspace.text("f.svg").contains("<svg"))
    }

    @Test func `brackets say whose a setting is`() throws {
        let losses = try [
            "weight-decay=0.5,period=4 --outer-optimizer adamw:beta2=0.95",
            "outer=[adamw:beta2=0.95],period=4 --weight-decay 0.5",
            "outer=[adamw:beta2=0.95],weight-decay=0.5,period=4", "outer=[adamw:beta2=0.95,weight-decay=0.5],period=4",
        ].map {
            try workspace.runs("\(train) --step-size 0.1 --algorithm diloco:\($0)")[0].lastPoint["loss"] as? Double
        }
        #expect(losses[0] == losses[1] && losses[1] == losses[2] && losses[2] != losses[3], "\(losses)")
    }
}
