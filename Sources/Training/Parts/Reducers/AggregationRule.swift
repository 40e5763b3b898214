// Defines the rules by which a server combines gradients of which some may be wrong (`--aggregate`). The server's
// thread applies them.

internal import CommandOptions
internal import Messaging
internal import Platform

/// A function from the N workers' gradients to one vector.
enum AggregationRule: Sendable, Equatable {
    case mean
    /// The median of each coordinate (Yin et al. 2018).
    case median
    /// The mean of each coordinate without its f smallest and f largest values (Yin et al. 2018).
    case trimmedMean(Int)
    /// The gradient with the smallest sum of squared distances to its N - f - 2 nearest others (Blanchard et al. 2017).
    case krum(Int)
    /// The point with the smallest sum of distances to all gradients (Pillutla et al. 2022).
    case geometricMedian
    /// v + (1/N) sum_n (g_n - v) min(1, radius / norm(g_n - v)), where v is the previous result (Karimireddy et al.
    /// 2021). Without a radius, each step uses the median of the distances from v.
    case centredClipping(radius: Double?)

    private static let names = ["mean", "median", "trimmed-mean", "krum", "geometric-median", "centred-clipping"]

    /// Reads `NAME` or `NAME:NUMBER`. f defaults to `liars`. Throws if the rule promises nothing for this many workers
    /// and liars. `mean` never promises anything, and is always accepted for comparison.
    init(parsing text: String, workers: Int, liars: Int) throws(InputError) {
        let place = "\(Options.exchange.aggregate)"
        let words = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        func refusal(_ expected: String) -> InputError {
            InputError(at: place, found: "\"\(text)\" with \(liars) of \(workers) workers lying", expected: expected)
        }
        /// f, if N > 2 f + `spare`.
        func tolerated(spare: Int) throws(InputError) -> Int {
            guard let f = words.count == 1 ? liars : Int(words[1]), f >= liars else {
                throw refusal("\(words[0]):F, where F is a whole number and at least the number of liars")
            }
            guard f < workers, workers > 2 * f + spare else {
                throw refusal("more than 2 F\(spare == 0 ? "" : " + \(spare)") workers, where F is \(f)")
            }
            return f
        }
        switch words[0] {
        case "trimmed-mean": self = .trimmedMean(try tolerated(spare: 0))
        case "krum": self = .krum(try tolerated(spare: 2))
        case "centred-clipping":
            let radius = words.count == 1 ? nil : Double(words[1]) ?? .nan
            if let radius, !(radius > 0 && radius.isFinite) { throw refusal("a radius above 0") }
            self = .centredClipping(radius: radius)
        case "mean", "median", "geometric-median":
            if words.count > 1 { throw refusal("\(words[0]) without a number") }
            self = words[0] == "mean" ? .mean : words[0] == "median" ? .median : .geometricMedian
        default: throw InputError(at: place, unknown: words[0], expected: Self.names)
        }
        if self != .mean && 2 * liars >= workers { throw refusal("more honest workers than liars") }
    }

    /// Replaces `result` by the aggregate of `gradients`. It must hold the previous aggregate, or zeros at first.
    /// Returns false if the rule's iteration has not converged.
    @discardableResult func apply(to gradients: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        let count = gradients.count
        func distance(_ a: Vector, _ b: Vector) -> Double {
            scratch.copy(from: a)
            scratch.add(-1, times: b)
            return scratch.sumOfSquares.squareRoot()
        }
        func combine(_ weights: [Double]) {
            for (weight, g) in zip(weights, gradients) { result.add(Float(weight), times: g) }
        }
        switch self {
        case .mean:
            result.fill(with: 0)
            for g in gradients { result.add(times: g) }
            result.scale(by: 1 / Float(count))
        case .median: Self.trimmedMean(of: gradients, dropping: (count - 1) / 2, into: result)
        case .trimmedMean(let f): Self.trimmedMean(of: gradients, dropping: f, into: result)
        case .krum(let f):
            var squares = [[Double]](repeating: [], count: count)
            for i in 0..<count {
                for j in 0..<i {
                    let length = distance(gradients[i], gradients[j])
                    squares[i].append(length * length)
                    squares[j].append(length * length)
                }
            }
            let scores = squares.map { $0.sorted().prefix(count - f - 2).reduce(0, +) }
            result.copy(from: gradients[scores.indices.min { scores[$0] < scores[$1] }!])
        case .geometricMedian:
            // Liars could move the mean arbitrarily far from the result, but not the median of each coordinate.
            Self.trimmedMean(of: gradients, dropping: (count - 1) / 2, into: result)
            return GeometricMedian(vectors: gradients).improve(result)
        case .centredClipping(let given):
            let distances = gradients.map { distance($0, result) }
            let radius = given ?? Self.median(of: distances)
            let weights = distances.map { ($0 > radius ? radius / $0 : 1) / Double(count) }
            result.scale(by: Float(1 - weights.reduce(0, +)))
            combine(weights)
        }
        return true
    }

    /// The lower one of the middle values: liars cannot raise it above all honest values.
    private static func median(of values: [Double]) -> Double { values.sorted()[(values.count - 1) / 2] }

    private static func trimmedMean(of gradients: [Vector], dropping f: Int, into result: Vector) {
        var values = [Float](repeating: 0, count: gradients.count)
        let kept = f..<gradients.count - f
        for j in 0..<result.count {
            for n in values.indices { values[n] = gradients[n][j] }
            values.sort()
            var sum = 0.0
            for n in kept { sum += Double(values[n]) }
            result[j] = Float(sum / Double(kept.count))
        }
    }
}
