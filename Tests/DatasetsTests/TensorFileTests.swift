import Datasets
import Platform
import TestSupport
import Testing

/// Tensors in safetensors, NPY, NPZ and raw files.
@Suite struct TensorFileTests {
    private let scratch: Scratch
    /// Every type of floats holds these exactly. There are more than a vector register takes.
    private static let values: [Float] = (0..<24).map { Float($0) / 4 - 2 }

    init() throws { scratch = try Scratch() }

    private static func bytes(as type: String, _ values: [Float] = values) -> [UInt8] {
        switch type {
        case "F16": rawBytes(values.map(Float16.init))
        case "BF16": rawBytes(values.map { UInt16($0.bitPattern >> 16) })
        case "F32": rawBytes(values)
        default: rawBytes(values.map(Double.init))
        }
    }

    private func read(_ name: String, _ bytes: [UInt8]) throws -> [[Float]] {
        let file = try TensorFile(scratch.file(name, bytes))
        return try file.tensors.filter(\.type.isFloat).map(file.values)
    }

    private func refusal(_ name: String, _ bytes: [UInt8]) throws -> String {
        do { _ = try read(name, bytes) } catch let error as InputError { return error.description }
        return "none"
    }

    @Test func `safetensors has floats of four types, unaligned and between other tensors`() throws {
        let types = ["F64", "BF16", "F32", "F16"]
        let bytes = safetensors(
            [("mask", "F8_E8M0", [3], [1, 2, 3])] + types.map { ("t" + $0, $0, [2, 3, 4], Self.bytes(as: $0)) })
        let tensors = try TensorFile(scratch.file("model", bytes)).tensors
        #expect(tensors.map(\.name) == ["mask"] + types.map { "t" + $0 } && tensors[1].shape == [2, 3, 4])
        #expect(tensors.map(\.byteCount) == [3, 192, 48, 96, 48])
        #expect(try read("model", bytes) == types.map { _ in Self.values })
    }

    @Test(arguments: [2, 4, 8], [false, true])
    func `NumPy arrays in any byte order and axis order become row-major`(size: Int, isBigEndian: Bool) throws {
        var columnMajor = Self.values
        for k in 0..<24 { columnMajor[k / 12 + k / 4 % 3 * 2 + k % 4 * 6] = Self.values[k] }
        for (order, values) in [("False", Self.values), ("True", columnMajor)] {
            let numbers = values.flatMap { value -> [UInt8] in
                let bytes = Self.bytes(as: "F\(8 * size)", [value])
                return isBigEndian ? bytes.reversed() : bytes
            }
            let array = npy("\(isBigEndian ? ">" : "<")f\(size)", "(2, 3, 4)", numbers, order: order)
            #expect(try read("a", array) == [Self.values] && read("b", zip([("a.npy", array)])) == [Self.values])
        }
    }

    @Test func `the arrays of an NPZ file are read in any order, and texts are listed apart`() throws {
        let members = [
            ("a.npy", npy("<f4", "()", rawBytes([Float(1)]))), ("names.npy", npy("<U1", "(1,)", [65, 0, 0, 0])),
            ("b.npy", npy("<f4", "(1,)", rawBytes([Float(2)]))), ("n.npy", npy("<i2", "(1,)", [3, 0])),
        ]
        let file = try TensorFile(scratch.file("x.npz", zip(members)))
        #expect(file.tensors.map { "\($0.name) \($0.type)" } == ["a F32", "b F32", "n I16"])
        #expect(file.otherMembers == ["names"] && !file.isVector)
        #expect(try [1, 1, 0, 1].map { try file.values(of: file.tensors[$0]) } == [[2], [2], [1], [2]])
    }

    /// The codes are those of the smallest number, 1, 1.5 and the largest number.
    @Test(
        arguments: [
            ("F8_E4M3", [0x01, 0x38, 0x3C, 0x7E], [0x1p-9, 1, 1.5, 448], 254),
            ("F8_E5M2", [0x01, 0x3C, 0x3E, 0x7B], [0x1p-16, 1, 1.5, 57_344], 248),
        ] as [(String, [UInt8], [Float], Int)])
    func `floats of 8 bits have their values, and floats round to the nearest one`(
        type: String, codes: [UInt8], values: [Float], finite: Int
    ) throws {
        #expect(try read("m", safetensors([("w", type, [4], codes)])) == [values])
        #expect(try refusal("m", safetensors([("w", type, [2], [0, 0x7F])])).contains("element 1: found nan"))
        let format = try #require(TensorType(type).byteFloat)
        let all = (0...255).map { UInt8($0) }.filter { $0 & 0x7F < finite / 2 }
        let exact = try read("m", safetensors([("w", type, [finite], all)]))[0]
        for floats in [exact, exact.map { $0 * 1.02 }, exact.map { $0 * 0.98 }] {
            let found = format.codes(of: floats.span)
            #expect(found == all)
        }
    }

