import Foundation
import Testing

/// Tests which algorithms of a comparison an option applies to.
@Suite struct ComparisonTests {
    private let workspace: Workspace
    private let train = "train data --workers 4 --batch-size 4 --epochs 1 --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
    }

    @Test(arguments: [(2, "accuracy"), (4, "AUC")])
    func `a table has the AUC instead of the accuracy if one class dominates`(period: Int, score: String) throws {
        try workspace.write("rows", (0..<200).map { $0.isMultiple(of: period) ? "1 1:1\n" : "-1 2:1\n" }.joined())
        for algorithms in ["sgd", "sgd,gd"] {
            let output = try workspace.relaxed("train rows --algorithm \(algorithms) --step-size 0.1").output
            #expect(output.contains(score) && output.contains("accuracy") == (period == 2), "\(output)")
        }
    }

    @Test func `model-aggregation stays uncompressed next to an algorithm that compresses`() throws {
        func codecs(_ algorithms: String) throws -> Int {
            let outcome = try workspace.relaxed("\(train) --algorithm \(algorithms) --codec sign --json -")
            try #require(outcome.code == 0, "\(outcome.errors)")
            let record = try #require(
                try JSONSerialization.jsonObject(with: Data(outcome.output.utf8)) as? [String: Any])
            let runs = try #require(record["runs"] as? [[String: Any]])
            return runs.count { ($0["exchange"] as? [String: Any])?["codec"] as? String == "sign" }
        }
        #expect(try codecs("model-aggregation,ec-sgd") == 1)
        #expect(try codecs("model-aggregation,gradient-aggregation") == 1)
    }

    @Test(arguments: [
        ("gradient-aggregation,csgd --byzantine 1:zero", "--algorithm csgd"),
        ("gradient-aggregation --byzantine 1:little-is-enough", "no default for 1 of 4"),
        ("gradient-aggregation --byzantine 1:label-flip --order importance", "--order importance"),
        ("dsgd,d2 --start spread:1", "--algorithm d2"),
        ("model-aggregation --codec sign --step-size theory", "csgd or ec-sgd"),
        ("asgd --replay order --svg a.svg", "--replay"),
    ])
    func `options that would mislead are refused`(words: String, fragment: String) throws {
        try expectRefusal("\(train) --algorithm \(words)", in: workspace, [fragment])
    }
}
