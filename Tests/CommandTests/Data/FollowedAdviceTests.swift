import Foundation
import Testing

/// The options that the readers and `predict` suggest give right results.
@Suite struct FollowedAdviceTests {
    private let workspace = try! Workspace()

    private func said(_ line: String) throws -> String {
        let outcome = try workspace.relaxed(line)
        return (outcome.errors + outcome.output).split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func predictions(_ model: String, _ file: String) throws -> [Substring] {
        try workspace.relaxed("predict \(model) \(file) --out - --quiet").output.split(separator: "\n")
    }

    private func lastPoint(of json: String) throws -> [String: Any] {
        let record = try #require(JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any])
        return try #require((record["points"] as? [[String: Any]])?.last)
    }

    /// A file with a flaw, the words that suggest a remedy, and the options that follow them. In each file, one column
    /// determines the label.
    struct Case: CustomTestStringConvertible, Sendable {
        let advice: String
        var first = "--label y"
        let followed: String
        var header = "x,y"
        let row: @Sendable (_ i: Int, _ isYes: Bool) -> String

        var testDescription: String { "\(advice): \(followed)" }
    }

    private static func name(_ isYes: Bool) -> String { isYes ? "yes" : "no" }

    /// The remedies for one odd field in a column of units or of dates.
    private static let oddFields: [Case] = [("--missing", "odd"), ("--category", "x")].flatMap { option, value in
        [
            Case(advice: option, followed: "--label y \(option) \(value == "odd" ? "3%" : value)") {
                "\($0 == 150 ? "3%" : "$\(($1 ? 50 : 10) + $0 % 29)"),\(name($1))"
            },
            Case(advice: option, followed: "--label y \(option) \(value)") {
                "\($0 == 150 ? "odd" : "2024-\($1 ? "09" : "01")-\(10 + $0 % 17)"),\(name($1))"
            },
        ]
    }

    private static let kindsOfColumns: [Case] = [
        Case(advice: "or use --category", followed: "--label y --category x") { "2024-0\(1 + $0 % 8),\(name($1))" },
        Case(advice: "--category keeps it", followed: "--label y --category x", header: "x,z,y") {
            "id\($0)x,\($1 ? 1 : 0).5,\(name($1))"
        },
        Case(advice: "--category zip", followed: "--label y --category zip", header: "zip,y") {
            "\(10_000 + $0 % 8 * 977),\(name($1))"
        },
        Case(advice: "--decimal . for 5100", followed: "--label y --decimal .", header: "x;y") {
            "\($1 ? "5,\(100 + $0)" : "\(100 + $0)");\(name($1))"
        },
    ]

    private static let realLabels: [Case] = [
        Case(advice: "--factors 16", first: "", followed: "--factors 16", header: "user,item,rating") {
            "u\($0 % 20),i\($0 / 20),\($1 ? 4 : 2)"
        },
        Case(advice: "--columns chooses", first: "--factors 2", followed: "--factors 2 --columns 1,2,4", header: "") {
            "u\($0 % 20),i\($0 / 20),seen,\($1 ? 4 : 2)"
        },
        Case(
            advice: "--objective squared fits", first: "--objective hinge", followed: "--objective squared", header: ""
        ) { i, _ in
            "\(Double(i) / 100) 1:\(Double(i) / 300)"
        },
    ]

    private static let cases: [Case] = [
        Case(advice: "--missing WORD", followed: "--label y --missing lost") {
            "\($0 == 150 ? "lost" : "\(($1 ? 50 : 10) + $0 % 29).5"),\(name($1))"
        },
        Case(advice: "--category x", followed: "--label y --category x") {
            "\($0 == 150 ? "lost" : "\(($1 ? 50 : 10) + $0 % 29).5"),\(name($1))"
        },
        Case(advice: "--label with", first: "", followed: "--label y") { "\(($1 ? 50 : 10) + $0 % 29).5,\(name($1))" },
        Case(advice: "--header yes", followed: "--label y --header yes", header: "2024,y") {
            "\(($1 ? 50 : 10) + $0 % 29).5,\($1 ? 1 : 0)"
        },
        Case(advice: "--decimal ,", followed: "--label y --decimal ,", header: "x;y") {
            "\($1 ? "5.\(100 + $0)" : "\(100 + $0)");\(name($1))"
        },
        Case(advice: "--positive", first: "--objective hinge", followed: "--objective hinge --positive 3", header: "") {
            $1 ? "3 1:1" : "\($0 % 4 / 2 + 1) 2:1"
        },
        Case(
            advice: "--objective softmax", first: "--label y --objective hinge",
            followed: "--label y --objective softmax"
        ) {
            $1 ? "a,yes" : $0 % 4 < 2 ? "b,no" : "c,never"
        },
        Case(
            advice: "--standardise by-kind", first: "--algorithm sgd --step-size 0.1",
            followed: "--algorithm sgd --step-size 0.1 --standardise by-kind",
            header: ""
        ) { "\($1 ? 1 : -1) 1:\(($1 ? 3 : 1) * 100_000 + $0) 2:0.\($0 % 7 + 1)" },
    ]

    @Test(arguments: cases + oddFields + kindsOfColumns + realLabels)
    func `the suggested option lets the model learn the rows`(_ own: Case) throws {
        let rows = (0..<300).map { own.row($0, $0.isMultiple(of: 2)) + "\n" }
        try workspace.write("rows", (own.header.isEmpty ? "" : own.header + "\n") + rows.joined())
        let advice = try said("train rows --workers 1 --epochs 1 \(own.first)")
        #expect(advice.contains(own.advice), "\(advice)")
        let trained = try workspace.relaxed("train rows --workers 1 --epochs 20 \(own.followed) --json -")
        let last = try lastPoint(of: trained.output)
        let score = last["accuracy"] as? Double ?? last["r2"] as? Double
        #expect(try #require(score) > 0.98)
    }

    @Test func `both remedies for a feature 0 give the right classes`() throws {
        func rows(from first: Int) -> String { (0..<60).map { "\($0 % 2 * 2 - 1) \(first + $0 % 4):1\n" }.joined() }
        let expected = (0..<60).map { Substring("\($0 % 2 * 2 - 1)") }
        try workspace.write("train", rows(from: 1))
        _ = try said("train train --workers 1 --model-out m")
        // Both files count from 0, but only the later one has a feature 0.
        try workspace.write("later", rows(from: 1) + "1 0:1 2:1\n")
        let advice = try said("predict m later")
        #expect(advice.contains("train again with --zero-based") && advice.contains("if only this file does"))
        _ = try said("train train --workers 1 --zero-based --model-out again")
        #expect(try predictions("again", "later") == expected + ["1"])
        try workspace.write("shifted", rows(from: 0))
        #expect(try predictions("m", "shifted --zero-based") == expected)
    }

    @Test(arguments: ["--objective softmax", "--positive 1"])
    func `the remedy for too many classes fits real values`(options: String) throws {
        try workspace.write("rows", (0..<1_100).map { "\(Double($0) / 100) 1:\(Double($0) / 1_100)\n" }.joined())
        #expect(try said("train rows --workers 1 \(options)").contains("--objective squared fits real values"))
        let record = try workspace.relaxed("train rows --workers 1 --epochs 10 --objective squared --json -").output
        #expect(try #require(lastPoint(of: record)["r2"] as? Double) > 0.98)
    }

    @Test func `the remedy for a feature 0 in a test file counts both files from 0`() throws {
        let rows = (0..<60).map { "\($0 % 2 * 2 - 1) \(1 + $0 % 4):1\n" }.joined()
        try workspace.write("train", rows)
        try workspace.write("test", rows + "1 0:1 2:1\n")
        #expect(try said("train train --test test --workers 1").contains("--zero-based counts both from 0"))
        let record = try workspace.relaxed("train train --test test --workers 1 --zero-based --json -").output
        #expect(try lastPoint(of: record)["accuracy"] as? Double == 1)
    }

    @Test(arguments: [0, 40], ["", "--hidden 8"])
    func `a hold-out that takes whole classes is named, and a random one helps`(mixed: Int, model: String) throws {
        let classes = (0..<1_200).map { $0 % 20 } + (0..<mixed).map { $0 / 2 }
        try workspace.write("rows", classes.map { "\($0 + 1) \($0 + 1):1\n" }.joined())
        let line = "train rows --workers 1 --epochs 1 \(model) --hold-out"
        #expect(try said("\(line) 5").contains("--hold-out 20% holds out rows at random"))
        #expect(try !said("\(line) 20%").contains("--hold-out"))
    }

    @Test(arguments: ["", "--sparse"])
    func `predict writes a line for an empty row, wherever it stands`(model: String) throws {
        try workspace.write("rows", "a,b,y\n" + (0..<40).map { "\($0),\($0 % 3).5,\($0).25\n" }.joined())
        _ = try said("train rows --label y --workers 1 \(model) --model-out m")
        try workspace.write("asked", "a,b\n,\n1,2\n,\n3,4\n,\n\n")
        let found = try predictions("m", "asked")
        #expect(found.count == 5 && Set([found.first, found.last]) == [found[2]])
    }
}
