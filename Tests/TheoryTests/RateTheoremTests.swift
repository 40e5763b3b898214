import Compression
import Measurement
import RateFixtures
import Testing
import Theory
import Training

/// Compares the theorems' step sizes and bounds with their formulas, and with runs on quadratics whose constants are
/// known.
@Suite struct RateTheoremTests {
    /// L = 2, f(x_1) - f* = 3, sigma = 5, N = 4, sigma' = 7, varsigma = 11, rho = 1/2, tau = 6.
    static let constants: TheoremConstants = {
        var c = TheoremConstants(lipschitz: 2, gap: 3)
        c.noise = 5
        c.workers = 4
        c.codecNoise = 7
        c.spread = 11
        c.rho = 0.5
        c.delay = 6
        return c
    }()

    @Test func `step sizes are the formulas of the book, printed and corrected`() {
        func inverse(_ theorem: RateTheorem, _ reading: Reading) -> Double {
            1 / theorem.stepSize(Self.constants, iterations: 4_096, reading)
        }
        let expected: [(RateTheorem, printed: Double, corrected: Double)] = [
            (.gradientDescent, 2, 2),
            (.stochasticGradient, 2 + 2.5 * 8_192.0.squareRoot(), 2 + 2.5 * 8_192.0.squareRoot()),
            (
                .compression, 2 + (8_192 * (25.0 / 4 + 1.25 * 49)).squareRoot(),
                2 + (8_192 * (25.0 / 4 + 1.25 * 49)).squareRoot()
            ),
            // T^(1/3) is 16.
            (.errorCompensation, 4 + 5 * 32 + 16 * 2.924_017_738_212_866, 8 + 5 * 32 + 16 * 3.659_305_710_022_971_6),
            (.asynchrony, 14 + 5 * 8_192.0.squareRoot(), 28 + 5 * 8_192.0.squareRoot()),
            (.decentralization, 1 + 5 * 128 + 16 * 4.946_087_443_248_701, 2 + 5 * 32 + 16 * 4.946_087_443_248_701),
        ]
        for (theorem, printed, corrected) in expected {
            #expect(abs(inverse(theorem, .asPrinted) / printed - 1) < 1e-12, "\(theorem)")
            #expect(abs(inverse(theorem, .corrected) / corrected - 1) < 1e-12, "\(theorem)")
        }
        // Condition 5.11 binds while T is small: 8 N L (rho / (1 - rho))^2 is 64.
        var still = Self.constants
        (still.noise, still.spread) = (0, 0)
        #expect(RateTheorem.decentralization.stepSize(still, iterations: 10) == 1 / 64.0)
        // With one worker and rho = 1/4, the other part of condition 5.11 binds: 4 L / (1 - rho) is 32/3.
        (still.workers, still.rho) = (1, 0.25)
        #expect(abs(RateTheorem.decentralization.stepSize(still, iterations: 10) * 32 / 3 - 1) < 1e-12)
    }

    /// A theorem, T, and the terms of its bound as fractions that were calculated by hand.
    struct Bound: Sendable, CustomTestStringConvertible {
        let theorem: RateTheorem
        let iterations: Double
        let terms: [(cause: RateCause, numerator: Double, denominator: Double)]
        var testDescription: String { theorem.rawValue }
    }

