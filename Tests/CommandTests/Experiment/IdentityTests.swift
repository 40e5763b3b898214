import Foundation
import Testing

/// `--resume` and `report` recognise a run by its values and the contents of its files.
@Suite struct IdentityTests {
    private let workspace: Workspace
    private let train = "train data --epochs 1 --workers 2 --batch-size 4 --clock virtual"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
    }

    private func succeed(_ line: String) throws {
        let outcome = try workspace.relaxed(line)
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
    }

    /// The number of seeds in each series of a report on a.json and b.json.
    private func seeds() throws -> [Int?] {
        try succeed("report a.json b.json --out runs.csv")
        return try workspace.text("runs.csv").split(separator: "\n").dropFirst().map { line in
            line.firstMatch(of: /,\d+,(\d+),/).flatMap { Int($0.1) }
        }
    }

    @Test(arguments: [
        ("--algorithm dsgd --compute 1ms --latency 0.05ms", "--algorithm dsgd:topology=ring --compute 1000us"),
        ("--algorithm dsgd --momentum .50 --compute 1ms", "--algorithm dsgd --momentum 0.5 --compute 1ms"),
        (
            "--algorithm csgd --codec qsgd:levels=4,bucket=8 --compute 1ms",
            "--algorithm csgd:codec=qsgd:bucket=8,levels=4 --compute 1ms"
        ),
        ("--algorithm dsgd --network one --compute 1ms", "--algorithm dsgd --network two --compute 1ms"),
        (
            "--algorithm dsgd:topology=file:one.graph --compute 1ms",
            "--algorithm dsgd:topology=file:two.graph --compute 1ms"
        ),
    ])
    func `other spellings and file names are the same run`(first: String, second: String) throws {
        for name in ["one", "two"] {
            try workspace.write(name, "between 1ms 1Gbps\n")
            try workspace.write(name + ".graph", "0 1\n")
        }
        try succeed("\(train) \(first) --json a.json")
        try succeed("\(train) \(second) --seed 2 --json b.json")
        #expect(try seeds() == [2])
        #expect(try workspace.relaxed("\(train) \(second) --seeds 2 --json a.json --resume").errors.contains("1 of 2"))
    }

    @Test(arguments: [
        ("--algorithm dsgd --model-in file", "another file for --model-in"),
        ("--algorithm dsgd --network file", "another network"),
        ("--algorithm push-sum --faults trace:file", "another network, graph or trace"),
    ])
    func `two files of one name make different runs`(words: String, refusal: String) throws {
        func writeFile(_ version: Int) throws {
            if words.contains("model-in") {
                try succeed("train data --algorithm sgd --epochs \(version) --model-out file")
            } else {
                try workspace.write(
                    "file", words.contains("network") ? "between \(version)ms 1Gbps\n" : "0 1 \(version)\n")
            }
        }
        let line = "\(train) --compute 1ms \(words)"
        try writeFile(1)
        try succeed("\(line) --json a.json")
        try writeFile(2)
        try succeed("\(line) --seeds 2,3 --json b.json")
        #expect(try seeds() == [1, 2])
        try expectRefusal("\(line) --seeds 2 --json a.json --resume", in: workspace, [refusal])
    }
}
