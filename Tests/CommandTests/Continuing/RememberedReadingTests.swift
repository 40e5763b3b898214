import CommandOptions
import Foundation
import TestSupport
import Testing

/// A model remembers how its data were read.
struct RememberedReadingTests {
    /// A file that is misread without `options`, which include the option `name`.
    struct Case: Sendable, CustomTestStringConvertible {
        let name: String
        let options: String
        let bytes: [UInt8]

        init(_ name: String, _ options: String, bytes: [UInt8]) {
            self.name = name
            self.options = options
            self.bytes = bytes
        }

        init(_ name: String, _ options: String, _ header: String?, _ row: (Int) -> String) {
            let lines = [header].compactMap(\.self) + (0..<24).map(row)
            self.init(name, options, bytes: Array((lines.joined(separator: "\n") + "\n").utf8))
        }

        var testDescription: String { options }
    }

    private static func plain(_ k: Int) -> String { "\(k * k % 11),c\(k % 3),\(k % 7).5" }

    /// A row in Windows-1252.
    private static func accented(_ k: Int) -> [UInt8] { [0xE0 + UInt8(k % 3)] + Array(",\(k % 7).5\n".utf8) }

    private static let arrays: [UInt8] = {
        func array(_ shape: String, count: Int, step: Int) -> [UInt8] {
            let values: [Float] = (0..<count).map { Float($0 * step % 7) + 0.5 }
            return npy("<f4", shape, rawBytes(values))
        }
        return zip([
            ("x.npy", array("(8, 2)", count: 16, step: 1)), ("y.npy", array("(8,)", count: 8, step: 2)),
            ("a.npy", array("(8, 2)", count: 16, step: 3)), ("b.npy", array("(8,)", count: 8, step: 5)),
        ])
    }()

    private static let cases: [Case] = [
        Case("label", "--label 1", nil) { "\($0 % 7).5,\($0 % 5),\($0 % 3)" },
        Case("label", "--label b", bytes: arrays),
        Case("array", "--array a", bytes: arrays),
        Case("separator", "--label y --separator ~ --format csv", "x~c~y") { plain($0).replacing(",", with: "~") },
        Case("separator", "--label 2 --separator ,", nil) { "a;\($0 % 3),\($0 % 7).5" },
        Case("format", "--label 3 --format csv", nil) { "a::\($0 % 3),\($0 % 5),\($0 % 7).5" },
        Case("format", "--format ratings", nil) { "u\($0 % 4),i\($0 % 5),\($0 % 3 + 1)" },
        Case(
            "encoding", "--label y --encoding windows-1252",
            bytes: Array("c,y\n".utf8) + (0..<24).flatMap(accented)),
        Case("zero-based", "--zero-based", nil) { "\($0 % 2) \(1 + $0 % 4):1" },
        Case("positive", "--label c --positive c1", "x,c,y", plain),
        Case("header", "--label 2021 --header yes", "2019,2020,2021") { "\($0 % 5),\($0 % 3),\($0 % 7).5" },
        Case("header", "--label 2 --header no", nil) {
            $0 == 0 ? "first,no" : "c\($0 % 3),\($0 % 2 == 0 ? "no" : "yes")"
        },
        Case("ignore", "--label y --ignore 1", "x,c,y", plain),
        Case("category", "--label y --category x", "x,c,y", plain),
        Case("category", "--label y --category y", "x,y") { "\($0 % 5),0\($0 % 3)" },
        Case("sparse", "--label y --sparse --standardise log", "x,c,y", plain),
        Case("hash", "--label y --hash 64", "x,c,y", plain),
        Case("missing", "--label y --missing=-999", "x,c,y") { $0 % 5 == 0 ? "-999,c0,1.5" : plain($0) },
        Case("missing", "--label y --missing=- --sparse", "x,c,y") { $0 % 5 == 2 ? "-,c0,-" : plain($0) },
        Case("decimal", "--label y --decimal ,", "x;y") { "\($0 % 5 + 1).250;\($0 % 7 * 9)" },
        Case("decimal", "--format ratings --decimal .", nil) { "u\($0 % 4);i\($0 % 5);1,00\($0 % 3)" },
        Case("columns", "--format ratings --columns 2,1,3", nil) { "\($0 % 4),\($0 % 5),\($0 % 3 + 1)" },
        Case("columns", "--format ratings --columns b,a,c", "a,b,c") { "\($0 % 4),\($0 % 5),\($0 % 3 + 1)" },
        Case("standardise", "--standardise all", nil) { "\($0 % 2) 1:\(100 + $0 % 4)" },
        Case("standardise", "--label y --standardise none", "x,c,y", plain),
    ]

