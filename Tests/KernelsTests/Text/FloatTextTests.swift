import Kernels
import Testing

@Suite struct FloatTextTests {
    private func text(_ values: [Float], columns: Int = 1, hasLastBlank: Bool = false) -> String {
        let capacity = values.count * (FloatText.mostBytes + 2) + FloatText.spareBytes
        return String(unsafeUninitializedCapacity: capacity) { buffer in
            var end = buffer.baseAddress!
            unsafe values.withUnsafeBufferPointer {
                unsafe FloatText.writeLines($0, columns: columns, hasLastBlank: hasLastBlank, to: &end)
            }
            return unsafe end - buffer.baseAddress!
        }
    }

    @Test func `floats of every size have the text of the standard library`() {
        let spread = (0..<20_000 as Range<UInt32>).map { Float(bitPattern: $0 &* 2_654_435_761) }.filter { !$0.isNaN }
        let round = (-45...38).flatMap { exponent in ["1", "2.5", "9.999"].map { Float("\($0)e\(exponent)")! } }
        let powers = (-149...127).map { Float(sign: .plus, exponent: $0, significand: 1) }
        let values =
            spread + (round + powers).flatMap { [$0.nextDown, $0, $0.nextUp] }.filter { !$0.isNaN } + [0, -0.0]
        let wrong = zip(text(values).split(separator: "\n"), values).filter { $0 != $1.description }
        #expect(wrong.isEmpty)
        #expect(values.allSatisfy { $0.description.utf8.count <= FloatText.mostBytes })
    }

    @Test func `lines have their columns, and NaN has no sign`() {
        let values: [Float] = [1.5, -.nan, 0, -.infinity]
        #expect(text(values, columns: 2) == "1.5 nan\n0.0 -inf\n")
        #expect(text(values, columns: 2, hasLastBlank: true) == "1.5 nan \n0.0 -inf \n")
    }
}
