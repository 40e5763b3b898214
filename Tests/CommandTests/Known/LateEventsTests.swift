import Foundation
import Testing

/// `simulate` with time stamps that are far larger than the messages' durations.
struct LateEventsTests {
    private let workspace = try! Workspace()

    @Test(arguments: ["1700000000.5", "1000000000000.5"])
    func `short messages keep their times`(stamp: String) throws {
        let events = (1...3).map { #"{"at": \#(stamp), "from": \#($0), "to": 0, "megabytes": 0}"# }
        try workspace.write("events", "[\(events.joined(separator: ","))]")
        let outcome = try workspace.relaxed("simulate --events events --latency 0.1us --json record")
        #expect(outcome.code == 0 && outcome.output.contains("times since \(stamp) s"), "\(outcome.output)")
        let record = try JSONSerialization.jsonObject(with: workspace.bytes("record")) as? [String: Any]
        let makespan = try #require(record?["makespan"] as? Double)
        #expect(abs(makespan / 3e-7 - 1) < 1e-9)
        let last = #""at": \#(stamp), "start": \#(stamp)000002, "end": \#(stamp)000003}"#
        #expect(try workspace.text("record").contains(last))
    }
}
