import Foundation
import TestSupport
import Testing

/// Training further keeps what a linear model knew, and warns for other models.
@Suite struct KeptKnowledgeTests {
    private let workspace = try! Workspace()

    /// Writes a table with y = slope x + z + noise. `v` gives a further column, which has no effect on y.
    private func write(
        _ name: String, rows: Int, slope: Double, seed: UInt64, xAround centre: Double = 0, asClasses: Bool = false,
        v: (inout SplitMix) -> String = { _ in "1" }
    ) throws {
        var random = SplitMix(seed: seed)
        let lines = (0..<rows).map { _ in
            let x = centre + Double.random(in: -2...2, using: &random)
            let z = Double.random(in: -2...2, using: &random)
            let y = slope * x + z + Double.random(in: -1.5...1.5, using: &random)
            return "\(v(&random)),\(Float(x)),\(Float(z)),\(asClasses ? (y > 0 ? "yes" : "no") : "\(Float(y))")\n"
        }
        try workspace.write(name, "v,x,z,y\n" + lines.joined())
    }

    @discardableResult private func train(_ line: String) throws -> String {
        let outcome = try workspace.relaxed("train \(line) --workers 1 --epochs 12")
        #expect(outcome.code == 0, "\(line): \(outcome.errors)")
        return outcome.errors.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func predictions(_ model: String, _ rows: String) throws -> [Double] {
        try workspace.write("asked.csv", "v,x,z\n" + rows)
        return try workspace.relaxed("predict \(model) asked.csv --out - --quiet").output.split(separator: "\n")
            .compactMap { Double($0) }
    }

    private func slope(_ model: String) throws -> Double {
        let found = try predictions(model, "1,0,0\n1,1,0\n")
        return found[1] - found[0]
    }

    private func join(_ names: String...) throws {
        let texts = try names.map { try workspace.text($0).drop { $0 != "\n" }.dropFirst() }
        try workspace.write("joined.csv", "v,x,z,y\n" + texts.joined())
    }

    /// With x around 6, the scale of x widens, and the saved curvature must follow.
    @Test(arguments: [0.0, 6], [(UInt64(1), ""), (2, ""), (1, "--sparse"), (2, "--algorithm hogwild")])
    func `three files in turn give the slope of the joined files`(centre: Double, job: (UInt64, String)) throws {
        let (seed, options) = job
        let later = options.contains("algorithm") ? options : ""
        try write("a.csv", rows: 1_200, slope: 1, seed: seed)
        try write("b.csv", rows: 300, slope: 0, seed: seed + 10, xAround: centre)
        try write("c.csv", rows: 500, slope: 2, seed: seed + 20)
        try join("a.csv", "b.csv", "c.csv")
        try train("joined.csv --label y \(options) --model-out joined")
        try train("a.csv --label y \(options) --model-out m")
        for file in ["b.csv", "c.csv"] {
            #expect(try !train("\(file) \(later) --model-in m --model-out m").contains("warning"))
        }
        #expect(abs(try slope("m") - slope("joined")) < 0.06)
    }

    /// The steps are a retried job, a second pass, and a new file after two passes.
    @Test(arguments: ["", "--sparse"])
    func `files that come again keep the slope of the joined files`(storage: String) throws {
        try write("a.csv", rows: 1_200, slope: 1, seed: 1)
        try write("b.csv", rows: 400, slope: 0, seed: 2)
        try write("c.csv", rows: 800, slope: 3, seed: 3)
        try train("a.csv --label y \(storage) --model-out m")
        for (files, expected) in [("bbb", 0.75), ("abb", 0.75), ("c", 1.5)] {
            for file in files { try train("\(file).csv --model-in m --model-out m") }
            #expect(abs(try slope("m") - expected) < 0.06, "\(files)")
        }
    }

    @Test func `more epochs on the only file still help`() throws {
        try write("a.csv", rows: 1_200, slope: 1, seed: 1)
        _ = try workspace.relaxed("train a.csv --label y --workers 1 --steps 3 --step-size 0.01 --model-out m")
        #expect(try slope("m") < 0.5)
        try train("a.csv --model-in m --model-out m")
        #expect(abs(try slope("m") - 1) < 0.08)
    }

    @Test func `a model with too many inputs for their correlations keeps its slope, too`() throws {
        // The categories make 150 inputs.
        try write("a.csv", rows: 1_500, slope: 1, seed: 1) { "c\(Int.random(in: 1...150, using: &$0))" }
        try write("b.csv", rows: 500, slope: 0, seed: 2) { "c\(Int.random(in: 1...150, using: &$0))" }
        try train("a.csv --label y --model-out m")
        try train("b.csv --model-in m --model-out m")
        #expect(abs(try slope("m") - 0.75) < 0.08)
    }

    @Test func `a column that begins to vary is learned as in the joined files`() throws {
        for (name, months) in [("a.csv", 1), ("b.csv", 12)] {
            let lines = (0..<600).map { i in "\(1 + i % months),\(i % 7).5,\(i % 5).5,\(i % months + i % 7).25\n" }
            try workspace.write(name, "v,x,z,y\n" + lines.joined())
        }
        try train("a.csv --label y --model-out m")
        try train("b.csv --model-in m --model-out m")
        let found = try predictions("m", "1,3.5,2\n12,3.5,2\n")
        #expect(abs(found[0] - 3.25) < 0.3 && abs(found[1] - 14.25) < 0.5)
    }

    @Test func `a given step size trains without the penalty`() throws {
        try write("a.csv", rows: 1_200, slope: 1, seed: 1)
        try write("b.csv", rows: 600, slope: 0, seed: 2)
        try train("a.csv --label y --model-out m")
        try train("b.csv --model-in m --model-out m --step-size 0.1")
        #expect(abs(try slope("m")) < 0.15)
    }

    @Test(arguments: ["", "--sparse", "--objective hinge"])
    func `a small file of wrong classes does not turn a classifier around`(model: String) throws {
        try write("a.csv", rows: 2_000, slope: 1, seed: 1, asClasses: true)
        try write("b.csv", rows: 200, slope: -1, seed: 2, asClasses: true)
        try train("a.csv --label y \(model) --model-out m")
        try train("b.csv --model-in m --model-out m")
        try workspace.write("asked.csv", "v,x,z\n1,1,0\n1,-1,0\n")
        #expect(try workspace.relaxed("predict m asked.csv --out - --quiet").output == "yes\nno\n")
    }

    /// Writes texts of ten words. A third of the words are typical of the text's class.
    private func writeTexts(_ name: String, rows: Int, classes: Range<Int>, seed: UInt64) throws {
        var random = SplitMix(seed: seed)
        let lines = (0..<rows).map { row in
            let label = classes.lowerBound + row % classes.count
            let words = (0..<10).map { k in
                k < 3 ? 20 * label + Int.random(in: 1...20, using: &random) : Int.random(in: 1...120, using: &random)
            }
            return "\(label) " + Set(words).sorted().map { "\($0):1" }.joined(separator: " ") + "\n"
        }
        try workspace.write(name, lines.joined())
    }

    @Test(arguments: [
        (4, ""), (2, ""), (2, "--objective hinge"), (4, "--optimizer adagrad"), (4, "--l2 0.001"),
        (4, "--momentum 0.5"),
    ])
    func `a sparse file that lacks classes leaves the model as good as the joined files`(classes: Int, options: String)
        throws
    {
        try writeTexts("first", rows: 800, classes: 0..<classes, seed: 1)
        try writeTexts("next", rows: 200, classes: 0..<classes / 2, seed: 2)
        try writeTexts("test", rows: 1_000, classes: 0..<classes, seed: 3)
        try workspace.write("joined", workspace.text("first") + workspace.text("next"))
        func accuracy(_ line: String) throws -> Double {
            let run = try workspace.runs("train \(line) \(options) --workers 1 --test test --model-out m")[0]
            let saved = try #require(try workspace.runs("predict m test")[0]["evaluation.accuracy", as: Double.self])
            #expect(run.lastPoint["accuracy"] as? Double == saved)
            return saved
        }
        let joined = try accuracy("joined")
        _ = try accuracy("first")
        #expect(try accuracy("next --model-in m") > joined - 0.015)
    }

    @Test func `the size of a model does not grow with its rows`() throws {
        let sizes = try [300, 1_200].map { rows in
            try writeTexts("rows", rows: rows, classes: 0..<2, seed: 1)
            try train("rows --optimizer adagrad --model-out m")
            return try workspace.bytes("m").count
        }
        #expect(abs(sizes[1] - sizes[0]) < sizes[0] / 20)
    }

    /// Makes a model of sparse rows like those of earlier versions.
    private func removeCurvature(from model: String) throws {
        try workspace.write(model, workspace.text(model).replacing(/# curvature .*\n/, with: ""))
    }

    @Test func `models without a curvature warn that they may forget`() throws {
        try write("a.csv", rows: 600, slope: 1, seed: 1)
        try write("like.csv", rows: 600, slope: 1, seed: 2)
        try write("unlike.csv", rows: 600, slope: -1, seed: 3)
        try train("a.csv --label y --hidden 4 --model-out network")
        #expect(try train("like.csv --model-in network").contains("warning: a network can forget"))
        try train("a.csv --label y --sparse --model-out sparse")
        try removeCurvature(from: "sparse")
        #expect(try train("unlike.csv --model-in sparse").contains("may now fit the earlier ones worse"))
        #expect(try !train("like.csv --model-in sparse --model-out sparse").contains("warning"))
        #expect(try !train("unlike.csv --model-in sparse --model-out sparse").contains("warning"))
        #expect(abs(try slope("sparse") - 1 / 3) < 0.1)
    }

    /// The labels are so noisy that no file lowers the loss by a fifth.
    @Test(arguments: ["", "--test a.csv"]) func `a weak model without a curvature warns, too`(test: String) throws {
        for (name, seed, base) in [("a.csv", UInt64(1), 0.3), ("like.csv", 2, 0.3), ("unlike.csv", 3, 0.5)] {
            var random = SplitMix(seed: seed)
            let lines = (0..<2_000).map { _ in
                let x = Double.random(in: -1...1, using: &random)
                return "\(Float(x)),\(Double.random(in: 0...1, using: &random) < base + 0.2 * x ? "yes" : "no")\n"
            }
            try workspace.write(name, "x,y\n" + lines.joined())
        }
        try train("a.csv --label y --sparse --model-out m")
        try removeCurvature(from: "m")
        #expect(try train("unlike.csv --model-in m \(test)").contains("may now fit the earlier ones worse"))
        #expect(try !train("like.csv --model-in m \(test)").contains("changed much"))
    }

    @Test(arguments: ["--hidden 4", "", "--hidden 4 --standardise none"], ["7", "2024-03-01", ""])
    func `an input that never varied has no effect`(model: String, value: String) throws {
        let later = value.contains("-") ? "2024-04-01" : "500"
        // A network cannot train on unscaled dates.
        if model.contains("none") && value.contains("-") { return }
        try write("a.csv", rows: 400, slope: 1, seed: 1) { _ in value }
        try train("a.csv --label y \(model) --model-out m")
        let before = try predictions("m", "\(value),1,1\n\(later),1,1\n")
        #expect(before[0] == before[1])
        // The large unscaled input keeps this small network from learning.
        if model.contains("none") { return }
        #expect(abs(before[0] - 2) < 0.6)
        try write("b.csv", rows: 400, slope: 1, seed: 2) { _ in later }
        try train("b.csv --model-in m --model-out m")
        let after = try predictions("m", "\(value),1,1\n\(later),1,1\n")
        #expect(after[0] == after[1] && abs(after[0] - 2) < 0.6)
    }
}
