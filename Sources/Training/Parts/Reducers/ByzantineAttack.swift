// Defines what malicious workers send instead of their gradients (`--byzantine`). The server's thread forges the
// vectors.

internal import CommandOptions
internal import Datasets
internal import Glibc
internal import Kernels
internal import Messaging
internal import Objectives
internal import Platform

/// The last `liars` of N workers send wrong gradients.
///
/// A forged vector is as long as an honest one, so the server replaces it on arrival without changing any time. Only
/// there are the honest gradients known, which `little-is-enough` needs.
struct ByzantineAttack: Sendable, Equatable {
    enum Kind: Equatable {
        /// -factor g.
        case signFlip(factor: Double)
        /// Independent normal numbers with mean 0.
        case gaussian(deviation: Double)
        case zero
        /// In each coordinate, the honest mean minus z honest standard deviations (Baruch et al. 2019).
        case littleIsEnough(z: Double)
        /// True gradients for wrong labels: class K - 1 - y instead of y, or -y if labels are numbers or signs.
        case labelFlip
    }

    let liars: Int
    let kind: Kind

    private static let names = ["sign-flip", "gaussian", "zero", "little-is-enough", "label-flip"]
    private static let place = "\(Options.exchange.byzantine)"

    /// Reads `COUNT:ATTACK` or `COUNT:ATTACK:NUMBER`.
    init(parsing text: String, workers: Int) throws(InputError) {
        let words = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        func refusal(_ expected: String) -> InputError {
            InputError(at: Self.place, found: "\"\(text)\"", expected: expected)
        }
        guard (2...3).contains(words.count), let liars = Int(words[0]) else {
            throw refusal("COUNT:ATTACK, such as 2:sign-flip or 2:gaussian:10")
        }
        guard (0..<workers).contains(liars) else { throw refusal("0 to \(workers - 1) liars of \(workers) workers") }
        let number = words.count == 3 ? Double(words[2]) ?? .nan : nil
        if let number, !(number > 0 && number <= 1e9) { throw refusal("a number above 0 and at most 1e9 at the end") }
        self.liars = liars
        switch words[1] {
        case "sign-flip": kind = .signFlip(factor: number ?? 1)
        case "gaussian": kind = .gaussian(deviation: number ?? 1)
        case "little-is-enough":
            guard let z = number ?? Self.largestHiddenShift(workers: workers, liars: liars) else {
                throw refusal("little-is-enough:Z, because Z has no default for \(liars) of \(workers) workers")
            }
            kind = .littleIsEnough(z: z)
        case "zero", "label-flip":
            if number != nil { throw refusal("\(words[1]) without a number") }
            kind = words[1] == "zero" ? .zero : .labelFlip
        default: throw InputError(at: Self.place, unknown: words[1], expected: Self.names)
        }
    }

    /// The z of Baruch et al.: just enough honest workers lie beyond it to give the liars a majority. Nil if the liars
    /// need none, or if z would not be positive: the liars would then send the honest mean.
    private static func largestHiddenShift(workers: Int, liars: Int) -> Double? {
        let (honest, needed) = (workers - liars, workers / 2 + 1 - liars)
        guard needed > 0 else { return nil }
        let share = Double(honest - needed) / Double(honest)
        guard share > 0.5 else { return nil }
        var (low, high) = (0.0, 10.0)
        for _ in 0..<50 {
            let z = (low + high) / 2
            if erfc(-z / 2.0.squareRoot()) / 2 < share { low = z } else { high = z }
        }
        return low
    }

    /// Replaces the liars' gradients of step `t`. `gradients` has one vector for each worker.
    func forge(_ gradients: [Vector], step t: UInt64, seed: UInt64) {
        let first = gradients.count - liars
        for rank in first..<gradients.count {
            let forged = gradients[rank]
            switch kind {
            case .signFlip(let factor): forged.scale(by: Float(-factor))
            case .gaussian(let deviation):
                var stream = RandomStream(seed: seed, for: .fault, rank: UInt32(rank), step: t)
                for j in 0..<forged.count { forged[j] = Float(deviation * stream.nextNormal()) }
            case .zero: forged.fill(with: 0)
            case .littleIsEnough where rank > first: forged.copy(from: gradients[first])
            case .littleIsEnough(let z):
                let honest = gradients[..<first]
                for j in 0..<forged.count {
                    let mean = honest.reduce(0.0) { $0 + Double($1[j]) } / Double(first)
                    let squares = honest.reduce(0.0) { sum, g in
                        let difference = Double(g[j]) - mean
                        return sum + difference * difference
                    }
                    forged[j] = Float(mean - z * (squares / Double(max(1, first - 1))).squareRoot())
                }
            case .labelFlip: break
            }
        }
    }

    /// The problem whose gradients the liars compute; nil if it is the honest one.
    func poisoned(_ problem: any MinibatchProblem) throws(InputError) -> (any MinibatchProblem)? {
        guard kind == .labelFlip else { return nil }
        switch problem {
        case let linear as LinearProblem:
            return LinearProblem(objective: linear.objective, train: try linear.train.relabelled { -$0 })
        case let softmax as SoftmaxProblem:
            let (objective, last) = (softmax.objective, Float(softmax.objective.classes - 1))
            return try SoftmaxProblem(
                l2: objective.l2, intercept: objective.intercept, train: softmax.train.relabelled { last - $0 })
        case let dense as DenseProblem:
            let last = dense.network.loss == .softmax ? Float(dense.network.outputs - 1) : 0
            return try DenseProblem(network: dense.network, train: dense.train.relabelled { last - $0 })
        case is ImportanceProblem:
            throw InputError(at: "\(Self.place) label-flip", "cannot be combined with \(Options.run.order) importance")
        default:
            throw InputError(
                at: Self.place, found: "label-flip for \(problem.summary.objective)",
                expected: "sparse or dense rows with labels, or another attack")
        }
    }
}
