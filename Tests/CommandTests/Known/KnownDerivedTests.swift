import Compression
import TestSupport
import Testing

/// Keys that are easy to confuse with a similar quantity: a total with a mean, or a size before and after compression.
@Suite struct KnownDerivedTests {
    private let workspace: Workspace

    init() throws { workspace = try Workspace() }

    private func record(_ line: String) throws -> String {
        let outcome = try workspace.relaxed(line + " --json record")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try workspace.text("record")
    }

    /// 18 MB are compressed to 4.5 MB. The ring sends thirds of that in 4 rounds, each of which takes 0.5 + 2 * 1.5 s.
    @Test func `a compressed pattern keeps its given size, and sends smaller messages`() throws {
        try expectNumbers(
            record(
                "simulate --pattern ring-allreduce --workers 3 --megabytes 18 --compression 4 --latency 0.5 "
                    + "--transfer-per-mb 2"),
            [
                "workers": 3, "megabytes": 18, "compression": 4, "events.0.megabytes": 1.5, "messages": 12,
                "makespan": 14, "predicted": 14,
            ])
    }

    /// Only coding takes virtual time here. So however long it really takes, an iteration lasts at least as long as
    /// the coding of the slower worker, and at most as long as that of both.
    @Test func `the time of codecs is that of one worker in one iteration`() throws {
        try workspace.write("rows", String(repeating: "1 1:1 2:2\n-1 2:1 3:3\n", count: 20))
        let text = try record(
            "train rows --algorithm ec-sgd --codec sign --workers 2 --batch-size 1 --epochs 1 --clock virtual "
                + "--compute 0 --latency 0 --transfer-per-mb 0 --codec-time measured")
        let numbers = try decode(JSONNumbers.self, text).values
        let coding = try #require(numbers["exchange.codecSecondsPerIteration"])
        let iteration = try #require(numbers["exchange.secondsPerIteration"])
        #expect(numbers["updates"] == 20)
        #expect((0.999...2.001).contains(iteration / coding), "\(iteration) s, of which \(coding) s are coding")
    }

    /// The codec drops one element of (3, 4), so a draw's squared error is 9 or 16. The product of two draws' errors
    /// is the same if they drop the same element, and 0 otherwise.
    @Test func `the error and the bias of a random codec use every draw once`() throws {
        let (name, vector): (String, [Float]) = ("random-k:k=1,scale=none", [3, 4])
        let codec = try CodecConfiguration(parsing: name).makeCodec(count: 2)
        let errors = try (0..<12 as Range<UInt64>).map { step -> Double in
            var (message, decoded) = ([UInt8](repeating: 0, count: codec.maximumEncodedBytes), vector)
            var elements = message.mutableSpan
            var bytes = elements.mutableBytes
            _ = try codec.encode(vector.span, draw: CodecDraw(seed: 1, step: step), into: &bytes)
            var target = decoded.mutableSpan
            try codec.decode(message.span.bytes, into: &target)
            return decoded[0] == 0 ? 9 : 16
        }
        let pairs = stride(from: 0, to: 12, by: 2).map { (first: errors[$0], second: errors[$0 + 1]) }
        // The two halves of the draws must differ. Otherwise the test would also pass if only half of the draws were
        // used.
        try #require(pairs.count { $0.first == 9 } != pairs.count { $0.second == 9 }, "\(errors)")
        let (error, bias) = (estimate(errors), estimate(pairs.map { $0.first == $0.second ? $0.first : 0 }))
        try workspace.write("vector.npy", npy("<f4", "(2,)", rawBytes(vector)))
        try expectNumbers(
            record("bench codecs --input vector.npy --codec \(name) -n 1 -w 0 --draws 12 --placement none"),
            [
                "rows.0.squaredError": error.mean, "rows.0.relativeSquaredError": error.mean / 25,
                "rows.0.relativeSquaredErrorStandardError": error.standardError / 25,
                "rows.0.relativeSquaredBias": bias.mean / 25,
                "rows.0.relativeSquaredBiasStandardError": bias.standardError / 25,
            ])
    }

    private func estimate(_ values: [Double]) -> (mean: Double, standardError: Double) {
        let count = Double(values.count)
        let mean = values.reduce(0, +) / count
        let meanSquare = values.map { $0 * $0 }.reduce(0, +) / count
        return (mean, ((meanSquare - mean * mean) / (count - 1)).squareRoot())
    }
}
