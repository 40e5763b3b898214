import Foundation
import Testing

/// What a run says if its codec overflows, underflows, or sends more than no codec.
struct CodecHarmTests {
    private let workspace = try! Workspace()

    /// Trains on rows whose gradients are about as large as `target`. Returns the exit code, and all text in one line.
    private func train(target: Double, _ options: String) throws -> (code: Int32, text: String) {
        try workspace.write("rows", (0..<64).map { "\(target * (1 + Double($0) / 100)) 1:1 2:0.\($0 + 1)\n" }.joined())
        let outcome = try workspace.relaxed(
            "train rows --no-intercept --objective squared --workers 4 --batch-size 4 --clock virtual --compute 1ms \(options)"
        )
        return (
            outcome.code, (outcome.output + outcome.errors).split(whereSeparator: \.isWhitespace).joined(separator: " ")
        )
    }

    /// The first target overflows only in the sum, and the second already in the terms.
    @Test(arguments: [1e5, 1e6], ["csgd --codec fp16:rounding=stochastic", "ec-sgd --codec fp16"])
    func `an overflow names the format, and not the step size`(target: Double, algorithm: String) throws {
        let job = "--step-size 1e-9 --collective halving-doubling --algorithm \(algorithm)"
        let found = try train(target: target, job)
        #expect(
            found.code == 1 && found.text.hasSuffix("a sum overflowed fp16, whose largest number is 65,504; use bf16"))
        #expect(try train(target: target, job.replacing("fp16", with: "bf16")).code == 0)
    }

    @Test func `a later overflow may also come from the step size`() throws {
        let found = try train(target: 1, "--step-size 100 --collective tree-allreduce --algorithm ec-sgd --codec fp16")
        #expect(found.code == 1 && found.text.hasSuffix("use bf16, or a --step-size below 100.0"), "\(found.text)")
    }

    @Test(arguments: ["halving-doubling", "multi-server"]) func `an underflow names the format`(collective: String)
        throws
    {
        let job = "--step-size 0.01 --algorithm csgd --allow-bias --collective \(collective) --codec "
        let lost = try train(target: 1e-9, job + "fp16")
        #expect(lost.code == 1 && lost.text.contains("changed the model, because most of the gradient underflows fp16"))
        let noisy = try train(target: 1e-8, job + "fp16:rounding=stochastic")
        #expect(noisy.code == 0 && noisy.text.contains("most of the gradient underflows fp16"), "\(noisy.text)")
        #expect(try !train(target: 1e-9, job + "bf16").text.contains("underflow"))
        #expect(try !train(target: 1e-5, job + "fp16").text.contains("underflow"))
    }

    @Test(arguments: ["choco-sgd", "deep-squeeze", "fedavg", "fedbuff"])
    func `so does an underflow in gossip or in a client's upload`(algorithm: String) throws {
        let job = "--step-size 0.01 --algorithm \(algorithm) --codec "
        let lost = try train(target: 1e-9, job + "fp16").text
        #expect(lost.contains("most of the gradient underflows fp16"), "\(lost)")
        #expect(try !train(target: 1e-9, job + "bf16").text.contains("underflow"))
        #expect(try !train(target: 1, job + "fp16").text.contains("underflow"))
    }

    @Test(arguments: ["csgd", "ec-sgd --codec sign", "adam --codec fp16"])
    func `a codec that sends more than lists of nonzeros names their algorithm`(algorithm: String) throws {
        _ = try workspace.relaxed("data generate sparse --rows 500 --features 50000 --nonzeros 8 --out rows")
        let job = "train rows --workers 8 --batch-size 4 --steps 5 --clock virtual --compute 1ms --algorithm "
        let lists = try #require(
            workspace.runs(job + "gradient-aggregation")[0]["exchange.bytesPerIteration", as: Double.self])
        let estimate = try #require(
            workspace.runs(job + algorithm)[0]["exchange.listBytesPerIteration", as: Double.self])
        #expect(abs(estimate / lists - 1) < 0.15, "\(estimate) for \(lists)")
        let text = try workspace.relaxed(job + algorithm).output.split(whereSeparator: \.isWhitespace).joined(
            separator: " ")
        #expect(text.contains("plain lists of nonzeros, which gradient-aggregation sends"))

        try workspace.write("rows", sampleRows(500))
        #expect(
            try workspace.runs(job + "csgd --batch-size 60 --workers 2")[0][
                "exchange.listBytesPerIteration", as: Double.self] == nil)
    }
}
