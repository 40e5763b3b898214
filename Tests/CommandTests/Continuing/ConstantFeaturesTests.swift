import Foundation
import TestSupport
import Testing

/// A feature of sparse rows that never varied in training has no effect.
@Suite struct ConstantFeaturesTests {
    private let workspace = try! Workspace()

    /// Writes rows of which few are positive, so that the intercept is large. `month` gives a further feature, and
    /// `shift` its effect on the label. A name that ends with .csv makes a table.
    private func write(_ name: String, rows: Int = 600, seed: UInt64 = 1, shift: Double = 0, month: (Int) -> String)
        throws
    {
        var random = SplitMix(seed: seed)
        let isTable = name.hasSuffix(".csv")
        let lines = (0..<rows).map { i in
            let x = Float.random(in: -2...2, using: &random)
            let label = Double(x) + shift + Double.random(in: -1...1, using: &random) > 1.5 ? 1 : 0
            return isTable ? "\(label),\(month(i)),\(x)\n" : "\(label) 1:\(month(i)) 2:\(x)\n"
        }
        try workspace.write(name, (isTable ? "y,month,x\n" : "") + lines.joined())
    }

    @discardableResult private func train(_ line: String) throws -> Workspace.Outcome {
        let outcome = try workspace.relaxed("train \(line) --workers 1 --epochs 4 --model-out m")
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return outcome
    }

    private func loss(_ file: String) throws -> Double {
        let output = try workspace.relaxed("predict m \(file) --json -").output
        return try decode(Scores.self, output).evaluation.loss
    }

    @Test(arguments: [
        ("svm", "", "1", "7"), ("svm", "--objective softmax", "3", "7"), ("svm", "--standardise all", "3", "7"),
        ("svm", "--objective hinge", "1", "0"), ("csv", "--label y --sparse", "1", "7"),
        ("csv", "--label y --hash 64", "1", "7"), ("csv", "--label y --sparse", "jan", "jul"),
    ]) func `its later value changes nothing, also after a second file`(
        format: String, options: String, first: String, later: String
    ) throws {
        try write("a.\(format)") { _ in first }
        try write("later.\(format)") { _ in later }
        try write("b.\(format)", rows: 60, seed: 2, shift: 1) { _ in first }
        let record = try decode(Record.self, train("a.\(format) \(options) --test later.\(format) --json -").output)
        let tested = try #require(record.points.last?.loss)
        #expect(try abs(loss("a.\(format)") - tested) < 1e-5)
        #expect(try loss("later.\(format)") == loss("a.\(format)"))
        try train("b.\(format) --model-in m")
        #expect(try loss("later.\(format)") == loss("a.\(format)"))
    }

    @Test func `a feature that has another value in the second file is learned`() throws {
        try write("a.svm") { _ in "1" }
        try write("later.svm") { _ in "2" }
        try write("b.svm", seed: 2, shift: 2) { _ in "2" }
        try train("a.svm")
        try train("b.svm --model-in m")
        #expect(try loss("later.svm") > 1.1 * loss("a.svm"))
    }

    /// The long file has two blocks of rows.
    @Test(arguments: [600, 30_000]) func `a feature that varies only in the last row keeps its weight`(rows: Int) throws
    {
        try write("a.svm", rows: rows) { $0 == rows - 1 ? "2" : "1" }
        try write("first.svm") { _ in "1" }
        try write("later.svm") { _ in "7" }
        try train("a.svm --algorithm sgd --step-size 0.01")
        #expect(try loss("later.svm") > 1.1 * loss("first.svm"))
    }

    @Test func `without an intercept, a constant feature keeps its weight`() throws {
        try write("a.svm") { _ in "1" }
        try write("later.svm") { _ in "0" }
        try train("a.svm --no-intercept")
        #expect(try loss("later.svm") > 1.5 * loss("a.svm"))
    }

    private struct Record: Decodable {
        struct Point: Decodable { let loss: Double }
        let points: [Point]
    }
}
