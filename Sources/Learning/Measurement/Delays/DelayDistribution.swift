// Defines the probability distributions that are fitted to measured delays.

internal import Glibc

/// A probability distribution of the staleness tau, as `delayed-sgd:law=` takes it.
package struct DelayDistribution: Sendable, Equatable, CustomStringConvertible {
    package enum Family: String, CaseIterable, Sendable {
        case constant, geometric, poisson, binomial
        case negativeBinomial = "negative-binomial"
        case conwayMaxwellPoisson = "conway-maxwell-poisson"

        var parameterCount: Int { [.constant, .geometric, .poisson].contains(self) ? 1 : 2 }
    }

    /// The largest delay that any distribution may produce.
    package static let longest = 1_000_000
    /// The allowed range of the shape parameter of a negative binomial distribution, whose variance is mean + mean^2 /
    /// shape.
    package static let shapes = 0.001...1_000_000.0
    /// The probability below which a delay in the upper tail counts as impossible.
    private static let negligible = 1e-16

    let family: Family
    /// The parameters in the order in which `law=` takes them: `constant:TAU`, `geometric:RATIO`, `poisson:MEAN`,
    /// `binomial:MEAN:TRIALS`, `negative-binomial:MEAN:SHAPE` and `conway-maxwell-poisson:CENTRE:NU`.
    let parameters: [Double]
    /// Set only for that family, and only if CENTRE is positive.
    private var conwayMaxwell: ConwayMaxwellPoisson?

    /// Nil if a parameter is out of range, or if delays above `longest` are possible.
    init?(_ family: Family, _ parameters: [Double]) {
        guard parameters.count == family.parameterCount,
            (0...Double(Self.longest)).contains(parameters[0])
        else { return nil }
        self.family = family
        self.parameters = parameters
        let isValid =
            switch family {
            case .constant: parameters[0] == parameters[0].rounded()
            case .geometric: parameters[0] <= 0.9999
            case .poisson: true
            case .binomial:
                parameters[1] == parameters[1].rounded() && parameters[1] >= max(1, parameters[0])
                    && parameters[1] < Double(Self.longest)
            case .negativeBinomial: Self.shapes.contains(parameters[1])
            case .conwayMaxwellPoisson: ConwayMaxwellPoisson.exponents.contains(parameters[1])
            }
        if isValid && family == .conwayMaxwellPoisson && parameters[0] > 0 {
            conwayMaxwell = ConwayMaxwellPoisson(centre: parameters[0], nu: parameters[1])
        }
        guard isValid, family == .constant || probability(of: Self.longest) < Self.negligible else { return nil }
    }

    /// Reads the name of a family and its parameters, such as `binomial:7.5:31`; nil for other texts.
    package init?(parsing law: String) {
        let words = law.split(separator: ":", omittingEmptySubsequences: false)
        let numbers = words.dropFirst().compactMap { Double($0) }
        guard let family = Family(rawValue: String(words[0])), numbers.count == words.count - 1 else { return nil }
        self.init(family, numbers)
    }

    /// The text that `init(parsing:)` reads.
    package var description: String {
        ([family.rawValue] + parameters.map { $0 == $0.rounded() ? "\(Int($0))" : "\($0)" }).joined(separator: ":")
    }

    package var mean: Double {
        if let conwayMaxwell { return conwayMaxwell.mean }
        // A geometric distribution with P(tau) = (1 - r) r^tau has the mean r / (1 - r).
        return family == .geometric ? parameters[0] / (1 - parameters[0]) : parameters[0]
    }

    /// The smallest delay that 99 percent of all do not exceed.
    var p99: Int {
        var tau = largest
        var above = 0.0
        while tau > 0 {
            above += probability(of: tau)
            if above > 0.01 { break }
            tau -= 1
        }
        return tau
    }

    /// The largest delay whose probability is not negligible.
    package var largest: Int {
        // Above the mean the probabilities only fall, so bisection works.
        var (possible, impossible) = (Int(mean), Self.longest)
        while impossible - possible > 1 {
            let middle = (possible + impossible) / 2
            if probability(of: middle) < Self.negligible { impossible = middle } else { possible = middle }
        }
        return possible
    }

    /// P(tau).
    package func probability(of tau: Int) -> Double {
        let k = Double(tau)
        let first = parameters[0]
        if tau < 0 { return 0 }
        // In every family, a first parameter of 0 means that there is never a delay.
        if first == 0 { return tau == 0 ? 1 : 0 }
        switch family {
        case .constant: return k == first ? 1 : 0
        case .geometric: return (1 - first) * pow(first, k)
        case .poisson: return exp(k * log(first) - first - Self.logGamma(k + 1))
        case .binomial:
            let (mean, trials) = (first, parameters[1])
            if k > trials { return 0 }
            if mean == trials { return k == trials ? 1 : 0 }
            let logCombinations = Self.logGamma(trials + 1) - Self.logGamma(k + 1) - Self.logGamma(trials - k + 1)
            return exp(logCombinations + k * log(mean / trials) + (trials - k) * log1p(-mean / trials))
        case .negativeBinomial:
            let (mean, shape) = (first, parameters[1])
            let logCombinations = Self.logGamma(k + shape) - Self.logGamma(shape) - Self.logGamma(k + 1)
            return exp(logCombinations - shape * log1p(mean / shape) + k * (log(mean) - log(mean + shape)))
        case .conwayMaxwellPoisson: return conwayMaxwell?.probability(of: k) ?? 0
        }
    }

    /// The logarithm of the gamma function. `lgamma` writes a global variable, so threads cannot share it.
    static func logGamma(_ x: Double) -> Double {
        var sign: Int32 = 0
        return unsafe lgamma_r(x, &sign)
    }
}
