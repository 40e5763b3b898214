// Measures the mean squared gradient norms of data-parallel SGD on noisy quadratics, with the theorems' step sizes. The
// coordinator's thread uses it.

package import Compression
internal import DataRows
internal import Kernels
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel
internal import Theory
package import Training

/// A family of runs that differ in algorithm, T, N and seed. They share a quadratic with L = 1 and a codec.
package struct RateExperiment: Sendable {
    /// The number of parameters, d.
    package var elements = 32
    /// sigma of one worker's gradient.
    package var sigma = 4.0
    /// The initial error, f(x_0) - f*.
    package var gap = 1.0
    /// The codec of csgd and ec-sgd.
    package var codec: CodecConfiguration
    /// sigma' of the theorems: the error of compressing one gradient.
    package let codecNoise: Double

    /// Measures sigma'^2 = E norm(Q(g) - g)^2 over many draws of the problem's noise g.
    package init(codec: String, elements: Int = 32, sigma: Double = 4, gap: Double = 1) throws {
        self.elements = elements
        self.sigma = sigma
        self.gap = gap
        self.codec = try CodecConfiguration(parsing: codec)
        codecNoise = try Self.noise(of: self.codec, elements: elements, sigma: sigma)
    }

    private static func noise(of configuration: CodecConfiguration, elements: Int, sigma: Double) throws -> Double {
        let codec = try configuration.makeCodec(count: elements)
        let problem = SampledQuadratic(elements: elements, sigma: sigma, gap: 0, rowCount: 128, seed: 1)
        let gradients = try problem.makeGradients(batchSize: 1)
        let start = problem.initialParameters(seed: 1)
        var bytes = [UInt8](repeating: 0, count: codec.maximumEncodedBytes)
        var gradient = [Float](repeating: 0, count: elements)
        var sum = 0.0
        for row in 0..<128 {
            var target = gradient.mutableSpan
            _ = gradients.gradient(at: start.span, chosen: [row].span, into: &target)
            var space = bytes.mutableSpan
            var raw = unsafe space.mutableBytes
            let length = try codec.encode(gradient.span, draw: CodecDraw(seed: 1, step: UInt64(row)), into: &raw)
            var rest = gradient
            var error = rest.mutableSpan
            try unsafe codec.decode(bytes.span.bytes.extracting(first: length), adding: -1, to: &error)
            sum += rest.reduce(0) { $0 + Double($1) * Double($1) }
        }
        return (sum / 128).squareRoot()
    }

    /// The step size gamma of the algorithm's theorem, as corrected, for L = 1.
    package func stepSize(_ algorithm: Algorithm, iterations: Int, workers: Int) -> Double {
        var constants = TheoremConstants(lipschitz: 1, gap: gap)
        constants.noise = sigma
        constants.codecNoise = codecNoise
        constants.workers = workers
        return algorithm.facts.theorem!.stepSize(constants, iterations: Double(iterations))
    }

    /// (1/T) sum_t norm(f'(x_t))^2 of one run.
    ///
    /// - Precondition: T N is a multiple of 128, so that all terms of the noise are equally likely.
    package func meanSquaredGradientNorm(
        _ algorithm: Algorithm, iterations: Int, workers: Int, seed: UInt64, stepSize: Double? = nil
    ) throws -> Double {
        let problem = SampledQuadratic(
            elements: elements, sigma: sigma, gap: gap, rowCount: iterations * workers, seed: seed)
        var options = TrainingOptions()
        options.algorithm = algorithm
        options.order = .withReplacement
        options.epochs = 1
        options.batchSize = 1
        options.seed = seed
        options.stepSize = StepSize(
            stepSize ?? self.stepSize(algorithm, iterations: iterations, workers: workers))
        options.exchange.codec = codec
        options.exchange.allowsBias = true
        // The virtual clock runs all ranks on one thread. Real threads would wait longer than they compute.
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1
        // The theorems with a codec compress the mean too, which an AllReduce of messages that add up would not do.
        options.exchange.collective =
            algorithm.name == GradientAggregation.facts.name ? "parameter-server" : "multi-server"
        let record = try TrainingRun(
            problem: problem, workers: workers, team: WorkerTeam(placement: .unpinned(workers: 1)), options: options
        ).run().record
        precondition(record.updates == UInt64(iterations) && record.status == .completed, "\(record.status)")
        // The serial reference computes the gradients of all N workers, so it records each x N times.
        let norms = problem.squaredGradientNorms
        return norms.reduce(0, +) / Double(norms.count)
    }
}
