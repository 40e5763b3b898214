import Foundation
import TestSupport
import Testing

/// Line k of `predict --out` is the prediction for row k, however that row is written.
@Suite struct RowByRowTests {
    private let workspace = try! Workspace()

    private func train(_ text: String, _ options: String) throws {
        try workspace.write("t.csv", text)
        let outcome = try workspace.relaxed("train t.csv \(options) --workers 1 --model-out m")
        try #require(outcome.code == 0, "\(outcome.errors)")
    }

    private func predictions(_ header: String, _ rows: [String], workers: Int = 1) throws -> [Double] {
        try workspace.write("new.csv", ([header] + rows).joined(separator: "\n") + "\n")
        let outcome = try workspace.relaxed("predict m new.csv --workers \(workers) --out -")
        try #require(outcome.code == 0, "\(rows): \(outcome.errors)")
        return outcome.output.split(separator: "\n").compactMap { Double($0) }
    }

    private func areClose(_ a: [Double], _ b: [Double], within limit: Double = 1e-5) -> Bool {
        a.count == b.count && zip(a, b).allSatisfy { abs($0 - $1) < limit }
    }

    @Test(arguments: ["", "--sparse", "--hash 64"])
    func `each row of a table gets the prediction that it gets alone`(options: String) throws {
        let rows = (0..<24).map { "\($0 % 5),c\($0 % 3),2024-01-\($0 + 1),\($0 % 7).5\n" }
        try train("x,c,day,y\n" + rows.joined(), "--label y --algorithm sgd --epochs 3 \(options)")
        var random = SplitMix(seed: 1)
        let fields = [["1", "4", "", "NA"], ["c0", "c2", "new", ""], ["2024-01-05", "2024-02", "NaT", ""]]
        let new =
            (0..<12).map { k in
                k % 4 == 0 ? ",," : fields.map { $0.randomElement(using: &random)! }.joined(separator: ",")
            } + ["2,c1,2024-01-09"]
        // A file must have a row with a value, and NA is one.
        let alone = try new.flatMap { try predictions("x,c,day", [$0 == ",," ? "NA,," : $0]) }
        #expect(alone.count == 13 && Set(alone).count > 5)
        #expect(try areClose(predictions("x,c,day", new + [",,"], workers: 2), alone + [alone[0]]))
    }

    @Test(arguments: ["", "--sparse"], ["-,-", "-,", "-,A1", ",A1"])
    func `a first row that looks like units gets its prediction`(options: String, row: String) throws {
        let rows = (0..<30).map { "\($0 % 7 > 0 ? "\($0 % 5)" : "-"),\(["17", "A1", "B"][$0 % 3]),\($0).5\n" }
        try train("x,c,y\n" + rows.joined(), "--label y --missing=- --algorithm sgd --epochs 2 \(options)")
        let second = try predictions("x,c", ["1,17", row, "2,17"])
        #expect(try predictions("x,c", [row, "1,17", "2,17"]) == [second[1], second[0], second[2]])
    }

    @Test(arguments: ["--label rating", "--label rating --sparse", "--factors 2"], [",,\n,,\n", "u1,i1,\nu2,i2,NA\n"])
    func `rows without a label do not change the scores`(options: String, unlabelled: String) throws {
        let table = "user,item,rating\n" + (0..<30).map { "u\($0 % 5),i\($0 % 6),\($0 % 5 + 1)\n" }.joined()
        try train(table, "\(options) --algorithm sgd --epochs 2")
        func scores(_ output: String) -> [[Substring]] {
            output.split(separator: "\n").dropFirst(2).map { $0.split(separator: " ") }
        }
        let clean = try scores(workspace.relaxed("predict m t.csv --out p").output)
        let mixed = try scores(workspace.relaxed("predict m - --out p", input: table + unlabelled).output)
        #expect(!clean.isEmpty && mixed.first == ["rows", "with", "labels", "30"] && clean.allSatisfy(mixed.contains))
        #expect(try workspace.text("p").split(separator: "\n").count == 32)
    }

    @Test func `each pair of a user and an item gets the rating that it gets alone`() throws {
        let rows = (0..<30).map { "u\($0 % 5),i\($0 % 6),\($0 % 5 + 1)\n" }
        try train("user,item,rating\n" + rows.joined(), "--factors 2 --epochs 5")
        let alone = try ["u0,i1", "new,new", "u4,new", "u3,i2"].flatMap { try predictions("user,item", [$0]) }
        #expect(Set(alone).count == 4)
        #expect(try areClose(predictions("user,item", ["u0,i1", ",", "u4,", "u3,i2", ","]), alone + [alone[1]]))
        #expect(try areClose(predictions("user,item,rating", ["u0,i1,1", ",,", "u4,,", "u3,i2,4"]), alone))
    }

    @Test(arguments: ["", "--standardise all"], [["yes", "no", "NA"], ["yes", "yes", ""]])
    func `a missing category may have a meaning`(options: String, garages: [String]) throws {
        let prices = [garages[0]: 1.0, "no": 0, garages[2]: -3]
        let rows = (0..<30).map { "\($0 % 2),\(garages[$0 % 3]),\(prices[garages[$0 % 3]]!)\n" }
        let run = "--algorithm minibatch-sgd --batch-size 2 --step-size 0.1 --epochs 40"
        try train("x,garage,y\n" + rows.joined(), "--label y --objective squared \(run) \(options)")
        let found = try predictions("x,garage", garages.map { "0,\($0)" })
        #expect(areClose(found, garages.map { prices[$0]! }, within: 0.05), "\(found)")
    }

    @Test(arguments: [("10.11.1", true), ("2003-0", true), ("2003-04-0", false)])
    func `a note says that a few short dates may be codes`(start: String, isDoubted: Bool) throws {
        try workspace.write("few.csv", "when,y\n" + (0..<20).map { "\(start)\($0 % 3 + 1),\($0 % 2)\n" }.joined())
        let notes = try workspace.relaxed("train few.csv --label y --algorithm sgd --epochs 1").errors
        #expect(notes.contains("has dates") == isDoubted && notes.contains("--category") == isDoubted)
    }

    @Test(arguments: ["", "--sparse", "--hash 999"])
    func `a whole number is one code with and without a point`(options: String) throws {
        let rows = (0..<12).map { "\(["1005", "7.0", "007"][$0 % 3]),1,\($0 % 3).5\n" }
        try train("c,x,y\n" + rows.joined(), "--label y --category c --algorithm sgd --epochs 5 \(options)")
        let plain = try predictions("c,x", ["1005,1", "7,1", "007,1", "8,1"])
        #expect(Set(plain).count == 4)
        #expect(try predictions("c,x", ["1005.0,1", "7.00,1", "007,1", "8.0,1"]) == plain)
    }

    /// Version 41dffe74 wrote these models and predictions. For it, `1005.0` was a code of its own, `2024-01` a category,
    /// and a missing category had the shares of the others.
    @Test(arguments: [
        ("dense", [1.0892790, 1.3547093, 1.0753665]), ("sparse", [0.7512329, 1.373333, 0.3961622]),
        ("hashed", [0.6561036, 1.4285495, 0.9385611]),
    ]) func `earlier models read their columns as before`(kind: String, expected: [Double]) throws {
        let tests = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("../..")
        try workspace.write(
            "m", Data(contentsOf: tests.appendingPathComponent("Shared/Released/41dffe74/codes-\(kind).model")))
        let found = try predictions("c,garage,month", ["1005,NA,2024-01", "1005.0,yes,2024-02", "7.0,,2024-04"])
        #expect(areClose(found, expected), "\(found)")
    }
}
