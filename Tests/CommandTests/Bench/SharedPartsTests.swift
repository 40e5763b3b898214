import Collectives
import Compression
import Foundation
import Graphs
import Testing

/// The benchmark of collectives runs the parts of training, under the same names.
struct SharedPartsTests {
    private struct Training: Decodable {
        struct Exchange: Decodable { let bytesPerIteration: Double }
        let exchange: Exchange
    }

    private struct Benchmark: Decodable {
        struct Row: Decodable { let sentBytes, rho, secondsToTenth: Double?, seconds: [String: Double] }
        let rows: [Row]
    }

    private let workspace = try! Workspace()
    private let clock = "--workers 4 --clock virtual --latency 1ms --json -"

    init() throws {
        // 63 features and the intercept make 256 bytes. No gradient has a zero.
        let rows = (0..<16).map { row in
            "\(row % 2) " + (1...63).map { "\($0):\(Double((row + 3) * $0 % 17 + 1) / 64)" }.joined(separator: " ")
        }
        try workspace.write("rows", rows.joined(separator: "\n") + "\n")
    }

    /// Both accept the parts or both refuse them. Returns whether they accept.
    private func compare(_ training: String, _ benchmark: String, bytes: Bool = true) throws -> Bool {
        let trained = try workspace.relaxed(
            "train rows --batch-size 1 --epochs 1 --step-size 1e-6 --compute 1ms \(clock) --algorithm \(training)")
        let timed = try workspace.relaxed("bench collectives -b 256 -e 256 -n 4 -w 0 \(clock) --algorithm \(benchmark)")
        // Training may accept a codec and then diverge.
        #expect((trained.code == 2 ? 2 : 0) == timed.code, "\(training): \(trained.errors) \(timed.errors)")
        guard trained.code == 0, timed.code == 0 else { return timed.code == 0 }
        let expected = try decode(Training.self, trained.output).exchange.bytesPerIteration
        let found = try decode(Benchmark.self, timed.output).rows.last?.sentBytes
        #expect(!bytes || found == expected, "\(training)")
        return true
    }

    @Test func `every collective`() throws {
        let names = AllReduceAlgorithm.allCases.map(\.rawValue) + ["hierarchical:groups=2"]
        let accepted = try names.filter { try compare("gradient-aggregation --dense-messages --collective \($0)", $0) }
        #expect(accepted.count >= names.count - 1)
        let compressing = ExchangeRoute.all.map(\.name)
        let acceptedWithCodec = try Set(names + compressing).filter {
            try compare("csgd --codec fp16 --allow-bias --collective \($0)", "\($0) --codec fp16")
        }
        // `natural` needs a codec with an aggregation of its own, and `direct` needs threads.
        #expect(acceptedWithCodec == Set(names + compressing).subtracting(["natural", "direct"]))
    }

    @Test(arguments: GraphChoice.builtIn.map { $0.facts.name }) func `every graph`(name: String) throws {
        // One needs a path, and the other is not connected.
        let isUsable = !["file", "disconnected"].contains(name)
        let isFixedAndUndirected = !["exponential", "one-peer-exponential", "base"].contains(name)
        let gossip = "gossip:topology=\(name)"
        #expect(try compare("dsgd:topology=\(name)", gossip) == isUsable)
        let isAccepted = try compare("choco-sgd:topology=\(name) --codec sign", gossip + " --codec sign")
        #expect(isAccepted == (isUsable && isFixedAndUndirected))
    }

    @Test(arguments: CodecKind.builtIn.map { $0.facts.examples.first ?? $0.facts.name }) func `every codec`(
        name: String
    ) throws {
        // The size of other messages depends on the numbers.
        let isFixed = try CodecConfiguration(parsing: name).makeCodec(count: 16).hasFixedSize
        let training = "ec-sgd --codec \(name) --collective multi-server"
        #expect(try compare(training, "multi-server --codec \(name)", bytes: isFixed))
    }

    @Test(arguments: ["gossip:topology=complete", "ring-allreduce:density=0.1"])
    func `no network is fitted to times without a formula`(name: String) throws {
        let line = "bench collectives -b 1K -e 16K -n 1 --clock virtual --workers 4 --fit --algorithm \(name)"
        #expect(try workspace.relaxed(line).output.contains("no fit of \(name)"))
    }

    @Test func `a graph's time to a tenth is that of the rounds that its rho needs`() throws {
        let line = "bench collectives -b 64 -e 64 --clock virtual --workers 8 --latency 1ms --algorithm gossip"
        let row = try decode(Benchmark.self, workspace.relaxed(line + ":topology=ring --json -").output).rows[0]
        // rho = (1 + sqrt 2) / 3, whose eleventh power is the first below 0.1.
        #expect(abs(try #require(row.rho) - 0.804738) < 1e-6)
        #expect(row.secondsToTenth == row.seconds["p50Seconds"].map { 11 * $0 })
        let output = try workspace.relaxed(line + " --json r.json").output
        #expect(output.contains(/(fastest|tie)/) && output.contains(/ring +2 .* 0\.805/), "\(output)")
        #expect(try workspace.relaxed("report r.json --out t.md").code == 0)
        #expect(try workspace.text("t.md").split(separator: "\n")[2].hasPrefix("| ring |") == false)
        #expect(try workspace.text("t.md").contains(/\| ring \| 2 \|.*\| 0\.805 \|/))
    }
}
