/// Makes seeded files of one kind, in which a range of numbers names the features, codes or users.
enum DailyFile: CaseIterable {
    case linear, zeroBased, scaled, softmax, networkOnFeatures, dense, network, sparseTable, hashed, ratings

    /// The options of every command that reads such a file.
    var format: String {
        switch self {
        case .linear, .zeroBased, .scaled, .softmax, .networkOnFeatures: "--format libsvm"
        case .dense, .network, .sparseTable, .hashed: "--format csv --label y"
        case .ratings: "--format ratings"
        }
    }

    /// The options of the first run, which decide the kind of model.
    var model: String {
        switch self {
        case .linear, .dense: ""
        case .zeroBased: "--zero-based"
        case .scaled: "--standardise all"
        case .softmax: "--objective softmax"
        case .networkOnFeatures, .network: "--hidden 3"
        case .sparseTable: "--sparse"
        case .hashed: "--hash 64"
        case .ratings: "--factors 2"
        }
    }

    /// The rows take the `numbers` in turn, from the last one down. Even numbers have the higher label or rating.
    func rows(_ count: Int, of numbers: ClosedRange<Int>, seed: UInt64) -> String {
        var state = seed
        func draw(_ bound: UInt64) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int((state >> 33) % bound)
        }
        let lines = (0..<count).map { row in
            let number = numbers.upperBound - row % numbers.count
            let (label, noise) = (1 - number % 2, draw(5))
            return switch self {
            case .linear, .networkOnFeatures: "\(label) 1:0.\(noise + 1) \(number):1\n"
            case .zeroBased: "\(label) 0:0.\(noise + 1) \(number):1\n"
            case .scaled: "\(10 * label + noise + 20).5 1:\(100 + noise) \(number):3\n"
            case .softmax: "\(number % 3) 1:0.\(noise + 1) \(number):1\n"
            case .dense, .network, .sparseTable, .hashed: "\(label),0.\(noise + 1),code\(number)\n"
            case .ratings: "u\(number),i\(number / 4 + noise),\(2 + 2 * label).\(noise)\n"
            }
        }
        let header = self == .ratings ? "user,item,rating\n" : format.contains("csv") ? "y,size,code\n" : ""
        return header + lines.joined()
    }
}
