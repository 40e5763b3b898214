import Foundation
import TestSupport
import Testing

/// A later table adds its new categories to the model.
struct NewCategoriesTests {
    private let workspace = try! Workspace()
    private static let effects = ["a": 0.0, "b": 2, "yes": -3, "d": 5]

    /// Writes a table with y = the shop's effect + x + 1 if it is open. The new shop `yes` has the name of a category of
    /// the next column.
    private func write(_ name: String, rows: Int, shops: [String], seed: UInt64) throws {
        var random = SplitMix(seed: seed)
        let lines = (0..<rows).map { row in
            let shop = shops[row % shops.count]
            let x = Double.random(in: -2...2, using: &random)
            let isOpen = Bool.random(using: &random)
            let y = Self.effects[shop]! + x + (isOpen ? 1 : 0)
            return "\(shop),\(isOpen ? "yes" : "zero"),\(Float(10 + x)),\(Float(y))\n"
        }
        try workspace.write(name, "shop,open,x,y\n" + lines.joined())
    }

    private func train(_ line: String) throws -> String {
        let outcome = try workspace.relaxed("train \(line) --workers 1 --model-out m")
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return outcome.errors
    }

    /// The largest error of the predictions for these shops.
    private func error(for shops: [String]) throws -> Double {
        try workspace.write("asked.csv", "shop,open,x\n" + shops.map { "\($0),yes,11\n" }.joined())
        let found = try workspace.relaxed("predict m asked.csv --out - --quiet").output.split(separator: "\n")
        try #require(found.count == shops.count)
        return zip(found, shops).map { abs((Double($0) ?? .infinity) - Self.effects[$1]! - 2) }.max() ?? 0
    }

    @Test(arguments: ["", "--sparse", "--sparse --standardise all", "--standardise all"], [["a", "yes", "d"], ["d"]])
    func `a linear model learns new categories, and keeps the old ones`(model: String, later: [String]) throws {
        try write("first.csv", rows: 1_200, shops: ["a", "b"], seed: 1)
        try write("next.csv", rows: 200, shops: later, seed: 2)
        _ = try train("first.csv --label y \(model)")
        let notes = try train("next.csv --model-in m")
        // New indicators are not standardised, so next to standardised ones they learn more slowly.
        #expect(try error(for: later) < (model.contains("all") ? 0.8 : 0.3))
        #expect(try error(for: ["a", "b"]) < 0.3)
        #expect(!notes.contains("left out") && !notes.contains("warning"), "\(notes)")
    }

    @Test(arguments: ["--hidden 8", "--hidden 8 --sparse"]) func `a network learns them, too`(model: String) throws {
        try write("first.csv", rows: 600, shops: ["a", "b"], seed: 1)
        try write("next.csv", rows: 600, shops: ["a", "b", "yes", "d"], seed: 2)
        _ = try train("first.csv --label y \(model)")
        _ = try train("next.csv --model-in m")
        #expect(try error(for: ["a", "b", "yes", "d"]) < 0.7)
    }

    @Test(arguments: ["", "--sparse"]) func `another spelling is no new category`(model: String) throws {
        func table(_ codes: [String], _ truths: [String]) -> String {
            "code,flag,y\n" + (0..<40).map { "\(codes[$0 % 2]),\(truths[$0 / 2 % 2]),\($0 % 4).5\n" }.joined()
        }
        try workspace.write("first.csv", table(["7", "8"], ["True", "False"]))
        try workspace.write("next.csv", table(["7.0", "8.0"], ["1", "0"]))
        _ = try train("first.csv --label y --category code \(model)")
        let line = "--model-in m --workers 1 --epochs 1"
        let features = try ["first.csv", "next.csv"].map {
            try workspace.runs("train \($0) \(line)")[0]["train.features", as: Int.self]
        }
        #expect(features == [4, 4])
    }

    @Test func `a dense column takes the most frequent new categories that fit`() throws {
        try write("first.csv", rows: 100, shops: ["a", "b"], seed: 1)
        let rare = (0..<1_100).map { "s\($0),yes,10,1\n" } + Array(repeating: "d,yes,10,6\n", count: 5)
        try workspace.write("next.csv", "shop,open,x,y\n" + rare.joined())
        _ = try train("first.csv --label y")
        #expect(try train("next.csv --model-in m --steps 1 --step-size 0.01").contains("103 rows"))
    }
}
