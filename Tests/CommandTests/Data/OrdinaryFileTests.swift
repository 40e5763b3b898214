import Testing

/// Files that must give the result of a clean one, from the command's point of view.
@Suite struct OrdinaryFileTests {
    let workspace = try! Workspace()

    @Test(arguments: [
        ("0 1 {}\n1 2 {}\n", "0,1\n1,2\n"), ("source,target,remark\n-,-,-\n0,1,ok\n1,2,ok\n", "0,1\n1,2\n"),
        ("Weight;To;From\n0,25;1;0\n0,5;2;1\n", "0,1,0.25\n1,2,0.5\n"),
    ]) func `the columns of a graph are taken by name`(text: String, clean: String) throws {
        let outcomes = try [text, clean].map { text in
            try workspace.write("graph", text)
            return try workspace.relaxed("topology file:graph --workers 3")
        }
        #expect(outcomes[0].code == 0 && outcomes[0].output == outcomes[1].output)
    }

    @Test(arguments: ["logistic", "softmax"])
    func `test rows and predictions count features from 0 if the training rows did`(loss: String) throws {
        try workspace.write("train", String(repeating: "1 0:1 2:1\n0 1:1\n", count: 20))
        try workspace.write("test", "0 1:1\n1 2:1\n")
        let run = try workspace.relaxed(
            "train train --test test --algorithm sgd --objective \(loss) --model-out model --json -")
        #expect(try decode(Record.self, run.output).points.last?.accuracy == 1)
        #expect(try workspace.relaxed("predict model test --quiet --out -").output == "0\n1\n")
    }

    @Test(arguments: ["1 qid:3 1:1\n0 qid:3 2:1\n", "1,2 1:1\n0 2:1\n", "1 0.5 1:1\n0 0.5 2:1\n"])
    func `queries, several labels and weights are refused with their line`(text: String) throws {
        try workspace.write("rows", text)
        let outcome = try workspace.relaxed("train rows")
        #expect(outcome.code == 2 && outcome.errorLines.last?.contains("rows:1") == true)
    }

    @Test func `a random share of held-out rows has all classes, unlike every fifth row`() throws {
        try workspace.write("t.csv", "x,y\n" + (0..<200).map { "k\($0 % 5),c\($0 % 5)\n" }.joined())
        for (holdOut, accuracy) in [("5", 0.0), ("20%", 1)] {
            let run = try workspace.relaxed("train t.csv --label y --algorithm sgd --hold-out \(holdOut) --json -")
            #expect(try decode(Record.self, run.output).points.last?.accuracy == accuracy)
        }
    }
}
