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
        #expect(try workspace.relaxed("\(line) --rounds 6").output.contains("uploaded too rarely"))
        #expect(try !workspace.relaxed("\(line) --rounds 20").output.contains("raise"))
        let uneven = "\(line) --rounds 20 --straggler constant:0:100"
        #expect(try workspace.runs(uneven)[0]["silentClients"] == 1 && run["silentClients"] == 0)
        #expect(try workspace.relaxed(uneven).output.contains("1 of 8 clients have not uploaded"))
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

    @Test func `on a real clock, fedbuff pauses for evaluations only on request, and then says so`() throws {
        let line = "train data --algorithm fedbuff:period=1 --workers 2 --rounds 4"
        let points: [[String: Any]] = try #require(try workspace.runs(line)[0]["points"])
        #expect(try points.count == 2 && !workspace.relaxed(line).output.contains("slowest"))
        #expect(try workspace.relaxed("\(line) --evaluations-per-epoch 1").output.contains("slowest"))
    }

    @Test func `an algorithm's own rounds replace the common epochs`() throws {
        let runs = try workspace.runs(
            "train \(virtual) --workers 4 --epochs 3 --algorithm fedavg:local-epochs=1,rounds=2,fedavg:local-epochs=1,prox=0.0"
        )
        #expect(runs[0]["updates"] == 2 && runs[1]["updates"] == 3)
    }

    @Test func `a page of runs that stop at a target begins with their seconds`() throws {
        _ = try workspace.relaxed(
            "train \(virtual) --workers 4 --algorithm fedavg --sweep period=1,2 --target-loss 0.68 --json runs.json")
        let page = try workspace.relaxed("report runs.json --out -").output
        let first = try #require(page.range(of: "seconds-to-target-by-period"))
        #expect(!page[..<first.lowerBound].contains("loss-by-period"))
    }

    @Test func `a run that diverges with a large step of the server names that step`() throws {
        let run = try workspace.relaxed(
            "train \(virtual) --workers 4 --algorithm fedavg:server-step=1e12 --step-size auto")
        #expect(run.errors.contains("try a smaller server-step first"))
    }

    @Test func `a table says once that rounds are not steps, if it has both`() throws {
        let line = "train \(virtual) --workers 4 --rounds 2 --algorithm fedavg,scaffold"
        let remark = "fedavg, scaffold: an update or iteration is a whole round"
        #expect(try workspace.relaxed("\(line),diloco").output.contains(remark))
        #expect(try !workspace.relaxed(line).output.contains("whole round"))
    }

    @Test func `rounds need local steps, and replace the epochs`() throws {
        try expectRefusal("train data --algorithm fedavg,asgd --rounds 3", in: workspace, ["--rounds", "asgd"])
        try expectRefusal(
            "train data --algorithm fedavg --rounds 3 --epochs 2", in: workspace, ["--rounds", "--epochs"])
        try expectRefusal("bench mailboxes --rounds 1001", in: workspace, ["1 to 1000"])
    }

    /// A round draws 10 clients, and so on average a fifth of the attackers.
    @Test(arguments: [("trimmed-mean", 5, 4), ("trimmed-mean", 3, 3), ("krum", 5, 3)])
    func `a robust rule allows for the attackers that a round can draw`(rule: String, attackers: Int, f: Int) throws {
        let job =
            "train \(virtual) --algorithm fedavg:participants=0.2 --workers 50 --rounds 30 --step-size 0.5 "
            + "--byzantine \(attackers):sign-flip:100 --aggregate"
        let losses = try [rule, "\(rule):\(f)", "\(rule):1"].map { rule in
            try #require(try workspace.runs("\(job) \(rule)")[0].lastPoint["loss"] as? Double)
        }
        #expect(losses[0] == losses[1] && losses[0] != losses[2] && losses[0] < log(2))
    }
}
