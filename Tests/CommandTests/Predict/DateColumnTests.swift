import Foundation
import Testing

/// Dates and bare numbers never stand for each other in a later table.
struct DateColumnTests {
    private static let storages = ["", "--sparse", "--hash 64", "--hidden 3", "--hidden 3 --sparse"]
    private let workspace = try! Workspace()

    /// Trains the model `m` on a table whose column `sold` has the `field` of the numbers 1 to 12.
    private func train(_ storage: String, _ field: (Int) -> String) throws {
        let rows = (1...12).map { "\($0 * 7 % 5).5,\(field($0)),\($0 > 6 ? "late" : "early")\n" }
        try workspace.write("first", "area,sold,y\n" + rows.joined())
        _ = try workspace.runs("train first --label y --workers 1 --model-out m \(storage)")
    }

    private func writeNewRows(_ fields: String...) throws {
        try workspace.write("new", "area,sold,y\n" + fields.map { "2.5,\($0),late\n" }.joined())
    }

    private static func date(month: Int) -> String { "2024-\(month < 10 ? "0" : "")\(month)-15" }

    @Test(arguments: storages) func `a serial number among dates is refused with its line`(storage: String) throws {
        try train(storage, Self.date)
        for (first, line) in [("45529", 2), ("2024-08-25", 3), ("NA", 3)] {
            try writeNewRows(first, "45529")
            for command in ["predict m new --out p", "train new --model-in m", "data convert new rows.csv --like m"] {
                try expectRefusal(command, in: workspace, ["new:\(line)", "45529", "\"sold\"", "2024-12-31"])
            }
        }
    }

    @Test(arguments: storages) func `a fraction among times of day is refused`(storage: String) throws {
        try train(storage) { "\($0 + 10):30" }
        try writeNewRows("0.75")
        try expectRefusal("predict m new --out p", in: workspace, ["new:2", "0.75", "13:05"])
    }

    @Test(arguments: storages) func `dates and times do not replace each other`(storage: String) throws {
        try train(storage, Self.date)
        for time in ["13:05", "45600 days"] {
            try writeNewRows("NA", time)
            try expectRefusal("predict m new --out p", in: workspace, ["new:3", time, "2024-12-31"])
        }
        try train(storage) { "\($0 + 10):30" }
        try writeNewRows("2024-08-25")
        try expectRefusal("predict m new --out p", in: workspace, ["new:2", "2024-08-25", "13:05"])
    }

    @Test(arguments: storages) func `a date among serial numbers is refused`(storage: String) throws {
        try train(storage) { "\(45_290 + 30 * $0)" }
        try writeNewRows("2024-08-25")
        try expectRefusal("predict m new --out p", in: workspace, ["new:2", "2024-08-25", "a number"])
    }

    @Test(arguments: storages) func `a column without any date has missing values`(storage: String) throws {
        try train(storage, Self.date)
        try writeNewRows("NA", "")
        let outcome = try workspace.relaxed("predict m new --out -")
        #expect(outcome.code == 0 && outcome.output.split(separator: "\n").count == 2, "\(outcome.errors)")
    }

    @Test(arguments: ["", "--sparse"]) func `converted rows with their days get the labels of their dates`(
        storage: String
    ) throws {
        try train(storage, Self.date)
        #expect(try workspace.relaxed("data convert first rows.libsvm --like m").code == 0)

        let labels = try ["first", "rows.libsvm"].map { try workspace.relaxed("predict m \($0) --out -").output }
        #expect(labels[0] == labels[1] && labels[0].hasPrefix("early") && labels[0].hasSuffix("late\n"))
    }
}
