import Compression
import Foundation
import Measurement
import TestSupport
import Testing

@testable import Benchmarks
@testable import Planning

/// The answer of `relaxed bench codecs` from given times, and its default repetitions.
struct CodecChoiceTests {
    /// A vector of a million bytes, which takes 8 ms at 1 Gbit/s. Decoding takes twice as long as encoding.
    private func row(
        _ name: String, bytes: Double, seconds: Double, error: Double, isUnbiased: Bool
    ) throws
        -> CodecRow
    {
        let (encode, decode) = (Samples([seconds / 3]), Samples([2 * seconds / 3]))
        var outcome = CodecSweep.Outcome(
            configuration: try CodecConfiguration(parsing: name), name: name, isUnbiased: isUnbiased,
            count: 250_000,
            workers: 1, draws: 2,
            speed: CodecSweep.Speed(
                encode: encode, decode: decode, decodeAdd: decode, copy: encode, copyPastCaches: encode, read: encode),
            accuracy: CodecSweep.Accuracy(
                encodedBytes: bytes, squaredNorm: 2, squaredError: EstimatedConstant(2 * error, standardError: 0),
                squaredBias: EstimatedConstant(0, standardError: 0), bound: nil), wrong: 0)
        for _ in 1...9 {
            outcome.add([[seconds / 3]] + Array(repeating: [2 * seconds / 3], count: 5), on: BenchMachine())
        }
        return CodecRow(outcome: outcome, tensor: nil)
    }

    @Test func `the answer has the smallest codec within the limit, and the highest break-even bandwidth`() throws {
        let totals = [
            try row("sign", bytes: 31_250, seconds: 3e-3, error: 0.4, isUnbiased: false),
            try row("ternary", bytes: 15_625, seconds: 1e-4, error: 1.5, isUnbiased: true),
            try row("qsgd", bytes: 250_000, seconds: 1e-3, error: 0.01, isUnbiased: true),
        ].map { CodecTotal([$0]) }
        // qsgd saves 750,000 bytes in a millisecond.
        #expect(
            CodecFindings(totals, largestError: nil).answer == [
                "smallest codec within an error of 1 (0.5 if biased): sign, 1.00 bits",
                "highest break-even within it: qsgd, which pays below 6.00 Gbps",
            ])
        #expect(CodecFindings(totals, largestError: 2).answer.allSatisfy { $0.contains("ternary") })
        #expect(CodecFindings(totals, largestError: 0).answer == ["smallest codec within 0: none"])
    }

    @Test(arguments: ["", "--details"]) func `it recommends no training, and times one size`(more: String) throws {
        let workspace = try Workspace()
        let outcome = try workspace.relaxed("bench codecs --codec bf16 -n 1 --draws 2 --json r \(more)")
        #expect(outcome.output.contains("relaxed bench collectives") && !outcome.output.contains("csgd"))
        struct Record: Decodable {
            struct Row: Decodable { let bytes: Int }
            let rows: [Row]
        }
        #expect(try decode(Record.self, workspace.text("r")).rows.map(\.bytes) == [4 << 20])
    }

    @Test func `the tensors of a file share the time of one vector, and a large file has few repetitions`() {
        let small = CodecEffort.ofTensors([1 << 20, 3 << 20])
        #expect(small.map(\.seconds) == [0.0625, 0.1875] && small.allSatisfy { $0.draws == 16 && $0.findsBound })
        let large = CodecEffort.ofTensors([1 << 20, 3 << 20, 1])
        #expect(large.allSatisfy { $0.draws == 2 && $0.warmups == 0 && $0.leastRounds == 3 && !$0.findsBound })
    }
}
