import Foundation
import Objectives
import Testing
import Training

/// The law of split runs: two runs of one epoch give the model of one run of two epochs.
struct SplitRunTests {
    /// A kind of model, with the rows that it trains on.
    struct Model: Sendable, CustomTestStringConvertible {
        let rows: String
        /// The options for data and model.
        let options: String

        var testDescription: String { options }
    }

    /// Each loss, with and without a hidden layer, on dense and on sparse rows.
    private static let models: [Model] = {
        let labels = ["--label class --ignore price", "--label kind", "--label price --ignore class"]
        let ofTables = labels.flatMap { label in
            ["", "--hidden 3"].flatMap { layers in
                ["", "--sparse"].map { Model(rows: tableRows(24), options: "\(label) \(layers) \($0)") }
            }
        }
        let ofFeatures = [
            "", "--objective hinge", "--objective softmax", "--no-intercept", "--hidden 3", "--standardise all",
            "--hidden 5,3 --activation tanh --sparse",
        ].map { Model(rows: sampleRows(24), options: "--format libsvm \($0)") }
        return ofTables + ofFeatures + [
            Model(rows: tableRows(24), options: "--label kind --positive b"),
            Model(rows: tableRows(24), options: "--label class --hash 64 --hidden 3"),
            Model(rows: DailyFile.ratings.rows(24, of: 2...13, seed: 1), options: "--factors 2"),
        ]
    }()

    private static let job = "train rows --order sequential --step-size 0.02"
    private static let algorithm = "--algorithm gradient-aggregation --workers 1 --batch-size 4"
    private let workspace = try! Workspace()

    /// Trains and saves `model`, and returns its scores.
    private func scores(of model: String, after options: String) throws -> [Double] {
        _ = try workspace.runs("\(Self.job) \(options) --model-out \(model)")
        let isForRatings = try workspace.text("rows").hasPrefix("user")
        let outcome = try workspace.relaxed("predict \(model) rows --out - \(isForRatings ? "" : "--write scores")")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return outcome.output.split(whereSeparator: \.isWhitespace).compactMap { Double($0) }
    }

    private func distance(_ a: [Double], _ b: [Double]) -> Double { zip(a, b).map { abs($0 - $1) }.max() ?? .nan }

    /// The second run both leaves out and repeats the first run's `options`.
    private func expectSameModel(_ model: Model, _ options: String, by algorithm: String = algorithm) throws {
        try workspace.write("rows", model.rows)
        let first = "\(model.options) \(options)"
        let whole = try scores(of: "whole", after: "\(algorithm) \(first) --epochs 2")
        let half = try scores(of: "half", after: "\(algorithm) \(first) --epochs 1")
        for repeated in ["", first] {
            let continued = try scores(of: "both", after: "\(algorithm) \(repeated) --epochs 1 --model-in half")
            #expect(continued.count == whole.count)
            #expect(distance(continued, whole) < 2e-3 * distance(half, whole), "with \"\(repeated)\"")
        }
    }

    @Test(arguments: models, OptimizerKind.builtIn.map(\.facts.name))
    func `every model continues with every optimizer`(model: Model, optimizer: String) throws {
        try expectSameModel(model, "--optimizer \(optimizer)")
    }

    @Test(arguments: models, ["--l2 0.5", "--weight-decay 0.5", "--optimizer adamw --weight-decay 0.5 --l2 0.2"])
    func `every model continues with its penalties`(model: Model, penalty: String) throws {
        try expectSameModel(model, penalty)
    }

    @Test(arguments: models, ["--l2 0.5", "--optimizer adagrad"])
    func `every model continues in shared memory`(model: Model, options: String) throws {
        try expectSameModel(model, options, by: "--algorithm hogwild --workers 1")
    }

    @Test(arguments: ["--l2", "--weight-decay"])
    func `a given penalty replaces the saved one, in this run and in later ones`(penalty: String) throws {
        try workspace.write("rows", sampleRows(24))
        let epoch = "\(Self.algorithm) --epochs 1"
        _ = try scores(of: "first", after: "\(epoch) \(penalty) 0.5")
        let kept = try scores(of: "kept", after: "\(epoch) --model-in first")
        let dropped = try scores(of: "dropped", after: "\(epoch) --model-in first \(penalty) 0")
        #expect(distance(kept, dropped) > 1e-4)
        let later = try scores(of: "later", after: "\(epoch) --model-in dropped")
        #expect(try later == scores(of: "later", after: "\(epoch) --model-in dropped \(penalty) 0"))
    }
}
