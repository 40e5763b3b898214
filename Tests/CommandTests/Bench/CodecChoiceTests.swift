import Compression
import Datasets
import Foundation
import Measurement
import TestSupport
import Testing

@testable import Benchmarks
@testable import Planning

/// The recommendation of `relaxed bench codecs` from given times, and its default repetitions.
struct CodecChoiceTests {
    /// A vector of a million bytes, which takes 8 ms at 1 Gbit/s. Decoding takes twice as long as encoding.
    private func row(
        _ name: String, bytes: Double, seconds: Double, error: Double, isUnbiased: Bool, tensor: StoredTensor? = nil
    ) throws
        -> CodecRow
    {
        let (encode, decode) = (Samples([seconds / 3]), Samples([2 * seconds / 3]))
        let outcome = CodecSweep.Outcome(
            configuration: try CodecConfiguration(parsing: name), name: name, isUnbiased: isUnbiased,
            count: tensor?.count ?? 250_000,
            workers: 1, draws: 2,
            speed: CodecSweep.Speed(
                encode: encode, decode: decode, decodeAdd: decode, copy: encode, copyPastCaches: encode, read: encode),
            accuracy: CodecSweep.Accuracy(
                encodedBytes: bytes, squaredNorm: 2, squaredError: EstimatedConstant(2 * error, standardError: 0),
                squaredBias: EstimatedConstant(0, standardError: 0), bound: nil), wrong: 0)
        return CodecRow(outcome: outcome, tensor: tensor)
    }

    @Test func `the fastest codec within the limit is chosen, if it saves time`() throws {
        let totals = [
            try row("sign", bytes: 31_250, seconds: 3e-4, error: 0.4, isUnbiased: false),
            try row("ternary", bytes: 62_500, seconds: 3e-4, error: 1.5, isUnbiased: true),
            try row("qsgd", bytes: 250_000, seconds: 9e-4, error: 0.01, isUnbiased: true),
        ].map { CodecTotal([$0]) }
        func choices(_ limit: Double?) -> [String?] { CodecChoices(totals, largestError: limit).all.map(\.best?.codec) }
        #expect(choices(nil) == ["qsgd", "sign", nil, "sign", nil, nil])
        #expect(choices(2) == ["ternary", "sign", "ternary", "sign", nil, nil])
        #expect(choices(0.1) == ["qsgd", "qsgd", nil, nil, nil, nil])
        // Sign saves 31 / 32 of the plain time, in which it must code a million bytes.
        let text = CodecChoices(totals, largestError: nil).text(of: "it").replacing("\n  ", with: " ")
        #expect(text.contains("0.13 GB/s at 1.00 Gbps, 1.3 GB/s at 10.0 Gbps and 13 GB/s at 100 Gbps"), "\(text)")
    }

    @Test func `the output opens with the codec for each bandwidth, and not with the cheapest to compute`() throws {
        // Encoding and decoding take 0.1 us each for bf16, and 2 us each for 4 bits.
        let machine = BenchMachine.idle { $0.name == "bf16" ? 1e-7 : 2e-6 }
        let line = "bench codecs --codec bf16;quantize:bits=4 -b 16K -e 16K -n 1 --draws 2 --rounds 5"
        let lines = try Workspace().relaxed(line, on: machine).output.split(separator: "\n")
        #expect(
            lines.prefix(3) == [
                "at 1.00 Gbps: quantize:bits=4 for csgd, 21.0 us, 6.2 times as fast as no codec",
                "at 10.0 Gbps: quantize:bits=4 for csgd, 5.70 us, 2.3 times as fast as no codec",
                "at 100 Gbps: bf16 for ec-sgd, 856 ns, 1.5 times as fast as no codec",
            ])
    }

    @Test func `a tie goes to the smaller error, and a faster codec above the limit is named`() throws {
        let totals = [
            try row("sign", bytes: 31_250, seconds: 3e-4, error: 0.6, isUnbiased: false),
            try row("mxfp4", bytes: 125_000, seconds: 6.7e-4, error: 0.02, isUnbiased: false),
            try row("nf4", bytes: 130_000, seconds: 6.7e-4, error: 0.01, isUnbiased: false),
        ].map { CodecTotal([$0]) }
        let choices = CodecChoices(totals, largestError: nil)
        // At 10 Gbit/s, both take about 770 us, and plain floats 800 us.
        #expect(choices.all.map(\.best?.codec) == [nil, "nf4", nil, nil, nil, nil])
        #expect(choices.text(of: "it").contains("sign is faster (550 us at 1.00 Gbps)"))
    }

    @Test func `a codec with a large error in one tensor is not advised`() throws {
        let rows = try [0.81, 0, 0, 0].map {
            try row("sign", bytes: 31_250, seconds: 3e-4, error: $0, isUnbiased: true)
        }
        let totals = [CodecTotal(rows)]
        #expect(totals[0].relativeError < 0.3 && CodecChoices(totals, largestError: 0.9).all[0].best?.codec == "sign")
        let strict = CodecChoices(totals, largestError: 0.3)
        #expect(strict.all.allSatisfy { $0.best == nil } && strict.text(of: "it").contains("within 0.3: none"))
    }

    @Test func `the tensors of a file share the time of one vector, and a large file has few repetitions`() {
        let small = CodecEffort.ofTensors([1 << 20, 3 << 20])
        #expect(small.map(\.seconds) == [0.0625, 0.1875] && small.allSatisfy { $0.draws == 16 && $0.findsBound })
        let large = CodecEffort.ofTensors([1 << 20, 3 << 20, 1])
        #expect(large.allSatisfy { $0.draws == 2 && $0.warmups == 0 && $0.leastRounds == 3 && !$0.findsBound })
    }

    @Test(arguments: [4, 4_000]) func `a tiny tensor that rules out a codec is named`(count: Int) throws {
        let workspace = try Workspace()
        try workspace.write(
            "m",
            safetensors(
                [("weight", 8_000), ("bias", count)].map {
                    ($0, "F32", [$1], rawBytes([Float](repeating: 1, count: $1)))
                }))
        let rows = try zip(Checkpoint(workspace.folder.path + "/m").tensors, [0.3, 0.97]).map {
            try row("sign", bytes: 500, seconds: 3e-6, error: $1, isUnbiased: false, tensor: $0)
        }
        var total = CodecTotal(rows)
        total.trainingError = 0.25
        let choices = CodecChoices([total], largestError: nil)
        let text = choices.text(of: "it").replacing("\n  ", with: " ")
        #expect(choices.all.allSatisfy { $0.best == nil })
        let veto = "would be ec-sgd with sign (14.0 us); its error is 0.97 in \"bias\""
        #expect(text.contains(veto) == (count == 4) && !text.contains("--algorithm"), "\(text)")
        #expect(CodecChoices([total], largestError: 1).text(of: "it").contains("0.25: --algorithm ec-sgd --codec sign"))
    }
}
