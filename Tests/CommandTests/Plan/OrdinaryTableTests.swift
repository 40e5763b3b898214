import Foundation
import Testing

/// Typical real-world tables must train at the first attempt.
@Suite struct OrdinaryTableTests {
    private let workspace: Workspace
    private static let header = "customer,joined,city,member,balance,left\n"

    init() throws {
        workspace = try Workspace()
        try workspace.write("t.csv", Self.header + Self.rows().joined())
    }

    private static func rows(date: (Int, Int) -> String = { "2024-0\($0)-\($1)" }) -> [String] {
        (0..<60).map { i in
            let fields = [
                "C\(i)", date(1 + i % 9, 10 + i % 17), ["New York", "Oslo"][i / 2 % 2], i % 3 == 0 ? "TRUE" : "FALSE",
                i % 10 == 3 ? "" : "\(i % 7 - 3).5", i % 3 == 0 ? "yes" : "no",
            ]
            return fields.joined(separator: ",") + "\n"
        }
    }

    private func trained(_ file: String, _ more: String = "") throws -> (loss: Double?, notes: String) {
        let outcome = try workspace.relaxed(
            "train \(file) --label left --workers 1 --epochs 40 --json - --model-out m \(more)")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return (
            try StoredRun.all(in: outcome.output)[0].lastPoint["loss"] as? Double,
            outcome.errors.replacing(/\s+/, with: " ")
        )
    }

    @Test func `a column that is left out gets a note, and ordinary dates and gaps get none`() throws {
        let notes = try trained("t.csv").notes
        #expect(notes.contains("\"customer\" has a different text"), "\(notes)")
        #expect(!notes.contains("joined") && !notes.contains("missing"), "\(notes)")
    }

    @Test(arguments: ["", "--sparse"]) func `other ways to save the table give its result`(form: String) throws {
        let (plain, rows) = (try trained("t.csv", form).loss, Self.rows())
        func later(_ change: (String) -> String) -> String { rows[..<30].joined() + change(rows[30...].joined()) }
        for text in [
            Self.rows { "\($0)/\($1)/24" }.joined(), Self.rows { "\($1)/0\($0)/2024" }.joined(),
            Self.rows { "\($1).\($0).2024 00:00" }.joined(),
            later { Self.header + $0 }, later { "\u{FEFF}" + Self.header + $0 + Self.header },
            later { $0.replacing(" ", with: "\u{A0}") },
            later { $0.replacing("TRUE", with: "True").replacing("FALSE", with: "false") },
            later { $0.replacing(/,-(\d\.5)/) { ",\($0.1)-" } },
        ] {
            try workspace.write("other.csv", Self.header + text)
            #expect(try trained("other.csv", form).loss == plain, "\(text.suffix(90))")
            #expect(try workspace.relaxed("predict m other.csv").output == workspace.relaxed("predict m t.csv").output)
        }
    }

    @Test(arguments: [
        ("--positive yes", "no,yes"), ("--positive no", "yes,no"), ("--objective logistic", "no,yes"),
        ("--sparse --positive yes", "yes"),
        ("--sparse --positive no", "no"),
    ])
    func `probabilities in a CSV file stand below their classes`(options: String, header: String) throws {
        _ = try trained("t.csv", options)
        #expect(try workspace.relaxed("predict m t.csv --write probabilities --out p.csv").code == 0)
        let lines = try workspace.text("p.csv").split(separator: "\n")
        #expect(lines.count == 61 && lines[0] == header)
        // The first row has the label yes.
        #expect(
            lines[1].split(separator: ",").map { Double($0).map { $0 > 0.5 } }
                == header.split(separator: ",").map { $0 == "yes" })
    }

    @Test func `new rows are refused if their dates could be read in another order than in training`() throws {
        _ = try trained("t.csv")
        try workspace.write("new.csv", Self.header + Self.rows { _, _ in "09/02/2024" }[0])
        for command in ["predict m new.csv", "train t.csv --label left --test new.csv"] {
            let outcome = try workspace.relaxed(command)
            #expect(outcome.code == 2 && outcome.errors.contains("the day or the month"), "\(outcome.errors)")
        }
    }

    @Test func `one message names the problems of all columns`() throws {
        try workspace.write(
            "bad.csv", "a,b,y\n" + String(repeating: "1,2,0\n3,4,1\n", count: 9) + "oops,5,0\n6,ouch,1\n")
        try expectRefusal("train bad.csv --label y", in: workspace, ["oops", "ouch"])
    }

    @Test func `a network trains on a LIBSVM file of any width, and scores them`() throws {
        try workspace.write("data", sampleRows(200))
        try workspace.write("wide", "1 20000:1\n-1 1:1\n")
        let run = try workspace.runs("train data --hidden 4 --workers 2 --test data --model-out m")[0]
        let loss = try #require(run.lastPoint["loss"] as? Double)
        #expect(
            try run["network.inputs"] == 20
                && workspace.relaxed("predict m data").output.contains(String(format: "%.5f", loss)))
        #expect(try workspace.runs("train data --model-in m --hold-out 5 --workers 2")[0]["test.rows"] == 40)
        #expect(try workspace.runs("train wide --hidden 4")[0]["network.inputs"] == 20_000)
    }

    @Test(arguments: ["{\"a\": 1, \"y\": 0}\n", "<stata_dta><header>", "PAR1\u{15}\0"])
    func `other formats get the list of formats`(text: String) throws {
        try workspace.write("other", text)
        try expectRefusal("data info other", in: workspace, ["LIBSVM text, CSV", "Python"])
    }

    @Test func `a damaged table is read or refused`() throws {
        let whole = Array(
            (Self.header + Self.rows { "2024-0\($0)-\($1)T1\($0):30Z" }[..<12].joined() + Self.header).utf8)
        let pieces = Array("-:/.,\"\n 09T\u{A0}".utf8)
        for k in 0..<200 {
            var bytes = whole
            bytes[k * 7_919 % whole.count] = pieces[k % pieces.count]
            try workspace.write("f.csv", bytes)
            #expect([0, 2].contains(try workspace.relaxed("data info f.csv --workers 1").code))
        }
    }
}
