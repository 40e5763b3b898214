import Foundation
import Testing

/// Files with harmless irregularities, for which the command must give the same result as for a clean file.
@Suite struct OrdinaryFileTests {
    let workspace = try! Workspace()

    private struct Figures: Decodable {
        let rho: Double?
        let density: Double?
    }

    /// The identity matrix of size 2 in compressed sparse rows, as an NPZ file.
    private static let matrix = """
        UEsDBC0AAAAIAAAAIQB7VrXz//////////8LABQAaW5kaWNlcy5ucHkBABAAiAAAAAAAAABJAAAAAAAAAJvsF+obEMnIUMZQrZ6SWpxcpG6l
        oG6TaaKuo6Cell9UUpSYF59flJIKEndLzClOBYoXZyQWpAL5GkY6mjoKtQoUAC4GIGAEYgBQSwMELQAAAAgAAAAhAALsvan//////////woA
        FABpbmRwdHIubnB5AQAQAIwAAAAAAAAATAAAAAAAAACb7BfqGxDJyFDGUK2eklqcXKRupaBuk2mirqOgnpZfVFKUmBefX5SSChJ3S8wpTgWK
        F2ckFqQC+RrGOpo6CrUKFAAuBiBgBGImIAYAUEsDBC0AAAAIAAAAIQD+SNTA//////////8JABQAc2hhcGUubnB5AQAQAJAAAAAAAAAASQAA
        AAAAAACb7BfqGxDJyFDGUK2eklqcXKRupaBuk2mhrqOgnpZfVFKUmBefX5SSChJ3S8wpTgWKF2ckFqQC+RpGOpo6CrUKFAAuJgYIgNEAUEsD
        BC0AAAAIAAAAIQB8PpIc//////////8IABQAZGF0YS5ucHkBABAAiAAAAAAAAABKAAAAAAAAAJvsF+obEMnIUMZQrZ6SWpxcpG6loG6TZqKu
        o6Cell9UUpSYF59flJIKEndLzClOBYoXZyQWpAL5GkY6mjoKtQoUAC4GhgZ7EAYAUEsBAi0DLQAAAAgAAAAhAHtWtfNJAAAAiAAAAAsAAAAA
        AAAAAAAAAIABAAAAAGluZGljZXMubnB5UEsBAi0DLQAAAAgAAAAhAALsvalMAAAAjAAAAAoAAAAAAAAAAAAAAIABhgAAAGluZHB0ci5ucHlQ
        SwECLQMtAAAACAAAACEA/kjUwEkAAACQAAAACQAAAAAAAAAAAAAAgAEOAQAAc2hhcGUubnB5UEsBAi0DLQAAAAgAAAAhAHw+khxKAAAAiAAA
        AAgAAAAAAAAAAAAAAIABkgEAAGRhdGEubnB5UEsFBgAAAAAEAAQA3gAAABYCAAAAAA==
        """

    @Test(arguments: [
        ("0 1 {}\n1 2 {}\n", "0,1\n1,2\n"), ("source,target,remark\n-,-,-\n0,1,ok\n1,2,ok\n", "0,1\n1,2\n"),
        ("0 1 {'weight': 1}\n1 2 {'weight': 1.0}\n", "0,1\n1,2\n"),
        ("Weight;To;From\n0,25;1;0\n0,5;2;1\n", "0,1,0.25\n1,2,0.5\n"),
    ]) func `the columns of a graph are taken by name`(text: String, clean: String) throws {
        let outcomes = try [text, clean].map { text in
            try workspace.write("graph", text)
            return try workspace.relaxed("topology file:graph --workers 3")
        }
        #expect(outcomes[0].code == 0 && outcomes[0].output == outcomes[1].output)
    }

    @Test func `a file of edges sets the number of workers and the first number`() throws {
        try workspace.write("graph", "source,target,latency\n1,2,0.01\n2,3,0.01\n3,4,0.01\n4,1,0.01\n")
        let outcome = try workspace.relaxed("topology file:graph --json -")
        let rho = try #require(try decode(Figures.self, outcome.output).rho)
        #expect(abs(rho - 1.0 / 3) < 1e-6)
        #expect(outcome.errors.contains("nodes count from 1") && outcome.errors.contains("\"latency\""))
    }

    @Test func `training says which column of a file of edges it left out`() throws {
        try workspace.write("rows", String(repeating: "1 1:1\n0 2:1\n", count: 30))
        try workspace.write("graph", "source,target,latency\n0,1,0.01\n1,2,0.01\n")
        let run = try workspace.relaxed("train rows --algorithm dsgd:topology=file:graph --workers 3 --epochs 1")
        #expect(run.code == 0 && run.output.contains("\"latency\""))
    }

