import Foundation
import Objectives
import Platform
import Testing

/// A model keeps its optimizer and that optimizer's state.
struct ContinuedOptimizerTests {
    private let workspace = try! Workspace()

    /// Trains the model `m`, and returns its final loss.
    @discardableResult private func train(_ line: String) throws -> Double {
        let run = try workspace.runs("train \(line) --model-out m")[0]
        return try #require(run.lastPoint["loss"] as? Double)
    }

    private func model() throws -> SavedModel { try SavedModel(contentsOf: workspace.folder.path + "/m") }

    /// Every epoch makes the same steps, so only a lost state can make two short runs differ from a long one.
    private func expectTwoRunsToEqualOne(_ kind: DailyFile, _ options: String) throws {
        try workspace.write("rows", kind.rows(24, of: 2...13, seed: 1))
        let job = "rows \(kind.format) \(options) --step-size 0.02 --order sequential"
        let whole = try train("\(job) \(kind.model) --epochs 4")
        let half = try train("\(job) \(kind.model) --epochs 2")
        let continued = try train("\(job) --epochs 2 --model-in m")
        #expect(abs(continued - whole) < 1e-3 * abs(half - whole), "\(half), \(continued), \(whole)")
    }

    @Test(arguments: DailyFile.allCases, ["adagrad", "adam"])
    func `every kind of model continues as if the run had not ended`(kind: DailyFile, optimizer: String) throws {
        try expectTwoRunsToEqualOne(kind, "--algorithm hogwild --workers 1 --optimizer \(optimizer)")
    }

    @Test(arguments: [
        "hogwild --workers 1 --momentum 0.9", "hogwild --workers 1 --optimizer adam:lazy=yes",
        "adam --workers 2 --batch-size 6", "gradient-aggregation --workers 2 --batch-size 6 --optimizer nesterov",
        "gradient-aggregation --workers 2 --batch-size 6 --optimizer adagrad",
        "gradient-aggregation --workers 2 --batch-size 6 --optimizer adamw",
        "asgd --workers 1 --optimizer adagrad", "asgd:servers=2 --workers 1 --optimizer adam --clock virtual",
        "delayed-sgd:law=constant:0 --optimizer adagrad",
    ])
    func `workers and servers continue their states`(algorithm: String) throws {
        try expectTwoRunsToEqualOne(.linear, "--algorithm \(algorithm)")
    }

    @Test(arguments: [DailyFile.linear, .softmax, .networkOnFeatures, .dense, .network, .sparseTable, .ratings])
    func `the sums move with their parameters when the model grows`(kind: DailyFile) throws {
        try workspace.write("first", kind.rows(24, of: 2...13, seed: 1))
        try workspace.write("next", kind.rows(24, of: 40...45, seed: 2))
        let options = "\(kind.format) --workers 1 --epochs 1 --step-size 0.01"
        try train("first \(options) \(kind.model) --optimizer adagrad")
        let old = try #require(try model().optimizerState).vectors[0]
        try train("next \(options) --model-in m")
        let new = try #require(try model().optimizerState).vectors[0]
        // The sums of the absent features, categories or users are unchanged.
        #expect(new.count > old.count && old.count { $0 > 0 && new.contains($0) } >= 6)
    }

    @Test func `the model's optimizer is the default, and another one replaces it`() throws {
        try workspace.write("rows", sampleRows(40))
        let job = "rows --workers 1 --epochs 1"
        try train("\(job) --optimizer adam:beta2=0.9")
        let steps = try #require(try model().optimizerState?.steps)
        try train("\(job) --model-in m")
        #expect(try model().history?.optimizer == "adam:beta2=0.9" && model().optimizerState?.steps == 2 * steps)
        try train("\(job) --model-in m --optimizer adagrad")
        #expect(try model().optimizerState?.family == .adagrad)
        try train("\(job) --model-in m --optimizer sgd")
        #expect(try model().history?.optimizer == nil && model().optimizerState == nil)
    }

    @Test(arguments: ["# optimizer adagrad ", "# curvature "]) func `damaged numbers are refused`(line: String) throws {
        try workspace.write("rows", sampleRows(40))
        try train("rows --workers 1 --epochs 1 --optimizer adagrad")
        try workspace.write("m", workspace.text("m").replacing(line, with: line + "7 "))
        try expectRefusal("train rows --model-in m", in: workspace, ["damaged numbers"])
    }
}
