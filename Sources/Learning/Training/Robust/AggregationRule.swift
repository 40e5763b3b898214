// Lists the rules by which a server combines the workers' vectors, if some workers may be Byzantine.

public import Platform

/// A function from the N workers' vectors to one vector, which a server applies.
public struct AggregationRule: Sendable, Equatable, CustomStringConvertible {
    private static let builtIn: [any RobustRule.Type] = [
        ArithmeticMean.self,
        CoordinateMedian.self,
        TrimmedMean.self,
        Krum.self,
        GeometricMedianRule.self,
        CentredClipping.self,
    ]

    /// `NAME` or `NAME:NUMBER`.
    public let description: String
    private let index: Int

    /// The plain mean. It tolerates no Byzantine worker, and serves as a baseline.
    public static let mean = AggregationRule(ArithmeticMean.self)
    /// The median of each coordinate (Yin et al. 2018).
    public static let median = AggregationRule(CoordinateMedian.self)
    /// The point with the smallest sum of distances to all vectors (Pillutla et al. 2022).
    public static let geometricMedian = AggregationRule(GeometricMedianRule.self)

    /// The mean of each coordinate without its f smallest and f largest values. Default: f is the number of Byzantine
    /// workers that a round can have, and less than half of its workers.
    public static func trimmedMean(dropping f: Int? = nil) -> Self { Self(TrimmedMean.self, f) }
    /// The vector that is closest to its N - f - 2 nearest others. Default: f is the number of Byzantine workers
    /// that a round can have, as far as N > 2 f + 2.
    public static func krum(tolerating f: Int? = nil) -> Self { Self(Krum.self, f) }
    /// Centred clipping: adds the mean of the vectors' differences from the previous result to that result. Each
    /// difference is first clipped to the length `radius`. Default radius: the median length of the differences.
    public static func centredClipping(radius: Double? = nil) -> Self { Self(CentredClipping.self, radius) }

    private init(_ rule: any RobustRule.Type, _ number: (any CustomStringConvertible)? = nil) {
        description = rule.name + (number.map { ":\($0)" } ?? "")
        index = Self.builtIn.firstIndex { $0 == rule }!
    }

    /// Reads `NAME` or `NAME:NUMBER`. The run checks the number, because its limits depend on N.
    public init(parsing text: String) throws(InputError) {
        let name = String(text.prefix { $0 != ":" })
        let names = Self.builtIn.map { $0.name }
        guard let index = names.firstIndex(of: name) else {
            throw InputError(at: Setting.aggregate.description, unknown: name, expected: names)
        }
        description = text
        self.index = index
    }

    /// A note for tables that describes the rule and the attack.
    func note(against attack: ByzantineAttack?) -> String {
        "the server aggregates by \(self)" + (attack.map { "; lying workers: \($0)" } ?? "")
    }

    /// Creates the rule for a run. Throws if it gives no guarantee for `workers` workers, of which `liars` are
    /// Byzantine on average. `mostLiars` is their largest number. Default: `liars`.
    func make(workers: Int, liars: Int, mostLiars: Int? = nil) throws(InputError) -> any RobustRule {
        let request = RuleRequest(text: description, workers: workers, liars: liars, mostLiars: mostLiars ?? liars)
        return try Self.builtIn[index].init(request)
    }
}
