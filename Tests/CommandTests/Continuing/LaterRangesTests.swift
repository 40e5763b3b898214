import Foundation
import Testing

/// Later files have other ranges, new ids, fewer classes, and values where the first file had none.
struct LaterRangesTests {
    private let workspace = try! Workspace()

    private func write(_ name: String, _ header: String?, _ rows: Range<Int>, _ row: (Int) -> String) throws {
        try workspace.write(name, ([header].compactMap(\.self) + rows.map(row)).joined(separator: "\n") + "\n")
    }

    /// Trains the model `m`, and returns the notes as one line.
    @discardableResult private func train(_ line: String) throws -> String {
        let outcome = try workspace.relaxed("train \(line) --workers 1 --model-out m")
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return outcome.errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func scores(_ file: String) throws -> [Double] {
        try workspace.relaxed("predict m \(file) --write scores --out -").output.split(whereSeparator: \.isWhitespace)
            .compactMap { Double($0) }
    }

    private func evaluation(_ file: String) throws -> Scores.Evaluation {
        try decode(Scores.self, workspace.relaxed("predict m \(file) --json -").output).evaluation
    }

    @Test(arguments: [("4,706", "1.5", "decimal mark"), ("25/04/2023", "01/25/2023", "day first")])
    func `one stray cell does not change how the others are read`(usual: String, stray: String, expected: String) throws
    {
        let isDate = usual.contains("/")
        try write("first", "t;y", 0..<40) { "\(isDate ? "\(13 + $0 % 15)/04/2023" : "\($0),7");\($0 % 7)" }
        try train("first --label y --objective squared --epochs 1")
        try write("next", "t;y", 0..<40) { "\($0 == 30 ? stray : isDate ? "0\(1 + $0 % 9)/04/2023" : usual);1" }
        try expectRefusal("predict m next", in: workspace, [stray, expected])
    }

    @Test(arguments: [
        "--label y", "--label y --hidden 3", "--label y --hash 64", "--label y --sparse --no-intercept",
        "--label y --sparse --standardise log", "--standardise by-kind", "--standardise by-kind --objective softmax",
    ]) func `a column out of range is rescaled and named, and no prediction changes`(options: String) throws {
        let isTable = options.contains("--label")
        for (name, start) in [("first", 0), ("next", 20_000)] {
            try write(name, isTable ? "y,time,x" : nil, 0..<60) { k in
                let time = start + (k == 7 ? 4_000 : k + 1)
                return isTable
                    ? "\(k % 3),\(k % 9 == 4 ? "" : "\(time)"),\(k % 5)" : "\(k % 3) 1:\(time) 2:\(k % 5 + 1)"
            }
        }
        try train("first \(options) --algorithm hogwild --epochs 2 --step-size auto")
        let before = try scores("first")
        let line = "next --model-in m --algorithm hogwild --epochs 1 --step-size 1e-6"
        #expect(try train(line).contains("its predictions: \(isTable ? "\"time\"" : "feature 1");"))
        let after = try scores("first")
        #expect(Set(before).count > 20 && after.count == before.count)
        #expect(zip(before, after).allSatisfy { abs($0 - $1) < 2e-3 }, "\(before) \(after)")
        #expect(try !train(line).contains("rescaled"))
    }

    @Test(arguments: ["", "1000"]) func `a column that was empty or constant is learned later`(first: String) throws {
        try write("first", "y,x,late", 0..<40) { "\($0 % 5).5,\($0 % 5),\(first)" }
        try write("next", "y,x,late", 0..<80) { "\($0 % 5 + $0 % 7).5,\($0 % 5),1000.00\($0 % 7)" }
        try train("first --label y --algorithm sgd")
        #expect(try !train("next --model-in m --algorithm sgd --step-size auto").contains("--ignore"))
        #expect(try evaluation("next").r2 ?? 0 > 0.99)
    }

    @Test(arguments: ["--sparse", "--hash 64"]) func `a sparse table names a column that was empty`(form: String) throws
    {
        try write("first", "y,x,late", 0..<20) { "\($0 % 5).5,\($0 % 5)," }
        try write("next", "y,x,late", 0..<20) { "\($0 % 5).5,\($0 % 5),\($0)" }
        try train("first --label y --algorithm sgd \(form)")
        #expect(try train("next --model-in m --algorithm sgd").contains("column \"late\" was empty"))
    }

    @Test(arguments: [true, false]) func `a small file teaches ids that the model has never trained`(isHashed: Bool)
        throws
    {
        for (name, ids, count) in [("first", [1, 9], 200), ("next", [4, 5], 20)] {
            try write(name, isHashed ? "y,ad" : nil, 0..<count) {
                "\($0 % 2)" + (isHashed ? ",ad\(ids[$0 % 2])" : " \(ids[$0 % 2]):1")
            }
        }
        try train("first \(isHashed ? "--label y --hash 999" : "") --algorithm sgd --epochs 1")
        try train("next --model-in m")
        #expect(try evaluation("next").accuracy == 1 && evaluation("first").accuracy == 1)
    }

    @Test(arguments: [2, 3], ["", "--hidden 4"]) func `a later file may have one class`(classes: Int, model: String)
        throws
    {
        try write("first", nil, 0..<120) { "\($0 % classes) \($0 % classes + 1):1" }
        try write("next", nil, 0..<4) { _ in "1 2:1" }
        try train("first \(model) --algorithm hogwild --step-size 0.1 --epochs 10")
        try train("next --model-in m")
        #expect(try evaluation("first").accuracy == 1)
    }

    @Test func `a model that would grow beyond the memory is refused`() throws {
        try write("first", nil, 0..<600) { "\($0 % 300) 1:1" }
        try write("next", nil, 0..<2) { "\($0) 4000000000:1" }
        try train("first --objective softmax --algorithm sgd --epochs 1")
        try expectRefusal("train next --model-in m", in: workspace, ["4000000000 features", "memory"])
    }
}
