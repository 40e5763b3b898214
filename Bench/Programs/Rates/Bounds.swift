// `bench-rates bounds` makes each term of the theorems the largest in turn, and compares runs with the predicted slope
// and the bound. It runs on the main thread.

import ArgumentParser
import BenchSupport
import Graphs
import Measurement
import RateFixtures
import Reporting
import Theory
import Training

struct Bounds: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract:
            "Make each term of the theorems the largest in turn, and compare measured slopes and means with theory.",
        discussion: """
            The problems are quadratics with L = 1 and f(x_1) - f* = 1, in virtual time, with the theorems' step \
            sizes. Each figure is (1/T) sum_t norm(f'(x_t))^2, averaged over the seeds. Slopes are those of its \
            logarithm against log T.
            """)

    @Option(help: "Number of parameters.") var elements = 16
    @Option(help: "Number of workers, even.") var workers = 8
    @Option(help: "Largest T, a power of 2 of at least 2048. The table has T, T/2, T/4, T/8 and T/16.")
    var iterations = 16_384
    @Option(help: "Number of seeds.") var seeds = 4

    func validate() throws {
        if elements < 1 || workers < 2 || !workers.isMultiple(of: 2) || seeds < 2 {
            throw ValidationError("expected at least 1 element, 2 workers (an even number) and 2 seeds")
        }
        if iterations < 2_048 || iterations & (iterations - 1) != 0 {
            throw ValidationError("found --iterations \(iterations), expected a power of 2 of at least 2048")
        }
    }

    private struct Line {
        let name: String
        let cause: RateCause
        let slope: Double
        let experiment: TheoremExperiment
        let problem: @Sendable (_ iterations: Int, _ seed: UInt64) -> any MinibatchProblem
    }

    private func lines() throws -> [Line] {
        let (elements, workers) = (elements, workers)
        func constants(_ change: (inout TheoremConstants) -> Void) -> TheoremConstants {
            var constants = TheoremConstants(lipschitz: 1, gap: 1)
            constants.workers = workers
            change(&constants)
            return constants
        }
        func line(
            _ name: String, _ cause: RateCause, _ slope: Double, sigma: Double = 0, codecNoise: Double = 0,
            delay: Double = 0, isServer: Bool = false
        ) throws -> Line {
            let algorithm = try Algorithm(parsing: name)
            let one = isServer || algorithm.facts.isSerial
            let gradients = one ? 1 : workers
            return Line(
                name: name, cause: cause, slope: slope,
                experiment: TheoremExperiment(
                    algorithm, workers: algorithm.facts.isSerial ? 1 : workers,
                    constants: constants {
                        $0.noise = sigma
                        $0.codecNoise = codecNoise
                        $0.delay = delay
                        if one { $0.workers = 1 }
                    },
                    // Each of the N chunks is compressed separately and adds 1/N of the noise variance.
                    codec: codecNoise > 0
                        ? NoisyCodec.configuration(noise: codecNoise / Double(workers).squareRoot()) : nil)
            ) { iterations, seed in
                SampledQuadratic(
                    elements: elements, sigma: sigma, gap: 1, rowCount: iterations * gradients, seed: seed)
            }
        }
        // Only 4 workers, with very different data: on a longer ring, condition 5.11 limits the step size until T
        // reaches some millions.
        let ring = UnlikeWorkers(workers: 4, elements: elements, spread: 16, gap: 1)
        let rho = try Spectrum(Mixing(GraphChoice(parsing: "ring").make(workers: 4, seed: 1), .standard)).rho
        return [
            try line("serial-reference", .start, -1),
            try line("serial-reference", .noise, -0.5, sigma: 8),
            try line("csgd", .codec, -0.5, codecNoise: 8),
            try line("ec-sgd", .codec, -2.0 / 3, codecNoise: 8),
            try line("asgd", .delay, -1, delay: Double(workers - 1), isServer: true),
            try line("delayed-sgd:law=constant:64", .delay, -1, delay: 64),
            Line(
                name: "dsgd of 4 workers", cause: .spread, slope: -2.0 / 3,
                experiment: TheoremExperiment(
                    Algorithm(DSGD.self), workers: ring.workers,
                    constants: constants {
                        $0.workers = ring.workers
                        $0.spread = ring.spreadVariance.squareRoot()
                        $0.rho = rho
                    })
            ) { _, _ in ring },
        ]
    }

    func run() throws {
        let times = (0..<5).map { iterations >> (4 - $0) }
        var table = TextTable(
            [.text("algorithm"), .text("largest term")] + times.map { .number("T = \($0)") }
                + [.number("slope"), .number("predicted slope"), .number("share of the bound")])
        var verdicts: [Verdict] = []
        for line in try lines() {
            let runs = try (1...UInt64(seeds)).map { seed in
                try times.map { t in
                    try line.experiment.meanSquaredGradientNorm(
                        of: line.problem(t, seed), iterations: t, seed: seed)
                }
            }
            let slope = logLogSlope(times.map { Double($0) }, runs: runs)
            let means = times.indices.map { i in runs.reduce(0) { $0 + $1[i] } / Double(runs.count) }
            let share = zip(times, means).map { $1 / line.experiment.bound(iterations: $0) }.max()!
            let slopeError = Quantity.fixed(slope.standardError, decimals: 3)
            table.append(
                [line.name, line.cause.rawValue] + means.map { Quantity.number($0, digits: 3) }
                    + [
                        "\(Quantity.fixed(slope.mean, decimals: 3)) +- \(slopeError)",
                        Quantity.fixed(line.slope, decimals: 3), Quantity.percent(share),
                    ])
            verdicts += [
                Verdict(
                    "\(line.name), \(line.cause.rawValue): difference from the predicted slope",
                    figure: abs(slope.mean - line.slope),
                    reference: 0.1, unit: "", .atMost(1)),
                Verdict(
                    "\(line.name), \(line.cause.rawValue): mean relative to the bound", figure: share, reference: 1,
                    unit: "",
                    .atMost(1)),
            ]
        }
        print(table.rendered())
        for verdict in verdicts { print(verdict) }
    }
}
