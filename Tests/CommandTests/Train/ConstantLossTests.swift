import Foundation
import Testing

/// A quarter of the training rows are positive, and two fifths of the test rows.
@Suite struct ConstantLossTests {
    private struct Run: Decodable { let constantLoss: Double }
    private let workspace = try! Workspace()

    init() throws {
        try workspace.write("data", String(repeating: "1 1:1\n0 2:1\n0 2:1\n0 2:1\n", count: 20))
        try workspace.write("test", "1 1:1\n1 1:1\n0 2:1\n0 2:1\n0 2:1\n")
        try workspace.write("data.csv", "y,x\n" + String(repeating: "1,1\n0,2\n0,2\n2,3\n", count: 20))
        try workspace.write("ratings", "1,1,1\n1,2,2\n2,1,6\n")
    }

    @Test(arguments: [
        ("data", 0.562335), ("data --test test", 0.727127), ("data --test test --objective softmax", 0.727127),
        ("data --test test --objective hinge", 0.8), ("data --test test --objective squared", 0.13125),
        ("data.csv --label y", 1.039721), ("ratings --factors 2", 2.333333),
    ]) func `the record has the loss of the constant that is best for the training rows`(data: String, loss: Double)
        throws
    {
        let run: Run = try decode(workspace.relaxed("train \(data) --workers 1 --epochs 1 --json -").output)
        #expect(abs(run.constantLoss - loss) < 1e-6)
    }

    @Test(arguments: [
        ("train", "the run"), ("train --seeds 3", "3 of 3 runs"), ("train --algorithm sgd,asgd", "2 of 2 runs"),
        ("staleness", "2 of 2 runs"),
    ]) func `only runs that end above it get a warning`(verb: String, runs: String) throws {
        let line = "\(verb) data --workers 1 --epochs 2 --step-size"
        #expect(
            try workspace.relaxed("\(line) 1e-4").output.contains(
                "\(runs) ended worse than the best constant prediction (0.56234)"))
        let good = try workspace.relaxed("\(line) 0.5")
        #expect(good.code == 0 && !good.output.contains("constant"))
    }
}
