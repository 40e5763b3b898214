// Measures a codec in the exchange that training runs. The benchmark and the advice price networks from the result.
// All ranks run on the calling thread.

package import Compression
internal import Messaging
package import Platform
internal import SwitchModel

/// The compressed average of N workers' gradients, on a network that takes no time.
///
/// A large model is represented by at most 8 workers and a sample of their gradients. The sample is still too large for
/// the caches, as the real vectors and residuals are.
package struct CodecTrial: Sendable {
    package struct Result: Sendable {
        /// For each iteration, the mean seconds to encode or decode a megabyte of floats.
        package let secondsPerMegabyte: [Double]
        package let compressionRatio: Double?
        /// See `CompressedAverage.errorOfFirstStep`; nil unless it was asked for.
        package let relativeSquaredError: Double?
    }

    /// What one rank has measured.
    private struct Share: Sendable {
        var seconds: [Double] = []
        var floats = 0
        var compressionRatio: Double?
        var error: Double?
    }

    /// The floats that all ranks of a trial have together, unless the codec needs the whole model.
    private static let mostFloats = 1 << 23
    private static let sampledWorkers = 8

    /// The workers and the length of the vectors that the trial really runs.
    package let size: (workers: Int, elements: Int)
    private let model: (workers: Int, elements: Int)
    private let exchange: CompressedExchange
    private let codec: CodecConfiguration
    private let hasFeedback: Bool
    private let seed: UInt64

    package init(
        _ codec: CodecConfiguration, by exchange: CompressedExchange, hasFeedback: Bool, parameters: Int, workers: Int,
        seed: UInt64 = 1
    ) {
        self.codec = codec
        self.exchange = exchange
        self.hasFeedback = hasFeedback
        self.seed = seed
        model = (workers, parameters)
        if parameters <= Self.mostFloats / workers && workers <= 64 {
            size = model
        } else if codec.isLayered {
            // A sample would not have the shapes of the tensors.
            size = (min(workers, 2), parameters)
        } else {
            let ranks = min(workers, Self.sampledWorkers)
            // Keep the length of a chunk if possible, because short calls take longer for each float.
            size = (ranks, min(Self.mostFloats / ranks, ranks * max(1, parameters / workers)))
        }
    }

    /// The approximate memory that `run` needs.
    package var memoryBytes: Int { size.elements.multiplied(by: 4 * 6 * (size.workers + 1)) }

    /// Runs a warm-up and `iterations` timed averages. `gradient` returns the numbers of a rank.
    package func run(iterations: Int, findsError: Bool, gradient: @Sendable (_ rank: Int) -> SampleGradient) throws
        -> Result
    {
        let fabric = try Fabric(count: exchange.collective.ranks(workers: size.workers), clock: .virtual(.free))
        let shares = try fabric.run { communicator in
            try measure(gradient(communicator.rank), iterations: iterations, findsError: findsError, communicator)
        }
        let megabytes = Double(4 * shares.reduce(0) { $0 + $1.floats }) / 1e6
        return Result(
            secondsPerMegabyte: (0..<iterations).map { i in
                megabytes > 0 ? shares.reduce(0) { $0 + $1.seconds[i] } / megabytes : 0
            }, compressionRatio: shares[0].compressionRatio, relativeSquaredError: shares[0].error)
    }

    /// One rank's part in the exchange of the real model. Its `programs` assume messages as in `result`.
    package func average(assuming result: Result) throws(InputError) -> CompressedAverage {
        let average = try average(rank: 0, of: model)
        average.assumedRatio = result.compressionRatio
        return average
    }

    private func average(rank: Int, of size: (workers: Int, elements: Int)) throws(InputError) -> CompressedAverage {
        try CompressedAverage(
            exchange: exchange, codec: codec, hasFeedback: hasFeedback, elements: size.elements, rank: rank,
            workers: size.workers, seed: seed, codecTime: .measured)
    }

    private func measure(_ gradient: SampleGradient, iterations: Int, findsError: Bool, _ communicator: Communicator)
        throws -> Share
    {
        let average = try average(rank: communicator.rank, of: size)
        let vector = try Vector(count: size.elements)
        var share = Share()
        for iteration in 0...iterations {
            let before = (seconds: average.codecSeconds, floats: average.codedFloats)
            gradient.fill(vector, iteration: iteration)
            try unsafe average.average(vector.floats, step: UInt64(iteration), over: communicator)
            if iteration > 0 { share.seconds.append(average.codecSeconds - before.seconds) }
            share.floats = average.codedFloats - before.floats
        }
        share.compressionRatio = average.compressionRatio
        if findsError {
            gradient.fill(vector, iteration: 0)
            share.error = try average.errorOfFirstStep(vector, spare: Vector(count: vector.count), over: communicator)
        }
        return share
    }
}
