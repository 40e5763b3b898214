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
        #expect(encoded.output == "4 tensors, 35 values: 88 B, encoded 44 B (10.1 bits per value)\n")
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
            #expect(summary.count == 35 && summary.storedBytes == 88 && summary.encodedBytes == 44)
            #expect(summary.bitsPerValue == 352.0 / 35)
            #expect(
                summary.tensors.prefix(2).map {
                    "\($0.tensor) \($0.type) \($0.shape) \($0.codec ?? "-") \($0.encodedBytes)"
                }
                    == ["layer.weight BF16 [8, 4] top-k:k=1 18", "steps I64 [] - 8"])
        }
    }

    /// Writes two shards with different metadata. They have floats of 8 bits, and two masks that codecs refuse.
    private func writeShards(map: String = #""w": "a.safetensors", "mask": "b.safetensors""#) throws {
        try FileManager.default.createDirectory(
            at: workspace.folder.appendingPathComponent("in"), withIntermediateDirectories: true)
        try workspace.write(
            "in/a.safetensors",
            safetensors(
                [("w", "F32", [2], rawBytes([Float(1), -2])), ("q", "F8_E4M3", [3], [0x38, 0xFE, 0x01])],
                metadata: #"{"format":"pt"}"#))
        try workspace.write(
            "in/b.safetensors",
            safetensors(
                [("mask", "F32", [2], rawBytes([0, -Float.infinity])), ("far", "F64", [1], rawBytes([-1e300]))],
                metadata: #"{"format":"pt","part":"b"}"#))
        try workspace.write(
            "in/model.safetensors.index.json",
            #"{"metadata": {"total_size": 1, "more": [1.5, true, null, {"a": "b"}]}, "weight_map": {\#(map)}}"#)
    }

    private func contents(_ checkpoint: Checkpoint) throws -> [String: [UInt8]] {
        var found: [String: [UInt8]] = [:]
        for tensor in checkpoint.tensors {
            try checkpoint.file(of: tensor).withBytes(of: tensor) { bytes in
                found["\(tensor.name) \(tensor.type) \(tensor.shape)"] = bytes.withUnsafeBytes { Array($0) }
            }
        }
        return found
    }

    @Test(arguments: ["in", "in/model.safetensors.index.json"])
    func `shards come back with every tensor and their metadata, also as one file`(input: String) throws {
        try writeShards()
        let outcome = try codecs("identity --encode-file \(input) --out m.rlx --json in.json")
        #expect(outcome.output.hasPrefix("4 tensors, 8 values: 27 B, encoded 52 B"))
        #expect(outcome.errors.contains("stored 2 tensors unchanged") && outcome.errors.contains("mask, far"))
        let original = try contents(Checkpoint(workspace.folder.path + "/in"))
        for out in ["one.safetensors", "m.safetensors.index.json"] {
            try codecs("--decode-file m.rlx --out \(out)")
            #expect(try contents(Checkpoint(workspace.folder.path + "/" + out)) == original && original.count == 4)
        }
        #expect(try open("one.safetensors").metadata == ["format": "pt", "part": "b"])
        #expect(try open("m-00001-of-00002.safetensors").metadata == ["format": "pt"])
        #expect(try open("m-00002-of-00002.safetensors").tensors.map(\.name) == ["far", "mask"])
        let index = try workspace.text("m.safetensors.index.json").filter { !$0.isWhitespace }
        #expect(index.hasPrefix(#"{"metadata":{"more":[1.5,true,null,{"a":"b"}],"total_size":27},"#), "\(index)")
        try codecs("--decode-file m.rlx --tensors mask --out part.safetensors.index.json")
        #expect(try open("part-00001-of-00001.safetensors").metadata["part"] == "b")

        let bench = try workspace.relaxed("bench codecs --input \(input) --codec sign -n 1 --draws 2 --placement none")
        #expect(bench.output.contains("2 tensors, 11 B as F32 and F8_E4M3") && bench.errors.contains("mask, far"))
    }

    @Test func `a mask that overflows in the codec is stored unchanged`() throws {
        let mask = rawBytes([Float](repeating: -.greatestFiniteMagnitude, count: 40))
        try workspace.write(
            "x", safetensors([("mask", "F32", [40], mask), ("w", "F32", [40], rawBytes(TensorFixtures.noise(40)))]))
        try codecs("random-k --encode-file x --out m.rlx")
        try codecs("--decode-file m.rlx --out back.safetensors")
        #expect(try contents(Checkpoint(workspace.folder.path + "/back.safetensors"))["mask F32 [40]"] == mask)
    }

    @Test(arguments: [
        (#""w": "c.safetensors""#, "x", "c.safetensors: found no such file"), ("", "x", "found no tensors"),
        (#""v": "a.safetensors""#, "x", "in/a.safetensors: found no tensor \"v\""),
        (#""w": "../model.safetensors""#, "x", "in the folder"),
        (#""w": "a.safetensors""#, "in/a.safetensors", "an input"),
    ]) func `an index that does not match its shards is refused`(map: String, out: String, fragment: String) throws {
        try writeShards(map: map)
        let outcome = try workspace.relaxed("codecs sign --encode-file in --out \(out)")
        #expect(
            outcome.code == 2 && outcome.errorLines.count == 1 && outcome.errors.contains(fragment), "\(outcome.errors)"
        )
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
            .appendingPathComponent("../../../Sources/Codecs/Compression/FORMAT.md").standardizedFileURL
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