    private static let run = "--algorithm sgd --epochs 1 --step-size 0.01"
    private let workspace = try! Workspace()

    @discardableResult private func output(_ line: String) throws -> String {
        let outcome = try workspace.relaxed(line)
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return outcome.output
    }

    private func train(_ rows: [String], _ options: String) throws {
        try workspace.write("first", rows.joined(separator: "\n") + "\n")
        try output("train first \(options) \(Self.run) --model-out m")
    }

    private func predictions(_ rows: [String], _ options: String = "") throws -> [Double] {
        try workspace.write("new", rows.joined(separator: "\n") + "\n")
        return try output("predict m new \(options) --out -").split(separator: "\n").compactMap { Double($0) }
    }

    // MARK: Options

    @Test func `each option of the readers has a case`() {
        let unrelated = ["test", "test-label", "test-array", "hold-out", "cache"]
        let declared = Options.data.options.map(\.facts).filter { $0.verbs.contains(.train) }.map(\.name)
        #expect(Set(declared).subtracting(unrelated) == Set(Self.cases.map(\.name)))
    }

    @Test(arguments: cases) func `later commands need no option, and may repeat all`(own: Case) throws {
        func losses(_ options: String) throws -> [Double?] {
            try decode(Record.self, output("train data \(options) \(Self.run) --json -")).points.map(\.loss)
        }
        try workspace.write("data", own.bytes)
        let trained = try #require(try losses("\(own.options) --model-out m").last ?? nil)
        let predicted = try decode(Scores.self, output("predict m data --json -")).evaluation.loss
        let continued = try [losses("--model-in m")[0], losses("--model-in m \(own.options)")[0]]
        for loss in [predicted] + continued { #expect(abs((loss ?? -1) / trained - 1) < 1e-4) }
    }

    @Test(arguments: ["", "--sparse"]) func `an option that cannot take effect is refused`(form: String) throws {
        try train(["x,c,y"] + (0..<24).map(Self.plain), "--label y \(form)")
        for option in ["--ignore c", "--category x", "--hash 64", "--standardise all", form == "" ? "--sparse" : nil] {
            guard let option else { continue }
            try expectRefusal(
                "train first --model-in m \(option)", in: workspace, [String(option.prefix { $0 != " " })])
        }
        try expectRefusal("predict m first --ignore x", in: workspace, ["--ignore", "\"x\""])
    }

    @Test func `a continued model keeps the missing values of both days`() throws {
        try train(["x,c,y"] + (0..<24).map(Self.plain), "--label y --missing=-999")
        try output("train first --model-in m --model-out m --missing none \(Self.run)")
        #expect(try Set(predictions(["x,c", "-999,c1", "none,c1", "NA,c1", "-999.0,c1", "\"1,036\",c1"])).count == 2)
    }

    @Test(arguments: [("windows-1252", "é"), ("utf-16le", "é"), ("utf-16le", "e")], [0, 20_000])
    func `a file in UTF-8 is never read in the model's encoding`(
        earlier: (encoding: String, name: String), rowsBefore: Int
    )
        throws
    {
        let text = "c,y\n" + (0..<24).map { $0 % 2 == 0 ? "\(earlier.name),9.5\n" : "a,1.5\n" }.joined()
        try workspace.write(
            "first", text.utf16.flatMap { earlier.encoding == "utf-16le" ? [UInt8($0), 0] : [UInt8($0)] })
        try output("train first --label y --encoding \(earlier.encoding) \(Self.run) --model-out m")
        let expected = try #require(
            try output("predict m first --out -").split(separator: "\n").first.flatMap { Double($0) })
        let rows = ["c,y"] + Array(repeating: "a,1.5", count: rowsBefore) + ["\(earlier.name),9.5"]
        #expect(try predictions(rows, "--encoding utf-8").last == expected)
        try expectRefusal("predict m new --out p", in: workspace, [earlier.encoding, "--encoding utf-8"])
    }

    @Test(arguments: [["é", "M\u{FFFD}nster", "é"], ["\u{FFFD}\u{FFFD}", "é", "\u{FFFD}", "a"]])
    func `the replacement character does not hide that a file is in UTF-8`(names: [String]) throws {
        try workspace.write("first", Array("c,y\n".utf8) + (0..<24).flatMap(Self.accented))
        try output("train first --label y --encoding windows-1252 \(Self.run) --model-out m")
        try workspace.write("new", "c\n" + names.joined(separator: "\n") + "\n")
        try expectRefusal("predict m new --out p", in: workspace, ["windows-1252", "--encoding utf-8"])
    }

