import Foundation
import Testing

/// Held-out rows do not train the model, and the fields of a libffm file stay apart.
@Suite struct MeaningOfDataTests {
    private let workspace = try! Workspace()
    private let fixed = "--algorithm hogwild --workers 1 --step-size 0.02 --epochs 2"

    private func run(_ line: String) throws -> String {
        let outcome = try workspace.relaxed(line)
        try #require(outcome.code == 0, "\(outcome.errors)")
        return outcome.output
    }

    /// The scores of a model whose table has `odd` in its fifth row. `first` has trained the model before.
    private func scores(odd: String, _ options: String, first: Bool = false) throws -> String {
        func table(_ odd: String) -> String {
            let rows = (0..<200).map { k in
                "u\(k % 7),\(k == 4 ? odd : "\(k * 37 % 10).5"),\(k == 4 ? odd : ""),\(k * 37 % 10 * 2)\n"
            }
            return "user,amount,rare,y\n" + rows.joined()
        }
        try workspace.write("usual.csv", table("5"))
        try workspace.write("t.csv", table(odd))
        if first { _ = try run("train usual.csv --label y \(options) \(fixed) --model-out m") }
        let start = first ? "--model-in m" : "--label y \(options)"
        _ = try run("train t.csv --hold-out 5 \(start) \(fixed) --model-out m")
        try workspace.write("new.csv", "user,amount,rare\nu1,2,\nu2,9,\n")
        return try run("predict m new.csv --out -")
    }

    @Test(arguments: ["", "--sparse", "--hash 64", "--sparse --standardise log"], [false, true])
    func `a held-out value does not change the model`(options: String, isContinued: Bool) throws {
        #expect(
            try scores(odd: "99999", options, first: isContinued) == scores(odd: "5", options, first: isContinued))
    }

    private func writeFields(_ name: String, rows: Range<Int>, _ pair: (_ field: Int, _ index: Int) -> String) throws {
        let lines = rows.map { k in
            let (user, item) = (k % 5, k % 7)
            return "\(user > item ? 1 : 0) \(pair(0, user)):1 \(pair(1, item)):1\n"
        }
        try workspace.write(name, lines.joined())
    }

    @Test(arguments: ["", "--cache", "--hidden 4"]) func `fields that count by themselves stay apart`(options: String)
        throws
    {
        let forms: [(Int, Int) -> String] = [{ "\($0):\($1)" }, { "\($0):\(2 * $1 + $0 + 1)" }]
        let found = try forms.enumerated().map { number, pair in
            try writeFields("train\(number)", rows: 0..<200, pair)
            // This row shares no index, so only the training file shows that the fields count by themselves.
            try writeFields("test\(number)", rows: 8..<9, pair)
            let record = try run("train train\(number) --test test\(number) \(options) \(fixed) --model-out m --json -")
            let loss = try StoredRun.all(in: record)[0].lastPoint["loss"] as? Double
            return "\(try #require(loss)) " + (try run("predict m test\(number) --write scores --out -"))
        }
        #expect(found[0] == found[1])
    }

    @Test func `a model that has ignored the fields still does`() throws {
        try writeFields("joint", rows: 0..<200) { "\($0):\(5 * $0 + $1 + 1)" }
        _ = try run("train joint \(fixed) --model-out m")
        try workspace.write("shared", "1 0:3:1 1:3:1\n")
        try workspace.write("plain", "1 3:2\n")
        #expect(try run("predict m shared --write scores --out -") == run("predict m plain --write scores --out -"))
    }
}