    @Test func `a file of absences is read by its header`() throws {
        try workspace.write("rows", String(repeating: "1 1:1\n0 2:1\n1 3:1\n", count: 30))
        let files = ["1,2,9\n", "worker,rounds,from\n1,9,2\n", "1,9,2\n"]
        let losses = try files.map { file in
            try workspace.write("away", file)
            let options = "--workers 3 --batch-size 2 --epochs 1 --faults trace:away --clock virtual --compute 1ms"
            let run = try workspace.relaxed("train rows --algorithm dsgd \(options) --json -")
            return try #require(try decode(Record.self, run.output).points.last?.loss)
        }
        #expect(losses[0] == losses[1] && losses[0] != losses[2])
    }

    @Test func `rows without a label are left out of training, but get a prediction`() throws {
        try workspace.write("t.csv", "x,y\n1,2.5\n2,\n3,2.5\n4,2.5\n")
        let run = try workspace.relaxed("train t.csv --label y --workers 1 --model-out model")
        #expect(run.code == 0 && run.errors.contains("left out: 1 row has no label (line 3)"))
        #expect(try workspace.relaxed("predict model t.csv --quiet --out -").output.split(separator: "\n").count == 4)
    }

    @Test func `repeated ratings count once in the share of pairs`() throws {
        try workspace.write("ratings", "a::7::1\na::7::2\na::7::3\na::8::4\nb::7::5\n")
        #expect(try decode(Figures.self, workspace.relaxed("data info ratings --json -").output).density == 0.75)
    }

    @Test func `a log with the version after each update gets a note`() throws {
        try workspace.write("log", "0,0,1\n0,1,2\n")
        #expect(try workspace.relaxed("staleness --log log").errors.contains("every tau is 1 too high"))
    }

    @Test func `a sparse matrix is tested on rows that count from 0`() throws {
        let matrix = try #require(Data(base64Encoded: Self.matrix, options: .ignoreUnknownCharacters))
        try workspace.write("x.npz", matrix)
        let head = "{'descr': '|u1', 'fortran_order': False, 'shape': (2,), }\n"
        let magic: [UInt8] = [0x93, 0x4E, 0x55, 0x4D, 0x50, 0x59, 1, 0, UInt8(head.utf8.count), 0]
        try workspace.write("y.npy", magic + Array(head.utf8) + [1, 0])
        try workspace.write("test", "1 0:1\n0 1:1\n")
        let run = try workspace.relaxed("train x.npz --label y.npy --test test --algorithm sgd --model-out m --json -")
        #expect(try decode(Record.self, run.output).points.last?.accuracy == 1)
        #expect(try workspace.text("m").contains("\n# features count from 0\n"))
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

    @Test(arguments: ["1,2 1:1\n0 2:1\n", "1 0.5 1:1\n0 0.5 2:1\n"])
    func `several labels and weights are refused with their line`(text: String) throws {
        try workspace.write("rows", text)
        let outcome = try workspace.relaxed("train rows")
        #expect(outcome.code == 2 && outcome.errorLines.last?.contains("rows:1") == true)
    }

    @Test func `queries do not change the rows`() throws {
        let models = try ["", "qid:7 "].map { query in
            try workspace.write("rows", (0..<200).map { "\($0 % 2) \(query)\($0 % 5 + 1):1 9:0.5\n" }.joined())
            _ = try workspace.relaxed("train rows --algorithm sgd --epochs 1 --model-out m\(query.count)")
            return try workspace.text("m\(query.count)")
        }
        #expect(models[0] == models[1])
    }

    @Test func `lists may have blanks`() throws {
        try workspace.write(
            "t.csv", "a,b,c,y\n" + (0..<20).map { "\($0 % 3),\($0 % 4),\($0 % 5 > 0 ? "1" : "-"),\($0).5\n" }.joined())
        let lists = "--ignore 'a, 2' --missing 'x , -' --hidden '2, 2' --seeds '4, 5' --algorithm 'asgd, minibatch-sgd'"
        let outcome = try workspace.shell("relaxed train t.csv --label y --epochs 1 --workers 1 \(lists)")
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    @Test(arguments: ["# of rooms", "% sold"]) func `a first name may look like a comment`(name: String) throws {
        try workspace.write("t.csv", "\(name),area,y\n" + (0..<20).map { "\($0 % 3),\($0 % 7),\($0).5\n" }.joined())
        try workspace.write("other.csv", "area,\(name)\n" + (0..<20).map { "\($0 % 7),\($0 % 3)\n" }.joined())
        for header in ["yes", "auto"] {
            _ = try workspace.relaxed("train t.csv --label y --header \(header) --algorithm sgd --model-out m")
            let found = try ["t.csv", "other.csv"].map { try workspace.relaxed("predict m \($0) --out -").output }
            #expect(found[0].split(separator: "\n").count == 20 && found[0] == found[1])
        }
    }

    @Test func `a random share of held-out rows has all classes, unlike every fifth row`() throws {
        try workspace.write("t.csv", "x,y\n" + (0..<200).map { "k\($0 % 5),c\($0 % 5)\n" }.joined())
        for (holdOut, accuracy) in [("5", 0.0), ("20%", 1)] {
            let run = try workspace.relaxed("train t.csv --label y --algorithm sgd --hold-out \(holdOut) --json -")
            #expect(try decode(Record.self, run.output).points.last?.accuracy == accuracy)
        }
    }
}
