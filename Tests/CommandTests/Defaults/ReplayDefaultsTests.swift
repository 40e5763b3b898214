import Foundation
import Testing

/// `--replay` takes what the user leaves open from its file.
struct ReplayDefaultsTests {
    private let workspace = try! Workspace()

    @Test(arguments: [
        "--algorithm asgd --workers 3", "--algorithm asgd --workers 2 --step-size 1e-9 --batch-size 4 --seed 7",
        "--algorithm rennala-sgd --workers 3 --steps 40 --order blocks",
        "--algorithm asgd --workers 2 --epochs 2 --hidden 4 --sparse",
    ])
    func `a replay needs only the data and the model`(options: String) throws {
        try workspace.write(
            "rows", (0..<300).map { "\($0 % 7 < 3 ? 1 : -1) 1:\($0 % 7 * 9_000) 2:0.\($0 % 5 + 1)\n" }.joined())
        let first = try workspace.runs("train rows \(options) --record-order order --model-out first")[0]
        let model = options.contains("--hidden") ? "--hidden 4 --sparse" : ""
        let again = try workspace.runs("train rows \(model) --replay order --model-out again")[0]
        #expect(again.json["pilot"] == nil && again.text("settings.stepSize") == first.text("settings.stepSize"))
        let scores = try ["first", "again"].map {
            try workspace.relaxed("predict \($0) rows --write scores --out -").output
        }
        #expect(!scores[0].isEmpty && scores[0] == scores[1])
    }
}
