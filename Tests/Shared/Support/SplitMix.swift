/// SplitMix64, a small random generator for tests of modules that do not know `RandomStream`.
public struct SplitMix: RandomNumberGenerator {
    private var state: UInt64

    public init(seed: UInt64) { state = seed }

    public mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var z = state
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }
}

/// The text with up to three bytes replaced, added or removed.
public func damaged(_ text: [UInt8], _ random: inout SplitMix) -> [UInt8] {
    let letters = Array("0019e:,\" \n\r#-.\0".utf8) + [0xFF]
    var text = text
    for _ in 0...random.next() % 3 {
        let place = Int(random.next() % UInt64(text.count))
        let letter = letters[Int(random.next() % UInt64(letters.count))]
        text.replaceSubrange(place..<place + Int(random.next() % 2), with: random.next() % 4 == 0 ? [] : [letter])
    }
    return text
}