    @Test func `a remembered encoding reads the files that it does not garble`() throws {
        try train(["c,y", "é,1.5", "a,2.5"], "--label y --encoding utf-8")
        #expect(try Set(predictions(["c", "é", "a"])).count == 2)
        try train(["c,y", "b,1.5", "a,2.5"], "--label y --encoding windows-1252")
        #expect(try Set(predictions(["c", "b", "a"])).count == 2)
    }

    // MARK: Rows on their own

    @Test func `a file that clearly has another spelling is read by that`() throws {
        try train(["x;c;y"] + (0..<24).map { "\($0 % 5),25;c\($0 % 3);\($0 % 7),5" }, "--label y")
        let expected = try predictions(["x;c", "1,125;c1", "2,5;c2"])
        #expect(Set(expected).count == 2)
        for rows in [["x;c", "1.125;c1", "2.5;c2"], ["c,x", "c1,1.125", "c2,2.500"], ["1.125\tc1", "2.5\tc2"]] {
            #expect(try predictions(rows) == expected, "\(rows)")
        }
    }

    @Test func `the columns of a wide table are found in any order and case`() throws {
        func lines(_ columns: [Int], _ prefix: String) -> [String] {
            let rows = (0..<3).map { row in columns.map { "\(($0 * $0 + row * $0) % 7).5" } }
            return ([columns.map { "\(prefix)\($0)" }] + rows).map { $0.joined(separator: ",") }
        }
        let columns = Array(1...200)
        try train(lines(columns, "gene"), "--label gene1")
        let expected = try predictions(lines(columns, "gene"))
        #expect(Set(expected).count == 3)
        #expect(try predictions(lines(columns.reversed(), "GENE")) == expected)
    }

    @Test func `a single column may have commas`() throws {
        try train(["x;y"] + (0..<24).map { "\($0 % 5),25;\($0 % 7),5" }, "--label y")
        #expect(try predictions(["x", "1,5", "2,5"]) == predictions(["x", "1.5", "2.5"]))
    }

    @Test func `pairs without a header have the order of the training file`() throws {
        try train(["item,user,rating"] + (0..<24).map { "\($0 % 4),\($0 % 5),\($0 % 3 + 1)" }, "--format ratings")
        #expect(try predictions(["1,2", "3,0"]) == predictions(["user,item", "2,1", "0,3"]))
        try workspace.write("wide", "1,2,3,4\n")
        try expectRefusal("predict m wide", in: workspace, ["4 fields", "--columns"])
    }

    @Test(arguments: ["", "--hidden 2"]) func `a feature 0 does not move the other rows`(model: String) throws {
        try workspace.write("first", (0..<24).map { "\($0 % 7).5 \(1 + $0 % 4):1\n" }.joined())
        try output("train first --objective squared \(model) --algorithm hogwild --epochs 1 --workers 1 --model-out m")
        try workspace.write("zero", "1 2:1\n1 0:1\n")
        try expectRefusal("predict m zero", in: workspace, ["a feature 0", "--zero-based"])
        #expect(try predictions(["1 2:1", "1 0:1"], "--zero-based") == predictions(["1 3:1", "1 1:1"]))
    }

    @Test(arguments: ["", "--sparse", "--hash 64"], [true, false])
    func `a row gets one prediction in the whole file, in pieces and in another order`(form: String, hasNames: Bool)
        throws
    {
        var random = SplitMix(seed: hasNames ? 1 : 2)
        // Many of these fields are ambiguous on their own.
        let fields = [
            ["1,250", "1.250", "2,5", "-999", "NA"], ["a,b", "c d", "e", "12:30"],
            ["3/4/55", "25/12/70", "1/2/99", ""],
        ]
        func row() -> String { fields.map { $0.randomElement(using: &random)! }.joined(separator: ";") }
        let first = (0..<40).map { "\(row());\($0 % 7),5" }
        try train((hasNames ? ["x;c;born;y"] : []) + ["2,5;e;;1,5"] + first, "--label 4 --missing=-999 \(form)")

        let (header, rows) = (hasNames ? ["x;c;born"] : [], (0..<12).map { _ in row() })
        let whole = try predictions(header + rows)
        #expect(whole.count == rows.count && Set(whole).count > 6)
        var order = rows.indices.shuffled(using: &random)[...]
        while !order.isEmpty {
            let piece = order.prefix(Int.random(in: 1...3, using: &random))
            order = order.dropFirst(piece.count)
            let found = try predictions(header + piece.map { rows[$0] })
            #expect(found.count == piece.count)
            for (value, k) in zip(found, piece) { #expect(abs(value - whole[k]) < 1e-5, "\(piece.map { rows[$0] })") }
        }
    }
}
