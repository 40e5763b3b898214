// Times a codec in the exchange that training runs. The benchmark and the advice use this time on modelled networks.
// All ranks run on the calling thread.

internal import Compression
internal import Messaging
internal import Platform
internal import SwitchModel

/// The compressed average of N workers' gradients, on a network that takes no time.
///
/// A large model is represented by at most 8 workers and a sample of their gradients. The sample is still too large for
/// the caches, as the real vectors and residuals are.
package struct CodecTrial: Sendable {
    private struct RankTimes: Sendable {
        var seconds: [Double] = []
        /// The floats that were encoded or decoded in one iteration.
        var floats = 0
    }

    /// The floats that all ranks of a trial have together, unless the codec needs the whole model.
    private static let mostFloats = 1 << 23
    private static let mostUnsampledWorkers = 64
    private static let sampledWorkers = 8

    /// The workers and the length of the vectors that the trial really runs.
    package let size: (workers: Int, elements: Int)
    private var exchange: CompressedExchange
    private let seed: UInt64

    package init(_ exchange: CompressedExchange, parameters: Int, workers: Int, seed: UInt64 = 1) {
        self.exchange = exchange
        self.seed = seed
        // A hierarchy's groups may not suit fewer workers. The codec does the same work in every plain AllReduce.
        if exchange.sum != nil { self.exchange.route = .summed(.halvingDoubling) }
        if exchange.codedGroups != nil { self.exchange.route = .coded(.multiServer) }
        if parameters <= Self.mostFloats / workers && workers <= Self.mostUnsampledWorkers {
            size = (workers, parameters)
        } else if exchange.codec.isLayered {
            // A sample would not have the shapes of the tensors.
            size = (min(workers, 2), parameters)
        } else {
            let ranks = min(workers, Self.sampledWorkers)
            // Keep the length of a chunk if possible, because short calls take longer for each float.
            let chunkLength = max(1, parameters / workers)
            size = (ranks, min(Self.mostFloats / ranks, ranks * chunkLength))
        }
    }

    /// The approximate memory of a trial: six vectors of 4-byte floats for each worker, and for one more rank.
    package var memoryBytes: Int { size.elements.multiplied(by: 4 * 6 * (size.workers + 1)) }

    /// Runs a warm-up and `iterations` timed averages. For each of these, returns the mean seconds to encode or decode
    /// a megabyte of floats. `gradient` returns the numbers of a rank.
    package func secondsPerMegabyte(iterations: Int, gradient: @Sendable (_ rank: Int) -> SampleGradient) throws
        -> [Double]
    {
        let fabric = try Fabric(count: exchange.route.ranks(workers: size.workers), clock: .virtual(.free))
        let delegate = exchange.codec.sampleCodec as? any DelegatingCodec
        let ownBefore = delegate?.ownSeconds ?? 0
        let rankTimes = try fabric.run { try measure(gradient($0.rank), iterations: iterations, $0) }
        let megabytes = Double(4 * rankTimes.reduce(0) { $0 + $1.floats }) / 1e6
        if let delegate, megabytes > 0 {
            let seconds = (delegate.ownSeconds - ownBefore) / Double(iterations + 1)
            return Array(repeating: seconds / megabytes, count: iterations)
        }
        return (0..<iterations).map { iteration in
            let seconds = rankTimes.reduce(0.0) { $0 + $1.seconds[iteration] }
            return megabytes > 0 ? seconds / megabytes : 0
        }
    }

    private func measure(_ gradient: SampleGradient, iterations: Int, _ communicator: Communicator) throws -> RankTimes
    {
        let average = try CompressedAverage(
            exchange, elements: size.elements, rank: communicator.rank, workers: size.workers, seed: seed,
            codecTime: .measured)
        let vector = try Vector(count: size.elements)
        var times = RankTimes()
        for iteration in 0...iterations {
            let before = (seconds: average.codecSeconds, floats: average.codedFloats)
            gradient.fill(vector, iteration: iteration)
            try unsafe average.average(vector.floats, step: UInt64(iteration), over: communicator)
            if iteration > 0 { times.seconds.append(average.codecSeconds - before.seconds) }
            times.floats = average.codedFloats - before.floats
        }
        return times
    }
}
