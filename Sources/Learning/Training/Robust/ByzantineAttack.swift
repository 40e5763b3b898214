// Defines what malicious workers send instead of their gradients (`--byzantine`). The server's thread forges it.

internal import Glibc
internal import Kernels
internal import Messaging
public import Platform

/// An attack in which the last `liars` of the N workers are Byzantine: they send wrong gradients.
///
/// The server forges these gradients when they arrive. That changes no timing, because a forged vector is as long as an
/// honest one. And only the server has the honest gradients, which the attack `little-is-enough` needs.
public struct ByzantineAttack: Sendable, Equatable, CustomStringConvertible {
    /// What a Byzantine worker sends instead of its gradient g. The parameters must be above 0 and at most 1e9.
    public enum Kind: Sendable, Equatable {
        /// The gradient times -factor.
        case signFlip(factor: Double = 1)
        /// Independent normal numbers with mean 0.
        case gaussian(deviation: Double = 1)
        /// A vector of zeros.
        case zero
        /// In each coordinate, the honest mean minus z honest standard deviations (Baruch et al. 2019). Default: the z
        /// of the paper for these numbers of honest and Byzantine workers.
        case littleIsEnough(z: Double? = nil)
        /// True gradients for wrong labels: class K - 1 - y instead of y, or -y if labels are numbers or signs.
        case labelFlip

        fileprivate var spelling: (name: String, number: Double?) {
            switch self {
            case .signFlip(let factor): ("sign-flip", factor)
            case .gaussian(let deviation): ("gaussian", deviation)
            case .zero: ("zero", nil)
            case .littleIsEnough(let z): ("little-is-enough", z)
            case .labelFlip: ("label-flip", nil)
            }
        }
    }

    let liars: Int
    /// What the Byzantine workers send.
    public let kind: Kind
    /// `COUNT:ATTACK` or `COUNT:ATTACK:NUMBER`.
    public let description: String

    /// Creates an attack in which the last `liars` workers send what `kind` says.
    public init(liars: Int, _ kind: Kind) {
        self.liars = liars
        self.kind = kind
        description = "\(liars):\(kind.spelling.name)" + (kind.spelling.number.map { ":\($0)" } ?? "")
    }

    /// Reads `COUNT:ATTACK` or `COUNT:ATTACK:NUMBER`. The run checks the numbers.
    public init(parsing text: String) throws(InputError) {
        let words = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard (2...3).contains(words.count), let liars = Int(words[0]) else {
            throw Self.refusal(of: text, "COUNT:ATTACK, such as 2:sign-flip or 2:gaussian:10")
        }
        // An unreadable number becomes NaN, which `check` rejects.
        let number = words.count == 3 ? Double(words[2]) ?? .nan : nil
        let kinds: [Kind] = [
            .signFlip(factor: number ?? 1), .gaussian(deviation: number ?? 1), .zero, .littleIsEnough(z: number),
            .labelFlip,
        ]
        guard let kind = kinds.first(where: { $0.spelling.name == words[1] }) else {
            throw InputError(at: Setting.byzantine.description, unknown: words[1], expected: kinds.map(\.spelling.name))
        }
        if number != nil && kind.spelling.number == nil { throw Self.refusal(of: text, "\(words[1]) without a number") }
        self.liars = liars
        self.kind = kind
        description = text
    }

    private static func refusal(of text: String, _ expected: String) -> InputError {
        InputError(at: .byzantine, found: "\"\(text)\"", expected: expected)
    }

    /// Throws unless the attack is possible among N workers.
    func check(workers: Int) throws(InputError) {
        guard (0..<workers).contains(liars) else {
            throw Self.refusal(of: description, "0 to \(workers - 1) liars of \(workers) workers")
        }
        if let number = kind.spelling.number, !(number > 0 && number <= 1e9) {
            throw Self.refusal(of: description, "a number above 0 and at most 1e9 at the end")
        }
        if kind == .littleIsEnough() && Self.largestHiddenShift(workers: workers, liars: liars) == nil {
            throw Self.refusal(
                of: description, "little-is-enough:Z, because Z has no default for \(liars) of \(workers) workers")
        }
    }

    /// The default z of `little-is-enough` (Baruch et al. 2019). For normally distributed gradients, just enough honest
    /// workers lie beyond z standard deviations to give the Byzantine workers a majority. Returns nil if these have a
    /// majority anyway, or if z would not be positive, because they would then just send the honest mean.
    private static func largestHiddenShift(workers: Int, liars: Int) -> Double? {
        let honest = workers - liars
        let neededForMajority = workers / 2 + 1 - liars
        guard neededForMajority > 0 else { return nil }
        // The share of the honest workers that lie below z. Half of them lie below z = 0.
        let share = Double(honest - neededForMajority) / Double(honest)
        guard share > 0.5 else { return nil }
        // Find by bisection the z at which the standard normal distribution function equals `share`.
        var (low, high) = (0.0, 10.0)
        for _ in 0..<50 {
            let z = (low + high) / 2
            if erfc(-z / 2.0.squareRoot()) / 2 < share { low = z } else { high = z }
        }
        return low
    }

    /// Replaces the Byzantine workers' gradients of step `t`. `gradients` has one vector for each worker.
    func forge(_ gradients: [Vector], step t: UInt64, seed: UInt64) {
        let honestCount = gradients.count - liars
        for rank in honestCount..<gradients.count {
            let forged = gradients[rank]
            switch kind {
            case .signFlip(let factor): forged.scale(by: Float(-factor))
            case .gaussian(let deviation):
                var stream = RandomStream(seed: seed, for: .fault, rank: UInt32(rank), step: t)
                for j in 0..<forged.count { forged[j] = Float(deviation * stream.nextNormal()) }
            case .zero: forged.fill(with: 0)
            // This attack is computed from the honest gradients, so it does nothing if there are none.
            case .littleIsEnough where honestCount == 0: break
            // All Byzantine workers send the same vector, so only the first one's is computed.
            case .littleIsEnough where rank > honestCount: forged.copy(from: gradients[honestCount])
            case .littleIsEnough(let given):
                let z = given ?? Self.largestHiddenShift(workers: gradients.count, liars: liars) ?? 0
                let honest = gradients[..<honestCount]
                for j in 0..<forged.count {
                    let mean = honest.reduce(0.0) { $0 + Double($1[j]) } / Double(honestCount)
                    let squares = honest.reduce(0.0) { sum, g in
                        let difference = Double(g[j]) - mean
                        return sum + difference * difference
                    }
                    forged[j] = Float(mean - z * (squares / Double(max(1, honestCount - 1))).squareRoot())
                }
            // These gradients are already wrong: see `poisoned`.
            case .labelFlip: break
            }
        }
    }

    /// The problem with flipped labels on which Byzantine workers compute their gradients; nil for other attacks.
    func poisoned(_ problem: any MinibatchProblem) throws(InputError) -> (any MinibatchProblem)? {
        guard kind == .labelFlip else { return nil }
        if let flip = problem.capabilities.flippingLabels { return try flip() }
        throw InputError(
            at: .byzantine, found: "label-flip for \(problem.summary.objective)",
            expected: "sparse or dense rows with labels, or another attack")
    }
}
