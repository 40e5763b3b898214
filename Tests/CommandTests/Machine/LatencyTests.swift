import Benchmarks
import Foundation
import Measurement
import Platform
import Reporting
import Testing

@testable import Command

/// `relaxed machine --measure-latency`, and its figure.
struct LatencyTests {
    @Test(arguments: [2, 3, 8, 9, 128]) func `any two ranks meet exactly once`(count: Int) {
        let rounds = CacheLineProbe.tournament(count)
        #expect(rounds.count <= count && rounds.allSatisfy { round in round.map { round[$0] } == Array(0..<count) })
        for rank in 0..<count {
            #expect(rounds.map { $0[rank] }.filter { $0 != rank }.sorted() == (0..<count).filter { $0 != rank })
        }
    }

    /// Two sockets with two caches of two cores with two CPUs each. CPUs a and b are (a xor b) / 4 + 1 seconds apart.
    private var known: CoreLatencies {
        let workers = (0..<16).map {
            Placement.Worker(
                rank: $0, cpu: 100 + $0, core: $0 / 2 % 4, package: $0 / 8, node: 0, memoryNode: 0, replica: 0,
                cache: $0 / 4)
        }
        func latency(_ a: Int, _ b: Int) -> Double { a == b ? 0 : Double(a ^ b) / 4 + 1 }
        let seconds = (0..<16).map { a in (0..<16).map { b in latency(a, b) } }
        return CoreLatencies(seconds: seconds, workers: workers)
    }

    @Test func `pairs are summarised by their distance`() {
        #expect(
            known.byDistance.map(\.distance.rawValue) == ["same-core", "same-cache", "same-socket", "other-socket"])
        let lines: [Substring] = known.text.split(separator: "\n").suffix(4)
        let rows: [String] = lines.map { $0.split(separator: " ").joined(separator: " ") }
        #expect(
            rows == [
                "within a core 8 1.25 s 1.25 s 1.25 s", "within an L3 16 1.50 s 1.50 s 1.75 s",
                "between L3s 32 2.25 s 2 s 2.75 s", "between sockets 64 3.75 s 3 s 4.75 s",
            ])
    }

    @Test func `report has the matrix, and refuses one that is not square`() throws {
        let workspace = try Workspace()
        let text = String(decoding: try JSONEncoder().encode(known), as: UTF8.self)
        try workspace.write("machine", "{\"schema\": 1, \"latency\": \(text)}")
        #expect(try workspace.relaxed("report machine --figure latency --out matrix.csv").code == 0)
        let lines = try workspace.text("matrix.csv").split(separator: "\n")
        #expect(lines.count == 257 && lines[0] == "fromCPU,toCPU,seconds" && lines[19] == "101,102,1.75")
        try workspace.write("cut", workspace.text("machine").replacing("[100,", with: "["))
        try expectRefusal("report cut", in: workspace, ["latency.seconds"])
    }

    @Test(.enabled(if: Affinity.processCPUCount > 1, "one CPU"))
    func `two CPUs of this machine are measured`() throws {
        struct Record: Decodable { let latency: CoreLatencies }
        let cpus = Array(Affinity.ofCallingThread().prefix(2))
        let outcome = try Workspace().relaxed("machine --measure-latency --placement \(cpus[1]),\(cpus[0]) --json -")
        let found = try decode(Record.self, outcome.output).latency
        let time = found.byDistance[0].p50Seconds
        #expect(found.cpus == cpus.reversed() && time > 0 && found.seconds == [[0, time], [time, 0]])
    }

    @Test(arguments: ["--workers 1", "--workers 2 --placement none", "--machine-root ."])
    func `it needs two pinned workers on this machine`(options: String) throws {
        try expectRefusal("machine --measure-latency " + options, in: Workspace(), ["--measure-latency"])
    }

    @Test func `the CPUs of each L3 are shown`() throws {
        let workspace = try Workspace()
        try workspace.write("m/sys/devices/system/cpu/online", "0-3\n")
        for cpu in 0..<4 {
            let files = [
                "level": "3", "type": "Unified", "size": "1024K", "shared_cpu_list": "\(cpu % 2),\(cpu % 2 + 2)",
            ]
            for (name, text) in files {
                try workspace.write("m/sys/devices/system/cpu/cpu\(cpu)/cache/index0/\(name)", text + "\n")
            }
        }
        #expect(try workspace.relaxed("machine --machine-root m").output.contains("CPUs that share an L3: 0,2; 1,3\n"))
    }
}
