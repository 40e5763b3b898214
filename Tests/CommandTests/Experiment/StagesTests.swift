import Foundation
import Platform
import Reporting
import TestSupport
import Testing

/// Tests the commands' report of the time spent in each stage.
struct StagesTests {
    private struct Timed: Decodable {
        let stageSeconds: [String: Double]?
    }

    @Test(arguments: [
        (
            "train rows --epochs 1 --algorithm sgd --step-size 0.1 --model-out new",
            "reading preparing training evaluating writing"
        ),
        ("train rows --epochs 1 --workers 1", "reading preparing pilot training evaluating"),
        ("train rows --epochs 1 --algorithm sgd --tune step-size", "reading preparing tuning training evaluating"),
        (
            "staleness rows --epochs 1 --workers 2 --algorithm asgd --step-size 0.1",
            "reading preparing training evaluating controls"
        ),
        ("predict model rows --out scores", "reading predicting writing"),
    ])
    func `the record and the details have the stages that the command went through`(line: String, names: String) throws
    {
        let workspace = try Workspace()
        try workspace.write("rows", sampleRows(300))
        _ = try workspace.relaxed("train rows --epochs 1 --algorithm sgd --model-out model")
        let outcome = try workspace.relaxed(line + " --details --json record")
        let expected = names.split(separator: " ").map(String.init) + ["other"]
        let record: Timed = try decode(workspace.text("record"))
        #expect(record.stageSeconds?.keys.sorted() == expected.sorted())
        let lines = outcome.output.split(separator: "\n")
        let table = lines[...(try #require(lines.lastIndex { $0.hasPrefix("sum") }))].suffix(expected.count + 1)
        #expect(table.map { String($0.prefix { $0 != " " }) } == expected + ["sum"])
    }

    @Test func `a command without stages records none`() throws {
        let record: Timed = try decode(Workspace().relaxed("machine --json -").output)
        #expect(record.stageSeconds == nil)
    }

    @Test func `the table has the share of each stage, and their sum`() {
        var nanoseconds: UInt64 = 0
        let clock = StageClock { nanoseconds }
        clock.serve {
            Stage.choosingWorkers.time { nanoseconds += 500_000_000 }
            Stage.reading.time { nanoseconds += 1_250_000_000 }
            nanoseconds += 250_000_000
        }
        let lines = StagesTable.text(of: clock).split(separator: "\n").map {
            $0.split(separator: " ").joined(separator: " ")
        }
        #expect(
            lines.suffix(4) == [
                "reading 1.25 s 62.5%", "choosing workers 500 ms 25.0%", "other 250 ms 12.5%",
                "sum of the stages 2 s 100.0%",
            ])
    }
}
