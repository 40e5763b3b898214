import Benchmarks
import CommandOptions
import Foundation
import Platform
import SwitchModel
import Testing

@testable import Command
@testable import Planning

/// Worker counts, further collectives, codecs, ranks and rounds of `relaxed bench collectives`.
struct BenchCollectivesTests {
    private struct Row: Decodable {
        struct Seconds: Decodable { let minimumSeconds, p50Seconds, p999Seconds, maximumSeconds: Double }
        let algorithm: String
        let codec: String?
        let workers, bytes, iterations, wrong, fastestRank, slowestRank: Int
        let groups: Int?
        let seconds: Seconds
        let fastestRankSeconds, slowestRankSeconds: Double
        let algorithmBytesPerSecond, busBytesPerSecond: Double?
        let predictedSeconds, ratio, resultRelativeSquaredError: Double?
        let roundSeconds: [Double]?
    }

    private func rows(_ options: String) throws -> [Row] {
        struct Record: Decodable { let rows: [Row] }
        let outcome = try Workspace().relaxed("bench collectives \(options) --quiet --json -")
        #expect(outcome.code == 0, "\(outcome.errors)")
        return try decode(Record.self, outcome.output).rows
    }

    private func output(_ options: String) throws -> [[Substring]] {
        try Workspace().relaxed("bench collectives " + options).output.split(separator: "\n").map {
            $0.split(separator: " ")
        }
    }

    private func plan(_ options: [String: String]) throws -> CollectivePlan {
        try CollectivePlan(BenchmarkRequest(.collectives, OptionGrid(options, for: .benchCollectives)))
    }

    @Test func `hierarchical and pairs take the times of their formulas at each worker count`() throws {
        let options = "--clock virtual --workers 12,5 -b 1200 -e 1200 --latency 1 --transfer-per-mb 0"
        let found = try rows(options + " --algorithm hierarchical,pairs")
        #expect(found.map(\.workers) == [5, 5, 12, 12] && found.map(\.groups) == [1, nil, 3, nil])
        #expect(found.map(\.seconds.p50Seconds) == [8, 1, 10, 1] && found.map(\.predictedSeconds) == [8, 1, 10, 1])
        #expect(found.allSatisfy { $0.wrong == 0 })
    }

    @Test func `the fit finds the network from hierarchical and pairs`() throws {
        let lines = try output(
            "--clock virtual --workers 6 -b 24 -e 24K -f 32 --latency 2ms --transfer-per-mb 3 --fit --details "
                + "--algorithm hierarchical:groups=3,pairs")
        for line in lines.suffix(2) {
            #expect(Double(line[4]) == 2 && Double(line[7]) == 3, "\(line)")
        }
    }

    @Test func `real threads get right results in every round, and a barrier has one size`() throws {
        let found = try rows(
            "--workers 3,4 --placement none -b 4 -e 400 -f 100 -n 2 -w 1 --rounds 3 --algorithm barrier,pairs,hierarchical"
        )
        #expect(found.map(\.bytes) == [0, 4, 400, 4, 400, 0, 4, 400, 4, 400])
        for row in found {
            #expect(row.wrong == 0 && row.iterations == 6 && row.roundSeconds?.count == 3)
            #expect(row.roundSeconds?.min() == row.seconds.minimumSeconds)
        }
        #expect(found[1].busBytesPerSecond == found[1].algorithmBytesPerSecond && found[1].fastestRank < 2)
    }

    @Test func `groups follow sockets, else caches, else the square root`() throws {
        func groups(package: (Int) -> Int, cache: (Int) -> Int) throws -> [[Int]] {
            let workers = (0..<6).map {
                Placement.Worker(
                    rank: $0, cpu: $0, core: $0, package: package($0), node: 0, memoryNode: 0, replica: 0,
                    cache: cache($0))
            }
            return try Hierarchy(following: workers, at: "").groups
        }
        #expect(try groups(package: { $0 % 2 }, cache: { $0 / 2 }) == [[0, 2, 4], [1, 3, 5]])
        #expect(try groups(package: { $0 / 4 }, cache: { $0 / 2 }) == [[0, 1], [2, 3], [4, 5]])
        #expect(try groups(package: { _ in 0 }, cache: { $0 }) == [[0, 1, 2], [3, 4, 5]])
    }

