import Compression
import Datasets
import Foundation
import Graphs
import Kernels
import Measurement
import Objectives
import Platform
import RateFixtures
import Testing
import Theory
import Training

/// Estimates the theorems' constants for problems in which they are known.
@Suite struct ProblemSurveyTests {
    private static func team() throws -> WorkerTeam { try WorkerTeam(placement: .unpinned(workers: 1)) }

    private func expect(
        _ found: EstimatedConstant?, _ expected: Double, _ what: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let found = try #require(found, sourceLocation: sourceLocation)
        // The second term allows for the rounding of 32-bit floats.
        let error = 3 * found.standardError + 1e-5 * expected
        #expect(
            abs(found.value - expected) <= error, "\(what): \(found), not \(expected)", sourceLocation: sourceLocation)
        #expect(found.standardError < 0.25 * expected, "\(what)", sourceLocation: sourceLocation)
    }

    @Test func `on a quadratic every constant is within three standard errors, for twenty seeds`() throws {
        let d = 8
        let sigma = 3.0
        let gap = 0.5
        let batch = 2
        let codec = try CodecConfiguration(parsing: "random-k:fraction=0.25")
        for seed in 1...20 as ClosedRange<UInt64> {
            // There are too many rows to examine each of them.
            let problem = SampledQuadratic(elements: d, sigma: sigma, gap: gap, rowCount: 1 << 20, seed: seed)
            let found = try ProblemSurvey(problem, team: Self.team(), seed: seed, mostDraws: 512)
                .constants(batchSize: batch, codecs: [codec])
            try expect(found.gap, gap, "gap, seed \(seed)")
            for place in found.places {
                let name = "\(place.name), seed \(seed)"
                try expect(place.lipschitz, 1, "L \(name)")
                try expect(place.noiseVariance, sigma * sigma, "sigma^2 \(name)")
                let errors = try #require(place.codecs.first)
                // The codec keeps one in four elements, and multiplies it by four.
                try expect(errors.relativeError, 3, "alpha \(name)")
                try expect(
                    errors.variance, 3 * (sigma * sigma / Double(batch) + place.gradientNormSquared), "sigma'^2 \(name)"
                )
            }
        }
    }

    @Test func `the step size by theory knows the rows that --partition gives each worker`() throws {
        var rows: [(label: Float, features: [(UInt32, Float)])] = []
        for row in 0..<90 {
            let label: Float = row.isMultiple(of: 3) ? 1 : -1
            rows.append((label: label, features: [(UInt32(row % 3), 1), (UInt32(3 + row % 5), 0.5)]))
        }
        let problem = LinearProblem(objective: LinearObjective(), train: try SparseDataset(rows: rows))
        func spread(_ partitioning: Partitioning?) throws -> (survey: Double, run: Double?) {
            var options = TrainingOptions(try Algorithm(parsing: "dsgd"))
            options.batchSize = 1
            options.epochs = 1
            options.partitioning = partitioning
            options.stepSize = StepSize(0.01)
            let survey = try ProblemSurvey(problem, team: Self.team())
            let found = try survey.forecast(options, workers: 4).problem.places[0].spreadVariance
            let record = try TrainingRun(problem: problem, workers: 4, options: options).run().record
            return (try #require(found).value, record.partition?.varsigmaSquaredAtStart)
        }
        let (sorted, spreadOut) = (try spread(.sorted), try spread(nil))
        let measured = try #require(sorted.run)
        #expect(abs(sorted.survey / measured - 1) < 1e-4)
        #expect(spreadOut.survey < 0.1 * sorted.survey)
    }

    @Test func `sigma^2 of few rows is the mean over all of them`() throws {
        // The variance divides by all 4 rows, which gives 9. Dividing by 3 would give 12.
        let problem = SampledQuadratic(elements: 8, sigma: 3, gap: 0.5, pairs: 2, rowCount: 4, seed: 1)
        for place in try ProblemSurvey(problem, team: Self.team()).constants().places {
            try expect(place.noiseVariance, 9, "sigma^2 \(place.name)")
        }
    }

    @Test func `the standard error of a mean is that of a sample`() {
        // The mean is 5, and the squared distances from it add up to 32.
        let values = [2.0, 4, 4, 4, 5, 5, 7, 9]
        let expected = (32.0 / 7 / 8).squareRoot()
        let (constant, estimate) = (EstimatedConstant(meanOf: values), Estimate(values))
        #expect(constant.value == 5 && abs(constant.standardError - expected) < 1e-14)
        #expect(estimate.mean == 5 && abs(estimate.standardError - expected) < 1e-14)
        #expect(EstimatedConstant(meanOf: [0.1, 0.1, 0.1]).standardError == 0)
    }

    @Test func `varsigma is that of the workers' rows, and 0 where all have the same`() throws {
        let (workers, d) = (4, 6)
        let curvatures: [Float] = (0..<d).map { i in 1 - Float(i) / 8 }
        func centre(_ worker: Int, _ i: Int) -> Float { Float((7 * worker + 3 * i) % 5 - 2) }
        let centres: [[Float]] = (0..<workers).map { n in (0..<d).map { centre(n, $0) } }
        let problem = SampledQuadratic(
            curvatures: curvatures, centres: centres, start: curvatures, rowCount: 8 * workers)
        var expected = 0.0
        for i in 0..<d {
            let own: [Double] = centres.map { Double($0[i]) }
            let mean: Double = own.reduce(0, +) / Double(workers)
            for centre in own {
                let pull = Double(curvatures[i]) * (centre - mean)
                expected += pull * pull / Double(workers)
            }
        }
        let survey = try ProblemSurvey(problem, team: Self.team())
        let parts: [[Range<Int>]] = (0..<workers).map { n in [(8 * n)..<(8 * n + 8)] }
        let own = try survey.constants(partitions: parts)
        let shared = try survey.constants(partitions: Array(repeating: [0..<problem.rowCount], count: workers))
        for i in 0..<2 {
            try expect(own.places[i].spreadVariance, expected, "varsigma^2")
            #expect(try #require(shared.places[i].spreadVariance).value < 1e-6 * expected)
        }
    }

    @Test func `what error feedback loses settles for a contraction, and grows for a codec that loses too much`() throws
    {
        let problem = SampledQuadratic(elements: 8, sigma: 2, gap: 0, rowCount: 1 << 16, seed: 1)
        let survey = try ProblemSurvey(problem, team: Self.team(), mostDraws: 16_384)
        let found = try survey.constants(codecs: [
            CodecConfiguration(parsing: "random-k:fraction=0.25,scale=none"),
            CodecConfiguration(parsing: "random-k:fraction=0.25"),
        ]).places[0].codecs
        // Three in four elements stay in the residual delta. So E norm(delta)^2 is (3/4) (E norm(delta)^2 + sigma^2),
        // which gives 3 sigma^2.
        let settled = try #require(found[0].varianceWithFeedback)
        #expect(abs(settled.value - 12) < 4 * settled.standardError && settled.standardError < 1)
        #expect(found[1].varianceWithFeedback == nil)
    }

    @Test func `without a Hessian L is the largest ratio along the descent, and it is said so`() throws {
        let problem = LinearProblem(objective: LinearObjective(loss: .hinge), train: try Self.rows(200, features: 5))
        let found = try ProblemSurvey(problem, team: Self.team()).constants()
        #expect(found.lipschitzMethod == .ratio && found.places[0].lipschitz.value > 0)
    }

    /// Rows with a few features. The first feature of a row determines its label.
    private static func rows(_ count: Int, features: Int) throws -> SparseDataset {
        var stream = RandomStream(seed: 3)
        return try SparseDataset(
            featureCount: features,
            rows: (0..<count).map { _ in
                let row = (0..<features).filter { _ in stream.nextUnitFloat() < 0.6 }.map {
                    (UInt32($0), stream.nextUnitFloat() * 2 - 1)
                }
                return (row.first.map { $0.1 > 0 } ?? false ? 1 : -1, row)
            })
    }

    /// (1/M) sum (1/4) x x^T with a 1 for the intercept: the Hessian of the logistic loss where all scores are 0.
    private func denseHessian(_ data: SparseDataset) -> SquareMatrix {
        let d = data.featureCount
        var sums = [Double](repeating: 0, count: (d + 1) * (d + 1))
        for row in 0..<data.rowCount {
            let range = data.rows.rowOffsets[row]..<data.rows.rowOffsets[row + 1]
            let own: [(Int, Double)] =
                range.map { (Int(data.rows.indices[$0]), Double(data.rows.values[$0])) } + [(d, 1)]
            for (i, x) in own { for (j, y) in own { sums[i * (d + 1) + j] += x * y } }
        }
        var matrix = SquareMatrix(count: d + 1)
        for i in 0...d { for j in 0...d { matrix[i, j] = sums[i * (d + 1) + j] / 4 / Double(data.rowCount) } }
        return matrix
    }

    private func checkLipschitz(_ data: SparseDataset) throws {
        let survey = try ProblemSurvey(LinearProblem(objective: LinearObjective(), train: data), team: Self.team())
        let found = try survey.lipschitz(at: survey.start)
        let expected = try #require(denseHessian(data).eigenvalues().map(\.real).max())
        #expect(abs(found.value / expected - 1) < 0.01, "\(found), not \(expected)")
    }

    @Test func `L of the logistic loss is the largest eigenvalue of the dense Hessian`() throws {
        try checkLipschitz(Self.rows(300, features: 12))
    }
}
