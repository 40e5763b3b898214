import Testing

/// Names of classes, columns and items that a spreadsheet would read as formulas.
@Suite struct FormulaNameTests {
    private let workspace = try! Workspace()

    private func run(_ line: String) throws {
        let outcome = try workspace.relaxed(line)
        try #require(outcome.code == 0, "\(outcome.errors)")
    }

    /// Each case has a name as the input has it, and as it must be written.
    @Test(arguments: [
        ("=1+1", "'=1+1"), ("@home", "'@home"), ("\"-SUM(1,2)\"", "\"'-SUM(1,2)\""), ("''=1", "''=1"), ("-", "-"),
        ("-1", "-1"), ("'tis", "'tis"),
    ]) func `a class stays text, and is read back as the same class`(name: String, written: String) throws {
        try workspace.write("in.csv", "kind,=x\n" + String(repeating: "\(name),-1\nplain,1\n", count: 10))
        try run("data convert in.csv out.csv --label kind")
        #expect(try workspace.text("out.csv").hasPrefix("label,'=x\n\(written),-1\nplain,1\n"))
        try run("train in.csv --label kind --algorithm gd --epochs 20 --workers 1 --model-out model")
        try run("predict model out.csv --label label --out found.csv --json figures")
        #expect(try workspace.text("found.csv").hasPrefix("\(written)\nplain\n"))
        try expectNumbers(workspace.text("figures"), ["evaluation.accuracy": 1])
    }

    @Test func `only a CSV file of predictions has the apostrophe`() throws {
        try workspace.write("r.csv", "user,item,rating\n@ann,=a,5\n@ann,b,3\nbob,b,4\nbob,+c,2\n")
        try run("train r.csv --format ratings --epochs 1 --workers 1 --model-out model")
        for (file, start) in [("best.csv", "'@ann\t'+c\t"), ("best.txt", "@ann\t+c\t")] {
            try run("predict model r.csv --top 1 --out \(file)")
            #expect(try workspace.text(file).hasPrefix(start))
        }
    }
}
