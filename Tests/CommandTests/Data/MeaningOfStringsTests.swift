import Foundation
import Testing

/// Strings mean the same in dense, sparse and hashed rows.
struct MeaningOfStringsTests {
    private let workspace = try! Workspace()
    private let fixed = "--label y --algorithm sgd --epochs 2 --model-out m"

    private func table(_ codes: [String]) -> String {
        "code,y\n" + (0..<24).map { "\(codes[$0 % codes.count]),\($0 % codes.count % 2)\n" }.joined()
    }

    @Test(
        arguments: [
            [["False", "True"], ["0", "1"], ["0.0", "1.0"]],
            [["Jos\u{E9}", "\u{D55C}", "Jose"], ["Jose\u{301}", "\u{1112}\u{1161}\u{11AB}", "Jose"]],
        ], ["", "--sparse", "--hash 999"])
    func `each spelling gets the same scores, whichever has trained`(spellings: [[String]], storage: String) throws {
        for trained in spellings {
            try workspace.write("t.csv", table(trained))
            _ = try workspace.runs("train t.csv --category code \(storage) \(fixed)")
            let scores = try spellings.map { codes in
                try workspace.write("p.csv", table(codes))
                return try workspace.relaxed("predict m p.csv --write scores --out -").output
            }
            #expect(Set(scores).count == 1 && Set(scores[0].split(separator: "\n")).count >= 2)
        }
    }

    @Test(arguments: [", ", "\t"]) func `a table with fastText's labels stays a table`(separator: String) throws {
        let rows = (0..<20).map { ["__label__\($0 % 2)", "0.\($0 % 2)", "\($0 % 3).5", "red\n"] }
        try workspace.write("t", rows.map { $0.joined(separator: separator) }.joined())
        #expect(try workspace.runs("train t --label 1 --algorithm sgd --epochs 1")[0]["samples"] == 20)
    }

    @Test func `a column of sentences is named, unless they are categories`() throws {
        func write(distinct: Int) throws {
            let rows = (0..<60).map { "we had room \($0 % distinct) on floor 2,\($0 % 7),\($0 % 2)\n" }
            try workspace.write("t.csv", "review,nights,y\n" + rows.joined())
        }
        try write(distinct: 50)
        try expectRefusal("train t.csv --ignore nights \(fixed)", in: workspace, ["only sentences", "\"review\""])
        for storage in ["", "--hash 64"] {
            #expect(
                try workspace.relaxed("train t.csv \(storage) \(fixed)").errors.contains("\"review\" has sentences"))
        }
        _ = try workspace.runs("train t.csv --ignore nights --category review \(fixed)")
        try write(distinct: 25)
        _ = try workspace.runs("train t.csv --ignore nights \(fixed)")
    }
}
