import Foundation

/// Random rows with 5 of 20 features each. The label follows from a linear score, but one in ten is wrong.
func sampleRows(_ count: Int, seed: UInt64 = 7, negative: String = "-1") -> String {
    var state = seed
    func draw(_ bound: UInt64) -> UInt64 {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return (state >> 33) % bound
    }
    var text = ""
    for _ in 0..<count {
        var score = 0
        var row = ""
        for group in 0..<5 {
            let feature = group * 4 + Int(draw(4))
            let value = 1 + Int(draw(4))
            score += (feature % 3 - 1) * value
            row += " \(feature + 1):0.\(value)"
        }
        let isPositive = (score > 0) != (draw(10) == 0)
        text += (isPositive ? "+1" : negative) + row + "\n"
    }
    return text
}

/// Rows with real targets, 2 x1 - x2 + 1.
func regressionRows(_ count: Int) -> String {
    var text = ""
    for i in 0..<count {
        let (a, b) = (Double(i % 7) / 7, Double(i % 5) / 5)
        text += "\(2 * a - b + 1) 1:\(a) 2:\(b)\n"
    }
    return text
}

/// A table of `count` rows. It has two columns of numbers and one of categories, from which a real target and a class
/// follow.
func tableRows(_ count: Int) -> String {
    var text = "width,height,kind,price,class\n"
    for i in 0..<count {
        let width = Double(i * 37 % 101) / 10
        let height = Double(i * 53 % 97) / 20
        let kind = ["a", "b", "c"][i * 7 % 3]
        let price = 100 + 20 * width - 30 * height + (kind == "b" ? 25 : 0)
        text += "\(width),\(height),\(kind),\(price),\(price > 130 ? "dear" : "cheap")\n"
    }
    return text
}