    @Test func `the fastest and the slowest rank are found`() throws {
        // Rank 1 computes for 5 s, so its partner, rank 3, gets its message last. Rank 0 waits 2 s for rank 2's.
        let options =
            "--clock virtual --workers 4 -b 4 -e 4 --latency 1 --transfer-per-mb 0 --compute 1 "
            + "--straggler constant:1:5 --algorithm pairs"
        let row = try rows(options)[0]
        #expect(
            row.fastestRank == 0 && row.fastestRankSeconds == 2 && row.slowestRank == 3 && row.slowestRankSeconds == 6)
        #expect(try output(options + " --details")[2].suffix(4) == ["2000000", "0", "6000000", "3"])
        #expect(
            try output(options).last?.suffix(10).joined(separator: " ") == "fastest 2 s (rank 0), slowest 6 s (rank 3)")
    }

    @Test func `the tail has quantiles of its own`() throws {
        let samples = Samples((1...2_000).map(Double.init))
        #expect(samples.p99Seconds == 1_980 && samples.p999Seconds == 1_998 && samples.maximumSeconds == 2_000)
        let options =
            "--clock virtual --workers 1 -b 4 -e 4 -n 1000 --compute 1 --straggler lognormal:0.5 --algorithm broadcast"
        let seconds = try rows(options)[0].seconds
        #expect(seconds.maximumSeconds > 1.01 * seconds.p999Seconds)
        let (short, long) = (try output(options)[2].suffix(4), try output(options + " --details")[2].suffix(6))
        let printed = short.compactMap { Double($0) } + long.prefix(2).compactMap { Double($0) }.map { $0 / 1e6 }
        #expect(printed.count == 4)
        for (index, value) in printed.enumerated() {
            #expect(abs(value / (index % 2 == 0 ? seconds.p999Seconds : seconds.maximumSeconds) - 1) < 0.005)
        }
    }

    @Test(arguments: ["--clock virtual", "--placement none"])
    func `a codec is timed next to the exact sum, with its ratio and the error of the result`(clock: String) throws {
        let options =
            "\(clock) --workers 3 -b 48K -e 48K -n 1 -w 0 --codec identity;bf16 "
            + "--algorithm multi-server,ring-allreduce,parameter-server"
        let found = try rows(options)
        #expect(found.map(\.codec) == Array(repeating: [nil, "identity", "bf16"], count: 3).flatMap(\.self))
        #expect(found.allSatisfy { $0.wrong == 0 && ($0.codec == nil || $0.predictedSeconds == nil) })
        for first in [0, 3, 6] {
            #expect(found[first].ratio == nil && abs((found[first + 2].ratio ?? 0) - 2) < 0.01)
            #expect(try #require(found[first + 1].resultRelativeSquaredError) < 1e-13)
            // Rounding to 8 bits has a relative squared error of about 3e-6, and each element is rounded two or three times.
            #expect((3e-6..<1e-5).contains(try #require(found[first + 2].resultRelativeSquaredError)))
        }
        let line = try #require(try output(options).last { $0.prefix(2) == ["multi-server", "bf16"] && $0.count == 6 })
        #expect(line[4] == "2.00")
        #expect(abs(try #require(Double(line[5])) / found[2].resultRelativeSquaredError! - 1) < 0.05)
    }

    @Test func `the time of a codec counts on the virtual clock`() throws {
        let options = "--clock virtual --workers 2 -b 4000 -e 4000 --latency 0 --transfer-per-mb 0 --codec top-k"
        let times = try ["none", "1", "2"].map {
            try rows("\(options) --algorithm natural --codec-time \($0)")[1].seconds.p50Seconds
        }
        // A rank encodes one vector of 0.004 MB and decodes two.
        #expect(zip(times, [0, 0.012, 0.024]).allSatisfy { abs($0 - $1) < 1e-12 }, "\(times)")
    }

    @Test func `default sizes at 128 workers need at most 2 GiB, and iterations have a time limit`() throws {
        let large = try plan(["workers": "2,128", "placement": "none"])
        #expect(large.parts.allSatisfy { $0.sweep.memoryBytes <= 2 << 30 && $0.sweep.sizes == large.sizes })
        #expect(large.sizes.last! <= 4 << 20 && large.notes.last?.contains("the sizes end at") == true)
        #expect(large.parts.allSatisfy { $0.sweep.secondsPerSize <= 0.2 && $0.sweep.warmupSeconds <= 0.2 })
        #expect(try plan(["workers": "128", "b": "8M", "algorithm": "barrier"]).sizes == [8 << 20])
        #expect(try plan(["workers": "128", "e": "16M", "algorithm": "barrier"]).sizes.last == 16 << 20)
    }

    @Test func `without any time, each size has one timed iteration`() throws {
        var sweep = try plan(["workers": "3", "placement": "none", "e": "16", "algorithm": "direct"]).parts[0].sweep
        (sweep.secondsPerSize, sweep.warmupSeconds) = (0, 0)
        let round = try sweep.run(placement: .unpinned(workers: 3), isChecked: true).round
        let found = round.map {
            CollectiveRow([$0], of: CollectivePart(sweep: sweep, placement: nil), predictedSeconds: nil)
        }
        #expect(found.map(\.iterations) == [1, 1] && found.map(\.wrong) == [0, 0])
    }

    @Test(arguments: [
        ("100MB", 100_000_000), ("1MiB", 1 << 20), ("1.5M", 3 << 19), ("16k", 16_384), ("4kB", 4_000), ("64B", 64),
    ])
    func `sizes are read as people write them`(text: String, bytes: Int) throws {
        #expect(try plan(["workers": "1", "b": text, "e": text, "algorithm": "barrier"]).sizes == [bytes])
    }

    @Test func `a time limit leaves out the sizes that cannot fit into it`() throws {
        let short = try plan(["workers": "2", "placement": "none", "max-seconds": "1"])
        #expect(short.sizes.last == 1 << 20 && short.notes.last?.contains("the sizes end at 1.00 MiB") == true)
    }

    @Test func `several collectives have the prediction and the bandwidth of the largest size`() throws {
        let line = "bench collectives --clock virtual --workers 2 --bandwidth 1Gbps -b 4 -e 4M -f 1024 "
        // Two workers on a ring send half of the vector twice: 2 (50 us + 16.8 ms).
        expectLines(
            try Workspace().relaxed(line + "--algorithm ring-allreduce,parameter-server").output,
            [
                "collective|4 B|4.00 KiB|4.00 MiB|predicted|busbw (GB/s)",
                "ring-allreduce|100 us|133 us|33.7 ms|33.7 ms|0.125",
            ])
    }

    @Test func `many worker counts fit on a screen`() throws {
        let outcome = try Workspace().relaxed("bench collectives --clock virtual --workers 2,3,4,5 -b 4 -e 256 -c 0")
        let lines = outcome.output.split(separator: "\n")
        #expect(
            lines.count <= 40 && lines.allSatisfy { $0.count <= 80 } && outcome.output.contains("fastest for each N"))
        #expect(lines.contains { $0.contains(#/^recursive-doubling +4 /#) })
    }

    @Test(arguments: [
        ("--algorithm direct --codec sign", "found direct with the codec sign"),
        ("--algorithm pairs --codec sign", "pairs, which takes no --codec"),
        ("--algorithm natural --codec sign", "--algorithm: found natural with the codec sign"),
        ("--codec sign --fit", "--fit"), ("--clock virtual --codec-time 1ms", "needs --codec"),
        ("--clock virtual --algorithm barrier", "sends no messages"), ("--clock virtual --rounds 2", "--rounds"),
        ("--workers 4,6 --algorithm hierarchical:groups=4", "4 groups of 6 workers"),
        ("-b 1.5", "1.5"), ("--clock virtual --bandwidth 1Gbps,", "--bandwidth"),
        ("--algorithm direct --max-error 1", "needs --codec"),
        ("--algorithm hierarchical:size=2", "size"), ("--workers 2,x", "\"2,x\""),
        ("--clock virtual --workers 2,3 --algorithm pairs --svg a.svg", "one worker count"),
    ]) func `bad options are refused in one line`(options: String, fragment: String) throws {
        try expectRefusal("bench collectives " + options, in: Workspace(), [fragment])
    }
}
