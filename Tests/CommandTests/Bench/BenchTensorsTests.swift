import Benchmarks
import Foundation
import TestSupport
import Testing

/// `relaxed bench codecs` on files of tensors, with several workers, and its recommendation.
struct BenchTensorsTests {
    private struct Results: Decodable {
        struct Row: Decodable {
            struct Seconds: Decodable { let p50Seconds: Double }
            let codec, givenCodec: String
            let tensor, type: String?
            let shape: [Int]?
            let workers, bytes, count, storedBytes: Int
            let wrong, draws: Int?
            let encodedBytes, bitsPerValue, ratio, relativeSquaredError, breakEvenBytesPerSecond: Double
            let encodeBytesPerSecond, decodeBytesPerSecond, copyBytesPerSecond, jointCopyBytesPerSecond: Double
            let jointEncodeBytesPerSecond, jointDecodeBytesPerSecond, relativeSquaredErrorBound: Double?
            let encodeSeconds, decodeSeconds: Seconds?
        }
        let workers: Int
        let rows: [Row]
        let totals: [Row]?
        let skipped: [String]?
    }

    private let workspace: Workspace

    init() throws {
        workspace = try Workspace()
        try workspace.write("model.safetensors", TensorFixtures.checkpoint)
    }

    private func bench(_ options: String) throws -> (results: Results, outcome: Workspace.Outcome) {
        let outcome = try workspace.relaxed(
            "bench codecs \(options) -n 1 -w 0 --draws 2 --placement none --json r.json", on: .idle())
        try #require(outcome.code == 0, "\(outcome.errors)")
        return (try decode(workspace.text("r.json")), outcome)
    }

    private func words(_ output: String, after first: String) throws -> [String] {
        try #require(output.split(separator: "\n").first { $0.hasPrefix(first + " ") }).split(separator: " ")
            .dropFirst()
            .map(String.init)
    }

    private func quotient(_ a: Double, _ b: Double) -> Double { a / b }

    private func isClose(_ a: Double?, _ b: Double, within share: Double = 1e-9) -> Bool {
        a.map { abs($0 - b) <= share * abs(b) } ?? false
    }

    @Test func `each tensor has a row, and the totals weigh them by size and norm`() throws {
        let (results, outcome) = try bench("--input model.safetensors --codec top-k:k=1;low-rank --details")
        #expect(results.skipped == ["steps", "empty"])
        #expect(outcome.errors == "note: skipped 2 tensors without any float: steps, empty\n")
        let rows = results.rows.filter { $0.codec == "top-k:k=1" }
        #expect(rows.map(\.tensor) == ["layer.weight", "layer.bias"] && rows.map(\.type) == ["BF16", "F64"])
        #expect(rows.map(\.shape) == [[8, 4], [2]] && rows.map(\.wrong) == [0, 0])
        #expect(rows.map(\.bytes) == [128, 8] && rows.map(\.storedBytes) == [64, 16])
        // A message of one element has 18 bytes.
        #expect(rows.map(\.bitsPerValue) == [4.5, 72])
        #expect(rows.map(\.ratio) == [quotient(64, 18), quotient(16, 18)])
        #expect(rows.map(\.relativeSquaredError) == [quotient(160, 176), quotient(36, 100)])

        let total = try #require(results.totals?.first)
        #expect(total.count == 34 && total.bytes == 136 && total.storedBytes == 80)
        #expect(total.encodedBytes == 36 && total.bitsPerValue == quotient(288, 34))
        #expect(total.ratio == quotient(80, 36))
        #expect(total.relativeSquaredError == quotient(196, 276))
        let encode = rows.reduce(0) { $0 + $1.encodeSeconds!.p50Seconds }
        let decode = rows.reduce(0) { $0 + $1.decodeSeconds!.p50Seconds }
        #expect(isClose(total.encodeBytesPerSecond, 136 / encode) && isClose(total.decodeBytesPerSecond, 136 / decode))
        #expect(
            isClose(total.copyBytesPerSecond, 136 / rows.reduce(0) { $0 + Double($1.bytes) / $1.copyBytesPerSecond }))
        #expect(isClose(total.breakEvenBytesPerSecond, 44 / (encode + decode)))
        #expect(results.totals?[1].codec == "low-rank" && results.rows[1].givenCodec == "low-rank")
        #expect(results.rows[1].codec == "low-rank:rank=4,rows=8,start=warm")

