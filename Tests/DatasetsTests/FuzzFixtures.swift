import Datasets
import TestSupport
import Testing

/// The values of each row by feature, after a check that the rows are valid.
func checkedRows(_ data: SparseDataset) -> [[UInt32: Float]] {
    (0..<data.rowCount).map(data.features(ofRow:)).map { row in
        #expect(zip(row, row.dropFirst()).allSatisfy { $0.index < $1.index })
        #expect(row.allSatisfy { $0.index < data.featureCount && $0.value.isFinite })
        return Dictionary(row.map { ($0.index, $0.value) }, uniquingKeysWith: +)
    }
}

/// The text with up to three bytes replaced, added or removed.
func damaged(_ text: [UInt8], _ random: inout SplitMix) -> [UInt8] {
    let letters = Array("0019e:,\" \n\r#-.\0".utf8) + [0xFF]
    var text = text
    for _ in 0...random.next() % 3 {
        let place = Int(random.next() % UInt64(text.count))
        let letter = letters[Int(random.next() % UInt64(letters.count))]
        text.replaceSubrange(place..<place + Int(random.next() % 2), with: random.next() % 4 == 0 ? [] : [letter])
    }
    return text
}
