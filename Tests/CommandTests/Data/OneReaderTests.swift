import Foundation
import TestSupport
import Testing

/// Whatever one command reads as delays, names or labels, the others read in the same way.
struct OneReaderTests {
    private let workspace = try! Workspace()

    @Test func `a trace may be compressed, and its notes are printed`() throws {
        try workspace.write("rows", sampleRows(40))
        try workspace.write("delays", "w0,w1\n1,5\n1,5\n")
        #expect(try workspace.shell("gzip delays").code == 0)
        let job = "train rows --epochs 20 --algorithm delayed-sgd:law=trace:delays.gz"
        let logged = try workspace.runs("staleness --log delays.gz")[0]["staleness.mean", as: Double.self]
        let run = try workspace.runs(job)[0]
        #expect(logged == 3 && abs((run["staleness.mean"] ?? 0.0) - 3) < 0.05)
        #expect(run["traceNotes"] == ["delays.gz: each column was read as the delays of one worker"])
    }

    @Test(arguments: ["--label y", "--label y --sparse", "--factors 2 --columns 1,2,3"])
    func `a model remembers its encoding`(options: String) throws {
        let text =
            "city,k,y\n" + (0..<40).map { "\($0 % 2 == 0 ? "Zürich" : "Genève"),k\($0 / 2),\($0 % 2)\n" }.joined()
        try workspace.write("clean.csv", text)
        try workspace.write("latin.csv", text.unicodeScalars.map { UInt8($0.value) })
        let job = "\(options) --algorithm sgd --epochs 2 --model-out"
        _ = try workspace.runs("train clean.csv \(job) clean")
        _ = try workspace.runs("train latin.csv --test latin.csv --encoding windows-1252 \(job) latin")
        let form = options.contains("--factors") ? "" : "--write scores"
        let scores = try ["clean clean.csv", "latin latin.csv", "latin clean.csv --encoding utf-8"].map {
            try workspace.relaxed("predict \($0) \(form) --out -").output
        }
        #expect(Set(scores).count == 1 && scores[0].count { $0 == "\n" } == 40)
        try expectRefusal("predict clean latin.csv", in: workspace, ["latin.csv:2", "--encoding"])
    }

    @Test func `a log may have an encoding, and need not name workers`() throws {
        try workspace.write(
            "log", "\u{FEFF}tau,count\n7,100\n8,20\n".utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] })
        try expectRefusal("staleness --log log", in: workspace, ["log:1", "--encoding"])
        let shown = try workspace.relaxed("staleness --log log --encoding utf-16").output
        #expect(shown.contains("7.17") && !shown.split(whereSeparator: \.isWhitespace).contains("N"))
    }

    @Test func `predict finds a user in any spelling`() throws {
        try workspace.write("rows", "user,item,rating\n1005,a,1\n1005.0,b,2\n7,c,3\n7,a,3\n")
        _ = try workspace.runs("train rows --factors 2 --epochs 1 --model-out m")
        let lists = try ["1005", "1005.00"].map {
            try workspace.relaxed("predict m rows --top 3 --user \($0) --out -").output
        }
        #expect(lists[0] == lists[1] && lists[0].hasPrefix("1005\tc\t") && lists[0].count { $0 == "\n" } == 1)
    }

    @Test(
        arguments: [("1 0", "true false"), ("1 c", "1.0 c"), ("1.0 c", "1 c"), ("True False", "1 0")], ["", "--sparse"])
    func `labels have the same spellings in dense and sparse rows`(
        labels: (first: String, later: String), storage: String
    )
        throws
    {
        for (name, text) in [("first.csv", labels.first), ("later.csv", labels.later)] {
            let names = text.split(separator: " ")
            try workspace.write(name, "x,y\n" + (0..<40).map { "\($0 % 2 * 2 - 1).\($0),\(names[$0 % 2])\n" }.joined())
        }
        let positive = labels.later.prefix { $0 != " " }
        let run = try workspace.runs("train first.csv --label y \(storage) --test later.csv --model-out m")[0]
        #expect(run.lastPoint["accuracy"] as? Double == 1)
        #expect(try workspace.runs("predict m later.csv")[0]["evaluation.accuracy"] == 1.0)
        _ = try workspace.runs("train first.csv --label y \(storage) --positive \(positive) --epochs 1")
    }

    @Test(arguments: [
        ("<f4", "(0, 3)", "found an array of 0 x 3, expected at least one row"),
        ("<f4", "(40, 0)", "found an array of 40 x 0, expected at least one column"),
        ("<f4", "()", "found a single number, expected an array with rows"),
        ("<f4", "(5000000000, 1)", "expected at most 4294967295 rows"),
        ("<U3", "(1, 1)", "dtype '<U3', which holds text"), ("<c8", "(1, 1)", "which holds complex numbers"),
        ("<M8[s]", "(1, 1)", "which holds dates"),
    ]) func `an error says what is wrong with an array`(type: String, shape: String, message: String) throws {
        try workspace.write("x.npy", npy(type, shape, []))
        try expectRefusal("data info x.npy", in: workspace, [message])
    }
}
