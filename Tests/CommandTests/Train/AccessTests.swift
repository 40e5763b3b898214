import Foundation
import Testing

/// The lines `access` and `site` of a network file, through the command.
struct AccessTests {
    private struct Simulation: Decodable {
        let makespan: Double
        let predicted: Double?
        let links: [String]
    }

    private struct Run: Decodable {
        struct Exchange: Decodable {
            let secondsPerIteration: Double
            let predictedSecondsPerIteration: Double?
            let links: [String]
        }
        let exchange: Exchange
    }

    private let workspace = try! Workspace()

    private func record<Value: Decodable>(_ line: String) throws -> Value {
        let outcome = try workspace.relaxed("\(line) --network net --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try decode(outcome.output)
    }

    @Test(arguments: [
        ("access 0-9 1Mbps 1Mbps", 10, 0.031, 50e-6 + 0.248 + 9 * 24.8e-6),
        ("group 0-3\nbetween 0 10Gbps\nsite 1Gbps", 4, 125, 4),
    ])
    func `simulate takes the time of the timeline made by hand`(
        network: String, senders: Int, megabytes: Double, seconds: Double
    ) throws {
        try workspace.write("net", network)
        let events = (0..<senders).map { #"{"at": 0, "from": \#($0), "to": 10, "megabytes": \#(megabytes)}"# }
        try workspace.write("events", "[\(events.joined(separator: ","))]")
        let found: Simulation = try record("simulate --events events")
        #expect(abs(found.makespan - seconds) < 1e-12 && found.links.joined(separator: "\n") == network)
    }

    /// The model has 32 bytes. The server's port takes 1 ms for it.
    @Test(arguments: [
        ("access 0-3 1kB/s 2kB/s", "parameter-server", (0.003 + 0.032) + (0.003 + 0.016)),
        ("group 0-3\nsite 1kB/s", "parameter-server", 8 * 0.032),
        ("group 0-1\ngroup 2-3\nwithin 0 32kB/s\nsite 1kB/s", "hierarchical", 2 * 0.0005 + 4 * 0.008),
    ])
    func `simulate, the virtual clock and its prediction agree`(lines: String, collective: String, seconds: Double)
        throws
    {
        try workspace.write("net", "between 0 32kB/s\n" + lines)
        try workspace.write("data.csv", "u,v,w,y\n1.5,2.5,3.5,a\n2.5,1.5,0.5,b\n0.5,3.5,1.5,a\n3.5,0.5,2.5,b\n")
        let simulated: Simulation = try record("simulate --pattern \(collective) --workers 4 --megabytes 32e-6")
        let run: Run = try record(
            "train data.csv --label y --objective softmax --batch-size 1 --epochs 1 --algorithm model-aggregation "
                + "--workers 4 --clock virtual --compute 0 --collective \(collective)")
        let times = [simulated.makespan, run.exchange.secondsPerIteration, run.exchange.predictedSecondsPerIteration]
        #expect(times.allSatisfy { abs(($0 ?? 0) - seconds) < 1e-12 }, "\(times)")
        #expect(simulated.predicted == nil && run.exchange.links == simulated.links)
    }

    @Test func `the lane of a receiver shows a message after its wait before the site`() throws {
        try workspace.write("net", "group 2\nbetween 0 4MB/s\nsite 1MB/s")
        let events = (0..<2).map { #"{"at": 0, "from": \#($0), "to": 2, "megabytes": 1}"# }
        try workspace.write("events", "[\(events.joined(separator: ","))]")
        #expect(try workspace.relaxed("simulate --events events --network net --trace trace").code == 0)
        struct Trace: Decodable {
            struct Event: Decodable { let ts, dur: Double? }
            let traceEvents: [Event]
        }
        let trace: Trace = try decode(workspace.text("trace"))
        let starts: [Double] = trace.traceEvents.filter { $0.dur != nil }.compactMap(\.ts)
        #expect(starts.sorted() == [0, 0, 0, 1e6])
    }

    @Test(arguments: [
        ("0-99", true), ("0-4", true), ("0-3", false), ("0-99 1Mbps 1Mbps\naccess 4 1Gbps 1Gbps #", false),
    ])
    func `a note says if the workers' access line covers the server`(ranks: String, isNoted: Bool) throws {
        try workspace.write("net", "access \(ranks) 1Mbps 1Mbps")
        let outcome = try workspace.relaxed(
            "simulate --pattern parameter-server --workers 4 --megabytes 1 --network net")
        let note = "covers the server (rank 4), so it is as slow as a worker; to avoid that, end the line's ranks at 3"
        let errors = outcome.errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        #expect(outcome.code == 0 && errors.contains(note) == isNoted, "\(errors)")
    }

    @Test func `simulate names the rates, and draws a fast port only while it is busy`() throws {
        try workspace.write("net", "group 0-1\nbetween 0 4MB/s\nsite 2MB/s\naccess 0 1MB/s 3MB/s\naccess 1 5MB/s 3MB/s")
        try workspace.write("events", #"[{"at": 0, "from": 0, "to": 2, "megabytes": 1}]"#)
        let text = try workspace.relaxed("simulate --events events --network net --details --trace trace").output
        #expect(
            text.contains("shares 16.0 Mbps to the outside; 2 ranks with 8.00 Mbps to 40.0 Mbps up and 24.0 Mbps down"))
        struct Trace: Decodable {
            struct Event: Decodable { let dur: Double? }
            let traceEvents: [Event]
        }
        let trace: Trace = try decode(workspace.text("trace"))
        #expect(trace.traceEvents.compactMap(\.dur) == [1e6, 0.25e6])
    }
}
