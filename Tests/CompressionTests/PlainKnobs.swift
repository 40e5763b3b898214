/// `quantize:knobs=learned` for one bucket, written as plainly as possible. The fast codec must agree with it.
struct PlainKnobs {
    private(set) var knobs: [Float]
    private let sorted: [Double]
    private let isNearest: Bool

    init(_ floats: [Float], bits: Int, isNearest: Bool) {
        let sorted = floats.sorted().map(Double.init)
        let low = sorted[0]
        let high = sorted[sorted.count - 1]
        let last = 1 << bits - 1
        self.sorted = sorted
        self.isNearest = isNearest
        knobs = (0..<last).map { Float(low + (high - low) * Double($0) / Double(last)) } + [Float(high)]
        for _ in 0..<8 {
            if isNearest { moveToMeans() } else { moveToQuantiles() }
        }
    }

    private mutating func moveToQuantiles() {
        for k in 1..<knobs.count - 1 {
            let a = Double(knobs[k - 1])
            let b = Double(knobs[k + 1])
            let between = sorted.filter { a < $0 && $0 < b }
            if between.isEmpty { continue }
            let rank = Int((between.reduce(0) { $0 + (b - $1) } / (b - a)).rounded(.up))
            knobs[k] = Float(between[min(between.count, max(1, rank)) - 1])
        }
    }

    private mutating func moveToMeans() {
        var rest = sorted[...]
        for k in knobs.indices {
            let border = k + 1 < knobs.count ? (Double(knobs[k]) + Double(knobs[k + 1])) / 2 : .infinity
            let members = rest.prefix { $0 < border }
            rest = rest.dropFirst(members.count)
            if !members.isEmpty { knobs[k] = Float(members.reduce(0, +) / Double(members.count)) }
        }
    }

    /// The code of a float. `draw` is its random number.
    func code(of x: Float, draw: Float) -> Int {
        let below = knobs.dropLast().lastIndex { $0 <= x } ?? 0
        let low = Double(knobs[below])
        let high = Double(knobs[below + 1])
        let position = high > low ? (Double(x) - low) / (high - low) : 0
        let isUp = isNearest ? position >= 0.5 : Double(draw) < position
        return isUp ? below + 1 : below
    }
}
