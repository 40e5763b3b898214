import Datasets
import Foundation
import Platform
import TestSupport
import Testing

@Suite struct FloatVectorFileTests {
    private let values: [Float] = [1, -2.5, 0, -0.0, .leastNonzeroMagnitude, 3e38]

    private func numPy(_ head: String, version: UInt8 = 1, content: [UInt8]) -> [UInt8] {
        let padded = head + String(repeating: " ", count: 63 - (head.utf8.count + 10) % 64) + "\n"
        let length = padded.utf8.count
        let size = (0..<(version == 1 ? 2 : 4)).map { UInt8(length >> (8 * $0) & 255) }
        return [0x93] + "NUMPY".utf8 + [version, 0] + size + padded.utf8 + content
    }

    private func bytes(_ values: [Float]) -> [UInt8] {
        values.flatMap { value in (0..<4).map { UInt8(value.bitPattern >> (8 * $0) & 255) } }
    }

    @Test func `what was written is read back to the bit, and lies little-endian in the file`() throws {
        let scratch = try Scratch()
        let file = scratch.path + "/v.f32"
        try FloatVectorFile.write(values, to: file)
        #expect(try Array(Data(contentsOf: URL(fileURLWithPath: file))) == bytes(values))
        #expect(try FloatVectorFile.read(file).map(\.bitPattern) == values.map(\.bitPattern))
    }

    @Test(arguments: [1, 2, 3] as [UInt8])
    func `an array that NumPy saved is read`(version: UInt8) throws {
        let scratch = try Scratch()
        let head = "{'descr': '<f4', 'fortran_order': False, 'shape': (6,), }"
        let file = try scratch.file("v.npy", numPy(head, version: version, content: bytes(values)))
        #expect(try FloatVectorFile.read(file).map(\.bitPattern) == values.map(\.bitPattern))
    }

    @Test func `known formats are refused by their name, unless the file is named .f32`() throws {
        let scratch = try Scratch()
        let files: [(String, [UInt8])] = [
            ("safetensors", [8, 0, 0, 0, 0, 0, 0, 0] + Array("{\"a\":{}}".utf8) + bytes(values)),
            ("zip", [0x50, 0x4B, 3, 4, 0, 0, 0, 0]), ("pickle", [0x80, 4, 0x95, 1, 0, 0, 0, 0]),
            ("pickle", [0x80, 2, 0x8A, 0x0A, 0, 0, 0, 0]), ("pickle", [0x80, 2, 0x5D, 0x2E]),
            ("gzip", [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3, 0, 0]), ("HDF5", [0x89, 0x48, 0x44, 0x46, 13, 10, 26, 10]),
            ("GGUF", Array("GGUF".utf8) + [3, 0, 0, 0]), ("text", Array("0.25\n-1.5\n3\n".utf8)),
            ("text", [0xFF, 0xFE, 0x31, 0, 0x32, 0, 10, 0]),
        ]
        for (name, content) in files {
            let error = #expect(throws: InputError.self) { try FloatVectorFile.read(scratch.file("model", content)) }
            #expect(error?.found.hasPrefix(name) == true && error?.expected.contains("numpy.save") == true, "\(name)")
            #expect(try FloatVectorFile.read(scratch.file("model.f32", content)).count == content.count / 4)
        }
    }

    @Test func `random raw numbers are read under any name`() throws {
        let scratch = try Scratch()
        var random = SplitMix(seed: 1)
        for count in 1...200 {
            let values = (0..<count).map { _ in Float.random(in: -1...1, using: &random) }
            #expect(try FloatVectorFile.read(scratch.file("gradient", bytes(values))) == values)
        }
    }

    @Test func `another array, another length and numbers that are not finite are refused`() throws {
        let scratch = try Scratch()
        let content = bytes(values)
        let files: [([UInt8], String)] = [
            ([], "0 bytes"), (content + [1], "25 bytes"), (bytes([1, .nan]), "element 1: found nan"),
            (numPy("{'descr': '<f8', 'fortran_order': False, 'shape': (6,), }", content: content), "<f8"),
            (numPy("{'descr': '<f4', 'fortran_order': False, 'shape': (3, 2), }", content: content), "(3,2)"),
            (numPy("{'descr': '<f4', 'fortran_order': False, 'shape': (7,), }", content: content), "(7,)"),
            (numPy("{'descr': '<f4', 'fortran_order': False, 'shape': (0,), }", content: []), "0 bytes"),
            (numPy("{'descr': '<f4'", version: 4, content: content), "an incomplete or unknown NumPy header"),
            ([0x93] + "NUMPY".utf8 + [1, 0, 255, 255, 0x41], "a NumPy array"),
        ]
        for (bytes, found) in files {
            let file = try scratch.file("v", bytes)
            let error = #expect(throws: InputError.self) { try FloatVectorFile.read(file) }
            #expect(error?.description.contains(found) == true, "\(String(describing: error)), not \(found)")
        }
    }
}