        #expect(outcome.output.contains("2 tensors, 80 B as BF16 and F64."))
        let line = try words(outcome.output, after: "top-k:k=1")
        #expect(line[0] == "2.22" && line[3] == "0.71")
        let details = try words(outcome.output, after: "layer.weight")
        #expect(
            details.prefix(7) == ["8x4", "BF16", "top-k:k=1", "4.50", "3.56", "0.909", "0.909"] && details[11] == "0")
        let rates = [
            total.encodeBytesPerSecond, total.decodeBytesPerSecond, rows[0].encodeBytesPerSecond,
            rows[0].decodeBytesPerSecond, rows[0].copyBytesPerSecond, rows[0].breakEvenBytesPerSecond,
        ]
        for (text, rate) in zip(line[1...2] + details[7...10], rates) {
            #expect(isClose(Double(text), rate / 1e9, within: 0.01))
        }
    }

    @Test func `low-rank sees the shape of a matrix, and has the error of one encoding`() throws {
        let (left, right) = (TensorFixtures.noise(4 * 9), TensorFixtures.noise(4 * 70))
        let matrix: [Float] = (0..<9 * 70).map { k in
            (0..<4).reduce(0) { $0 + left[k / 70 * 4 + $1] * right[k % 70 * 4 + $1] }
        }
        func error(_ shape: String, _ codec: String, warmups: Int = 0) throws -> Double {
            try workspace.write("m.npy", npy("<f4", shape, rawBytes(matrix)))
            let line = "bench codecs --input m.npy --codec \(codec) -n 1 -w \(warmups) --draws 2 --quiet --json -"
            return try decode(Results.self, workspace.relaxed(line).output).rows[0].relativeSquaredError
        }
        #expect(try error("(9, 70)", "low-rank") < 1e-8 && error("(630,)", "low-rank") > 0.3)
        #expect(try error("(9, 70)", "low-rank:rank=2") == error("(9, 70)", "low-rank:rank=2", warmups: 9))
    }

    @Test func `a NumPy vector is a tensor with the name of its file, or fills the sizes of a sweep`() throws {
        try workspace.write("g.npy", npy("<f4", "(32,)", rawBytes(TensorFixtures.matrix)))
        let rows = try bench("--input g.npy --codec top-k:k=1").results.rows
        #expect(rows.map(\.tensor) == ["g"] && rows[0].relativeSquaredErrorBound != nil)
        let sweep = try bench("--input g.npy --codec top-k:k=1 -b 16 -e 256 -f 16").results
        #expect(sweep.totals == nil && sweep.rows.map(\.relativeSquaredError) == [quotient(6, 22), quotient(336, 352)])
    }

    @Test(arguments: [
        ("*.bias", ["layer.bias"]), ("layer.?ias,layer.weight", ["layer.weight", "layer.bias"]),
        ("*bias --tensors steps", ["layer.bias"]),
    ])
    func `patterns select tensors`(pattern: String, names: [String]) throws {
        let results = try bench("--input model.safetensors --codec sign --tensors \(pattern)").results
        #expect(results.rows.map(\.tensor) == names && results.skipped == (pattern.hasSuffix("steps") ? ["steps"] : []))
    }

    @Test(arguments: ["--input model.safetensors", "-b 1K -e 1K"])
    func `several workers have the errors of one, and joint rates`(input: String) throws {
        let one = try bench("\(input) --codec qsgd:levels=2")
        let (results, outcome) = try bench("\(input) --codec qsgd:levels=2 --workers 3")
        #expect(one.results.rows[0].workers == 1 && !one.outcome.output.contains("memcpy"))
        #expect(results.workers == 3 && results.rows.allSatisfy { $0.workers == 3 && $0.wrong == 0 })
        #expect(results.rows.map(\.relativeSquaredError) == one.results.rows.map(\.relativeSquaredError))
        for row in results.rows {
            #expect(isClose(row.jointEncodeBytesPerSecond, 3 * Double(row.bytes) / row.encodeSeconds!.p50Seconds))
            #expect(isClose(row.jointDecodeBytesPerSecond, 3 * Double(row.bytes) / row.decodeSeconds!.p50Seconds))
            #expect(isClose(row.jointCopyBytesPerSecond, 3 * row.copyBytesPerSecond))
        }
        let (line, total) = (try words(outcome.output, after: "memcpy"), (results.totals ?? results.rows)[0])
        #expect(isClose(Double(line[5]), total.copyBytesPerSecond / 1e9, within: 0.01))
        #expect(isClose(Double(line[8]), total.jointCopyBytesPerSecond / 1e9, within: 0.01))
    }

    @Test func `an input that a codec refuses stops all workers`() throws {
        try workspace.write("huge.npy", npy("<f4", "(8, 5)", rawBytes([Float](repeating: 3e38, count: 40))))
        try expectRefusal(
            "bench codecs --input huge.npy --codec random-k --workers 128 --placement none", in: workspace,
            ["huge.npy, tensor \"huge\", element 0: found inf in random-k"])
    }

    /// With k = 1, 2 and 3, `large` has errors below 1e-5, and `small` has 2/3, 1/3 and 0.
    @Test(arguments: [(0.7, "top-k:k=1"), (0.5, "top-k:k=2"), (0.05, "identity")])
    func `the limit holds for each tensor, and the worst one is named`(limit: Double, smallest: String) throws {
        let zeros = [Float](repeating: 0, count: 61)
        try workspace.write(
            "m",
            safetensors([
                ("large", "F32", [64], rawBytes([1_000, 1, 1] + zeros)),
                ("small", "F32", [64], rawBytes([1, 1, 1] + zeros)),
            ]))
        let output = try bench("--input m --codec identity;top-k:k=2;top-k:k=1 --max-error \(limit)").outcome.output
        #expect(output.contains("smallest codec within \(limit): \(smallest), "), "\(output)")
        #expect(try words(output, after: "top-k:k=2").suffix(2) == ["0.33", "small"])
        #expect(try workspace.text("r.json").contains(/"worstTensor" ?: ?"small"/))
        try expectNumbers(workspace.text("r.json"), ["totals.2.worstError": 2.0 / 3])
    }

    @Test func `the figure has a line for each family, from the totals, and the limit`() throws {
        let codecs = "top-k:k=2;top-k:k=1;identity;top-k:k=1+sign"
        let totals = try #require(try bench("--input model.safetensors --codec \(codecs)").results.totals)
        #expect(try workspace.relaxed("report r.json --figure codec-error --out f.csv").code == 0)
        let lines = try workspace.text("f.csv").split(separator: "\n").dropFirst().map { $0.split(separator: ",") }
        #expect(lines.prefix(3).map { $0[0] } == ["top-k", "top-k", "top-k+sign"] && lines.count > 20)
        for (line, total) in zip(lines, [totals[1], totals[0], totals[3]]) {
            #expect(
                isClose(Double(line[1]), total.bitsPerValue) && isClose(Double(line[2]), total.relativeSquaredError))
        }
        for line in lines.dropFirst(3) {
            #expect(line[0].hasPrefix("limit") && isClose(Double(line[2]), pow(4, -Double(line[1])!)))
        }
    }

    @Test func `the figure of a sweep shows its largest size`() throws {
        let rows = try bench("-b 64 -e 256 --codec sign").results.rows
        #expect(try workspace.relaxed("report r.json --figure codec-error --out f.csv").code == 0)
        let lines = try workspace.text("f.csv").split(separator: "\n").filter { $0.hasPrefix("sign") }
        #expect(lines.map { Double($0.split(separator: ",")[1]) } == [rows[1].bitsPerValue])
    }

    @Test(arguments: [
        ("--tensors *", "--tensors needs a file"), ("--max-error -1", "--max-error: found \"-1\""),
        ("--workers 0", "--workers: found 0"), ("--input model.safetensors -b 1K", "-b cannot be used with"),
        ("--input model.safetensors --tensors bias", "did you mean \"*bias*\"?"),
        ("--input model.safetensors --tensors *,x", "found \"x\", expected a name in model.safetensors, such as"),
        ("--input model.safetensors --tensors steps,empty", "found only steps (I64), empty (empty)"),
    ])
    func `bad options are refused in one line`(options: String, fragment: String) throws {
        try expectRefusal("bench codecs \(options)", in: workspace, [fragment])
    }
}