    /// The bounds for L = 2, D = f(x_1) - f* = 3, sigma = 4, N = 4, sigma' = 2, varsigma = 16, rho = 1/3 and tau = 3,
    /// from the inequalities in the proofs. Each T makes 1 / gamma a whole number.
    ///
    /// In D / (gamma T), each part of 1 / gamma counts for its own cause.
    static let bounds: [Bound] = [
        // 1 / gamma = 2. The sum of equation 1.6 over t: 2 L D / T.
        Bound(theorem: .gradientDescent, iterations: 8, terms: [(.start, 3, 2)]),
        // 1 / gamma = 2 + 8, so gamma L = 1/5. Equation 1.15 with sigma^2 / N = 4 in place of sigma^2:
        // (D / (gamma T) + gamma L 4 / 2) / (1 - gamma L / 2) = (0.75 + 3 + 0.4) / 0.9.
        Bound(theorem: .stochasticGradient, iterations: 8, terms: [(.start, 5, 6), (.noise, 34, 9)]),
        // sigma_c^2 = 4 + 5 = 9. 1 / gamma = 2 + 12, so gamma L = 1/7. Equation 1.15 with sigma_c^2, of which 4/9 come
        // from sigma and 5/9 from sigma': (0.75 + (2 + 2/7) + (2.5 + 5/14)) / (1 - 1/14).
        Bound(
            theorem: .compression, iterations: 8, terms: [(.start, 21, 26), (.noise, 32, 13), (.codec, 40, 13)]),
        // 1 / gamma = 8 + 8 + 4, so gamma L = 1/10. Section 3.4 with norm(Omega)^2 <= 4 sigma'^2 = 16:
        // (D / (gamma T) + gamma L 4 / 2 + (gamma L)^2 16 / 2) / (1/2 - gamma L / 2)
        // = (1.5 + (1.5 + 0.2) + (0.75 + 0.08)) / 0.45.
        Bound(
            theorem: .errorCompensation, iterations: 16, terms: [(.start, 10, 3), (.noise, 34, 9), (.codec, 83, 45)]),
        // 1 / gamma = 4 + 16 + 12, so gamma L = 1/16. Equation 4.5 with Lemma 4.2.1:
        // 2 D / (gamma T) + gamma L sigma^2 (1 + 2 gamma L tau) = 3 + (12 + 1) + (9 + 3/8).
        Bound(theorem: .asynchrony, iterations: 8, terms: [(.start, 3, 1), (.noise, 13, 1), (.delay, 75, 8)]),
        // 1 / gamma = 2 + 16 + 16, so gamma L = 1/17 and c = (gamma L rho / (1 - rho))^2 = 1/1156. Let A be the mean of
        // norm(f')^2. By equation 5.6 and Lemma 5.2.3, L^2 / (N T) times the sum of norm(X - mean)^2 is at most
        // c (2 A + 4 varsigma^2 + sigma^2) / (1 - 4 c) = (2 A + 1024 + 16) / 1152. By Lemma 5.2.5,
        // A <= 2 D / (gamma T) + gamma L sigma^2 / N + (2 A + 1024 + 16) / 1152
        // = 3/16 + (3/2 + 4/17 + 1/72) + (3/2 + 8/9) + A / 576.
        Bound(
            theorem: .decentralization, iterations: 64,
            terms: [(.start, 108, 575), (.noise, 17_128, 9_775), (.spread, 1_376, 575)]),
    ]

    @Test(arguments: bounds) func `the terms of a bound have the constants of the theorem's proof`(bound: Bound) {
        var c = TheoremConstants(lipschitz: 2, gap: 3)
        c.noise = 4
        c.workers = 4
        c.codecNoise = 2
        c.spread = 16
        c.rho = 1.0 / 3
        c.delay = 3
        let found = bound.theorem.bound(c, iterations: bound.iterations)
        #expect(found.terms.map(\.cause) == bound.terms.map(\.cause))
        for (term, expected) in zip(found.terms, bound.terms) {
            #expect(abs(term.value * expected.denominator / expected.numerator - 1) < 1e-12, "\(term.cause)")
        }
        let total = bound.terms.reduce(0) { $0 + $1.numerator / $1.denominator }
        #expect(abs(found.total / total - 1) < 1e-12)
    }

    @Test func `a theorem's constants are the largest measured, and sigma that of a batch`() {
        func place(
            _ name: String, lipschitz: Double, noise: Double, spread: Double, codec: Double, feedback: Double
        ) -> ProblemConstants.Place {
            func exact(_ value: Double) -> EstimatedConstant { EstimatedConstant(value, standardError: 0) }
            return ProblemConstants.Place(
                name: name, lipschitz: exact(lipschitz), gradientNormSquared: 1, noiseVariance: exact(noise),
                spreadVariance: exact(spread),
                codecs: [
                    ProblemConstants.CodecErrors(
                        codec: "other", relativeError: exact(1), variance: exact(1e6),
                        varianceWithFeedback: exact(1e6)),
                    ProblemConstants.CodecErrors(
                        codec: "sign", relativeError: exact(1), variance: exact(codec),
                        varianceWithFeedback: exact(feedback)),
                ])
        }
        var problem = ProblemConstants(
            places: [
                place("start", lipschitz: 2, noise: 144, spread: 9, codec: 25, feedback: 49),
                place("end", lipschitz: 3, noise: 36, spread: 64, codec: 16, feedback: 100),
            ], gap: EstimatedConstant(5, standardError: 0), lipschitzMethod: .hessian, workers: 4, batchSize: 1,
            sampledRows: nil)
        let found = problem.theorem(batchSize: 16, workers: 4, codec: "sign", rho: 0.5, delay: 6)
        var expected = TheoremConstants(lipschitz: 3, gap: 5)
        // The noise of a minibatch is sqrt(144 / 16) = 3.
        expected.noise = 3
        expected.workers = 4
        expected.codecNoise = 5
        expected.spread = 8
        (expected.rho, expected.delay) = (0.5, 6)
        #expect(found == expected)
        #expect(problem.theorem(batchSize: 1, codec: "sign", withFeedback: true).codecNoise == 10)
        #expect(problem.theorem(batchSize: 1).codecNoise == 0)
        problem.places[1].codecs[1].varianceWithFeedback = nil
        #expect(problem.theorem(batchSize: 1, codec: "sign", withFeedback: true).codecNoise == .infinity)
    }

