import Datasets
import Foundation
import TestSupport
import Testing

@Suite struct FloatVectorFileTests {
    private let values: [Float] = [1, -2.5, 0, -0.0, .leastNonzeroMagnitude, 3e38]

    private func bytes(_ values: [Float]) -> [UInt8] {
        values.flatMap { value in (0..<4).map { UInt8(value.bitPattern >> (8 * $0) & 255) } }
    }

    @Test func `the file has the bits of each number, little-endian`() throws {
        let scratch = try Scratch()
        let file = scratch.path + "/v.f32"
        try FloatVectorFile.write(values, to: file)
        #expect(try Array(Data(contentsOf: URL(fileURLWithPath: file))) == bytes(values))
    }
}