    @Test(arguments: ["<V2", "|V2"]) func `NumPy's two anonymous bytes are bfloat16`(code: String) throws {
        let array = npy(code, "(4, 6)", Self.bytes(as: "BF16"))
        let archive = zip([
            ("w.npy", array), ("q.npy", npy("<V1", "(1,)", [9])), ("z.npy", npy("<c8", "()", rawBytes([1.0]))),
        ])
        #expect(try read("a", array) == [Self.values] && read("b", archive) == [Self.values])
        #expect(try TensorFile(scratch.file("b", archive)).tensors.map(\.type.description) == ["BF16", "U8", "C64"])
    }

    @Test(arguments: ["model", "model.npy", "model.safetensors"])
    func `the first bytes decide the format, not the name`(name: String) throws {
        #expect(try refusal(name, Self.bytes(as: "F32")).contains("another kind of file"))
        #expect(try read(name, safetensors([("w", "F32", [24], Self.bytes(as: "F32"))])) == [Self.values])
    }

    @Test func `a file named f32 is raw whatever its first bytes are`() throws {
        let bytes = Array("plain text\n\n".utf8)
        #expect(try refusal("x", bytes).contains(".f32") && read("x.f32", bytes)[0].count == 3)
    }

    @Test(arguments: ["F16", "BF16", "F32", "F64"]) func `an element that is not finite is named`(type: String) throws {
        let values = Self.values.enumerated().map { $0 == 9 ? -Float.infinity : $1 }
        let bytes = safetensors([("w", type, [24], Self.bytes(as: type, values))])
        #expect(try refusal("m", bytes).contains("tensor \"w\", element 9: found -inf"))
    }

    @Test func `files that would be misread are refused`() throws {
        let array = npy("<f4", "(2, 12)", Self.bytes(as: "F32"))
        var flipped = zip([("a.npy", array)])
        flipped[150] ^= 1
        let cases: [(name: String, bytes: [UInt8], fragment: String)] = [
            ("a", array.dropLast(4), "92 bytes of numbers"), ("a", array + array, "expected 96"),
            ("a", zip([("a.npy", array.dropLast(4))]), "92 bytes"), ("a", zip([("a.npy", array + [0])]), "97 bytes"),
            ("a", flipped, "cannot be read"), ("a", zip([("a.npy", array), ("a.npy", array)]), "two tensors \"a\""),
            ("a.pt", zip([("a/data.pkl", [0x80, 2])]), "without NumPy arrays"),
            ("a", npy("<f8", "(1,)", rawBytes([1e300])), "found 1e+300"),
            ("a", npy("<f4", "(4294967296, 4294967296)", []), "fits into memory"),
            ("a", safetensors([("w", "F32", [24], Self.bytes(as: "F32"))]).dropLast(4), "a complete safetensors file"),
            ("a.f32", [], "found 0 bytes"), ("a.npy", [], "an empty file"),
        ]
        for (name, bytes, fragment) in cases {
            let found = try refusal(name, bytes)
            #expect(found.contains(fragment), "\(found)")
        }
    }

    @Test func `random changes give an error or tensors`() throws {
        let array = npy(">f2", "(2, 3, 4)", Self.bytes(as: "F16"), order: "True")
        let model = safetensors([("a", "BF16", [4, 6], Self.bytes(as: "BF16")), ("b", "I8", [1], [1])])
        var generator = SplitMix(seed: 1)
        for original in [array, zip([("a.npy", array)]), model] {
            var accepted = 0
            for _ in 0..<200 {
                var bytes = original
                let index = bytes.indices.randomElement(using: &generator)!
                bytes[index] = "019-,([\"\u{7F}\0".utf8.randomElement(using: &generator)!
                if index.isMultiple(of: 7) { bytes.removeLast(bytes.count - index) }
                if try refusal("x", bytes) == "none" { accepted += 1 }
            }
            #expect((1..<200).contains(accepted))
        }
    }
}