    @Test
    func `bounds fall with T, their terms are as many as the theorem has, and iterations to an accuracy invert them`() {
        for theorem in RateTheorem.allCases {
            let bounds = [1.0, 10, 1e3, 1e6, 1e12].map { theorem.bound(Self.constants, iterations: $0).total }
            #expect(zip(bounds, bounds.dropFirst()).allSatisfy { $0 > $1 }, "\(theorem): \(bounds)")
            let needed = theorem.iterations(to: 0.01, Self.constants)
            #expect(theorem.bound(Self.constants, iterations: needed).total <= 0.01)
            #expect(theorem.bound(Self.constants, iterations: needed * (1 - 1e-6) - 1).total > 0.01)
        }
    }

    /// A term of a theorem's bound, and its slope against T where it is the largest term.
    struct Dominant: Sendable, CustomTestStringConvertible {
        let theorem: RateTheorem
        let cause: RateCause
        let slope: Double
        var testDescription: String { "\(theorem.rawValue) \(cause)" }
    }

    static let dominants = [
        Dominant(theorem: .gradientDescent, cause: .start, slope: -1),
        Dominant(theorem: .stochasticGradient, cause: .noise, slope: -0.5),
        Dominant(theorem: .compression, cause: .codec, slope: -0.5),
        Dominant(theorem: .errorCompensation, cause: .codec, slope: -2.0 / 3),
        Dominant(theorem: .asynchrony, cause: .delay, slope: -1),
        Dominant(theorem: .decentralization, cause: .spread, slope: -2.0 / 3),
    ]

    @Test(arguments: dominants) func `each term has the theorem's slope where it is the largest`(term: Dominant) {
        var c = TheoremConstants(lipschitz: 1, gap: 1)
        c.workers = 8
        switch term.cause {
        case .start: break
        case .noise: c.noise = 100
        case .codec: c.codecNoise = 100
        case .delay: c.delay = 1_000
        case .spread: (c.spread, c.rho) = (100, 0.5)
        }
        let bounds = [1e8, 1e9].map { term.theorem.bound(c, iterations: $0) }
        #expect(bounds.allSatisfy { $0.dominant == term.cause })
        let slope = logLogSlope([1e8, 1e9], runs: [bounds.map(\.total), bounds.map(\.total)]).mean
        #expect(abs(slope - term.slope) < 0.02)
    }

    /// Checks that the mean of a run with the theorem's step size is below the bound, but above a thousandth of it. A
    /// mean far below the bound would show that the bound is for something else.
    private func check(
        _ experiment: TheoremExperiment, iterations: Int, _ problem: (UInt64) -> any MinibatchProblem
    ) throws {
        let found = try Estimate(
            (1...2).map { seed in
                try experiment.meanSquaredGradientNorm(of: problem(seed), iterations: iterations, seed: seed)
            })
        let bound = experiment.bound(iterations: iterations)
        #expect(found.mean < bound && found.mean > 1e-3 * bound, "\(found) beside \(bound)")
    }

    static let plain = ["serial-reference", "gradient-aggregation", "global-replica", "csgd", "ec-sgd", "asgd"]

    @Test(arguments: plain) func `the mean squared gradient norm is below the bound with its constants`(
        name: String
    ) throws {
        let workers = 4
        let iterations = 128
        let sigma = 2.0
        let noise = 1.5
        var constants = TheoremConstants(lipschitz: 1, gap: 1)
        let algorithm = try Algorithm(parsing: name)
        let isServer = algorithm.facts.evaluates == .window
        constants.noise = sigma
        constants.workers = isServer ? 1 : workers
        constants.delay = isServer ? Double(workers - 1) : 0
        let isCoded = algorithm.facts.options.contains(.codec)
        if isCoded { constants.codecNoise = noise }
        let experiment = TheoremExperiment(
            algorithm, workers: workers, constants: constants,
            codec: isCoded ? NoisyCodec.configuration(noise: noise / Double(workers).squareRoot()) : nil)
        try check(experiment, iterations: iterations) { seed in
            SampledQuadratic(
                elements: 8, sigma: sigma, gap: 1, rowCount: iterations * (isServer ? 1 : workers), seed: seed)
        }
    }

    @Test func `dsgd stays below its bound where workers differ in minimum and curvature`() throws {
        let problem = UnlikeWorkers(workers: 4, spread: 1, gap: 1)
        var constants = TheoremConstants(lipschitz: problem.lipschitz, gap: problem.gap)
        constants.workers = 4
        constants.spread = 1
        constants.rho = 1.0 / 3
        let experiment = TheoremExperiment(Algorithm(DSGD.self), workers: 4, constants: constants)
        try check(experiment, iterations: 128) { _ in problem }
    }
}
