import Datasets
import Foundation
import TestSupport
import Testing

/// `relaxed codecs --encode-file` and `--decode-file`.
struct EncodedFileTests {
    private let workspace: Workspace

    init() throws {
        workspace = try Workspace()
        try workspace.write("model.safetensors", TensorFixtures.checkpoint)
    }

    @discardableResult private func codecs(_ options: String) throws -> Workspace.Outcome {
        let outcome = try workspace.relaxed("codecs \(options)")
        try #require(outcome.code == 0, "\(outcome.errors)")
        return outcome
    }

    private func open(_ name: String) throws -> TensorFile { try TensorFile(workspace.folder.path + "/" + name) }

    @Test func `a checkpoint comes back with its names, shapes and integers`() throws {
        let encoded = try codecs("top-k:k=1 --encode-file model.safetensors --out m.rlx --json in.json")
        #expect(encoded.output == "2 tensors, 34 values: 80 B, encoded 36 B (8.47 bits per value)\n")
        #expect(encoded.errors == "note: stored 2 tensors without the codec: steps, empty\n")
        #expect(try codecs("--decode-file m.rlx --out back.safetensors --json out.json").output == encoded.output)
        let file = try open("back.safetensors")
        #expect(
            file.tensors.map { "\($0.name) \($0.type) \($0.shape)" } == [
                "steps I64 []", "layer.weight F32 [8, 4]", "layer.bias F32 [2]", "empty F32 [0, 3]",
            ])
        #expect(try file.values(of: file.tensors[1]) == [4] + [Float](repeating: 0, count: 31))
        #expect(try file.values(of: file.tensors[2]) == [0, -8])
        try file.withBytes(of: file.tensors[0]) { #expect($0.unsafeLoadUnaligned(as: Int64.self) == 7) }

        struct Summary: Decodable {
            struct Tensor: Decodable {
                let tensor, type: String
                let codec: String?
                let shape: [Int]
                let encodedBytes: Int
            }
            let tensors: [Tensor]
            let count, storedBytes, encodedBytes: Int
            let bitsPerValue: Double
        }
        for name in ["in.json", "out.json"] {
            let summary: Summary = try decode(workspace.text(name))
            #expect(summary.count == 34 && summary.storedBytes == 80 && summary.encodedBytes == 36)
            #expect(summary.bitsPerValue == 288.0 / 34)
            #expect(
                summary.tensors.prefix(2).map {
                    "\($0.tensor) \($0.type) \($0.shape) \($0.codec ?? "-") \($0.encodedBytes)"
                }
                    == ["layer.weight BF16 [8, 4] top-k:k=1 18", "steps I64 [] - 8"])
        }
    }

    @Test(arguments: [("--tensors *weight", ""), ("", "--tensors *weight")])
    func `one tensor becomes a NumPy array`(encoding: String, decoding: String) throws {
        try codecs("identity --encode-file model.safetensors --out m.rlx \(encoding)")
        try codecs("--decode-file m.rlx --out w.npy \(decoding)")
        let file = try open("w.npy")
        #expect(try file.tensors.map(\.shape) == [[8, 4]] && file.values(of: file.tensors[0]) == TensorFixtures.matrix)
        #expect(try workspace.bytes("w.npy").count == 128 + 4 * 32)
    }

    @Test func `the seed decides the bytes, also through pipes`() throws {
        try workspace.write("x.npz", zip([("x.npy", npy("<f4", "(10, 10)", rawBytes(TensorFixtures.noise(100))))]))
        try codecs("ternary --encode-file x.npz --out 1.rlx")
        try codecs("ternary --encode-file x.npz --out 2.rlx --seed 2")
        #expect(try workspace.shell("cat x.npz | relaxed codecs ternary --encode-file - --out - > piped.rlx").code == 0)
        let first = try workspace.bytes("1.rlx")
        #expect(try workspace.bytes("piped.rlx") == first && workspace.bytes("2.rlx") != first)
    }

    @Test(arguments: [
        ("--encode-file model.safetensors --out x", "needs a codec"), ("sign --encode-file m.rlx", "needs --out"),
        ("sign --out x", "--out needs --encode-file"), ("--tensors x", "--tensors needs --encode-file"),
        ("sign --decode-file m.rlx --out x.npy", "takes no codec"), ("--decode-file m.rlx --out x.pt", ".safetensors"),
        ("--decode-file m.rlx --out x.npy", "an .npy file for 4 tensors"),
        ("--decode-file m.rlx --out x.npy --seed 2", "--seed"),
        ("--decode-file model.safetensors --out x.npy", "model.safetensors: found another kind of file"),
        ("--decode-file cut.rlx --out x.safetensors", "cut.rlx: found the end after 150 bytes, within tensor 2 of 4"),
        ("--decode-file damaged.rlx --out x.safetensors", "damaged.rlx: found a wrong checksum"),
        ("sign --encode-file model.safetensors --out model.safetensors", "model.safetensors"),
        ("sign --encode-file nan.npy --out x", "nan.npy, tensor \"nan\", element 1: found nan"),
        ("random-k --encode-file huge.f32 --out x", "huge.f32, element 0: found inf in random-k"),
    ])
    func `bad options and files are refused in one line, and nothing is written`(options: String, fragment: String)
        throws
    {
        try codecs("identity --encode-file model.safetensors --out damaged.rlx")
        var bytes = Array(try workspace.bytes("damaged.rlx"))
        bytes[120] ^= 1
        try workspace.write("damaged.rlx", bytes)
        try codecs("top-k --encode-file model.safetensors --out m.rlx")
        try workspace.write("cut.rlx", workspace.bytes("m.rlx").prefix(150))
        try workspace.write("nan.npy", npy("<f8", "(2,)", rawBytes([1, Double.nan])))
        try workspace.write("huge.f32", rawBytes([Float](repeating: 3e38, count: 40)))
        try expectRefusal("codecs \(options)", in: workspace, [fragment])
    }

    private static func python(_ program: String, in workspace: Workspace) throws -> Workspace.Outcome {
        try workspace.run(URL(fileURLWithPath: "/usr/bin/env"), ["python3", "-c", program], input: nil)
    }

    @Test(.enabled(if: (try? python("import numpy", in: Workspace()).code) == 0, "no python3 with numpy here"))
    func `the decoder in the manual reads files of quantize and top-k`() throws {
        let manual = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("../../../Sources/RelaxedSGD/RelaxedSGD.docc/Codecs.md").standardizedFileURL
        let text = try String(contentsOf: manual, encoding: .utf8)
        let start = try #require(text.range(of: "```python\n")).upperBound
        let decoder = String(text[start...].prefix { $0 != "`" })
        #expect(decoder.split(separator: "\n").count <= 40)
        // The tensor has two blocks of places, and buckets with whole units and a rest.
        let values = (0..<67).flatMap { [row = TensorFixtures.noise(1_001)] k in row.map { $0 + Float(k % 3) / 64 } }
        try workspace.write("x.npy", npy("<f4", "(67, 1001)", rawBytes(values)))
        let names = [
            "top-k", "quantize:bits=1", "quantize:bits=3,bucket=700", "quantize:bits=4", "quantize:bucket=whole",
        ]
        for (index, name) in names.enumerated() {
            try codecs("\(name) --encode-file x.npy --out \(index).rlx")
            try codecs("--decode-file \(index).rlx --out \(index).npy")
        }
        let check = """
            for i in range(\(names.count)):
                print(*[(name, np.array_equal(y, np.load(f"{i}.npy"))) for name, y in read(f"{i}.rlx")])
            """
        let outcome = try Self.python(decoder + check, in: workspace)
        #expect(outcome.output == String(repeating: "('x', True)\n", count: names.count), "\(outcome.errors)")
    }
}
