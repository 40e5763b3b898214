import Datasets
import Kernels
import Platform
import TestSupport
import Testing

@Suite struct DecimalTests {
    let scratch = try! Scratch()

    /// Reads each text as the value of a row of its own and expects the bits of `Float(text)`.
    private func expectNearest(_ texts: [String]) throws {
        let data = try reader().read(scratch.file("data", texts.map { "0 1:\($0)\n" }.joined())).dataset
        var wrong: [String] = []
        for (row, text) in texts.enumerated() {
            let value = data.features(ofRow: row)[0].value
            if value.bitPattern != Float(text)!.bitPattern { wrong.append("\(text) -> \(value)") }
        }
        #expect(wrong == [])
    }

    @Test func `decimals of every length and exponent become the nearest float`() throws {
        var random = RandomStream(seed: 11)
        func digits(_ count: UInt64) -> String {
            String((0..<count).map { _ in Character(UnicodeScalar(UInt8(48 + random.next(upperBound: 10)))) })
        }
        var texts: [String] = []
        for _ in 0..<4_000 {
            let integer = digits(random.next(upperBound: 4) == 0 ? random.next(upperBound: 25) : 1)
            let fraction = digits(random.next(upperBound: 22))
            let sign = ["", "-", "+"][Int(random.next(upperBound: 3))]
            var text = sign + (integer + fraction == "" ? "0" : integer) + (fraction == "" ? "" : "." + fraction)
            if random.next(upperBound: 2) == 0 { text += "e\(Int(random.next(upperBound: 90)) - 60)" }
            if Float(text)!.isFinite { texts.append(text) }
        }
        try expectNearest(texts)
    }

    /// Parses each text as a double and expects the bits of `Double(text)`.
    private func expectNearestDouble(_ texts: [String]) {
        var wrong: [String] = []
        for text in texts {
            let bytes = Array(text.utf8) + [0]
            let value = bytes.withUnsafeBufferPointer { bytes in
                var p = bytes.baseAddress!
                return Decimal.parseDouble(&p, powers: Decimal.powers)
            }
            if value.bitPattern != Double(text)!.bitPattern { wrong.append("\(text) -> \(value)") }
        }
        #expect(wrong == [])
    }

    @Test func `decimals of up to 40 digits become the nearest double`() {
        var random = RandomStream(seed: 14)
        var texts: [String] = []
        for count in 1...40 {
            for _ in 0..<100 {
                var digits = (0..<count).map { _ in Character(UnicodeScalar(UInt8(48 + random.next(upperBound: 10)))) }
                let point = Int(random.next(upperBound: UInt64(count) + 1))
                if point < count { digits.insert(".", at: point) }
                let exponent = random.next(upperBound: 2) == 0 ? "" : "e\(Int(random.next(upperBound: 80)) - 40)"
                texts.append((random.next(upperBound: 2) == 0 ? "-" : "") + String(digits) + exponent)
            }
        }
        expectNearestDouble(texts)
    }

    @Test func `a digit far behind decides between two doubles`() {
        // 2^53 + 1 is half way between two doubles, of which 2^53 is even.
        let half = "9007199254740993"
        expectNearestDouble([half, half + ".0", half + ".00000", half + ".001", half + ".0000000000000000000001"])
        expectNearestDouble(["9007199254740992.9999", "-" + half + "0000000001e-10", "0.0000" + half + "00001e20"])
    }

    @Test func `points half way between two floats, and next to them, are rounded as they should be`() throws {
        var random = RandomStream(seed: 12)
        var texts: [String] = []
        for _ in 0..<1_000 {
            let low = Float(bitPattern: UInt32(random.next(upperBound: 0x1F80_0000)) + 0x3000_0000)
            let half = (Double(low) + Double(low.nextUp)) / 2
            texts += ["\(half)", "\(half.nextUp)", "\(half.nextDown)", "\(half)".replacing("e", with: "00000001e")]
        }
        for mantissa in 1..<500 {
            texts.append("\(16_777_216 + mantissa).\(mantissa % 2 == 0 ? "5" : "4999999999999999")")
        }
        try expectNearest(texts)
    }

    @Test func `floats, also denormal and the largest, survive being written and read`() throws {
        var random = RandomStream(seed: 13)
        var texts = [
            "3.4028235e38", "1.17549435e-38", "1e-45", "0.7e-45", "1.1754943e-38", "0", "-0", "0.0e99999", "1e-99999",
        ]
        for _ in 0..<1_000 {
            let value = Float(bitPattern: UInt32(random.next(upperBound: 0x7F80_0000)))
            texts += ["\(value)", "-\(Double(value))"]
        }
        try expectNearest(texts)
    }
}
