import Foundation
import Testing

/// Tables that become sparse rows.
@Suite struct ClickLogTests {
    private let workspace = try! Workspace()

    private func log(_ rows: Range<Int>, labels: [String] = ["0", "1"]) -> String {
        rows.map { row -> String in
            let site = row % 7
            let count = row % 5 == 4 ? "" : "\(1 << (row % 13) - 2)"
            return "\(labels[site % labels.count])\t\(count)\tsite\(site)\tuser\(row % 1_050)\n"
        }.joined()
    }

    private func loss(_ line: String) throws -> Double {
        let outcome = try workspace.relaxed("train \(line) --workers 1 --epochs 2 --json -")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try #require(decode(Record.self, outcome.output).points.last?.loss)
    }

    @Test(arguments: [(["0", "1"], ""), (["no", "yes"], "--hash 500"), (["view", "buy", "click"], "")])
    func `training, predictions and converted rows agree`(labels: [String], options: String) throws {
        let test = log(0..<60, labels: labels).replacing("user1", with: "new")
        try workspace.write("log.tsv", log(0..<1_100, labels: labels))
        try workspace.write("test.tsv", test)
        let trained = try loss("log.tsv --label 1 --test test.tsv --model-out model \(options)")
        let scores: Scores = try decode(workspace.relaxed("predict model test.tsv --out labels --json -").output)
        #expect(abs(scores.evaluation.loss - trained) < 1e-7)
        #expect(
            try workspace.text("labels").split(separator: "\n")
                == test.split(separator: "\n").map { $0.prefix { $0 != "\t" } })
        #expect(try workspace.relaxed("data convert log.tsv rows --label 1 \(options)").code == 0)
        #expect(try workspace.relaxed("data convert test.tsv more --like log.tsv --label 1 \(options)").code == 0)
        #expect(try loss("rows --test more") == trained)
        #expect(try loss("log.tsv --test test.tsv --model-in model") < trained)
    }

    @Test func `sparse rows hold out every Nth row`() throws {
        let rows = sampleRows(90).split(separator: "\n").enumerated()
        try workspace.write("all", sampleRows(90))
        for (name, isHeld) in [("rest", false), ("held", true)] {
            try workspace.write(name, rows.filter { ($0.offset % 3 == 2) == isHeld }.map { $0.element + "\n" }.joined())
        }
        #expect(try loss("all --hold-out 3") == loss("rest --test held"))
    }

    @Test(arguments: [
        "data info log.tsv", "staleness log.tsv --workers 1,2 --epochs 1",
        "train log.tsv --algorithm cyclades --workers 2 --epochs 1",
        "train log.tsv --algorithm local-sgd --partition by:3 --hold-out 20% --epochs 1 --clock virtual --compute 1ms",
    ]) func `verbs read a table with many categories`(line: String) throws {
        try workspace.write("log.tsv", log(0..<1_100))
        let outcome = try workspace.relaxed("\(line) --label 1")
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    @Test(arguments: [
        ("--sparse --hidden 4 --no-intercept", "network"), ("--hash 0", "--hash"), ("--no-intercept", "--sparse"),
    ])
    func `options that do not suit the rows are refused`(options: String, words: String) throws {
        try workspace.write("log.tsv", log(0..<20))
        try expectRefusal("train log.tsv --label 1 \(options)", in: workspace, [words])
    }
}
