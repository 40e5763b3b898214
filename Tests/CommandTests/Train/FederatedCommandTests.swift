import Foundation
import Testing

/// fedavg, scaffold and fedbuff on the command line, and `--rounds`.
@Suite struct FederatedCommandTests {
    private let workspace: Workspace
    private let virtual = "data --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(120))
    }

    @Test func `fedavg with one full minibatch on clients of unequal size is gd`() throws {
        let common = "--workers 6 --step-size 0.5 --l2 0.01"
        let rounds = try workspace.runs(
            "train \(virtual) \(common) --algorithm fedavg:local-epochs=1 --batch-size 120 --rounds 7 "
                + "--partition dirichlet:0.3,sizes=unequal")[0]
        let gd = try workspace.runs("train data \(common) --algorithm gd --epochs 7")[0]
        let sizes: [Int] = try #require(rounds["partition.rows"])
        #expect(sizes.max()! > 2 * sizes.min()! && rounds["rounds"] == 7 && rounds["samples"] == 840)
        let (found, expected) = (rounds.lastPoint["loss"] as! Double, gd.lastPoint["loss"] as! Double)
        #expect(abs(found - expected) < 1e-6)
    }

    @Test func `slow clients download and upload side by side`() throws {
        try workspace.write("links", "between 0 100000Gbps\naccess 0-9 1Mbps 2Mbps\n")
        let run = try workspace.runs(
            "train \(virtual) --algorithm fedavg --workers 10 --rounds 2 --network links --dense-messages "
                + "--as-parameters 7750")[0]
        // 31 kB take 0.124 s down and 0.248 s up. Between them are 8 steps of 1 ms.
        let seconds: Double = try #require(run["seconds"])
        #expect(abs(seconds - 0.76) < 1e-5)
    }

    @Test func `fedbuff reports its server step, and warns of a run that is too short for tau`() throws {
        let line = "train \(virtual) --algorithm fedbuff:buffer=2 --workers 8"
        let run = try workspace.runs("\(line) --rounds 6")[0]
        #expect(run["serverStep"] == 0.5 && run["uploadsPerClient"] == 1.5)
        #expect(try workspace.relaxed("\(line) --rounds 6").output.contains("1.5 uploads for each client"))
        #expect(try !workspace.relaxed("\(line) --rounds 20").output.contains("uploads for each client"))
    }

    @Test func `staleness runs fedbuff until tau is near N over K`() throws {
        let run = try workspace.runs("staleness \(virtual) --algorithm fedbuff:buffer=4,period=1 --workers 20")[0]
        let mean: Double = try #require(run["staleness.mean"])
        #expect(run["updates"] == 200 && abs(mean - 19.0 / 4) < 0.1)
    }

    @Test func `settings that long names share stand below the table`() throws {
        let common = "participants=0.5,local-epochs=1"
        let output = try workspace.relaxed(
            "train \(virtual) --workers 4 --rounds 2 --algorithm fedavg:\(common),codec=qsgd:levels=4,scaffold:\(common)"
        ).output
        #expect(output.contains("\nfedavg:codec=qsgd:levels=4 ") && output.contains("\nscaffold "))
        #expect(output.contains("all have \(common);") && output.contains("accuracy"))
    }

    @Test func `rounds need local steps, and replace the epochs`() throws {
        try expectRefusal("train data --algorithm fedavg,asgd --rounds 3", in: workspace, ["--rounds", "asgd"])
        try expectRefusal(
            "train data --algorithm fedavg --rounds 3 --epochs 2", in: workspace, ["--rounds", "--epochs"])
        try expectRefusal("bench mailboxes --rounds 1001", in: workspace, ["1 to 1000"])
    }
}
