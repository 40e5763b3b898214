import Benchmarks
import CommandOptions
import Foundation
import Platform
import TestSupport
import Testing
import Training

@testable import Command
@testable import Planning
@testable import Reporting

/// `--placement distances`, and the short output of the benchmarks that take it.
@Suite struct DistancesTests {
    private static let hasTwoCPUs = (try? Topology.ofThisMachine().usableCPUs.count) ?? 0 > 1

    private func compared(_ workers: Int?, _ verb: Verb = .staleness, nodes: Int = 2) throws -> ComparedDistances {
        try ComparedDistances(
            workers: workers, for: verb, on: DescribedMachine.smallCaches(packages: 2, nodes: nodes).topology())
    }

    @Test func `all distances get the same number of workers, and one that is too small is left out`() throws {
        let usual = try compared(nil)
        #expect(usual.distances == [.smtSiblings, .oneL3, .acrossL3s, .acrossSockets])
        #expect(usual.workers == 2 && usual.notes == [])
        #expect(try compared(nil, nodes: 4).distances == CPUDistance.allCases)
        let many = try compared(8)
        #expect(many.distances == [.acrossL3s, .acrossSockets])
        #expect(many.notes == ["left out, because 8 workers do not fit: smt-siblings and one-l3"])
        for workers in [1, 17] { #expect(throws: InputError.self) { try compared(workers) } }
    }

    @Test func `collectives leave a core for a server`() throws {
        // Without caches in its description, each node of 16 cores counts as one.
        let machine = try DescribedMachine.twoSockets().topology()
        let counts = try [Verb.staleness, .benchCollectives, .benchMailboxes].map {
            try ComparedDistances(workers: nil, for: $0, on: machine).workers
        }
        #expect(counts == [16, 8, 2])
    }

    @Test(arguments: [
        ("staleness --placement distances --clock virtual", "--clock virtual"),
        ("bench collectives --placement distances --clock virtual", "--clock virtual"),
        ("train --placement one-l3 --clock virtual", "--clock virtual"),
        ("staleness --placement distances --workers 1", "two workers"),
        ("train --placement distances --sweep placement=none,compact", "--sweep placement"),
        ("machine --placement distances", "bench mailboxes"),
        ("machine --placement distance", "did you mean distances?"),
    ])
    func `what has no distances to compare is refused`(line: String, fragment: String) throws {
        try expectRefusal(line, in: Workspace(), [fragment])
    }

    @Test(.enabled(if: hasTwoCPUs, "needs two CPUs"))
    func `records name each distance of this machine`() throws {
        struct Runs: Decodable {
            struct Run: Decodable {
                struct Settings: Decodable { let placement: String }
                let settings: Settings
                let varied: [String: String]
            }
            let runs: [Run]
        }
        struct Rows: Decodable {
            struct Row: Decodable { let distance, cpus: String }
            let rows: [Row]
        }
        let names = try ComparedDistances(workers: 2, for: .train, on: .ofThisMachine()).distances.map(\.rawValue)
        let workspace = try Workspace()
        try workspace.write("rows", String(repeating: "1 1:1 2:0.5\n-1 2:1 3:1\n", count: 30))
        func record(_ line: String) throws -> String {
            try workspace.relaxed(line + " --placement distances --quiet --json -").output
        }
        for verb in ["staleness", "train"] {
            let runs = try decode(Runs.self, record("\(verb) rows --algorithm hogwild --workers 2 --epochs 1")).runs
            #expect(runs.map(\.settings.placement) == names && runs.map { $0.varied["placement"] } == names)
        }
        for verb in ["collectives --algorithm direct --workers 2", "mailboxes --mailbox round-trip"] {
            let rows = try decode(Rows.self, record("bench \(verb) -b 1M -e 1M -n 1 -w 0")).rows
            #expect(rows.map(\.distance) == names)
            #expect(try rows.allSatisfy { try Set(CPUList.parse($0.cpus, at: "cpus")).count == 2 })
        }
    }

    @Test func `five distances fit into 80 columns, at the smallest and the largest size`() {
        var entries: [DistanceOutline.Entry] = []
        for (place, distance) in CPUDistance.allCases.enumerated() {
            let seconds = 1e-6 * Double(place + 1)
            for (factor, bytes) in [(1.0, 4), (2, 1_024), (10, 1 << 20)] {
                entries.append(
                    .init(
                        name: "communicator", bytes: bytes, distance: distance.rawValue,
                        seconds: factor * seconds))
            }
            entries.append(.init(name: "barrier", bytes: 0, distance: distance.rawValue, seconds: seconds))
        }
        let lines = DistanceOutline(entries: entries).text.split(separator: "\n")
        #expect(lines.count == 9 && lines.allSatisfy { $0.count <= 80 })
        #expect(lines[3].hasPrefix("median at 1.00 MiB") && lines[3].hasSuffix("across-sockets"))
        #expect(lines[5].hasSuffix(Quantity.seconds(10 * (1e-6 * 5))) && lines[8].hasPrefix("barrier"))
    }

    @Test func `the summary of mailboxes fits a screen`() {
        let rows = MailboxContest.allCases.flatMap { contest in
            (1...10).map { 1 << (2 * $0) }.map { bytes in
                let round = MailboxRound(messages: 9, seconds: [1e-4, 2e-4, 9e-4], wrong: 0, copyBytesPerSecond: 13e9)
                return MailboxRow(contest, bytes: bytes, [round], isChecked: true)
            }
        }
        let lines = MailboxOutline(rows).text.split(separator: "\n")
        #expect(lines.count <= 12 && lines.allSatisfy { $0.count <= 80 })
        // 1 MiB in the median time of 200 us.
        #expect(lines[2].hasPrefix("communicator") && lines[2].hasSuffix("5.24"))
    }
}
